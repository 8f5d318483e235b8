"""The interface of a listener, which gets every new snapshot of a cluster."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Protocol, runtime_checkable

from states.model.problem import Problem
from states.model.verify_record import VerifyResult
from states.watch.cluster_snapshot import ClusterSnapshot


class SnapshotListener(Protocol):
    """Gets every snapshot in order. If a listener fails, supervision goes on without it."""

    def on_snapshot(self, snapshot: ClusterSnapshot) -> None:
        """Take a new snapshot. Must not wait: work that takes time belongs into `run`."""
        ...

    async def run(self) -> None:
        """Do the listener's own work until this is cancelled. Raises nothing that a network can cause."""
        ...


@runtime_checkable
class ListenerWithAlarms(Protocol):
    """A listener with alarms of its own, which are added to the next snapshot."""

    @property
    def alarms(self) -> tuple[Problem, ...]:
        """The listener's own alarms."""
        ...

    @property
    def counts(self) -> Mapping[str, int]:
        """The listener's own totals."""
        ...


@runtime_checkable
class ListenerWithVerifyResults(Protocol):
    """A listener whose results are added to the next snapshot."""

    @property
    def last_verify_results(self) -> tuple[VerifyResult, ...]:
        """What the last verify of each resource has found."""
        ...


@runtime_checkable
class ListenerWithFigures(Protocol):
    """A listener whose figures are added to the next snapshot."""

    @property
    def figures(self) -> Mapping[str, object]:
        """JSON for the page, by its subject."""
        ...


@runtime_checkable
class ListenerThatHandsOver(Protocol):
    """A listener that runs on after supervision has ended with an error, such as the loss of the lead."""

    async def hand_over(self) -> None:
        """Bring the work to a point from which the next supervisor can go on. Returns within seconds."""
        ...


class WithoutCounts:
    """The base of a ListenerWithAlarms that counts nothing."""

    counts: Mapping[str, int] = {}
