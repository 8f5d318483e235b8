"""The set-up that `test_invariants.py` shares with other tests."""

from __future__ import annotations

from typing import Any

from attrs import evolve

from fixtures.situations import NAMES, WANTED, pair, situations
from states.model.connection_log import ConnectionLog
from states.model.facts import ClusterFacts, NodeFacts
from states.model.generation_identifiers import Identifiers
from states.model.goal import Goal
from states.model.state_enums import (
    Direction,
    Node,
)

ONE, OTHER = NAMES
CASES = {each.name: each for each in situations()}


def changed(seen: ClusterFacts, one: dict[str, Any] | None = None, other: dict[str, Any] | None = None) -> ClusterFacts:
    """The same facts with values of each side replaced."""
    for name, values in ((ONE, one or {}), (OTHER, other or {})):
        node = seen.node(name)
        seen = seen.with_node(node.with_side("r0", node.side("r0").changed(**values)))
    return seen


def both(seen: ClusterFacts, **values: Any) -> ClusterFacts:
    return changed(seen, values, values)


def away(seen: ClusterFacts) -> ClusterFacts:
    return seen.with_node(evolve(seen.node(OTHER), state=Node.UNREACHABLE, why="no route"))


BLANK, DOWN, ATTACHED, NEW = pair("blank"), pair("down"), pair("attached"), CASES["inconsistent"].facts
BOOTED = ATTACHED.with_node(evolve(ATTACHED.node(ONE), off=(OTHER,))).with_node(
    NodeFacts(OTHER, Node.UNREACHABLE, why="no route")
)
PARTED = {"log": ConnectionLog(parted_at=10.0, saw_parting=True)}
ALONE = changed(BOOTED, PARTED)
"""One side with its disk up, and its peer is known to be off."""


def goal(apply: bool = False) -> Goal:
    return Goal(Direction.UP, (WANTED,), apply)


DEGRADED = Goal(Direction.UP, (WANTED,), degraded=True)
NEWER = Identifiers.parse("1111111111111110:AD70FACD89AF3BA6:EEB9DBC2BDF44AB2:0000000000000004:1:1:0:1:0:0:0")
