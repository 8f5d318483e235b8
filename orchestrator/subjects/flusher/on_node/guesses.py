"""Decides how long the answer to a login waits, by the wrong passwords that have come from its address. Pure.

A right password waits as long as a wrong one would. Otherwise a guesser would take a late answer for a refusal, and
would not wait for it. Only wrong passwords add to the wait, so no client is ever locked out.
"""

from __future__ import annotations

import re
from typing import NamedTuple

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
