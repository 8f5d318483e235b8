"""Lets one process watch many clusters. If many events come, the clusters take turns; the one that had the fewest
lately goes first."""

from __future__ import annotations

import math
from collections.abc import Callable
from types import TracebackType

import anyio
from attrs import define, field, frozen

HALF_LIFE_SECONDS = 2.0
"""Seconds after which past events count half, and after which a waiting cluster counts as half as busy."""
IDLE_CLUSTER_EVENTS = 100
"""A cluster without waiting events counts as if it had this many, so that busier ones do not wait for it."""


@define(eq=False)
class FairShareScheduler:
    """Gives one cluster at a time its turn. Between two turns, lines from the nodes are read."""

    _waiting: dict[anyio.Event, Callable[[float], float]] = field(factory=dict)
    _had: dict[str, tuple[float, float]] = field(factory=dict)
    """How many events each cluster has had, weighted by age, and when that was computed."""
    taken: bool = False
    """True while a cluster has its turn."""

    def turn_context(self, cluster: str, news: Callable[[], int]) -> ClusterTurn:
        """A context manager that waits for this cluster's turn, and passes it on at the end. `news`: returns the number
        of waiting events."""
        return ClusterTurn(self, cluster, news)

    async def acquire_turn(self, cluster: str, news: Callable[[], int]) -> None:
        """Wait for the turn. `turn_context` also ends it."""
        if self.taken:
            began = anyio.current_time()  # the longer it waits, the earlier its turn comes
            await self._wait_in_queue(
                lambda now: (
                    (self._decayed_event_count(cluster, now) + (news() or IDLE_CLUSTER_EVENTS))
                    * math.exp2((began - now) / HALF_LIFE_SECONDS)
                )
            )
        now = anyio.current_time()
        self.taken, self._had[cluster] = True, (self._decayed_event_count(cluster, now) + news(), now)

    def _decayed_event_count(self, cluster: str, now: float) -> float:
        had, at = self._had.get(cluster, (0.0, -math.inf))
        return had * math.exp2((at - now) / HALF_LIFE_SECONDS)

    async def _wait_in_queue(self, load: Callable[[float], float]) -> None:
        ours = anyio.Event()
        self._waiting[ours] = load
        try:
            await ours.wait()
        except BaseException:
            if self._waiting.pop(ours, None) is None:  # it had become ours just then
                self.release_turn()
            raise

    def release_turn(self) -> None:
        """End this turn, and give the next one to a waiting cluster."""
        self.taken = bool(self._waiting)
        if self._waiting:
            now = anyio.current_time()
            first = min(self._waiting, key=lambda each: self._waiting[each](now))
            del self._waiting[first]
            first.set()


@frozen
class ClusterTurn:
    """Use it with `async with`. It is a class because a generator would delay repairs by some 20 us."""

    turns: FairShareScheduler
    cluster: str
    news: Callable[[], int]

    async def __aenter__(self) -> None:
        """Wait for the turn."""
        await self.turns.acquire_turn(self.cluster, self.news)

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        """Hand the turn to the next waiting cluster."""
        try:
            if kind is None:
                await anyio.lowlevel.checkpoint()  # a cluster that came at the same time waits, too
        finally:
            self.turns.release_turn()
