"""How a command reaches a node, and the only four things that can come of it.

There is no boolean in here: a command that exited 0 has not thereby changed anything (look), and one whose connection
broke may have run, may be running, or may never have started (OutcomeUnknown: look).
"""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import AbstractAsyncContextManager
from enum import Enum
from typing import Protocol

from attrs import field, frozen

from orchestrator.remote_command import Command
from orchestrator.text.sanitize import decode_and_sanitize, sanitize_text


class TransportFailure(Enum):
    """Why a command was not sent, or why its outcome is unknown."""

    UNREACHABLE = "unreachable"
    HOST_KEY = "host key"
    AUTHENTICATION = "authentication"
    NO_SESSION = "no session"  # sshd refused another channel
    SLOW_LOGIN = "no login in time"  # the node's kernel took the connection
    LOST = "connection lost"
    TIMEOUT = "no answer in time"
    TOO_LONG = "too much output"


@frozen
class CommandExited:
    """The command ran to its end on the node and said `code`. 124 and 137: the far side's limit ended it.

    `span`: the node's uptime (s) before and after it, where the transport could tell: forks of its own included.
    """

    code: int
    stdout: bytes
    stderr: bytes
    span: tuple[float, float] | None = field(default=None, eq=False)

    def __str__(self) -> str:
        return f"exit {self.code}: {' '.join(decode_and_sanitize(self.stderr).split())}"


@frozen
class KilledBySignal:
    """The command was ended by a signal on the node."""

    signal: str
    stdout: bytes
    stderr: bytes

    def __str__(self) -> str:
        return f"ended by signal {self.signal} on the node"


@frozen
class CommandNotSent:
    """The command certainly never started."""

    why: TransportFailure
    detail: str = field(converter=sanitize_text)  # sshd's own words may be in it

    def __str__(self) -> str:
        return f"{self.why.value}: {self.detail}"


@frozen
class OutcomeUnknown:
    """The command may have run, may still be running, or may never have started."""

    why: TransportFailure
    detail: str = field(converter=sanitize_text)
    stdout: bytes = b""

    def __str__(self) -> str:
        return f"{self.why.value}: {self.detail}"


Outcome = CommandExited | KilledBySignal | CommandNotSent | OutcomeUnknown


class OutputLineStream(Protocol):
    """The lines of a followed command. After they ended, `why_ended` says why: None for the command's own end."""

    @property
    def why_ended(self) -> CommandNotSent | OutcomeUnknown | None:
        """The failure that ended the stream. None if the command ended by itself, and while lines may still come."""
        ...

    def __aiter__(self) -> AsyncIterator[str]:
        """Return the stream itself."""
        ...

    async def __anext__(self) -> str:
        """The next line. Never raises for anything a network or a node can do."""
        ...


class OutputByteStream(Protocol):
    """The bytes of a command's stdout, in pieces of any size. What is not asked for waits on the node: nothing is read
    ahead but a few MiB. When the iteration has ended, for whatever reason, `outcome` says how: only CommandExited(0) is
    all of it."""

    @property
    def outcome(self) -> Outcome | None:
        """How the command ended; None while bytes may still come. A CommandExited has the end of stderr, and no stdout,
        because the iteration has yielded that."""
        ...

    def __aiter__(self) -> AsyncIterator[bytes]:
        """Return the stream itself."""
        ...

    async def __anext__(self) -> bytes:
        """Some bytes. Never raises for anything a network or a node can do."""
        ...


class Transport(Protocol):
    """Runs commands on nodes. Implementations: `orchestrator.ssh`, later a simulated one."""

    async def run(self, command: Command) -> Outcome:
        """Run to its end. Never raises for anything a network or a node can do."""
        ...

    def stream_lines(self, command: Command) -> AbstractAsyncContextManager[OutputLineStream]:
        """Start a long-lived READ command and iterate over its lines. The iteration ends when the stream does, for
        whatever reason; leaving the context ends the command on the node."""
        ...

    def stream_bytes(self, command: Command, most: int) -> AbstractAsyncContextManager[OutputByteStream]:
        """Start a command and take its stdout as bytes, at our own pace, within `command.limit` seconds. More than
        `most` bytes are OutcomeUnknown(TOO_LONG). Leaving the context ends the command on the node, and so does the end
        of the connection."""
        ...

    async def aclose(self) -> None:
        """Close every connection."""
        ...
