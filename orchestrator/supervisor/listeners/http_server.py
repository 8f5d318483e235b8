"""Serves /metrics, /healthz, /readyz and a site beside them: GET and HEAD only, one request a connection, with limits
on time and number.

h11 reads and writes HTTP, anyio the sockets and TLS. A client that is slow, silent or sends nonsense is cut off. More
than MOST at once are refused; those that stay for a stream of events are counted apart, so that there is always room to
ask for metrics.
"""

from __future__ import annotations

import ipaddress
import math
import re
from collections.abc import AsyncGenerator, Callable
from contextlib import aclosing
from email.utils import formatdate
from typing import TYPE_CHECKING, Any, Protocol

import anyio
import h11
from anyio import to_thread
from anyio.abc import ByteStream, Listener, SocketAttribute, SocketStream, TaskStatus
from anyio.streams.tls import TLSStream
from attrs import Factory, frozen

from orchestrator.backoff import RECONNECT_SECONDS, backoff_seconds
from orchestrator.supervisor.listeners.metrics import SnapshotBoard

if TYPE_CHECKING:
    import ssl

MOST, MOST_STREAMS = 32, 64
"""Connections at once: for an answer, and for events."""
PATIENCE = 10.0
"""Seconds for one request and its answer, and for each event."""
METRICS_CACHE_SECONDS = 1.0
"""Seconds for which a page of metrics is reused."""
METRICS_CONTENT_TYPE = b"text/plain; version=0.0.4; charset=utf-8"
PLAIN_CONTENT_TYPE = b"text/plain; charset=utf-8"
EVENTS_CONTENT_TYPE = b"text/event-stream"

Headers = tuple[tuple[bytes, bytes], ...]


@frozen
class HttpRequest:
    """What is asked for. `headers`: by their names in lower case. `near`: it comes from this machine. `secret`: nobody
    on the way can read it. `client`: the address that it comes from."""

    method: bytes
    path: str
    query: str = ""
    headers: dict[bytes, bytes] = Factory(dict)
    near: bool = True
    secret: bool = True
    client: str = ""


@frozen
class HttpResponse:
    """An answer."""

    status: int
    body: bytes
    kind: bytes = PLAIN_CONTENT_TYPE
    headers: Headers = ()


@frozen
class EventStreamResponse:
    """An answer that goes on until the client leaves: server-sent events."""

    events: Callable[[], AsyncGenerator[bytes]]
    headers: Headers = ()


class RequestHandler(Protocol):
    """What else is served at the same address."""

    async def answer(self, request: HttpRequest) -> HttpResponse | EventStreamResponse | None:
        """The answer to a GET or HEAD; None for a path that it does not have."""
        ...


NOT_FOUND = HttpResponse(404, b"/metrics, /healthz, /readyz\n")
NOT_ALLOWED = HttpResponse(405, b"GET or HEAD\n", headers=((b"Allow", b"GET, HEAD"),))
BUSY = HttpResponse(503, b"too many pages are open\n", headers=((b"Retry-After", b"5"),))


class HttpServer:
    """Serves one board on one address. `clock`: seconds since the epoch. `address`: where it listens, None while it
    cannot. `site`: what is served beside it. `tls`: makes the context for each connection, so that a renewed
    certificate is used at once."""

    def __init__(
        self,
        listen: str,
        board: SnapshotBoard,
        clock: Callable[[], float],
        log: Any,
        site: RequestHandler | None = None,
        tls: Callable[[], ssl.SSLContext] | None = None,
    ) -> None:
        self.listen = listen
        self.address: tuple[str, int] | None = None
        self._board = board
        self._clock = clock
        self._log = log
        self._site = site
        self._tls = tls
        self._context: ssl.SSLContext | None = None
        self._open = 0
        self._streams = 0
        self._making = anyio.Lock()
        self._made: tuple[float, HttpResponse] = (-math.inf, NOT_FOUND)

    async def run(self, *, task_status: TaskStatus[tuple[str, int]] = anyio.TASK_STATUS_IGNORED) -> None:
        """Serve until this is cancelled. If the address is not available, log that and try again. Started with the
        first address."""
        host, _, port = self.listen.rpartition(":")
        failures, told = 0, False
        while True:
            try:
                listener = await anyio.create_tcp_listener(local_host=host.strip("[]"), local_port=int(port))
                async with listener:
                    found = listener.extra(SocketAttribute.local_address)  # noqa: S610 - anyio's word, not Django's
                    self.address = (str(found[0]), int(found[1]))
                    self._log.info("listening", address=self.listen)
                    failures = 0
                    if not told:
                        told = True
                        task_status.started(self.address)
                    await self._accept_clients(listener)
            except OSError as error:
                self.address = None
                pause = backoff_seconds(failures)
                if not failures:
                    self._log.warning(
                        "not_listening",
                        address=self.listen,
                        seen=str(error),
                        remedy="it is tried again; [supervise] listen",
                    )
                failures += 1
                await anyio.sleep(pause)

    async def _accept_clients(self, listener: Listener[SocketStream]) -> None:
        """Accept clients. If the process has no descriptor left for one, the address and the open pages stay."""
        async with anyio.create_task_group() as clients:
            while True:
                try:
                    await listener.serve(self._handle_connection, clients)
                except* (OSError, anyio.BrokenResourceError) as errors:  # trio tells it by the second
                    error = errors.exceptions[0]
                    self._log.warning(
                        "not_accepting",
                        address=self.listen,
                        seen=str(error.__cause__ or error),
                        remedy="it is tried again",
                    )
                await anyio.sleep(RECONNECT_SECONDS[-1])

    async def _handle_connection(self, stream: SocketStream) -> None:
        async with stream:
            if self._open >= MOST:
                return
            self._open += 1
            client: ByteStream = stream
            counted, events = True, None
            try:
                with anyio.move_on_after(PATIENCE):
                    # anyio's `extra`, not a query of Django
                    address = str(stream.extra(SocketAttribute.remote_address)[0])  # noqa: S610 - not Django's
                    client = await self._wrap_in_tls(stream)
                    events = await self._answer_one_request(client, address)
                if events is not None:
                    self._open, counted = self._open - 1, False
                    await self._send_event_stream(client, events)
            except (anyio.BrokenResourceError, anyio.ClosedResourceError, anyio.EndOfStream, OSError):
                return  # it went away: nobody is there to be told
            except Exception as error:  # noqa: BLE001 - a bug that one reader meets ends no other connection, and no server
                self._log.warning("answer_broken", seen=f"{type(error).__name__}: {error}", exc_info=error)
            finally:
                self._open -= counted

    async def _wrap_in_tls(self, stream: SocketStream) -> ByteStream:
        """The connection with TLS, if that is wanted. While the certificate cannot be read, the last one stays in
        use."""
        if self._tls is None:
            return stream
        try:
            self._context = self._tls()
        except OSError as error:
            self._log.warning("certificate_unusable", seen=str(error), remedy="correct [supervise.page] certificate")
            if self._context is None:
                raise
        return await TLSStream.wrap(stream, server_side=True, ssl_context=self._context, standard_compatible=False)

    async def _answer_one_request(self, stream: ByteStream, address: str) -> EventStreamResponse | None:
        """Answer one request. Returns the stream of events that is still to be sent, if that was asked for."""
        connection = h11.Connection(h11.SERVER, max_incomplete_event_size=8192)
        try:
            request = await _read_request(connection, stream)
            if request is None:
                return None
            target, host = _split_request_target(request.target)
            path, _, query = target.partition("?")
            near = is_loopback(address)
            asked = HttpRequest(
                request.method, path, query, dict(request.headers) | host, near, near or self._tls is not None, address
            )
            page = await self.route_request(asked)
        except h11.RemoteProtocolError as error:
            page, request = HttpResponse(error.error_status_hint, b"that is no HTTP request\n"), None
        head = request is not None and request.method == b"HEAD"
        if isinstance(page, EventStreamResponse):
            if self._streams < MOST_STREAMS and not head:
                return page
            page = HttpResponse(200, b"", EVENTS_CONTENT_TYPE, page.headers) if self._streams < MOST_STREAMS else BUSY
        length = [] if page.kind == EVENTS_CONTENT_TYPE else [(b"Content-Length", b"%d" % len(page.body))]
        headers = [
            (b"Date", self._date_header()),
            (b"Content-Type", page.kind),
            *length,
            (b"Connection", b"close"),
            (b"Cache-Control", b"no-store"),
            *page.headers,
        ]
        body = b"" if head else page.body
        parts: list[h11.Event] = [
            h11.Response(status_code=page.status, headers=headers),
            h11.Data(body),
            h11.EndOfMessage(),
        ]
        await stream.send(b"".join([connection.send(part) or b"" for part in parts]))
        return None

    def _date_header(self) -> bytes:
        return formatdate(self._clock(), usegmt=True).encode()

    async def _send_event_stream(self, client: ByteStream, stream: EventStreamResponse) -> None:
        """Send events until they end or the client leaves. The end of the connection is the end of the answer."""
        lines = [
            b"HTTP/1.1 200 OK",
            b"Content-Type: " + EVENTS_CONTENT_TYPE,
            b"Date: " + self._date_header(),
            b"Connection: close",
            b"Cache-Control: no-store",
            *(name + b": " + value for name, value in stream.headers),
        ]
        self._streams += 1
        try:
            async with anyio.create_task_group() as group, aclosing(stream.events()) as events:
                group.start_soon(_cancel_on_disconnect, client, group.cancel_scope)
                await _send_with_timeout(client, b"\r\n".join(lines) + b"\r\n\r\n")
                async for event in events:
                    await _send_with_timeout(client, event)
                group.cancel_scope.cancel()
        except* (anyio.BrokenResourceError, anyio.ClosedResourceError, TimeoutError, OSError):
            pass  # as in _connected
        finally:
            self._streams -= 1

    async def route_request(self, request: HttpRequest) -> HttpResponse | EventStreamResponse:
        """The answer to a request."""
        ours = request.path in ("/metrics", "/healthz", "/readyz")
        if request.method not in (b"GET", b"HEAD"):
            return NOT_ALLOWED if ours or self._site is not None else NOT_FOUND
        if not ours:
            return (await self._site.answer(request) if self._site is not None else None) or NOT_FOUND
        if request.path == "/metrics":
            return await self._cached_metrics_response()
        wrong = (
            self._board.stale_snapshot_messages(self._clock())
            if request.path == "/healthz"
            else self._board.not_ready_messages()
        )
        return (
            HttpResponse(503, "".join(f"{line}\n" for line in wrong).encode()) if wrong else HttpResponse(200, b"ok\n")
        )

    async def _cached_metrics_response(self) -> HttpResponse:
        async with self._making:
            now: float = anyio.current_time()
            at, page = self._made
            if now - at >= METRICS_CACHE_SECONDS:
                page = HttpResponse(
                    200,
                    await to_thread.run_sync(self._board.prometheus_text, abandon_on_cancel=True),
                    METRICS_CONTENT_TYPE,
                )
                self._made = (anyio.current_time(), page)
            return page


def is_loopback(host: str) -> bool:
    """True for an address of this machine's loopback, however it is written, and for the name localhost."""
    try:
        address = ipaddress.ip_address(host.strip("[]"))
    except ValueError:
        return host.lower() == "localhost"
    mapped = address.ipv4_mapped if isinstance(address, ipaddress.IPv6Address) else None
    return (mapped or address).is_loopback


def _split_request_target(target: bytes) -> tuple[str, dict[bytes, bytes]]:
    """Path and query of a request's target. If it is a whole URL, its host replaces the header `Host` (RFC 9112,
    3.2.2)."""
    found = re.fullmatch(rb"(?i)https?://([^/?]*)/?(.*)", target)
    host = {} if found is None else {b"host": found[1]}
    return (target if found is None else b"/" + found[2]).decode("ascii", "replace"), host


async def _read_request(connection: h11.Connection, stream: ByteStream) -> h11.Request | None:
    """The request, without its body; None if the client left before there was one. Raises h11.RemoteProtocolError."""
    while True:
        event = connection.next_event()
        if isinstance(event, h11.Request):
            return event
        if event is h11.NEED_DATA:
            try:
                connection.receive_data(await stream.receive(4096))
            except anyio.EndOfStream:
                connection.receive_data(b"")
        else:
            return None


async def _send_with_timeout(stream: ByteStream, data: bytes) -> None:
    """Raises TimeoutError if the client does not take it."""
    with anyio.fail_after(PATIENCE):
        await stream.send(data)


async def _cancel_on_disconnect(stream: ByteStream, scope: anyio.CancelScope) -> None:
    """Cancel the scope when the client hangs up. What it still says is not for us."""
    try:
        while True:
            await stream.receive(4096)
    except (anyio.EndOfStream, anyio.BrokenResourceError, anyio.ClosedResourceError, OSError):
        scope.cancel()
