"""Reads the versions of ctdb and smbd from a look, as far as they have to be equal on both nodes. Pure."""

from __future__ import annotations

import re

from orchestrator.text.output_sections import OutputSections
from states.model.program_version import UNKNOWN_VERSION, ProgramVersion


def ctdb_version(sections: OutputSections) -> ProgramVersion | None:
    """Return the installed and the running version of ctdb. ctdb compares the first two numbers (`AllowMixedVersions`
    in ctdb-tunables(7))."""
    return _parse_version(sections.get("version ctdbd") or "", "ctdb", r"([0-9]+\.[0-9]+)\b.*")


def smbd_version(sections: OutputSections) -> ProgramVersion | None:
    """Return the installed and the running version of smbd. A clustered smbd compares the whole text, so each update of
    the distribution counts (`allow unsafe cluster upgrade` in smb.conf(5))."""
    return _parse_version(sections.get("version smbd") or "", "Samba", r"Version ([0-9].*)")


def _parse_version(text: str, program: str, pattern: str) -> ProgramVersion | None:
    """Parse the installed and the running version of a program. Returns None if the version was not seen, or if any
    version may run beside this one."""
    said = dict(line.partition(" ")[::2] for line in text.splitlines())
    installed = re.fullmatch(pattern, said.get("installed", ""))
    running = re.fullmatch(pattern, said.get("running", said.get("installed", "")))
    if installed is None or running is None:
        return None
    return ProgramVersion(
        f"{program} {installed[1]}", UNKNOWN_VERSION if "replaced" in said else f"{program} {running[1]}"
    )
