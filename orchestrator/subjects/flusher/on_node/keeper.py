"""Keeps Samba reporting, and lets a GFS2 go without the mount option `sync` only while that is sure.

Whatever can end the reports passes through the flusher's file system first: a program loads smb.conf, or an smbd closes
its log. That process waits until the mounts have `sync` again. The keeper then repairs what it can, and checks anew.
"""

from __future__ import annotations

import os
import re
import subprocess
import sys
import threading
import time
from collections.abc import Collection, Iterator, Sequence
from pathlib import Path, PurePosixPath

from orchestrator.subjects.flusher.on_node import mounts, smbd
from orchestrator.subjects.flusher.on_node.logins import LoginGate
from orchestrator.subjects.flusher.on_node.owners_samba import OwnersSamba
from orchestrator.subjects.flusher.on_node.reports import FSYNC, MARK, OPERATIONS
from orchestrator.subjects.flusher.on_node.settings import (
    LOG_FILE,
    LOG_LEVEL_FILE,
    NOT_REPORTED,
    NOT_SLOWED,
    STATE_FILE,
    STAYS_SYNC,
    Settings,
)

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
        and options.get("full_audit:success") == " ".join((*OPERATIONS, FSYNC))
        and options.get("full_audit:syslog") == "no"
    )


AT_REST_SECONDS, UNSURE_SECONDS, PATIENCE_SECONDS, PROGRAM_SECONDS = 60.0, 2.0, 10.0, 30.0
LAST_LINES = f"""
# orchestrate needs these lines after your `log level` and `logging`, which stay in force.
[global]
\tinclude = {LOG_LEVEL_FILE}
"""


def replace_text(path: Path, text: str) -> bool:
    """Return whether the file was changed."""
    if path.exists() and path.read_text() == text:
        return False
    path.parent.mkdir(0o700, parents=True, exist_ok=True)
    path.with_suffix(".new").write_text(text)
    path.with_suffix(".new").replace(path)
    return True


class Keeper:
    """`gfs2_mounts`: without links in their paths. `wake`: set it to have the keeper look again."""

    def __init__(self, settings: Settings, logins: LoginGate) -> None:
        self.settings, self.wake, self._logins = settings, threading.Event(), logins
        self.gfs2_mounts = list(map(os.path.realpath, settings.gfs2_mounts))
        self.silent_since: dict[int, float] = {}
        self._remounting = threading.Lock()
        self._doubts, self._checked_doubts = 1, 0
        self._owner, self._stamps, self._settings_changed_at = OwnersSamba(), list[int](), 0.0
        self._unreported: dict[str, list[str]] | None = None
        self._debuggers: list[tuple[int, list[str]]] = []
        self._listeners: set[int] = set()

    # -- each of these holds one process up ------------------------------------------------------------------------------

    def check_loader(self, pid: int) -> None:
        """A process is loading smb.conf."""
        process = smbd.find_process(pid)
        if process is not None and process.name == "smbcontrol":
            words = process.words
            if "debug" in words[1:-1] and self._owner.log_classes(LOG_FILE) not in words[-1]:
                self._doubt((pid, words))
        elif process is not None and smbd.is_serving(process):
            is_new = pid not in self._listeners and smbd.is_listener(process)
            if is_new or self._read_stamps() != self._stamps:
                self._doubt()

    def check_closer(self, pid: int) -> None:
        """A process has closed the log, and has not opened it again before."""
        if (process := smbd.find_process(pid)) is not None and smbd.is_serving(process):
            self._doubt()

    def _doubt(self, *debuggers: tuple[int, list[str]]) -> None:
        with self._remounting:
            self._doubts += 1
            self._debuggers += debuggers
            self.wake.set()
            for mount in self.gfs2_mounts:
                try:
                    mounts.add_sync(mount)
                except OSError as error:  # the next look tries again, and reports it
                    print(error, file=sys.stderr)

    # -- the keeper's own thread -----------------------------------------------------------------------------------------

    def run(self) -> None:
        """Look for ever."""
        while True:
            self.wake.clear()
            try:
                lines = self._look()
            except (OSError, subprocess.SubprocessError) as error:
                self._checked_doubts = 0
                lines = [f"{NOT_REPORTED} {error}"]
            if replace_text(STATE_FILE, "".join(f"{line}\n" for line in lines)):
                print("\n".join(lines) or "nothing is wrong", file=sys.stderr)
            is_sure = self._checked_doubts == self._doubts
            self.wake.wait(AT_REST_SECONDS if is_sure else PATIENCE_SECONDS if lines else UNSURE_SECONDS)

    def _look(self) -> list[str]:
        """Repair, check, and remount. Returns the lines of the state."""
        if not self._stamps or self._read_stamps() != self._stamps:
            self._read_settings()
        if replace_text(LOG_LEVEL_FILE, self._owner.log_lines(LOG_FILE)):
            self._reload(smbd.serving_processes())
        with self._remounting:
            doubts, debuggers, self._debuggers = self._doubts, self._debuggers, []
        why_silent, older = "", list[smbd.Process]()
        if doubts != self._checked_doubts:
            self._follow_debuggers(debuggers)
            with LOG_FILE.open("ab", buffering=0) as log:  # Samba would not tell if this fails
                log.write(b"\n")
            processes = smbd.serving_processes()
            self._listeners = {one.pid for one in processes if smbd.is_listener(one)}
            why_silent, older = self._repair_silent(processes), self._connected_before(processes)
            if not (self.silent_since or older):
                self._checked_doubts = doubts
        lines = [f"{NOT_REPORTED} {why_silent}"] if why_silent else []
        if why := self._logins.why_not_slowed(self._owner, self._listeners):
            lines.append(f"{NOT_SLOWED} {why}")
        if any(map(smbd.find_process, self._listeners)):  # without an smbd, a restore may have taken `sync` away
            lines += self._remount(doubts, older)
        return lines

    def _remount(self, doubts: int, older: Sequence[smbd.Process]) -> Iterator[str]:
        for mount, shares in self._unreported_shares().items():
            if shares:
                yield f"{STAYS_SYNC} {mount}: the share {', '.join(shares)} does not report its changes"
            elif older:
                yield f"{STAYS_SYNC} {mount}: {len(older)} of the clients have not reconnected since the shares were changed"
            with self._remounting:
                is_sure = self._doubts == doubts == self._checked_doubts and not shares
                (mounts.remove_sync if is_sure else mounts.add_sync)(mount)

    def _read_stamps(self) -> list[int]:
        return [one.stat().st_ctime_ns if one.exists() else 0 for one in self._owner.files]

    def _read_settings(self) -> None:
        """The stamps are taken before the files are read, so that a change in between is noticed."""
        conf = Path(self.settings.smb_conf)
        self._doubt()
        self._owner = OwnersSamba.read(conf)
        if self._owner.logs_later:
            with conf.open("a") as file:
                file.write(LAST_LINES)
            self._owner = OwnersSamba.read(conf)
        stamps, self._owner = self._read_stamps(), OwnersSamba.read(conf)
        if self._unreported is None or any(self._unreported.values()):
            self._settings_changed_at = max(stamps) / 1e9
        self._stamps, self._unreported, self.silent_since = stamps, None, {}

    def _unreported_shares(self) -> dict[str, list[str]]:
        if self._unreported is None and self.gfs2_mounts:
            printed = _run("testparm", "-s", self.settings.smb_conf)
            if "[global]" not in printed:
                raise OSError(f"testparm cannot read {self.settings.smb_conf}")
            excused = self.settings.unflushed_shares
            self._unreported = {one: list(unreported_shares(printed, one, excused)) for one in self.gfs2_mounts}
        return self._unreported or {}

    def _repair_silent(self, processes: Sequence[smbd.Process]) -> str:
        """Reload each process that does not report. Returns the reason, if that has not helped."""
        silent, now = [one for one in processes if not one.has_open(LOG_FILE)], time.monotonic()
        self._reload([one for one in silent if one.pid not in self.silent_since])
        self.silent_since = {one.pid: self.silent_since.get(one.pid, now) for one in silent}
        lasting = next((one for one in silent if now - self.silent_since[one.pid] > PATIENCE_SECONDS), None)
        if lasting is None:
            return ""
        return f"`{' '.join(lasting.words)}` (process {lasting.pid}) has not opened {LOG_FILE}"

    def _connected_before(self, processes: Sequence[smbd.Process]) -> list[smbd.Process]:
        """A connection keeps the modules that its share had when it was made."""
        clients = (one for one in processes if one.pid not in self._listeners and self.gfs2_mounts)
        older = (one for one in clients if one.started_at < self._settings_changed_at)
        return [one for one in older if not all(f"/{name}.so" in one.read("maps") for name in MODULES)]

    def _follow_debuggers(self, debuggers: Sequence[tuple[int, list[str]]]) -> None:
        """`smbcontrol debug` replaces all levels, with ctdb also on the other node. So it is repeated with ours."""
        for pid, words in debuggers:
            deadline = time.monotonic() + PROGRAM_SECONDS
            while smbd.find_process(pid) and time.monotonic() < deadline:
                time.sleep(0.01)
            _run("smbcontrol", *words[1:-1], f"{words[-1]} {self._owner.log_classes(LOG_FILE)}")
        if debuggers:
            printed = _run("smbcontrol", "-s", self.settings.smb_conf, "--timeout=1", "all", "debuglevel")
            reporting = set(map(int, re.findall(r"(?m)^PID (?:\d+:)?(\d+): .* full_audit:[1-9]", printed)))
            self._reload([one for one in smbd.serving_processes() if one.pid not in reporting])

    @staticmethod
    def _reload(processes: Sequence[smbd.Process]) -> None:
        for one in processes:
            one.reload()


def _run(*argv: str) -> str:
    done = subprocess.run(argv, stdin=subprocess.DEVNULL, capture_output=True, timeout=PROGRAM_SECONDS)
    return os.fsdecode(done.stdout)
