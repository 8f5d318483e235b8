"""Looks up the addresses of a name in a thread of its own, so that the end of the process does not wait for it.

The C library's resolver cannot be stopped: a name server that does not answer holds it for up to half a minute. anyio's
own threads are waited for at the end of the program, so SIGTERM would take as long.
"""

from __future__ import annotations

import os
import socket
import threading
from contextlib import suppress

import anyio
from anyio.abc import SocketStream

TRY_NEXT_ADDRESS_SECONDS = 0.5
"""Seconds for which an address is waited for while there is another."""


async def resolve_host(host: str, port: int) -> tuple[str, ...]:
    """The addresses of a host, the best first. Raises OSError if it has none, or if the lookup failed."""
    found: list[str] = []
    wrong: list[OSError] = []
    reading, writing = os.pipe()

    def run_getaddrinfo() -> None:
        try:
            answers = socket.getaddrinfo(host, port, type=socket.SOCK_STREAM)
            found.extend(dict.fromkeys(str(answer[4][0]) for answer in answers))
        except (OSError, UnicodeError) as error:  # UnicodeError: no name at all
            wrong.append(error if isinstance(error, OSError) else OSError(f"{host!r} is no name: {error}"))
        with suppress(BrokenPipeError):  # nobody waits any more
            os.write(writing, b".")
        os.close(writing)

    threading.Thread(target=run_getaddrinfo, name="resolve", daemon=True).start()
    try:
        await anyio.wait_readable(reading)
    finally:
        os.close(reading)
    if wrong:
        raise wrong[0]
    return tuple(found)


async def connect_to_first_reachable(host: str, port: int) -> SocketStream:
    """A connection to the first of its addresses that takes one. One that swallows what it is sent does not keep us
    from the others. Raises OSError."""
    wrong: OSError = OSError(f"{host} has no address")
    there = await resolve_host(host, port)
    for address in there:
        try:
            with anyio.fail_after(None if address == there[-1] else TRY_NEXT_ADDRESS_SECONDS):
                return await anyio.connect_tcp(address, port)
        except OSError as error:
            wrong = error
    raise wrong
