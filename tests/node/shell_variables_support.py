"""Finds the variables that each function of a shell script sets, declares and reads."""

from __future__ import annotations

import re
from collections.abc import Iterator
from functools import cache

from attrs import Factory, astuple, define, has

from fixtures.sim.shell import tree
from fixtures.sim.shell.fields import constant
from fixtures.sim.shell.parser import parse

NAME = r"[a-z][a-z_0-9]*"
SUBSHELLS = (tree.Subshell, tree.Substitution, tree.Pipeline, tree.Background)


@define
class Variables:
    """Of one function, or of a script's top level. Constants have capital letters, and are left out."""

    comment: str = ""
    local: set[str] = Factory(set)
    assigned: set[str] = Factory(set)
    assigned_in_subshell: set[str] = Factory(set)
    read: set[str] = Factory(set)
    read_at_exit: set[str] = Factory(set)

    @property
    def mentioned(self) -> set[str]:
        return set(re.findall(rf"\$({NAME})", self.comment))

    @property
    def all_set(self) -> set[str]:
        return self.local | self.assigned | self.assigned_in_subshell


@cache
def variables_by_function(script: str) -> dict[str, Variables]:
    """The top level has the name ""."""
    parsed = parse(script.replace("$!", "$$"))  # the simulator's shell has no $!
    found = {"": Variables()}
    for part in parsed.parts if isinstance(parsed, tree.Sequence) else (parsed,):
        if isinstance(part, tree.Function):
            found[part.name] = Variables(_comment_of(part.name, script))
            _collect(part.body, found[part.name], in_subshell=False)
        else:
            _collect(part, found[""], in_subshell=False)
    return found


def _comment_of(function: str, script: str) -> str:
    """The lines of comment above the function, and the comment in its first line."""
    above, first_line = re.search(rf"^((?:#.*\n)*){function}\(\)(.*)", script, re.MULTILINE).groups()
    return above + first_line.partition(" # ")[2]


def _collect(node: object, found: Variables, *, in_subshell: bool) -> None:
    assigned = found.assigned_in_subshell if in_subshell else found.assigned
    match node:
        case tree.Param(name=name):
            found.read |= _names(name)
        case tree.Arithmetic(parts=parts):
            found.read |= _names(*re.findall(r"\w+", " ".join(_literals(parts))))
        case tree.For(name=name):
            assigned |= _names(name)
        case tree.Simple(assigns=assigns, words=()):
            assigned |= _names(*(name for name, _ in assigns))
        case tree.Simple(words=(command, *words)):
            if constant(command) == "read":
                assigned |= _names(*(constant(word) or "" for word in words))
            elif constant(command) == "local":
                found.local |= _names(*(next(_literals(word)).partition("=")[0] for word in words))
            elif constant(command) == "trap" and constant(words[-1]) == "EXIT":
                found.read_at_exit |= set(re.findall(rf"\$\{{?({NAME})", constant(words[0]) or ""))
    children = astuple(node, recurse=False) if has(type(node)) else node if isinstance(node, tuple) else ()
    for child in children:
        _collect(child, found, in_subshell=in_subshell or isinstance(node, SUBSHELLS))


def _literals(word: tree.Word) -> Iterator[str]:
    return (part.text for part in word if isinstance(part, tree.Literal))


def _names(*words: str) -> set[str]:
    return {word for word in words if re.fullmatch(NAME, word)}
