"""The stream of events that fills one open page: a row for each cluster, and all of the cluster that is looked at.

Only what has changed is sent. The browser connects again by itself, and then gets everything anew.
"""

from __future__ import annotations

import json
from collections.abc import AsyncGenerator, Callable
from typing import Any

import anyio

from orchestrator.supervisor.tell.metrics import Board, Shown
from orchestrator.web.document import NOT_YET, absence, parts, row
from orchestrator.web.split import Clock, splits
from states.facts import ClusterFacts

PAUSE = 0.1
"""Shortest time between two events, in seconds, so that a storm is not sent one by one."""
BEAT = 4.0
"""Seconds after which the time is sent although nothing has changed: a page that hears nothing says so."""
SHARE = 20
"""Rows that are made before others get their turn."""


class Rows:
    """The row of each cluster as JSON, for all open pages. One is made again only if what it says may have changed."""

    def __init__(self, board: Board) -> None:
        self.board = board
        self._made: dict[str, tuple[Shown | None, str]] = {}

    async def now(self) -> dict[str, str]:
        """Every row."""
        for number, (name, shown) in enumerate(self.board.clusters.items(), 1):
            made = self._made.get(name)
            if made is None or shown is None or _differs(made[0], shown):
                self._made[name] = (shown, encoded(row(name, shown, absence(self.board, name))))
            if number % SHARE == 0:
                await anyio.lowlevel.checkpoint()
        there = self.board.clusters
        self._made = {name: made for name, made in self._made.items() if name in there}
        return {name: text for name, (_, text) in self._made.items()}


def _differs(old: Shown | None, new: Shown | None) -> bool:
    """Facts are compared by identity: most pictures only have newer counters."""
    if old is None or new is None:
        return old is not new
    one, other = old.picture, new.picture
    return (one.facts is not other.facts or (one.alarms, one.doing, one.maintenance) != (other.alarms, other.doing, other.maintenance)
            or one.progress != other.progress)


def encoded(value: Any) -> str:
    """Compact JSON."""
    return json.dumps(value, ensure_ascii=False, separators=(",", ":"))


def event(name: str, text: str) -> bytes:
    """One server-sent event. JSON has no line breaks of its own."""
    return f"event: {name}\ndata: {text}\n\n".encode()


class View:
    """One cluster as it was last sent to one page."""

    def __init__(self) -> None:
        self._sent: dict[str, str] = {}
        self._facts: ClusterFacts | None = None
        self._splits = "[]"

    def news(self, name: str, shown: Shown | None, now: Clock, absent: tuple[str, str, str] = NOT_YET) -> str:
        """The parts that have changed, as one JSON object; "" if there are none."""
        found = {key: encoded(value) for key, value in parts(name, shown, absent).items()}
        if shown is not None:
            if shown.picture.facts is not self._facts:
                self._facts, self._splits = shown.picture.facts, encoded(splits(shown, now))
            found["splits"] = self._splits
        changed = [f"{encoded(key)}:{text}" for key, text in found.items() if self._sent.get(key) != text]
        self._sent = found
        return f"{{{','.join(changed)}}}" if changed else ""


async def events(rows: Rows, clock: Callable[[], Clock], wanted: str) -> AsyncGenerator[bytes]:
    """Everything at first, then each change. `wanted`: the cluster that is looked at; "" for the only one there is."""
    board, sent, view = rows.board, dict[str, str](), View()
    yield b"retry: 1000\n\n"
    while True:
        seen, now = board.changes, clock()
        there = await rows.now()
        new, gone = [text for name, text in there.items() if sent.get(name) != text], [name for name in sent if name not in there]
        if new or gone:
            yield event("clusters", f'{{"rows":[{",".join(new)}],"gone":{encoded(gone)}}}')
        sent = there
        name = wanted or (next(iter(there)) if len(there) == 1 else "")
        news = view.news(name, board.shown.get(name), now, absence(board, name)) if name else ""
        if news:
            yield event("cluster", news)
        yield event("now", encoded(round(now.wall, 3)))
        await anyio.sleep(PAUSE)
        with anyio.move_on_after(BEAT):
            await board.changed(seen)
