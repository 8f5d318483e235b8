"""One connection to one node: how it is made, a command on it, and its end."""

from __future__ import annotations

import shlex
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import anyio
import anyio.lowlevel
import asyncssh

from orchestrator.remote_command import Command, CommandEffect, command_line_with_timeout, exceeds_argument_limit
from orchestrator.ssh.connection_settings import Target, Timing
from orchestrator.ssh.local_processes import LocalProcesses
from orchestrator.ssh.open_socket import ProxyProcess
from orchestrator.ssh.reusable_shell import ReusableShellSlot
from orchestrator.ssh.session import ByteStreamSession, CommandSession, Follower, OutputCollector
from orchestrator.ssh.sudo import SudoWrapper
from orchestrator.ssh.translate_errors import FAILURES
from orchestrator.transport import CommandExited, CommandNotSent, Outcome, OutcomeUnknown, TransportFailure

SLOTS = 7  # and one for the warm shell; sshd's MaxSessions is 10 by default, two are left for channels that leaked
CHANGING_SLOTS = 6  # of all; the rest is for READs: looking is possible while everything else hangs
SESSION_RETRY_SECONDS = (0.02, 0.05, 0.1)  # seconds; sshd frees a session a moment after it has closed its channel

# READs are tied to their stdin, on which we send nothing: it ends when we say so, when the channel closes, and when the
# connection dies, with any sshd and any user, and then `timeout` (which is "$1" here) gets TERM, passes it on to all of
# the command, and follows with KILL. Signals through sshd do not reach a root login's command at all (`session.stop`).
# A `timeout` that gets TERM right after its fork ends alone (coreutils 9.1), so its process group gets TERM from us.
# What changes a node is not tied: a broken link must not stop it half-way.
# Every command gets LC_ALL=C, here, by `shell.PRELUDE` or by `env`: the words of many tools depend on the node's
# language.
END_WITH_STDIN_SCRIPT = """LC_ALL=C; export LC_ALL
exec 3<&0
"$@" </dev/null 3<&- & c=$!
{ read -r _ <&3; kill "$c"; } >/dev/null 2>&1 & w=$!
exec 3<&-
wait "$c"; r=$?
[ "$r" != 143 ] || kill -TERM "-$c" 2>/dev/null
kill "$w" 2>/dev/null
exit "$r\""""
KILL_AFTER_SECONDS = 2  # seconds; for a followed command


def wrap_to_exit_on_stdin_eof(line: str) -> str:
    """`line` (already quoted), ended by the end of its stdin."""
    return f"sh -c {shlex.quote(END_WITH_STDIN_SCRIPT)} sh {line}"


class SshConnection:
    """An open connection, its slots, and the commands that use it.

    A link is `spoiled` when a channel on it leaked: it takes no new command, and hangs up when the last one is through.
    It is `is_at_session_limit` while it has as many sessions as sshd gives one connection, which a refusal tells
    (MaxSessions).
    """

    def __init__(
        self,
        target: Target,
        timing: Timing,
        connection: asyncssh.SSHClientConnection | LocalProcesses,
        proxy: ProxyProcess | None,
        shell_refused: set[str],
        root: SudoWrapper | None = None,
    ) -> None:
        self.target = target
        self._root = root
        self.spoiled = False
        self._timing = timing
        self._connection = connection
        self._proxy = proxy
        self._users = 0
        self._slots = anyio.Semaphore(SLOTS)
        self._changing = anyio.Semaphore(CHANGING_SLOTS)
        self._sessions: list[CommandSession] = []  # those that were opened; the ended ones go when the next one comes
        self._most: int | None = None  # sessions that sshd gives at once; None: it has refused none yet
        self._warm = ReusableShellSlot(timing, target.name, shell_refused, self._start_session, self._close_session)
        self._spare = ReusableShellSlot(timing, target.name, shell_refused, self._start_session, self._close_session)
        self._reserved = ReusableShellSlot(timing, target.name, shell_refused, self._start_session, self._close_session)

    @property
    def is_usable(self) -> bool:
        return not self.spoiled and not self._connection.is_closed()

    @property
    def is_idle(self) -> bool:
        return self._users == 0

    @property
    def is_at_session_limit(self) -> bool:
        """No session can be had here now, and the warm shell is busy or gone."""
        return self._most is not None and self._open_session_count >= self._most and not self._warm.has_idle_shell

    @property
    def _open_session_count(self) -> int:
        return sum(not session.closed.is_set() for session in self._sessions)

    def needs_another_connection(self, failed: Outcome | None) -> bool:
        """sshd refused a session, and a connection of its own may get one: not if this one never had any."""
        refused = (
            isinstance(failed, CommandNotSent) and failed.why is TransportFailure.NO_SESSION and self._most is not None
        )
        if not refused or not self._sessions:
            return False
        if not self.is_at_session_limit:
            self.refuse_new_commands()  # a channel that leaked has the place
        return True

    @property
    def _login(self) -> asyncssh.SSHClientConnection:
        if isinstance(self._connection, LocalProcesses):
            raise TypeError(f"{self.target.name} is reached without SSH")
        return self._connection

    @property
    def host_key(self) -> str:
        """The key that the server has shown, as known_hosts has it."""
        key = self._login.get_server_host_key()
        return "" if key is None else " ".join(key.export_public_key().decode().split()[:2])

    async def run_plain_script(self, script: str, seconds: float) -> Outcome:
        """Run a script with nothing but `sh`. A small device may lack the tools that other commands are wrapped in."""
        try:
            with anyio.fail_after(seconds):
                done = await self._login.run("sh", input=script.encode(), encoding=None)
        except TimeoutError:
            return OutcomeUnknown(TransportFailure.TIMEOUT, f"{self.target.name}: no answer within {seconds:g} s")
        except FAILURES as error:
            return OutcomeUnknown(TransportFailure.LOST, f"{self.target.name}: {error}")
        output, errors = (text if isinstance(text, bytes) else b"" for text in (done.stdout, done.stderr))
        return CommandExited(255 if done.returncode is None else done.returncode, output, errors)

    def refuse_new_commands(self) -> None:
        """Take no new command. The ones under way go on."""
        self.spoiled = True

    def close_without_waiting(self) -> None:
        """Close. Does not wait (`aclose` does)."""
        self._connection.close()
        if self._proxy is not None:
            self._proxy.terminate()

    async def aclose(self) -> None:
        """Close and wait for the end, a bounded time even when cancelled."""
        with anyio.CancelScope(shield=True):
            self.close_without_waiting()
            with anyio.move_on_after(self._timing.stop) as late:
                await self._connection.wait_closed()
            if late.cancelled_caught:
                self._connection.abort()
            if self._proxy is not None:
                await self._proxy.wait_or_kill(self._timing.stop)

    @asynccontextmanager
    async def hold_session_slot(self, effect: CommandEffect) -> AsyncIterator[None]:
        """A place for a session of its own on this connection."""
        async with self._track_running_command(effect), self._slots:
            yield

    @asynccontextmanager
    async def _track_running_command(self, effect: CommandEffect) -> AsyncIterator[None]:
        """Close a spoiled link when its last command has ended."""
        self._users += 1
        try:
            if effect is CommandEffect.READ:
                yield
            else:
                async with self._changing:
                    yield
        finally:
            self._users -= 1
            if self.spoiled and self.is_idle:
                self.close_without_waiting()

    async def run_command(self, command: Command) -> Outcome | None:
        """Run to its end. None when this link turned out to be of no use and nothing was sent on it."""
        async with self._track_running_command(command.effect):
            outcome = await self._try_reusable_shell(command)
            if outcome is not None:
                return outcome
            async with self._slots:
                # while this one waited for a place, it may have become idle
                outcome = await self._try_reusable_shell(command)
                if outcome is not None:
                    return outcome
                for wait in (*SESSION_RETRY_SECONDS, None):
                    outcome = await self._run_in_own_session(command)
                    if wait is None or self.is_at_session_limit or not isinstance(outcome, CommandNotSent):
                        return outcome
                    await anyio.sleep(wait)
        return None

    async def _try_reusable_shell(self, command: Command) -> Outcome | None:
        """Through a warm shell, if one is idle. None when nothing was sent.

        A supervisor's check waits for a dead address just when the take-over needs a shell. So its periodic commands
        open a second one, which every command may use. A third one is theirs alone: with sudo and PAM, a session for
        each of them is so slow on a busy node that the supervisor's lock runs out."""
        may_open = command.may_repeat and self._warm.is_busy and self._most is None
        for slot, allowed in (
            (self._warm, True),
            (self._spare, self._spare.has_idle_shell or may_open),
            (self._reserved, may_open and self._spare.is_busy),
        ):
            if allowed and self.is_usable and slot.can_run_now(command):
                return await slot.run_command(command)
        return None

    async def _close_idle_shell(self) -> bool:
        for slot in (self._reserved, self._spare, self._warm):
            if await slot.close_idle_shell():
                return True
        return False

    async def _run_in_own_session(self, command: Command) -> Outcome | None:
        if not self.is_usable:
            return None
        # sshd gives the login shell its line as one argument
        whole = wrap_to_exit_on_stdin_eof(command.shell_command_line())
        if exceeds_argument_limit(whole if self._root is None else self._root.wrap_command(whole)):
            command = command.with_script_on_stdin()
        limit = command.limit + 5 + self._timing.answer  # `timeout -k 5` ends it on the node first
        scope = anyio.CancelScope(deadline=anyio.current_time() + self._timing.session)

        def start_command_deadline() -> None:
            scope.deadline = anyio.current_time() + limit

        tied = command.effect is CommandEffect.READ and command.stdin is None
        session = OutputCollector(self._timing, start_command_deadline, tied=tied)
        try:
            with scope:
                failed = await self._start_session(
                    session,
                    wrap_to_exit_on_stdin_eof(command.shell_command_line())
                    if tied
                    else f"env LC_ALL=C {command.shell_command_line()}",
                    command.stdin,
                )
                if failed is not None or not session.may_have_started:
                    return failed
                await session.wait_until_finished()
            if session.may_have_started:
                return session.outcome()
            # sshd did not open a channel in time: nothing was sent, and nothing will be here
            self.refuse_new_commands()
            return None
        finally:
            await self._close_session(session)

    async def _start_session(
        self, session: CommandSession, line: str, stdin: bytes | None = None, *, refused: bool = False
    ) -> CommandNotSent | OutcomeUnknown | None:
        """Open a channel and send `line`. None when it went out, or when the link is dead and nothing went out: the
        session knows which."""
        # whatever ends the line has to be root, too
        far, first = (
            (line, b"") if self._root is None else self._root.command_and_stdin(line, old_node=self.target.legacy)
        )
        try:
            await self._connection.create_session(lambda: session, far, encoding=None)
        except asyncssh.ChannelOpenError as error:
            if session.closed.is_set():
                return OutcomeUnknown(TransportFailure.LOST, str(session.lost or error.reason))
            # sshd may still count sessions that have just ended, so only a second refusal tells its limit
            if (self._most is None and not refused) or await self._close_idle_shell():
                await anyio.sleep(SESSION_RETRY_SECONDS[-1])
                return await self._start_session(session, line, stdin, refused=True)
            session.closed.set()  # there is no channel to close
            self._most = max(1, self._open_session_count)
            await anyio.lowlevel.checkpoint()  # a connection that is just being lost is closed after this, see below
            if session.may_have_started or not self._connection.is_closed():
                words = (
                    f"{self.target.name}: sshd refused a session: {error.reason} (see MaxSessions in sshd_config there)"
                )
                return CommandNotSent(TransportFailure.NO_SESSION, words)
            return None
        except FAILURES as error:
            if session.may_have_started:
                return OutcomeUnknown(TransportFailure.LOST, str(session.lost or error))
            self.refuse_new_commands()
            return None
        self._sessions = [one for one in self._sessions if not one.closed.is_set()] + [session]
        session.write_stdin(first)
        if not session.tied:
            session.send_stdin_and_eof(stdin)
        return None

    async def _close_session(self, session: CommandSession, longer: float = 0.0) -> None:
        """Whatever happened, cancellation too: end the command, close the channel; or else give the link up."""
        if session.closed.is_set() or self._connection.is_closed():
            return
        with anyio.CancelScope(shield=True):
            try:
                gone = await session.stop(self._timing.stop + longer)
            except OSError:
                gone = session.closed.is_set()
        if not gone:
            self.refuse_new_commands()

    @staticmethod
    def new_line_session() -> Follower:
        """What `start_line_stream` and `stop_stream` take."""
        return Follower()

    async def start_line_stream(self, command: Command, session: Follower) -> CommandNotSent | OutcomeUnknown | None:
        """Start a command to follow, in a slot that the caller holds. None when it runs, or when the link is dead and
        nothing was sent: the session knows which."""
        return await self._start_command_tied_to_stdin(
            command_line_with_timeout(KILL_AFTER_SECONDS, 0, command.argv, old_node=self.target.legacy), session
        )

    def new_byte_session(self, command: Command, most: int) -> ByteStreamSession:
        """What `start_byte_stream` and `stop_stream` take."""
        # `timeout -k 5` ends it on the node first
        return ByteStreamSession(most, command.limit + 5 + self._timing.answer)

    async def start_byte_stream(
        self, command: Command, session: ByteStreamSession
    ) -> CommandNotSent | OutcomeUnknown | None:
        """As `start_line_stream`, for a command with a limit."""
        return await self._start_command_tied_to_stdin(command.shell_command_line(), session)

    async def _start_command_tied_to_stdin(
        self, line: str, session: CommandSession
    ) -> CommandNotSent | OutcomeUnknown | None:
        with anyio.move_on_after(self._timing.session):
            return await self._start_session(session, wrap_to_exit_on_stdin_eof(line))
        self.refuse_new_commands()
        return CommandNotSent(TransportFailure.NO_SESSION, f"{self.target.name}: sshd did not open a session in time")

    async def stop_stream(self, session: Follower | ByteStreamSession) -> None:
        """End a followed or pulled command, a bounded time even when cancelled."""
        await self._close_session(session, KILL_AFTER_SECONDS)
