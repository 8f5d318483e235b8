"""Slows wrong passwords. smbd logs each login before it answers, so the answer waits until that write has ended.

This log has a file system of its own, because strangers choose parts of its lines, and must not forge a report.
"""

from __future__ import annotations

import heapq
import itertools
import os
import re
import select
import signal
import sys
import time
from collections.abc import Iterable
from contextlib import suppress
from typing import NamedTuple

from orchestrator.subjects.flusher.on_node import fuse, settings, smbd
from orchestrator.subjects.flusher.on_node.owners_samba import LOGIN_CLASS, OwnersSamba

# Decides how long the answer to a login waits, by the wrong passwords that have come from its address. Pure.
#
# A right password waits as long as a wrong one would. Otherwise a guesser would take a late answer for a refusal, and
# would not wait for it. Only wrong passwords add to the wait, so no client is ever locked out.


FREE_GUESSES, SECONDS_PER_GUESS = 10, 3.0
"""Windows tries a stored password several times before it asks for another one."""
LONGEST_WAIT_SECONDS = 15.0
"""Only a client with many connections at once gets so far."""
WRONG_PASSWORD = (b"NT_STATUS_WRONG_PASSWORD", b"NT_STATUS_LOGON_FAILURE")
"""An unknown name does not count, because guests log in with one."""
STATUS = re.compile(rb'"status": *"(\w+)"')
REMOTE = re.compile(rb'"remoteAddress": *(?:"ipv[46]:([^"]+):\d+"|"|null)')
"""Samba writes both before any text of the client's, and JSON escapes the quotation marks in such text."""


class Login(NamedTuple):
    """`address`: empty if it has not come over the network."""

    address: str
    status: bytes

    @property
    def has_succeeded(self) -> bool:
        """Whether the client has a session now."""
        return self.status == b"NT_STATUS_OK"


def parse_login(data: bytes) -> Login | None:
    """Return the login in one write to Samba's log of the class auth_json_audit; None if the write is about something
    else. Raises ValueError for a login in an unknown form."""
    if not re.search(rb'"type": *"Authentication"', data):
        return None
    status, remote = STATUS.search(data), REMOTE.search(data)
    if status is None or remote is None:
        raise ValueError("Samba reports logins in an unknown form")
    return Login((remote[1] or b"").decode(errors="replace"), status[1])


class GuessCounter:
    """A leaky bucket for each address. `now`: of time.monotonic()."""

    def __init__(self) -> None:
        self._empty_at: dict[str, float] = {}

    def wait_seconds(self, address: str, now: float) -> float:
        """How long the next answer to this address waits."""
        return max(self._empty_at.get(address, now) - now - (FREE_GUESSES - 1) * SECONDS_PER_GUESS, 0.0)

    def count(self, login: Login, now: float) -> None:
        """Count a login that gets an answer."""
        if login.address and login.status in WRONG_PASSWORD:
            self._empty_at[login.address] = max(self._empty_at.get(login.address, now), now) + SECONDS_PER_GUESS

    def forget(self, now: float) -> None:
        """Drop the addresses whose wrong passwords count no longer."""
        self._empty_at = {address: at for address, at in self._empty_at.items() if at > now}


FORGET_SECONDS = 60.0


class LoginGate:
    """Mounts the log of the logins, and hears what is written to it. Raises OSError."""

    def __init__(self) -> None:
        self._guesses, self._order = GuessCounter(), itertools.count()
        self._waiting: list[tuple[float, int, fuse.Release]] = []
        self._with_session: set[int] = set()
        self._slowed: set[str] = set()
        self._unreadable = ""
        fuse.unmount(settings.LOGINS_FILE.parent)
        self._files = fuse.LogFileSystem(settings.LOGINS_FILE, self)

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
            if one.has_open(settings.LOG_FILE) and not one.has_open(settings.LOGINS_FILE):
                return f"smbd (process {one.pid}) has not opened {settings.LOGINS_FILE}"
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
