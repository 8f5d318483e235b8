"""What is served at /: the page's own files, the machines that it draws, and the stream of events that fills it."""

from __future__ import annotations

from collections.abc import AsyncGenerator, Callable
from contextlib import aclosing
from functools import cache, partial
from http import HTTPStatus
from pathlib import Path
from typing import TYPE_CHECKING
from urllib.parse import parse_qs

import anyio

from orchestrator.supervisor.listeners.http_server import EventStreamResponse, HttpRequest, HttpResponse
from orchestrator.supervisor.listeners.metrics import SnapshotBoard
from orchestrator.web.auth import PageAccessGuard

if TYPE_CHECKING:
    from orchestrator.web.event_stream import ClusterRowCache

FILES = Path(__file__).parent / "files"
KINDS = {
    ".html": b"text/html; charset=utf-8",
    ".css": b"text/css; charset=utf-8",
    ".js": b"text/javascript; charset=utf-8",
}
POLICY = (
    "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src data:; base-uri 'none'; "
    "form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"
)
"""No file, script or style from elsewhere, and no text that becomes markup."""
HEADERS = (
    (b"Content-Security-Policy", POLICY.encode()),
    (b"X-Content-Type-Options", b"nosniff"),
    (b"Referrer-Policy", b"no-referrer"),
    (b"Cross-Origin-Resource-Policy", b"same-origin"),
)
MOST_STREAMS_OF_ONE_CLIENT = 4
"""A browser opens only six connections to one server, for all of its tabs. So further pages ask again and again."""


class StatusWebSite:
    """The RequestHandler of one board. `clock`: seconds since the epoch. `own`: the clock in which the board's facts
    are dated. What it needs is loaded when somebody first opens the page."""

    def __init__(
        self,
        board: SnapshotBoard,
        clock: Callable[[], float],
        doorman: PageAccessGuard,
        own: Callable[[], float] = anyio.current_time,
    ) -> None:
        self._board = board
        self._clock = clock
        self._own = own
        self._doorman = doorman
        self._rows: ClusterRowCache | None = None
        self._streams: list[str] = []  # the client of each open stream

    async def answer(self, request: HttpRequest) -> HttpResponse | EventStreamResponse | None:
        """See RequestHandler."""
        name = request.path.removeprefix("/") or "page.html"
        if name not in ("events", "machines.json", *static_file_names()):
            return None
        refused = self._doorman.denial_for_request(request)
        if refused is not None:
            return refused
        if name == "events":
            return EventStreamResponse(partial(self._events, request), HEADERS)
        if name == "machines.json":
            from orchestrator.web.state_diagram_layout import state_diagrams_json

            return HttpResponse(200, state_diagrams_json(), b"application/json", HEADERS)
        return HttpResponse(200, (FILES / name).read_bytes(), KINDS[Path(name).suffix], HEADERS)

    async def _events(self, request: HttpRequest) -> AsyncGenerator[bytes]:
        """Yield the events of one page, for as long as its request would still be accepted."""
        from orchestrator.web.cluster_json import WallAndMonotonicTime
        from orchestrator.web.event_stream import LOGGED_OUT_EVENT, ClusterRowCache, stream_page_events

        self._rows = self._rows or ClusterRowCache(self._board)
        stays = self._streams.count(request.client) < MOST_STREAMS_OF_ONE_CLIENT
        stream = stream_page_events(
            self._rows,
            lambda: WallAndMonotonicTime(self._clock(), self._own()),
            parse_qs(request.query).get("cluster", [""])[0],
            has_login=self._doorman.token is not None,
            stays=stays,
        )
        self._streams.append(request.client)
        try:
            async with aclosing(stream):
                async for event in stream:
                    if (denial := self._doorman.denial_for_request(request)) is not None:
                        if denial.status == HTTPStatus.UNAUTHORIZED:
                            yield LOGGED_OUT_EVENT
                        return
                    yield event
        finally:
            self._streams.remove(request.client)


@cache
def static_file_names() -> frozenset[str]:
    """Names of the page's own files."""
    return frozenset(path.name for path in FILES.iterdir() if path.suffix in KINDS)
