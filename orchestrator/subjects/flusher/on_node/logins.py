"""Slows wrong passwords. smbd logs each login before it answers, so the answer waits until that write has ended.

This log has a file system of its own, because strangers choose parts of its lines, and must not forge a report.
"""

from __future__ import annotations

import heapq
import itertools
import os
import select
import signal
import sys
import time
from collections.abc import Iterable
from contextlib import suppress

from orchestrator.subjects.flusher.on_node import fuse, places, smbd
from orchestrator.subjects.flusher.on_node.guesses import LONGEST_WAIT_SECONDS, GuessCounter, Login, parse_login
from orchestrator.subjects.flusher.on_node.owners_samba import LOGIN_CLASS, OwnersSamba

FORGET_SECONDS = 60.0


class LoginGate:
    """Mounts the log of the logins, and hears what is written to it. Raises OSError."""

    def __init__(self) -> None:
        self._guesses, self._order = GuessCounter(), itertools.count()
        self._waiting: list[tuple[float, int, fuse.Release]] = []
        self._with_session: set[int] = set()
        self._slowed: set[str] = set()
        self._unreadable = ""
        fuse.unmount(places.LOGINS_FILE.parent)
        self._files = fuse.LogFileSystem(places.LOGINS_FILE, self)

    def run(self) -> None:
        """Serve the log for ever."""
        forget_at = 0.0
        while True:
            now = time.monotonic()
            while self._waiting and self._waiting[0][0] <= now:
                heapq.heappop(self._waiting)[2]()
            if now > forget_at:
                forget_at = now + FORGET_SECONDS
                self._guesses.forget(now)
                self._slowed.clear()
            if select.select([self._files.device], [], [], self._waiting[0][0] - now if self._waiting else None)[0]:
                self._files.serve_next()

    def why_not_slowed(self, owner: OwnersSamba, listeners: Iterable[int]) -> str:
        """Return why wrong passwords are not slowed; "" if they are. `listeners`: the smbd that accept clients."""
        if owner.logs_logins:
            return f"`log level` in smb.conf has {LOGIN_CLASS}, and Samba writes that class to only one file"
        for one in filter(None, map(smbd.find_process, listeners)):
            if (maps := one.read("maps")) and "/libjansson" not in maps:
                return "this Samba was built without JSON"
            if one.has_open(places.LOG_FILE) and not one.has_open(places.LOGINS_FILE):
                return f"smbd (process {one.pid}) has not opened {places.LOGINS_FILE}"
        return self._unreadable

    # -- fuse.Listener ---------------------------------------------------------------------------------------------------

    def written(self, pid: int, data: bytes, release: fuse.Release) -> None:
        """A process of Samba logs something."""
        try:
            login = parse_login(data)
        except ValueError as error:
            login, self._unreadable = None, str(error)
        if login is None:
            release()
        else:
            self._hold(pid, login, release)

    def closed(self, pid: int, handle: int, release: fuse.Release) -> None:
        """A process opens its logs anew, or ends."""
        if pid in self._with_session and smbd.find_process(pid) is None:
            self._with_session.remove(pid)
        release()

    def opened(self, pid: int, handle: int) -> None:
        """Nothing follows from that."""

    def looked_up(self, pid: int, name: str, release: fuse.Release) -> None:
        """Nothing follows from that."""
        release()

    def _hold(self, pid: int, login: Login, release: fuse.Release) -> None:
        now = time.monotonic()
        seconds = self._guesses.wait_seconds(login.address, now)
        if seconds and login.address not in self._slowed:
            self._slowed.add(login.address)
            print(f"logins from {login.address} are slowed, because of wrong passwords", file=sys.stderr)
        if seconds > LONGEST_WAIT_SECONDS and self._end_connection(pid):
            release()
            return
        self._guesses.count(login, now)
        if login.has_succeeded:
            self._with_session.add(pid)
        heapq.heappush(self._waiting, (now + seconds, next(self._order), release))

    def _end_connection(self, pid: int) -> bool:
        """End an smbd before it answers, so that the queue stays short. One that may have files open is spared."""
        if pid in self._with_session or (process := smbd.find_process(pid)) is None or not smbd.is_serving(process):
            return False
        with suppress(ProcessLookupError):
            os.kill(pid, signal.SIGKILL)
        return True
