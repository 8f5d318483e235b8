"""Changes single options in a resource file, and keeps everything else: comments, handlers, other resources. Pure."""

from __future__ import annotations

import re
from functools import lru_cache

from attrs import frozen

from orchestrator.drbd.definitions.parse_dump import RELOCATED_OPTIONS, Option
from orchestrator.drbd.definitions.parse_syntax import DrbdConfigSection, Statement, parse_drbd_config, quote_if_needed


@frozen
class OptionChange:
    """One option that has to change. `where`: the words of its section, `on NODE` or `on NODE volume N`; empty for
    an option of the resource. `has`, `wants`: None if the option is not there, or has to go."""

    where: tuple[str, ...]
    option: Option
    has: str | None
    wants: str | None


@lru_cache(64)
def apply_option_changes(text: str, resource: str, changes: tuple[OptionChange, ...]) -> str:
    """The file with these changes. A resource that it does not define stays as it is."""
    for change in changes:
        section = next(
            (one for one in parse_drbd_config(text).subsections_of_kind("resource") if one.words[1:2] == (resource,)),
            None,
        )
        if section is not None:
            text = _apply_option_change(text, section, change)
    return text


def _apply_option_change(text: str, resource: DrbdConfigSection, change: OptionChange) -> str:
    statement = _find_option_statement(resource, change)
    words = "" if change.wants is None else change.wants if change.where else quote_if_needed(change.wants)
    if statement is not None:
        before, after = text[: statement.start], text[statement.end :]
        if words:
            return f"{before}{statement.option_name} {words};{after}"
        alone = before.rstrip(" \t").endswith("\n") and after.startswith("\n")
        return before.rstrip(" \t") + after[1:] if alone else before + after
    if not words:
        return text
    inner = _find_section(resource, change.where or (change.option[0],))
    if inner is not None:
        return _append_line_to_section(text, inner, f"{change.option[1]} {words};")
    return _append_line_to_section(text, resource, f"{change.option[0]} {{ {change.option[1]} {words}; }}")


def _find_option_statement(resource: DrbdConfigSection, change: OptionChange) -> Statement | None:
    """The last occurrence of an option, because that one counts for drbdadm."""
    if change.where:
        section = _find_section(resource, change.where)
        return (
            next((one for one in section.all_statements() if one.option_name == change.option[1]), None)
            if section is not None
            else None
        )
    found = [one for one in resource.statements if RELOCATED_OPTIONS.get(("", one.option_name)) == change.option]
    for section in resource.sections:
        found += [
            one
            for one in section.statements
            if RELOCATED_OPTIONS.get((section.kind, one.option_name), (section.kind, one.option_name)) == change.option
        ]
    return found[-1] if found else None


def _find_section(resource: DrbdConfigSection, where: tuple[str, ...]) -> DrbdConfigSection | None:
    """The section with these words. `on NODE volume N` is a section within another one."""
    outer = next((one for one in resource.sections if one.words == where[:2]), None)
    return outer if outer is None or len(where) <= 2 else _find_section(outer, where[2:])


def _append_line_to_section(text: str, section: DrbdConfigSection, line: str) -> str:
    """Insert a line at the end of a section, with the indentation of the others."""
    if "\n" not in text[section.start : section.end]:
        return f"{text[: section.end].rstrip()} {line} {text[section.end :]}"
    last = len(text[: section.end].rstrip())
    before = re.findall(r"^([ \t]+)\S", text[section.start : section.end], re.MULTILINE)
    indent = before[0] if before else "\t"
    return f"{text[:last]}\n{indent}{line}{text[last:]}"
