"""A warm shell: one sshd session that runs many commands, one after the other.

A session of its own costs a command sshd's fork and a login shell's start: 0.2 s and more on a small node. Here sshd's
child is a /bin/sh that reads what to do from its stdin. For every command:

    we      begin: say BEGIN on both streams        what comes before BEGIN is an earlier command's orphan: dropped
    shell   BEGIN on stdout, BEGIN on stderr        it lives, and the connection does: until now nothing was sent
    we      the command, and the word END           once; whatever happens now, it may have run
    shell   its output, then END CODE FROM TO on both streams: both are complete; FROM, TO: the node's uptime around it

BEGIN and END are 128 random bits each, and are in nobody's argv or environment: no output can contain them by accident.
All we write are `{ ... }` blocks: of a block that was cut short by the end of its stream, a shell runs nothing.

The limit of this: a process that a command leaves behind with its output still open (daemons redirect it) and that
speaks while a later command runs here is heard as that command. When it speaks between commands, it is noticed and this
shell is given up. And what it says after its own command's end, which a session of its own waits for, is not heard.
"""

from __future__ import annotations

import secrets
import shlex
import signal
from collections.abc import Awaitable, Callable

import anyio

from orchestrator.remote_command import Command, CommandEffect, exceeds_argument_limit
from orchestrator.ssh.connection_settings import Timing
from orchestrator.ssh.session import CommandSession
from orchestrator.transport import (
    CommandExited,
    CommandNotSent,
    KilledBySignal,
    Outcome,
    OutcomeUnknown,
    TransportFailure,
)

START = "exec /bin/sh"  # understood by every login shell that lets us at all

# What the shell is told first. READs must end with their connection (as `connection.END_WITH_STDIN_SCRIPT` has it),
# without a fork for each: the shell is fed by a `cat`, which sees the end of our stream when the shell, waiting for a
# command, would not; the shell is then told by USR1, and passes it on to a READ's `timeout` as ALRM, which is "time is
# up" to it. (Not by HUP: where whoever started us ignores that, as nohup does, no shell can trap it. Not as TERM: the
# shell has a trap for TERM, and what it has just forked would lose it in there.) TERM to the shell is what sshd sends
# where it passes signals on; it ends any command. The pipe from `cat`: dash and busybox have here-documents in pipes,
# bash has coprocesses; where there is neither, there is no warm shell.
PRELUDE = b"""{ exec 3<&0
LC_ALL=C; export LC_ALL
_w_over= _w_busy= _w_tied= _w_again=
_w_end() {
_w_over=1 _w_again=1
[ "$_w_busy" ] || exit
[ -z "$1$_w_tied" ] || kill -s ALRM "$!"
}
_w_say() { printf '%%s\\n' "$1"; printf '%%s\\n' "$1" >&2; }
_w_run() {
_w_word=$1 _w_tied=$2 _w_busy=1 _w_again=1 _w_from=; shift 2
{ read -r _w_from _ </proc/uptime; } 2>/dev/null
"$@" </dev/null &
_w_pid=$!
[ -z "$_w_over" ] || [ -z "$_w_tied" ] || kill -s ALRM "$_w_pid"
while [ "$_w_again" ]; do _w_again=; wait "$_w_pid" 2>/dev/null; _w_code=$?; done
[ -z "$_w_over" ] || [ "$_w_code" != 143 ] || kill -TERM "-$_w_pid" 2>/dev/null
_w_busy= _w_to=
{ read -r _w_to _ </proc/uptime; } 2>/dev/null
_w_say "$_w_word $_w_code $_w_from $_w_to"
[ -z "$_w_over" ] || exit
}
_w_here() {
_w_word=$1 _w_script=$5; shift 6
eval "$_w_script" </dev/null
_w_say "$_w_word $?"
}
trap '_w_end ""' HUP USR1
trap '_w_end 1' TERM
if [ "$BASH_VERSION" ]; then
eval 'coproc { cat <&3; kill -s USR1 $$; } 2>/dev/null; exec <&"${COPROC[0]}" 3<&-'
else
exec 4<<_
_
[ -p /proc/self/fd/4 ] || exit 9
exec 5>/proc/self/fd/4
{ cat; kill -s USR1 $$; } <&3 >&5 2>/dev/null 3<&- 4<&- 5>&- &
exec <&4 3<&- 4<&- 5>&-
fi
_w_say %s
}
"""
GREETING = b"{ _w_say %s\n}\n"


def can_run_in_shell(command: Command) -> bool:
    """Whether a warm shell can run it: it has no stdin of its own, and its words are text that a program can be
    given."""
    command = command.with_script_in_pieces()
    if command.stdin is not None or any("\0" in word or exceeds_argument_limit(word) for word in command.argv):
        return False
    try:
        command.shell_command_line().encode()
    except UnicodeEncodeError:
        return False
    return True


def encode_shell_command(command: Command, end: bytes) -> bytes:
    """Return the bytes that make the shell run the command, and then print END and the exit code on both streams."""
    if command.only_builtins:  # its words are: sh -c SCRIPT sh ARGUMENT...
        return b"{ _w_here %s '' %s\n}\n" % (end, shlex.join(command.argv).encode())
    tied = b"1" if command.effect is CommandEffect.READ else b"''"
    return b"{ _w_run %s %s %s\n}\n" % (end, tied, command.with_script_in_pieces().shell_command_line().encode())


class Stream:
    """Parses the shell's stdout or stderr for one command, from before BEGIN to END. Does no I/O."""

    def __init__(self, begin: bytes, end: bytes) -> None:
        self.begun = False
        self.code: int | None = None
        self.span: tuple[float, float] | None = None
        self.rest = b""  # what came after END
        self._begin = begin + b"\n"
        self._end = end + b" "
        self._data = bytearray()
        self._searched = 0

    def feed(self, data: bytes) -> None:
        if self.code is not None:
            self.rest += data[:1]
            return
        self._data += data
        if not self.begun:
            at = self._data.find(self._begin)
            if at < 0:
                del self._data[: -len(self._begin)]
                return
            self.begun = True
            del self._data[: at + len(self._begin)]
        at = self._data.find(self._end, self._searched)
        self._searched = at if at >= 0 else max(0, len(self._data) - len(self._end))
        if at < 0:
            return
        words = bytes(self._data[at + len(self._end) :])
        if b"\n" in words:
            line, self.rest = words.split(b"\n", 1)
            code, *span = line.split()
            self.code = int(code)
            self.span = (float(span[0]), float(span[1])) if len(span) == 2 else None
            del self._data[at:]

    @property
    def output_so_far(self) -> bytes:
        """What the command said so far."""
        return bytes(self._data) if self.begun else b""

    def __len__(self) -> int:
        return len(self._data)


class ReusableShell(CommandSession):
    """A shell session that runs one command at a time. It has the callbacks that asyncssh calls for the shell's
    channel."""

    def __init__(self, timing: Timing, on_open: Callable[[], None]) -> None:
        super().__init__(on_open, tied=True)
        self.sent = False  # the command under way may have reached the node
        self.too_long = False
        self.spoken = False  # something came while no command was under way
        self._timing = timing
        self._changing = False
        self._words = (b"", b"")
        self._streams: tuple[Stream, Stream] | None = None

    @property
    def has_ended(self) -> bool:
        """True if the shell has ended, or nothing can be sent to it any more."""
        ended = self.closed.is_set() or self.code is not None or self.signal is not None
        return ended or self.channel is None or self.channel.is_closing()

    @property
    def is_ready_for_command(self) -> bool:
        """Whether the next command may be given to it."""
        return not self.has_ended and not self.spoken and self._streams is None

    def store_output(self, data: bytes, *, error: bool) -> None:
        if self._streams is None:
            self.spoken = True
            return
        self._streams[error].feed(data)
        if sum(map(len, self._streams)) > self._timing.most_output:
            self.too_long = self.discarding = True
        self.settled.set()

    async def confirm_responsive(self, words: bytes = GREETING, then: Command | None = None) -> bool:
        """Check that the shell listens. Returns True when it has answered, and False when it has ended. Returns at once
        if it has just answered."""
        if self._streams is None:
            begin, end = self._words = (secrets.token_hex(16).encode(), secrets.token_hex(16).encode())
            self._streams = (Stream(begin, end), Stream(begin, end))
            self._write_to_channel(words % begin + (b"" if then is None else encode_shell_command(then, end)))
        streams = self._streams
        await self._wait_until(lambda: streams[0].begun and streams[1].begun)
        return not self.has_ended

    async def send_if_responsive(self, command: Command) -> bool:
        """Send the command once the shell has answered. One that may be repeated leaves together with the greeting,
        which saves a round trip, and counts as sent only when the shell has answered."""
        at_once = command.may_repeat and self._streams is None
        if not await self.confirm_responsive(then=command if at_once else None):
            return False
        self.sent = True
        self._changing = command.effect is not CommandEffect.READ
        if not at_once:
            self._write_to_channel(encode_shell_command(command, self._words[1]))
        return True

    async def wait_until_finished(self) -> None:
        """Wait until the command or the shell has ended, or has printed too much."""
        await self._wait_until(lambda: self.too_long or self._is_output_complete)
        if self.has_ended and not self._is_output_complete:  # the last words may come after the news of the end
            with anyio.move_on_after(self._timing.linger):
                await self.closed.wait()

    def outcome(self) -> Outcome:
        """Return the command's outcome, after `wait_until_finished` or when time is up. If the command has completed,
        the shell is reset for the next one."""
        out, err = self._streams or (Stream(b"", b""), Stream(b"", b""))
        if self.too_long:
            most = self._timing.most_output
            return OutcomeUnknown(
                TransportFailure.TOO_LONG,
                f"more than {most} bytes of output; the command was ended",
                out.output_so_far[:most],
            )
        if out.code is not None and err.code is not None:
            self.spoken = bool(out.rest or err.rest)
            self._streams, self.sent = None, False
            return _outcome_from_exit_code(out, err, changing=self._changing)
        if self.lost is not None:
            return OutcomeUnknown(TransportFailure.LOST, str(self.lost) or type(self.lost).__name__, out.output_so_far)
        if self.has_ended:
            fate = f"signal {self.signal}" if self.signal else f"exit {self.code}"
            return OutcomeUnknown(
                TransportFailure.LOST, f"the shell that ran the command ended before it ({fate})", out.output_so_far
            )
        return OutcomeUnknown(
            TransportFailure.TIMEOUT, "no news of the command within its limit and ours", out.output_so_far
        )

    async def stop(self, grace: float) -> bool:
        self.tied = not (self.sent and self._changing)
        return await super().stop(grace)

    @property
    def _is_output_complete(self) -> bool:
        return self._streams is not None and all(stream.code is not None for stream in self._streams)

    def _write_to_channel(self, data: bytes) -> None:
        if self.channel is not None and not self.has_ended:
            self.channel.write(data)

    async def _wait_until(self, done: Callable[[], bool]) -> None:
        while not self.has_ended and not done():
            self.settled = anyio.Event()
            await self.settled.wait()


def _outcome_from_exit_code(out: Stream, err: Stream, *, changing: bool) -> Outcome:
    """Turn the exit code that the shell reported into an Outcome. A shell reports 128+n for signal n. For a READ that
    code is passed on, as by `connection.END_WITH_STDIN_SCRIPT`. For other commands the signal is named, as a session of
    their own would do, even if the command itself exited with such a code."""
    code = out.code or 0
    if changing and code > 128 and code - 128 in signal.valid_signals():
        return KilledBySignal(_signal_name(code - 128), out.output_so_far, err.output_so_far)
    return CommandExited(code, out.output_so_far, err.output_so_far, out.span)


def _signal_name(number: int) -> str:
    try:
        return signal.Signals(number).name.removeprefix("SIG")
    except ValueError:  # a real-time signal
        return str(number)


Start = Callable[[CommandSession, str], Awaitable[CommandNotSent | OutcomeUnknown | None]]
Leave = Callable[[CommandSession], Awaitable[None]]


class ReusableShellSlot:
    """A link's place for one warm shell: opened by the first command, used when idle, replaced when lost.

    `start` and `leave` are the link's. `refused` is where a node whose login shell gives us no /bin/sh is
    remembered for later links.
    """

    def __init__(self, timing: Timing, name: str, refused: set[str], start: Start, leave: Leave) -> None:
        self._timing = timing
        self._name = name
        self._refused = refused
        self._start = start
        self._leave = leave
        self._shell: ReusableShell | None = None
        self._busy = False
        self._off = False  # on this link

    @property
    def has_idle_shell(self) -> bool:
        """True if an idle shell is available."""
        return self._shell is not None and not self._busy

    @property
    def is_busy(self) -> bool:
        """True while a command runs here."""
        return self._busy

    def can_run_now(self, command: Command) -> bool:
        """Whether `run` may be tried now."""
        return not (self._busy or self._off or self._name in self._refused) and can_run_in_shell(command)

    async def run_command(self, command: Command) -> Outcome | None:
        """Run to its end. None when nothing was sent, and a session of its own may do better."""
        self._busy = True
        try:
            shell = await self._get_or_open_shell()
            return await self._run_in_shell(shell, command) if shell is not None else None
        finally:
            self._busy = False

    async def close_idle_shell(self) -> bool:
        """sshd refused a session: give up an idle shell, for this link's life. True when there was one."""
        shell = self._shell
        if self._busy or shell is None:
            return False
        self._off, self._shell = True, None
        await self._leave(shell)
        return True

    async def _get_or_open_shell(self) -> ReusableShell | None:
        """The shell, opened if need be."""
        old, self._shell = self._shell, None
        if old is not None and old.is_ready_for_command:
            self._shell = old
            return old
        if old is not None:
            await self._leave(old)
        shell = ReusableShell(self._timing, lambda: None)
        greeted = False
        try:
            with anyio.move_on_after(self._timing.session):
                if await self._start(shell, START) is not None or not shell.may_have_started:
                    return None
                greeted = await shell.confirm_responsive(PRELUDE)
            if greeted:
                self._shell = shell
                return shell
            if shell.code is not None:
                self._refused.add(self._name)
            elif not shell.has_ended:
                self._off = True
            return None
        finally:
            if not greeted:
                await self._leave(shell)

    async def _run_in_shell(self, shell: ReusableShell, command: Command) -> Outcome | None:
        try:
            with anyio.move_on_after(self._timing.session) as scope:
                if await shell.send_if_responsive(command):
                    limit = command.limit + 5 + self._timing.answer  # `timeout -k 5` ends it on the node first
                    scope.deadline = anyio.current_time() + limit
                    await shell.wait_until_finished()
            return shell.outcome() if shell.sent else None
        finally:
            if not shell.is_ready_for_command:
                self._shell = None
                await self._leave(shell)
