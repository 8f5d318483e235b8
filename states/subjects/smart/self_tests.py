"""Decides which disks test themselves now. A disk's own log says when it last did, so no clock and no record is needed."""

from __future__ import annotations

from collections.abc import Collection, Sequence

from states.subjects.smart.facts import HOUR_SECONDS, Disk, NodeDisks
from states.subjects.smart.problems import signs_of_failure

HOURS_BETWEEN_TESTS = {"short": 7 * 24, "long": 30 * 24}


def choose_self_tests(
    nodes: Sequence[NodeDisks], kind: str, tolerated: Collection[str] = ()
) -> tuple[NodeDisks, tuple[Disk, ...]] | None:
    """Return one node and its disks that are due, or None. `nodes`: all that have storage. Nothing begins while any
    disk tests itself, fails or is silent, or while an array is degraded or busy, because the other disks are needed then."""
    disks = [disk for node in nodes for disk in node.disks]
    is_busy = any((one.smart.is_testing and not one.is_suspended) or signs_of_failure(one, tolerated) for one in disks)
    is_busy = is_busy or any(one.why_silent for one in disks)
    if is_busy or any(one.missing or one.action != "idle" for node in nodes for one in node.arrays):
        return None
    due = ((node, tuple(disk for disk in node.disks if _is_due(disk, kind, node.uptime))) for node in nodes)
    return next(((node, disks) for node, disks in due if disks), None)


def _is_due(disk: Disk, kind: str, uptime: float) -> bool:
    hours, record = HOURS_BETWEEN_TESTS.get(kind), disk.record
    if hours is None or record is None or disk.is_suspended or record.smart.hours_since_tests is None:
        return False
    if record.test_started is not None and uptime < record.test_started + hours * HOUR_SECONDS:
        return False  # it may have refused the test, or not have logged it
    return record.smart.hours_since_tests[kind == "long"] >= hours
