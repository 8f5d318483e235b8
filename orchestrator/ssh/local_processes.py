"""Child processes of this one in the place of sshd's sessions.

They have the few methods of asyncssh's connection and channel that `connection` and `session` call. So warm shells,
limits and outcomes are the same code on both ways to a node.
"""

from __future__ import annotations

import asyncio
import os
import signal
import subprocess
import threading
from collections.abc import Callable
from contextlib import suppress

import asyncssh

from orchestrator.ssh.session import CommandSession

ENVIRONMENT = {
    "PATH": "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
    "HOME": "/root",
    "USER": "root",
    "LOGNAME": "root",
}
"""As after a login. A command must not get the supervisor's NOTIFY_SOCKET, PYTHONPATH or proxy."""
READ_BYTES = 65536


class ProcessChannel:
    """One process and its three pipes. asyncio's own subprocesses are of no use: closing one kills it."""

    def __init__(self, argv: tuple[str, ...], session: CommandSession) -> None:
        pipe = subprocess.PIPE
        self._process = process = subprocess.Popen(
            argv, 0, stdin=pipe, stdout=pipe, stderr=pipe, cwd="/", env=ENVIRONMENT, umask=0o022, start_new_session=True
        )
        self._session, self._loop = session, asyncio.get_running_loop()
        self._stdin, stdout, stderr = filter(None, (process.stdin, process.stdout, process.stderr))
        self._outputs = {None: stdout, asyncssh.EXTENDED_DATA_STDERR: stderr}
        self._unsent = bytearray()
        self._ends_stdin = self._exited = self._closed = False
        os.set_blocking(self._stdin.fileno(), False)
        self.resume_reading()
        threading.Thread(target=self._wait_for_exit, daemon=True).start()

    def is_closing(self) -> bool:
        return self._closed

    def write(self, data: bytes) -> None:
        self._unsent += data
        self._flush()

    def write_eof(self) -> None:
        self._ends_stdin = True
        self._flush()

    def send_signal(self, signal: str) -> None:
        """Send none, like sshd for root. A step goes on when the supervisor ends, until its own `timeout`."""

    def pause_reading(self) -> None:
        for pipe in self._outputs.values():
            self._loop.remove_reader(pipe)

    def resume_reading(self) -> None:
        for kind, pipe in self._outputs.items():
            self._loop.add_reader(pipe, self._read, kind)

    def close(self) -> None:
        """Close the pipes. To the process that is a lost connection."""
        if self._closed:
            return
        self._closed = True
        self._close_stdin()
        for kind in tuple(self._outputs):
            self._close_output(kind)
        self._session.connection_lost(None if self._exited else ConnectionAbortedError("its pipes were closed"))

    def _flush(self) -> None:
        if self._stdin.closed:
            return
        try:
            del self._unsent[: self._stdin.write(self._unsent) or 0]
        except BrokenPipeError:  # the command reads no more; its outcome says why
            self._unsent.clear()
        if self._unsent:
            self._loop.add_writer(self._stdin, self._flush)
        elif self._ends_stdin:
            self._close_stdin()
        else:
            self._loop.remove_writer(self._stdin)

    def _close_stdin(self) -> None:
        if not self._stdin.closed:
            self._loop.remove_writer(self._stdin)
            self._stdin.close()

    def _close_output(self, kind: int | None) -> None:
        pipe = self._outputs.pop(kind)
        self._loop.remove_reader(pipe)
        pipe.close()

    def _read(self, kind: int | None) -> None:
        if data := self._outputs[kind].read(READ_BYTES):
            self._session.data_received(data, kind)
            return
        self._close_output(kind)
        if self._exited and not self._outputs:
            self.close()

    def _wait_for_exit(self) -> None:
        code = self._process.wait()
        with suppress(RuntimeError):  # the step has outlived the event loop
            self._loop.call_soon_threadsafe(self._report_exit, code)

    def _report_exit(self, code: int) -> None:
        self._exited = True
        if code >= 0:
            self._session.exit_status_received(code)
        else:
            name = next((one.name.removeprefix("SIG") for one in signal.Signals if one == -code), str(-code))
            self._session.exit_signal_received(name, False, "", "")
        self._close_stdin()
        if not self._outputs:
            self.close()


class LocalProcesses:
    """`shell`: the words that run a command line, which is appended to them."""

    def __init__(self, shell: tuple[str, ...]) -> None:
        self._shell = shell
        self._channels: list[ProcessChannel] = []
        self._closed = False

    async def create_session(self, make: Callable[[], CommandSession], line: str, *, encoding: None) -> None:
        """Start the line. Raises OSError if nothing was started."""
        if self._closed:
            raise ConnectionAbortedError("the transport was closed")
        session = make()
        channel = ProcessChannel((*self._shell, line), session)
        self._channels = [*(one for one in self._channels if not one.is_closing()), channel]
        session.connection_made(channel)

    def is_closed(self) -> bool:
        return self._closed

    def close(self) -> None:
        self._closed = True
        for channel in self._channels:
            channel.close()

    abort = close

    async def wait_closed(self) -> None:
        """Return at once, because `close` leaves nothing to wait for."""
