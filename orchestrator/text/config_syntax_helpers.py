"""What the files that are written on nodes have in common. Plain text and no template engine: loading one took 75 to
110 ms of every command that looks (measured with jinja2 3.1), and 2 MiB of a supervisor."""

from __future__ import annotations

import re
from textwrap import indent

from orchestrator.text.node_parts import PLACES

FENCE_PATH = PLACES["FENCE_PROGRAM"]
"""The program that switches a node off, where DRBD, dlm_controld and fenced are told to find it."""
GENERATED_FILE_NOTICE = "written by orchestrate from cluster.toml; `orchestrate plan` shows any difference"


def join_nonempty_lines(*parts: str) -> str:
    """Each part from a line of its own on; an empty one is left out."""
    return "".join(f"{part}\n" for part in parts if part)


def brace_block(head: str, *parts: str) -> str:
    """The parts in braces, as DRBD, corosync and LVM read them. Nothing at all if every part is empty."""
    return f"{head} {{\n{_indent_lines(parts)}\n}}" if any(parts) else ""


def parse_ini_sections(text: str) -> dict[str, dict[str, str]]:
    """The options of each section that `ini_section` has written. A section may stand there several times."""
    sections: dict[str, dict[str, str]] = {}
    for name, body in re.findall(r"^\[(.+)\]\n((?:\t.*\n?)*)", text, re.MULTILINE):
        sections.setdefault(name, {}).update(re.findall(r"^\t([^=\n]+) = ?(.*)$", body, re.MULTILINE))
    return sections


def ini_section(head: str, *parts: str) -> str:
    """The parts below their [head], as Samba and ctdb read them."""
    return f"[{head}]\n{_indent_lines(parts)}".rstrip("\n")


def _indent_lines(parts: tuple[str, ...]) -> str:
    return indent(join_nonempty_lines(*parts), "\t").rstrip("\n")
