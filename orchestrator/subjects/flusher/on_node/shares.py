"""Finds the shares whose changes the flusher would not hear of, in what `testparm -s` prints."""

from __future__ import annotations

import os
from collections.abc import Collection, Iterator
from pathlib import PurePosixPath

from orchestrator.subjects.flusher.on_node.reports import MARK, OPERATIONS

MODULES = ("full_audit", "syncops")


def unreported_shares(printed: str, mount: str, excused: Collection[str]) -> Iterator[str]:
    """Yield each share through which a client can change this mount without a flush. `excused`: need none."""
    sections = _parse_sections(printed)
    defaults, skipped = sections.pop("global", {}), set(map(str.lower, excused))
    for name, own in sections.items():
        options = {"path": "/home" if name.lower() == "homes" else "", **defaults, **own}
        is_writable = options.get("read only") == "No" or bool(options.get("write list"))
        if is_writable and name.lower() not in skipped and _overlaps(options["path"], mount) and not _reports(options):
            yield name


def _parse_sections(printed: str) -> dict[str, dict[str, str]]:
    sections: dict[str, dict[str, str]] = {}
    options: dict[str, str] = {}
    for line in printed.split("\n"):
        if line.startswith("["):
            options = sections[line[1:-1]] = {}
        elif line.startswith("\t"):
            key, _, value = line.partition("=")
            options[key.strip()] = value.strip()
    return sections


def _overlaps(path: str, mount: str) -> bool:
    fixed = path.partition("%")[0].rpartition("/")[0] if "%" in path else path
    if not fixed:
        return False
    share, top = PurePosixPath(os.path.realpath(fixed)), PurePosixPath(mount)
    return share.is_relative_to(top) or top.is_relative_to(share)


def _reports(options: dict[str, str]) -> bool:
    return (
        set(MODULES) <= set(options.get("vfs objects", "").replace(",", " ").split())
        and options.get("full_audit:prefix", "").startswith(f"{MARK}|")
        and options.get("full_audit:success") == " ".join(OPERATIONS)
        and options.get("full_audit:syslog") == "no"
    )
