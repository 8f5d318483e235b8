"""The stream of events that fills one open page: a row for each cluster, and all of the cluster that is looked at.

Only what has changed is sent. The browser connects again by itself, and then gets everything anew.
"""

from __future__ import annotations

import json
from collections.abc import AsyncGenerator, Callable
from typing import Any

import anyio

from orchestrator.subjects.splitbrain.page import page_parts
from orchestrator.supervisor.listeners.metrics import PublishedSnapshot, SnapshotBoard
from orchestrator.web.cluster_json import (
    UNWATCHED_STATUS,
    WallAndMonotonicTime,
    cluster_list_row,
    cluster_page_sections,
    history_section,
    unwatched_cluster_status,
)
from states.history.incidents import History
from states.model.facts import ClusterFacts

MIN_EVENT_GAP_SECONDS = 0.1
"""Shortest time between two events, in seconds, so that a storm is not sent one by one."""
HEARTBEAT_SECONDS = 4.0
"""Seconds after which the time is sent although nothing has changed: a page that hears nothing says so."""
ROWS_PER_CHECKPOINT = 20
"""Rows that are made before others get their turn."""
LOGGED_OUT_EVENT = b"event: logged-out\ndata: null\n\n"
"""The password has changed."""
PAUSE_EVENT = b"retry: 2000\nevent: pause\ndata: null\n\n"
"""The stream ends on purpose, and the browser is to connect again after so many milliseconds."""


class ClusterRowCache:
    """The row of each cluster as JSON, for all open pages. One is made again only if what it says may have changed."""

    def __init__(self, board: SnapshotBoard) -> None:
        self.board = board
        self._made: dict[str, tuple[PublishedSnapshot | None, str]] = {}

    async def current_rows(self) -> dict[str, str]:
        """Return the JSON row of every cluster by its name, and rebuild those that may have changed."""
        for number, (name, shown) in enumerate(self.board.all_clusters.items(), 1):
            made = self._made.get(name)
            if made is None or shown is None or _row_may_have_changed(made[0], shown):
                self._made[name] = (
                    shown,
                    compact_json(cluster_list_row(name, shown, unwatched_cluster_status(self.board, name))),
                )
            if number % ROWS_PER_CHECKPOINT == 0:
                await anyio.lowlevel.checkpoint()
        there = self.board.all_clusters
        self._made = {name: made for name, made in self._made.items() if name in there}
        return {name: text for name, (_, text) in self._made.items()}


def _row_may_have_changed(old: PublishedSnapshot | None, new: PublishedSnapshot | None) -> bool:
    """Facts are compared by identity: most snapshots only have newer counters."""
    if old is None or new is None:
        return old is not new
    one, other = old.snapshot, new.snapshot
    return (
        one.facts is not other.facts
        or (one.alarms, one.doing, one.maintenance) != (other.alarms, other.doing, other.maintenance)
        or (one.progress, one.leases, old.records) != (other.progress, other.leases, new.records)
    )


def compact_json(value: Any) -> str:
    """Compact JSON."""
    return json.dumps(value, ensure_ascii=False, separators=(",", ":"))


def format_server_sent_event(name: str, text: str) -> bytes:
    """One server-sent event. JSON has no line breaks of its own."""
    return f"event: {name}\ndata: {text}\n\n".encode()


class ClusterChangeTracker:
    """One cluster as it was last sent to one page."""

    def __init__(self, *, has_login: bool = False) -> None:
        self._has_login = has_login
        self._sent: dict[str, str] = {}
        self._facts: ClusterFacts | None = None
        self._parts_of_subjects: dict[str, str] = {}
        self._history: History | None = None
        self._history_json = "null"

    def changed_parts_json(
        self,
        name: str,
        shown: PublishedSnapshot | None,
        now: WallAndMonotonicTime,
        absent: tuple[str, str, str] = UNWATCHED_STATUS,
    ) -> str:
        """The parts that have changed, as one JSON object; "" if there are none."""
        sections = cluster_page_sections(name, shown, absent, has_login=self._has_login)
        found = {key: compact_json(value) for key, value in sections.items()}
        if shown is not None:
            if shown.snapshot.facts is not self._facts:
                self._facts = shown.snapshot.facts
                parts = page_parts(shown, now).items()
                self._parts_of_subjects = {key: compact_json(value) for key, value in parts}
            found |= self._parts_of_subjects
            if shown.recent is not None:
                history = shown.recent.history(shown.snapshot.at)
                if history is not self._history:
                    self._history, self._history_json = history, compact_json(history_section(shown, history))
                found["history"] = self._history_json
        changed = [f"{compact_json(key)}:{text}" for key, text in found.items() if self._sent.get(key) != text]
        self._sent = found
        return f"{{{','.join(changed)}}}" if changed else ""


async def stream_page_events(
    rows: ClusterRowCache, clock: Callable[[], WallAndMonotonicTime], wanted: str, *, has_login: bool, stays: bool
) -> AsyncGenerator[bytes]:
    """Yield the server-sent events for one page: everything at first, then each change. `wanted`: the cluster that is
    looked at; "" for the only one there is. Unless it `stays`, the stream ends when everything was sent once."""
    board, sent, view = rows.board, dict[str, str](), ClusterChangeTracker(has_login=has_login)
    yield b"retry: 1000\n\n"
    board.open_pages += 1
    try:
        while True:
            seen, now = board.changes, clock()
            there = await rows.current_rows()
            new, gone = (
                [text for name, text in there.items() if sent.get(name) != text],
                [name for name in sent if name not in there],
            )
            if new or gone:
                yield format_server_sent_event("clusters", f'{{"rows":[{",".join(new)}],"gone":{compact_json(gone)}}}')
            sent = there
            name = wanted or (next(iter(there)) if len(there) == 1 else "")
            news = (
                view.changed_parts_json(name, board.shown.get(name), now, unwatched_cluster_status(board, name))
                if name
                else ""
            )
            if news:
                yield format_server_sent_event("cluster", news)
            yield format_server_sent_event("now", compact_json(round(now.wall, 3)))
            if not stays:
                yield PAUSE_EVENT
                return
            await anyio.sleep(MIN_EVENT_GAP_SECONDS)
            with anyio.move_on_after(HEARTBEAT_SECONDS):
                await board.wait_for_change(seen)
    finally:
        board.open_pages -= 1
