"""How a user who is not root becomes root on a node, and the password that sudo may ask for.

The password goes to `sudo -S` on its standard input: it is in no argument list, no environment and no file. sudo reads
it only if it asks for one. So the root shell first reads up to the line START, and what sudo left unread reaches no
command.
"""

from __future__ import annotations

import asyncio
import os
import re
import shlex
import subprocess
import termios
from contextlib import suppress

import anyio
import asyncssh
from attrs import field, frozen

from orchestrator.ssh.connection_settings import SudoPassword, Target
from orchestrator.ssh.translate_errors import FAILURES
from orchestrator.text.sanitize import decode_and_sanitize
from orchestrator.transport import CommandNotSent, TransportFailure

START = "orchestrate: the command starts here"
SKIP = f"while IFS= read -r skipped; do [ \"$skipped\" != '{START}' ] || break; done; unset skipped; "
TRIES = 3
PASSWORD_COMMAND = "ORCHESTRATE_SUDO_PASSWORD_COMMAND"  # noqa: S105 - the name of a variable
NO_ANSWER = -1
LONGEST_LOGGED_LINE = 900
"""sudo logs its arguments, in pieces of about this size. A whole script would flood the journal, and take seconds."""
BLANKS = b"\n" * (TRIES - 1)
"""If the password has changed, sudo asks again, and must not wait for more input."""
IS_ROOT = '[ "$(id -u)" != 0 ] || { echo root; exit; }; '
SUDO_PROBE_NO_PROMPT = "LC_ALL=C; export LC_ALL; exec sudo {forget} -n -- sh -c :"
SUDO_PROBE_WITH_PROMPT = "LC_ALL=C; export LC_ALL; exec sudo {forget} -S -p '' -- sh -c :"
"""`sh`, because a sudoers file may allow only that. `forget` is -k: otherwise a password counts that was typed
before."""
SUDO_ASKS = "password|interactive authentication"
SUDO_ASKS_AGAIN = "(?i)incorrect password|try again|authentication failed|incorrect authentication"
"""In the words of sudo, and of sudo-rs."""


@frozen
class SudoWrapper:
    """Makes a command root's."""

    password: bytes | None = field(default=None, repr=False)

    def wrap_command(self, line: str) -> str:
        """What to run instead of `line`."""
        if self.password is None:
            return f"exec sudo -n -- sh -c {shlex.quote(line)}"
        return f"exec sudo -S -p '' -- sh -c {shlex.quote(SKIP + line)}"

    def command_and_stdin(self, line: str, *, old_node: bool) -> tuple[str, bytes]:
        """What to run instead of `line`, and what goes to its standard input first. A long line goes there, too: `dd`
        reads no byte beyond it, and a shell runs nothing of a block that was cut short."""
        if old_node or len(line) <= LONGEST_LOGGED_LINE:
            return self.wrap_command(line), self.password_stdin_prefix
        block = f"{{ exec {line}\n}}".encode(errors="surrogateescape")
        reader = f'line=$(dd bs={len(block)} count=1 iflag=fullblock 2>/dev/null) && eval "${{line:-exit 1}}"'
        return self.wrap_command(reader), self.password_stdin_prefix + block

    @property
    def password_stdin_prefix(self) -> bytes:
        """What goes to its standard input before anything else."""
        return b"" if self.password is None else self.password + b"\n" + BLANKS + START.encode() + b"\n"


async def negotiate_sudo(
    target: Target, connection: asyncssh.SSHClientConnection, known: SudoPassword, seconds: float
) -> SudoWrapper | CommandNotSent | None:
    """How the user becomes root. None for root, and for a user who cannot and need not (`target.sudo` is None)."""
    if target.sudo is False or (target.sudo is None and target.user == "root"):
        return None
    question = SUDO_PROBE_NO_PROMPT.format(forget=_sudo_ignore_cache_flag(target))
    code, said = await _run_short_command(connection, question if target.sudo else IS_ROOT + question, b"", seconds)
    if code == 0:
        return None if said == "root" else SudoWrapper()
    if code == NO_ANSWER:
        return CommandNotSent(TransportFailure.NO_SESSION, f"{target.name}: the first command after the login: {said}")
    if re.search(SUDO_ASKS, said):
        root = await _try_sudo_with_password(target, connection, known, seconds)
        if not isinstance(root, str):
            return root
        said = root
    if target.sudo is None:
        return None
    why = said or f"exit {code}"
    remedy = _requiretty_advice(target) if "must have a tty" in said else _no_root_advice(target)
    told = f"{target.name}: {target.user} cannot become root with sudo: {why}. {remedy}"
    return CommandNotSent(TransportFailure.AUTHENTICATION, told)


def _sudo_ignore_cache_flag(target: Target) -> str:
    return "" if target.legacy else "-k"  # sudo 1.7.2 of RHEL 5 takes no command with -k


def _no_root_advice(target: Target) -> str:
    """What to do without a terminal, or without the right to use sudo."""
    return (
        f"If {target.user} may use sudo, type the command at a terminal, or set ${PASSWORD_COMMAND}. "
        "A program needs an account of its own. To read how: orchestrate explain ssh"
    )


def _requiretty_advice(target: Target) -> str:
    """What to do about `requiretty` in sudoers: our commands have no terminal."""
    return (
        f"On {target.name}, type `visudo -f /etc/sudoers.d/orchestrate` and write: Defaults:{target.user} !requiretty"
    )


async def _try_sudo_with_password(
    target: Target, connection: asyncssh.SSHClientConnection, known: SudoPassword, seconds: float
) -> SudoWrapper | CommandNotSent | str:
    """Ask for the password, once for all nodes; again if this node refuses it. Returns why there is none."""
    said, host = "it needs a password", target.name.removeprefix(f"{target.user}@")
    command = os.environ.get(PASSWORD_COMMAND, "")
    async with known.lock:
        for _ in range(TRIES):
            password = known.value
            if password is None and command:
                if not (password := await _run_password_command(command)):
                    return f"{said}, and ${PASSWORD_COMMAND} has given none"
            elif password is None:
                password = await prompt_for_password(f"[sudo] password of {target.user} on {host}: ")
            if not password:
                return said if password is not None else f"{said}, and there is no terminal to ask for it"
            code, said = await _run_short_command(
                connection,
                SUDO_PROBE_WITH_PROMPT.format(forget=_sudo_ignore_cache_flag(target)),
                password + b"\n",
                seconds,
            )
            if code == 0:
                known.value = password
                return SudoWrapper(password)
            if code == NO_ANSWER:
                return CommandNotSent(TransportFailure.NO_SESSION, f"{target.name}: sudo: {said}")
            known.value = None
            if command or not re.search(SUDO_ASKS_AGAIN, said):
                break
    return said


async def _run_password_command(command: str) -> bytes:
    """Return the first line that it prints; nothing if it fails. Its complaints go to our stderr."""
    done = await anyio.run_process(command, stdin=subprocess.DEVNULL, stderr=None, check=False)
    return b"" if done.returncode else done.stdout.partition(b"\n")[0]


async def _run_short_command(
    connection: asyncssh.SSHClientConnection, line: str, stdin: bytes, seconds: float
) -> tuple[int, str]:
    """Exit code and last words of a short command."""
    try:
        with anyio.fail_after(seconds):
            done = await connection.run(f"sh -c {shlex.quote(line)}", input=stdin, encoding=None)
    except FAILURES as error:
        return NO_ANSWER, str(error) or "no answer in time"
    said = decode_and_sanitize(b" ".join(one for one in (done.stdout, done.stderr) if isinstance(one, bytes)))
    return done.exit_status if done.exit_status is not None else NO_ANSWER, " ".join(
        " ".join(said.split("\n")[-3:]).split()
    )


async def prompt_for_password(question: str) -> bytes | None:
    """Ask on the terminal, without echo; None if there is none. Unlike getpass, lets other logins go on meanwhile."""
    try:
        terminal = os.open("/dev/tty", os.O_RDWR | os.O_NOCTTY)
    except OSError:
        return None
    try:
        if os.tcgetpgrp(terminal) != os.getpgrp():
            return None  # in the background: reading would stop us
        before = termios.tcgetattr(terminal)
        silent = [*before]
        silent[3] = before[3] & ~termios.ECHO
        termios.tcsetattr(terminal, termios.TCSAFLUSH, silent)
        try:
            os.write(terminal, question.encode())
            await _wait_until_readable(terminal)
            return os.read(terminal, 4096).rstrip(b"\n")
        finally:
            termios.tcsetattr(terminal, termios.TCSAFLUSH, before)
            with suppress(OSError):
                os.write(terminal, b"\n")
    finally:
        os.close(terminal)


async def _wait_until_readable(descriptor: int) -> None:
    ready = anyio.Event()
    loop = asyncio.get_running_loop()
    loop.add_reader(descriptor, ready.set)
    try:
        await ready.wait()
    finally:
        loop.remove_reader(descriptor)
