"""Breaks long sentences between words, for a narrow terminal. A command stays whole, so that it can be copied."""

from __future__ import annotations

import re
import textwrap

_GLUE = "\N{NO-BREAK SPACE}"  # textwrap breaks at ASCII blanks only
_PROGRAMS = "orchestrate|drbdadm|ssh|systemctl|chkconfig|umount|vgchange|lsblk"
_COMMAND = re.compile(rf"`[^`]+`|\b(?:{_PROGRAMS}) [-\w](?:[^`;,:()]|:(?! ))*?(?=[;,()]|[.:] |$)")
"""A command in a sentence: in backticks, or up to the next comma, semicolon, bracket or end of the sentence."""
_PROGRAM = re.compile(rf"(?:{_PROGRAMS}) ")


def wrap_to_width(text: str, width: int) -> str:
    """The text in lines of at most `width` columns. Only a single word or a command that is longer goes beyond that."""
    return "\n".join(_wrap_line(line, width) for line in text.split("\n"))


def split_prose_and_commands(text: str) -> tuple[tuple[str, bool], ...]:
    """The text cut at its commands: each piece, and whether it is a command, which is then without backticks."""
    found, end = [], 0
    for command in _COMMAND.finditer(text):
        typed = command[0].strip("`")
        if _PROGRAM.match(typed):
            found += [(text[end : command.start()], False), (typed, True)]
            end = command.end()
    return tuple((piece, typed) for piece, typed in (*found, (text[end:], False)) if piece)


def one_sentence_per_line(text: str, indent: str) -> str:
    """What to do, with each sentence on a line of its own, so that a command can be copied without the full stop behind
    it."""
    return f"\n{indent}".join(re.split(r"(?<!\.)\.(?: |$)(?=[A-Z`]|$)", text)).rstrip()


def _wrap_line(line: str, width: int) -> str:
    if len(line) <= width:
        return line
    glued = _COMMAND.sub(lambda found: found[0].replace(" ", _GLUE), line)
    indent = line[: len(line) - len(line.lstrip())]
    done = textwrap.fill(
        glued.lstrip(),
        width,
        initial_indent=indent,
        subsequent_indent=f"{indent}  ",
        break_long_words=False,
        break_on_hyphens=False,
    )
    return done.replace(_GLUE, " ")
