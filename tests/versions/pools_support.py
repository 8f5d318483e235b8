"""Made-up pools, and reports of their guards."""

from __future__ import annotations

from attrs import evolve

from fixtures.situations import NAMES
from states.subjects.versions.problems import GuardReport, NamedPool
from states.subjects.versions.room import DAY_SECONDS as DAY
from states.subjects.versions.room import PoolUse

GIB, HOUR, NOW = 1 << 30, 3600, 20_000 * DAY
OLD, RECENT, NEWEST = NOW - 8 * DAY, NOW - 2 * DAY, NOW - HOUR
ONE, OTHER = NAMES


def use(free_percent, metadata_percent=10.0, mode="rw"):
    return PoolUse(100 * GIB, int(free_percent * GIB), metadata_percent, mode)


def report(node=ONE, pool=None, **more):
    usual = GuardReport(node, NamedPool(node, "pair/pool", pool or use(50)), 80 * GIB, 40 * GIB, (NEWEST,), NEWEST)
    return evolve(usual, **more)
