"""Decides when to look at each node: never twice at once, not too often, and at regular intervals."""

from __future__ import annotations

import math
from collections.abc import Iterator

import anyio
from attrs import define, field

from orchestrator.backoff import backoff_seconds

BACKOFF_SECONDS = (1.0, 2.0, 4.0, 8.0, 15.0, 30.0)
"""Seconds until the next look at a node on which something is under way that reports no event. The pauses grow."""
SPACING_SECONDS = 0.3
"""Seconds between the end of a look and the start of the next one."""
MAX_LOOKS_IN_A_ROW = 4
"""Looks in a row at a node that keeps changing. After that, looks wait for a pause in the changes, because each
would be outdated at once."""
QUIET_SECONDS, MAX_WAIT_SECONDS = 1.0, 5.0
"""Seconds without a change that such a look waits for, and the longest wait."""
SLOW_LOOK_SECONDS, REST_FACTOR, MAX_REST_SECONDS = 0.5, 5, 15.0
"""While a run works on a node, a look that took so long is followed by a rest that is so many times as long."""


@define
class LookSchedule:
    """The timetable of looks. `every`: seconds between looks at a node without events."""

    every: float
    _due: dict[str, float] = field(factory=dict)
    _ended: dict[str, float] = field(factory=dict)
    _under_way: set[str] = field(factory=set)
    _times: dict[str, int] = field(factory=dict)
    _changed: dict[str, float] = field(factory=dict)
    _row: dict[str, int] = field(factory=dict)
    """Number of looks at each node since its last quiet time."""
    _held: float = -math.inf
    _calm: dict[str, float] = field(factory=dict)
    """When a node that keeps changing is due. Every change postpones that."""
    _rests: dict[str, float] = field(factory=dict)

    def rest_after_slow_look(self, node: str, took_seconds: float) -> None:
        """Leave a busy node's processor to a run, which clients may be waiting for."""
        if took_seconds >= SLOW_LOOK_SECONDS:
            self._rests[node] = anyio.current_time() + min(REST_FACTOR * took_seconds, MAX_REST_SECONDS)

    def end_rests(self) -> None:
        """The run has ended, or a node is lost."""
        self._rests.clear()

    def request_look(self, node: str, within: float = 0.0, spacing: float = SPACING_SECONDS) -> None:
        """Start a look at this node within so many seconds, but not sooner than `spacing` after the end of the
        last one."""
        self._schedule_look_at(node, anyio.current_time() + within, spacing)

    def _schedule_look_at(self, node: str, at: float, spacing: float = SPACING_SECONDS) -> None:
        self._due[node] = min(self._due.get(node, math.inf), max(at, self._ended.get(node, -math.inf) + spacing))

    def schedule_after_change(self, node: str, within: float) -> None:
        """Something has changed on this node: look at it soon, or wait for a pause if it keeps changing."""
        now = anyio.current_time()
        if not self._has_changed_recently(node, now):
            self._row.pop(node, None)
        self._changed[node] = now
        self.reset_backoff(node)
        if self._row.get(node, 0) < MAX_LOOKS_IN_A_ROW:
            self._schedule_look_at(node, now + within)
        else:
            self._calm[node] = min(now + QUIET_SECONDS, self._ended[node] + MAX_WAIT_SECONDS)

    def _has_changed_recently(self, node: str, now: float) -> bool:
        return now <= self._changed.get(node, -math.inf) + QUIET_SECONDS

    def suspend_looks(self, seconds: float) -> None:
        """Start no look for so many seconds; 0: go on."""
        self._held = anyio.current_time() + seconds
        self.end_rests()

    def take_due_nodes(self) -> tuple[str, ...]:
        """Nodes that are due. They count as being looked at from now on."""
        now = anyio.current_time()
        if now < self._held:
            return ()
        found = tuple(node for node, at in self._pending_due_times() if at <= now)
        for node in found:
            self._due.pop(node, None)
            self._calm.pop(node, None)
        self._under_way.update(found)
        return found

    def _pending_due_times(self) -> Iterator[tuple[str, float]]:
        for node in {**self._due, **self._calm}:
            if node not in self._under_way:
                due = min(self._due.get(node, math.inf), self._calm.get(node, math.inf))
                yield node, max(due, self._rests.get(node, -math.inf))

    def record_look_finished(self, node: str, *, settled: bool) -> None:
        """A look has ended. `settled`: False if something there is under way and will report no event at its end."""
        self._under_way.discard(node)
        now = self._ended[node] = anyio.current_time()
        self._row[node] = self._row.get(node, 0) + 1
        times = self._times[node] = 0 if settled else self._times.get(node, -1) + 1
        restless = self._row[node] >= MAX_LOOKS_IN_A_ROW and self._has_changed_recently(node, now)
        if node in self._calm or (restless and not settled):  # something has changed since this look began
            self._calm[node] = max(now + SPACING_SECONDS, self._changed[node] + QUIET_SECONDS)
        if settled:
            self.request_look(node, self.every)
        elif not restless:
            self.request_look(node, backoff_seconds(times, BACKOFF_SECONDS))

    def reset_backoff(self, node: str) -> None:
        """A machine on this node has changed its state, so the next looks come soon again."""
        self._times.pop(node, None)

    def cancel_looks(self, node: str) -> None:
        """Do not look at a node that cannot be reached, until it can be reached again."""
        self._due.pop(node, None)
        self._calm.pop(node, None)

    @property
    def next_due_time(self) -> float:
        """When the next look is due."""
        return max(self._held, min((at for _, at in self._pending_due_times()), default=math.inf))
