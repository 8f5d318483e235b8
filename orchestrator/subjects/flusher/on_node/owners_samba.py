"""The owner's own settings in [global] that ours build on. They are read without a process."""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from orchestrator.subjects.flusher.on_node import settings

DEEPEST_INCLUDE = 10
SYNONYMS = {"debuglevel": "loglevel"}
LOG_SETTINGS = ("loglevel", "logging")
LOGIN_CLASS = "auth_json_audit"
"""Samba logs a refused login at its level 2, and an accepted one at 3."""
SHARES_FILE_NAME = "orchestrate.conf"


class OwnersSamba(NamedTuple):
    """The values as smb.conf has them, or Samba's defaults. `files`: smb.conf, and what it includes. `logs_later`: a line
    about the logs stands after ours, and so replaces ours."""

    log_level: str = "0"
    logging: str = "file"
    guest: str = "nobody"
    invalid_users: str = ""
    files: tuple[Path, ...] = ()
    logs_later: bool = False

    @classmethod
    def read(cls, smb_conf: Path) -> OwnersSamba:
        """A file that is missing has no settings."""
        found, is_global, files, has_ours, logs_later = dict[str, str](), True, [smb_conf], False, False
        for line in _lines_of(smb_conf, 0):
            key, value = _setting_of(line)
            if line.startswith("["):
                is_global = line[1:].partition("]")[0].strip().lower() in ("global", "globals")
            elif key == "include":
                files.append(Path(value))
                if files[-1] == settings.LOG_LEVEL_FILE or files[-1].name == SHARES_FILE_NAME:
                    has_ours, logs_later = True, False
            elif is_global:
                found[key] = value
                logs_later |= has_ours and key in LOG_SETTINGS
        return cls(
            found.get("loglevel") or "0",
            found.get("logging") or "file",
            found.get("guestaccount") or "nobody",
            found.get("invalidusers", ""),
            tuple(one for one in files if one != settings.LOG_LEVEL_FILE),
            logs_later,
        )

    def log_lines(self, reports: Path) -> str:
        """Return the lines that send the class full_audit to this file. `log level` is one list, so it repeats the
        owner's levels. The class writes at level 1, and only the back end `file` has a file for each class. So the
        other back ends get level 0, or they would record each file that anybody reads."""
        backends = (one.partition("@")[0] for one in self.logging.replace(",", " ").split())
        others = "".join(f" {one}@0" for one in backends if one != "file")
        return f"log level = {self.log_level} {self.log_classes(reports)}\nlogging = file{others}\n"

    @property
    def logs_logins(self) -> bool:
        """Whether the owner has a use of the class for the logins."""
        return f"{LOGIN_CLASS}:" in self.log_level.lower()

    def log_classes(self, reports: Path) -> str:
        """Return our part of Samba's list of log levels. Only a flusher that runs hears of logins."""
        hears_logins = reports == settings.LOG_FILE and not self.logs_logins
        return f"full_audit:1@{reports}" + f" {LOGIN_CLASS}:3@{settings.LOGINS_FILE}" * hears_logins


def _setting_of(line: str) -> tuple[str, str]:
    key, _, value = line.partition("=")
    key = re.sub(r"\s", "", key).lower()
    return SYNONYMS.get(key, key), value.strip()


def _lines_of(path: Path, depth: int) -> Iterator[str]:
    is_ours = path.name.startswith("orchestrate.") or path == settings.LOG_LEVEL_FILE
    if depth > DEEPEST_INCLUDE or is_ours or not path.is_file():
        return
    for line in map(str.strip, path.read_text(errors="replace").replace("\\\n", "").split("\n")):
        if line and not line.startswith(("#", ";")):
            yield line
            key, value = _setting_of(line)
            if key == "include":
                yield from _lines_of(Path(value), depth + 1)
