"""A name with several addresses, of which one swallows whatever it is sent."""

from __future__ import annotations

import socket
from collections.abc import Iterator
from contextlib import ExitStack, suppress

import anyio
import pytest

from orchestrator.names.resolve import connect_to_first_reachable

pytestmark = pytest.mark.anyio


@pytest.fixture
def port() -> Iterator[int]:
    """127.0.0.1 answers there; 127.0.0.2 has a queue that is full, and drops what comes."""
    with ExitStack() as stack:
        good = stack.enter_context(socket.create_server(("127.0.0.1", 0)))
        found = int(good.getsockname()[1])
        hole = stack.enter_context(socket.socket())
        hole.bind(("127.0.0.2", found))
        hole.listen(0)
        for _ in range(4):
            client = stack.enter_context(socket.socket())
            client.setblocking(False)
            with suppress(BlockingIOError):
                client.connect(("127.0.0.2", found))
        yield found


async def test_an_address_that_is_silent_keeps_nobody_from_the_next(port: int, monkeypatch: pytest.MonkeyPatch) -> None:
    answers = [(socket.AF_INET, socket.SOCK_STREAM, 6, "", (address, port)) for address in ("127.0.0.2", "127.0.0.1")]
    monkeypatch.setattr(socket, "getaddrinfo", lambda *_, **__: answers)
    with anyio.fail_after(2):  # what a DNS update has
        async with await connect_to_first_reachable("ns.example.org", port) as stream:
            assert stream.extra(anyio.abc.SocketAttribute.remote_address) == ("127.0.0.1", port)  # noqa: S610 - anyio's word, not Django's
