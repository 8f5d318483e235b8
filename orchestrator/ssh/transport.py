"""`SshTransport`: commands to nodes over one kept connection each."""

from __future__ import annotations

from collections.abc import AsyncIterator, Callable, Iterable
from contextlib import asynccontextmanager
from typing import TYPE_CHECKING, Self

import anyio
from attrs import evolve

from orchestrator.remote_command import Command
from orchestrator.ssh import import_asyncssh
from orchestrator.ssh.connection_settings import MEBIBYTE, Identity, SudoPassword, Target, Timing
from orchestrator.transport import CommandNotSent, Outcome, OutcomeUnknown, TransportFailure

if TYPE_CHECKING:
    from orchestrator.ssh.connect import Connector
    from orchestrator.ssh.connection import SshConnection
    from orchestrator.ssh.session import ByteStreamSession, Follower

MAX_PARALLEL_HANDSHAKES = 8  # at once, over all nodes: they may share a jump host, whose sshd drops at random above 10


def no_jitter() -> float:
    """For tests, and for a cluster of two."""
    return 0.0


class _NodeConnections:
    """One node with its current connection, its full ones, and those that are being closed."""

    def __init__(self, target: Target) -> None:
        self.target = target
        self.lock = anyio.Lock()
        self.current: SshConnection | None = None
        self.full: list[SshConnection] = []
        self.left: list[SshConnection] = []
        self.attempts = 0
        self.failure: CommandNotSent | None = None

    @property
    def usable_connection(self) -> SshConnection | None:
        """A connection that can take a command now."""
        for link in (self.current, *self.full):
            if link is not None and link.is_usable and not link.is_at_session_limit:
                return link
        return None

    async def retire_current_connection(self) -> None:
        """Set a link aside that is unusable or full, and forget those that are through."""
        links = [*self.full, *([self.current] if self.current is not None else [])]
        self.current, self.full = None, [link for link in links if link.is_usable]
        for link in links:
            if not link.is_usable:
                link.refuse_new_commands()
                self.left.append(link)
        for link in [link for link in self.left if link.is_idle]:
            self.left.remove(link)
            await link.aclose()


class SshLineStream(AsyncIterator[str]):
    """The lines of a followed command; implements `orchestrator.transport.OutputLineStream`."""

    def __init__(self, session: Follower | None, why: CommandNotSent | OutcomeUnknown | None) -> None:
        self._session = session
        self.why_ended = why

    async def __anext__(self) -> str:
        if self._session is None:
            raise StopAsyncIteration
        line = await self._session.next_line()
        if line is None:
            if self._session.lost is not None:
                self.why_ended = OutcomeUnknown(TransportFailure.LOST, str(self._session.lost))
            raise StopAsyncIteration
        return line


class SshByteStream:
    """The stdout of a pulled command; implements `orchestrator.transport.OutputByteStream`."""

    def __init__(self, session: ByteStreamSession | None, failed: Outcome | None) -> None:
        self._session = session
        self.outcome = failed

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> bytes:
        if self._session is None or self.outcome is not None:
            raise StopAsyncIteration
        data = await self._session.next_bytes()
        if not data:
            self.outcome = self._session.outcome()
            raise StopAsyncIteration
        return data


def _adapt_to_legacy_node(command: Command, target: Target) -> Command:
    """A node with an sshd of 5.3 has coreutils of that time."""
    return evolve(command, old_node=True) if target.legacy else command


class SshTransport:
    """Runs commands on nodes over SSH; implements `orchestrator.transport.Transport`.

    Each node has one connection, made by the first command (concurrent first commands share it), kept, and replaced
    when it died or a channel on it leaked. A command is sent at most once: it is tried on a second connection only when
    the first certainly never carried it. `jitter` gives seconds to wait before a node is connected to again.
    `password` is the one that sudo asked for, if another transport of this process has asked for it already.
    """

    def __init__(
        self,
        targets: Iterable[Target],
        identity: Identity,
        timing: Timing | None = None,
        jitter: Callable[[], float] = no_jitter,
        password: SudoPassword | None = None,
    ) -> None:
        self._nodes = {target.name: _NodeConnections(target) for target in targets}
        self._identity = identity
        self._timing = timing or Timing()
        self._jitter = jitter
        self._password = password or SudoPassword()
        self._handshakes = anyio.Semaphore(MAX_PARALLEL_HANDSHAKES)
        self._connector: Connector | None = None  # made by the first connection, because asyncssh takes 0.2 s to import

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.aclose()

    async def run(self, command: Command) -> Outcome:
        """Run to its end. Never raises for anything a network or a node can do; KeyError for a host never declared."""
        node = self._nodes[command.host]
        command = _adapt_to_legacy_node(command, node.target)
        if len(command.stdin or b"") > MEBIBYTE:
            return await self._run_on_own_connection(node, command)
        tries = 2  # the second time only when nothing was sent the first time
        while tries:
            link = await self._get_or_open_connection(node)
            if isinstance(link, CommandNotSent):
                return link
            outcome = await link.run_command(command)
            if link.needs_another_connection(outcome):
                continue
            if outcome is not None:
                return outcome
            tries -= 1
        return self._no_session_failure(command.host)

    async def _run_on_own_connection(self, node: _NodeConnections, command: Command) -> Outcome:
        """On a slow link, the renewal of the lease would wait behind an upload until the lease has run out."""
        link = await self._connect_with_retries(node)
        if isinstance(link, CommandNotSent):
            return link
        node.left.append(link)
        try:
            return await link.run_command(command) or self._no_session_failure(command.host)
        finally:
            await link.aclose()

    @asynccontextmanager
    async def stream_lines(self, command: Command) -> AsyncIterator[SshLineStream]:
        """Iterate over a long-lived READ command's lines; `command.limit` is not used. Leaving ends the command on the
        node (TERM, KILL 2 s later), and so does the end of the connection."""
        node = self._nodes[command.host]
        tries = 2
        while tries:
            link = await self._get_or_open_connection(node)
            if isinstance(link, CommandNotSent):
                yield SshLineStream(None, link)
                return
            async with link.hold_session_slot(command.effect):
                session = link.new_line_session()
                try:
                    failed = await link.start_line_stream(command, session)
                    again = link.needs_another_connection(failed)
                    if not again and (failed is not None or session.may_have_started):
                        yield SshLineStream(None if failed else session, failed)
                        return
                finally:
                    await link.stop_stream(session)
            tries -= not again
        yield SshLineStream(None, self._no_session_failure(command.host))

    @asynccontextmanager
    async def stream_bytes(self, command: Command, most: int) -> AsyncIterator[SshByteStream]:
        """Take a command's stdout as bytes, at our own pace. Leaving ends the command on the node (TERM, KILL 5 s
        later), and so does the end of the connection."""
        node = self._nodes[command.host]
        command = _adapt_to_legacy_node(command, node.target)
        tries = 2
        while tries:
            link = await self._get_or_open_connection(node)
            if isinstance(link, CommandNotSent):
                yield SshByteStream(None, link)
                return
            async with link.hold_session_slot(command.effect):
                session = link.new_byte_session(command, most)
                try:
                    failed = await link.start_byte_stream(command, session)
                    again = link.needs_another_connection(failed)
                    if not again and (failed is not None or session.may_have_started):
                        yield SshByteStream(session, failed)
                        return
                finally:
                    await link.stop_stream(session)
            tries -= not again
        yield SshByteStream(None, self._no_session_failure(command.host))

    async def connect(self, host: str) -> CommandNotSent | None:
        """Make the connection now, for a command that will come: None when it is there. For start-up, which can so
        overlap the nodes' handshakes with its other work, and for preflight checks."""
        link = await self._get_or_open_connection(self._nodes[host])
        return link if isinstance(link, CommandNotSent) else None

    async def run_plain_script(self, host: str, script: str, seconds: float) -> tuple[Outcome, str]:
        """For a device that is no node. Returns the outcome, and the device's host key if it has let us in."""
        link = await self._get_or_open_connection(self._nodes[host])
        if isinstance(link, CommandNotSent):
            return link, ""
        return await link.run_plain_script(script, seconds), link.host_key

    async def aclose(self) -> None:
        """Close every connection, a bounded time even when cancelled. Commands under way become OutcomeUnknown."""
        async with anyio.create_task_group() as closing:
            for node in self._nodes.values():
                links = [*node.left, *node.full, *([node.current] if node.current else [])]
                node.left, node.full, node.current = [], [], None
                for link in links:
                    link.refuse_new_commands()
                    closing.start_soon(link.aclose)

    @staticmethod
    def _no_session_failure(name: str) -> CommandNotSent:
        return CommandNotSent(
            TransportFailure.NO_SESSION, f"{name}: connected twice, but sshd opened no session in time"
        )

    async def _get_or_open_connection(self, node: _NodeConnections) -> SshConnection | CommandNotSent:
        """The node's connection. Commands that come while one is being opened share the result, a failure included."""
        opened = node.usable_connection
        if opened is not None:
            return opened

        seen = node.attempts
        async with node.lock:
            opened = node.usable_connection  # by another command, meanwhile
            if opened is not None:
                return opened
            if node.attempts != seen and node.failure is not None:
                return node.failure
            await node.retire_current_connection()
            made = await self._connect_with_retries(node)
            node.attempts += 1
            if isinstance(made, CommandNotSent):
                node.failure = made
            else:
                node.current, node.failure = made, None
            return made

    async def _connect_with_retries(self, node: _NodeConnections) -> SshConnection | CommandNotSent:
        """Attempts, while sshd hangs up on us before authentication; one attempt for every other failure."""
        if node.attempts:
            await anyio.sleep(self._jitter())
        failure = ""
        for attempt in range(self._timing.retries + 1):
            if attempt:
                await anyio.sleep(self._timing.retry_wait * 2 ** (attempt - 1) + self._jitter())
            async with self._handshakes:
                made = await self._connect_once(node.target)
            if not isinstance(made, Exception):
                return made
            failure = str(made)
        return CommandNotSent(
            TransportFailure.UNREACHABLE,
            f"{node.target.name}: sshd closed the connection before login, {self._timing.retries + 1} times: {failure} "
            "(if there are too many logins at once, raise MaxStartups in its sshd_config)",
        )

    async def _connect_once(self, target: Target) -> SshConnection | CommandNotSent | Exception:
        if self._connector is None:
            self._connector = import_asyncssh.import_connect_module().Connector(
                self._identity, self._timing, self._password
            )
        return await self._connector.open_connection(target)
