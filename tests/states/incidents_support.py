"""The set-up that `test_incidents.py` shares with other tests."""

from __future__ import annotations

from itertools import count

from states.health.data_safety import CopiesState
from states.history.records import Condition, Served, SignOfLife

WELL = {"served": Served.YES, "nodes": ("a",)}
MOVED = {"served": Served.YES, "nodes": ("b",)}
LOST = {"served": Served.LOST, "lost": ("a",), "copies": CopiesState.UNKNOWN}
ALONE = MOVED | {"lost": ("a",), "off": ("a",), "copies": CopiesState.ONE, "newest": ("b",)}
STOPPED = {"served": Served.NO, "why": "files does not run."}


def watch(host, until, *conditions, **sign):
    """The records of one watch. `conditions`: time and fields."""
    name, numbers = f"{host} 0", count(1)
    found = [Condition(float(at), name, next(numbers), **fields) for at, fields in conditions]
    return [*found, SignOfLife(float(until), name, **sign)]
