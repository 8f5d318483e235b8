"""The owner's own settings in [global] that ours build on. They are read without a process. Runs on a node."""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import Path

from attrs import frozen

from orchestrator.abilities.audit import places

DEEPEST_INCLUDE = 10
SYNONYMS = {"debuglevel": "loglevel"}


@frozen
class OwnersSamba:
    """The values as smb.conf has them, or Samba's defaults."""

    log_level: str = "0"
    logging: str = "file"
    guest: str = "nobody"
    invalid_users: str = ""

    @classmethod
    def read(cls, smb_conf: Path) -> OwnersSamba:
        """A file that is missing has no settings."""
        found, is_global = dict[str, str](), True
        for line in _lines_of(smb_conf, 0):
            if line.startswith("["):
                is_global = line[1:].partition("]")[0].strip().lower() in ("global", "globals")
            elif is_global:
                key, value = _setting_of(line)
                found[SYNONYMS.get(key, key)] = value
        return cls(
            found.get("loglevel") or "0",
            found.get("logging") or "file",
            found.get("guestaccount") or "nobody",
            found.get("invalidusers", ""),
        )

    @property
    def lines_for_audit(self) -> str:
        """`log level` is one list, so it repeats the owner's levels. `full_audit` writes at level 1, and only Samba's
        back end `file` has a file for each class."""
        backends = [one for one in self.logging.replace(",", " ").split() if one != "file@0"]
        if not any(one.partition("@")[0] == "file" for one in backends):
            backends.append("file@1")
        return f"log level = {self.log_level} full_audit:1@{places.SPOOL_FILE}\nlogging = {' '.join(backends)}\n"


def _setting_of(line: str) -> tuple[str, str]:
    key, _, value = line.partition("=")
    return re.sub(r"\s", "", key).lower(), value.strip()


def _lines_of(path: Path, depth: int) -> Iterator[str]:
    if depth > DEEPEST_INCLUDE or path.name.startswith("orchestrate.") or not path.is_file():
        return
    for line in map(str.strip, path.read_text(errors="replace").replace("\\\n", "").split("\n")):
        key, value = _setting_of(line)
        if key == "include":
            yield from _lines_of(Path(value), depth + 1)
        elif line and not line.startswith(("#", ";")):
            yield line
