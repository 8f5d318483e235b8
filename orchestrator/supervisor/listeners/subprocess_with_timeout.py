"""Runs a program on this machine, with a time limit."""

from __future__ import annotations

import os
import signal
from contextlib import suppress

import anyio
from anyio.abc import ByteReceiveStream, ByteSendStream, Process

KEPT_BYTES = 64 * 1024
"""So much of the end of each output is kept."""
KILL_AFTER_SECONDS = 5
LINGER_SECONDS = 1.0
"""For which output is still read after the program's end. A daemon that it has started may keep it open for ever."""
TIMED_OUT_CODES = (124, 137)


async def run_local_program(argv: tuple[str, ...], stdin: bytes, seconds: float) -> tuple[int, bytes, bytes]:
    """Its exit code, or minus the signal that ended it, and the ends of its stdout and stderr.

    `timeout` ends it with all that it has started, also if this process is killed meanwhile. Raises TimeoutError then,
    and OSError if `timeout` cannot be started.
    """
    bounded = ("timeout", "-k", str(KILL_AFTER_SECONDS), f"{seconds:g}", *argv)
    stdout, stderr = bytearray(), bytearray()
    with anyio.CancelScope(shield=True):  # a cancelled start kills `timeout` alone, and leaves its children
        process = await anyio.open_process(bounded, start_new_session=True)
    async with process:
        try:
            with anyio.fail_after(seconds + 2 * KILL_AFTER_SECONDS):
                async with anyio.create_task_group() as group:
                    group.start_soon(_write_and_close, process.stdin, stdin)
                    group.start_soon(_read_keeping_last_bytes, process.stdout, stdout)
                    group.start_soon(_read_keeping_last_bytes, process.stderr, stderr)
                    code = await process.wait()
                    group.cancel_scope.deadline = anyio.current_time() + LINGER_SECONDS
        finally:
            await _terminate_process_group(process)
    if code in TIMED_OUT_CODES:
        raise TimeoutError
    return code, bytes(stdout), bytes(stderr)


async def _write_and_close(stream: ByteSendStream | None, data: bytes) -> None:
    if stream is not None:
        with suppress(anyio.BrokenResourceError, anyio.ClosedResourceError):  # it has ended before it read everything
            await stream.send(data)
            await stream.aclose()


async def _read_keeping_last_bytes(stream: ByteReceiveStream | None, kept: bytearray) -> None:
    if stream is not None:
        async for chunk in stream:
            kept += chunk
            del kept[:-KEPT_BYTES]


async def _terminate_process_group(process: Process) -> None:
    """Send TERM and then KILL, if the program still runs. This takes a bounded time, also when it is cancelled."""
    if process.returncode is not None:
        return
    for number in (signal.SIGTERM, signal.SIGKILL):  # always both, because a child can outlive its parent's TERM
        with suppress(ProcessLookupError):
            os.killpg(process.pid, number)
        with anyio.move_on_after(2, shield=True):
            await process.wait()
