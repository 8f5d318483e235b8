"""What only `check` says about clocks."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from states.health.clocks import NodeClock
from states.model.problem import Problem, ProblemKind, Severity
from states.model.remedy import advise_repair

NO_TIME_SYNC = ProblemKind("no-time-sync", Severity.NOTICE)


def time_sync_findings(clocks: Iterable[NodeClock]) -> Iterator[Problem]:
    """Yield a note for each node whose clock no time server keeps right."""
    for node in (one.node for one in clocks if one.is_synchronised is False):
        yield Problem(
            NO_TIME_SYNC,
            node,
            "no time server keeps its clock right",
            "`timedatectl` says that the clock is not synchronised",
            advise_repair(node, f"on {node}, run systemd-timesyncd or chrony, and let it reach a time server"),
        )
