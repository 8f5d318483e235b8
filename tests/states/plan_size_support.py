"""The set-up that `test_plan_size.py` shares with other tests."""

from __future__ import annotations

from attrs import evolve

from fixtures.situations import NAMES, STANDS, WANTED, pair
from fixtures.situations.stacked import read_stack, under, with_stack
from states.model.facts import ClusterFacts
from states.model.goal import Goal
from states.model.state_enums import Direction


def cluster(like: str, count: int, *, served: bool, way: Direction = Direction.UP) -> tuple[Goal, ClusterFacts]:
    """So many resources on two nodes in one condition; `served`: with a file system and its share on each."""
    names = [f"r{number}" for number in range(count)]
    facts = ClusterFacts(
        tuple(evolve(node, sides=tuple((name, node.side("r0")) for name in names)) for node in pair(like).nodes)
    )
    wanted = tuple(evolve(WANTED, name=name, accept_no_fencing=True) for name in names)
    if not served:
        return Goal(way, wanted), facts
    stack = read_stack({"volumes": {f"data{name}": name for name in names}}, NAMES)
    facts = ClusterFacts(tuple(with_stack(node, stack, STANDS[like]) for node in facts.nodes))
    return Goal(way, tuple(under(stack, one) for one in wanted), stack=stack), facts
