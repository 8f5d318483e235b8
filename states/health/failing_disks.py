"""Lets the forecasts know which copies lie on a failing disk."""

from __future__ import annotations

from states.model.facts import ClusterFacts, NodeFacts
from states.model.fast_evolve import evolve
from states.model.problem import Problem, ProblemKind, Severity

DISK_FAILING = ProblemKind("disk-failing", Severity.WARNING, evidence_is_a_tally=True)


def facts_with_failing_disk(facts: ClusterFacts, alarm: Problem) -> ClusterFacts:
    """Mark the copies on the node of this alarm. A stored alarm may name a former node."""
    for node in (one for one in facts.nodes if one.name == alarm.where):
        sides = tuple((name, evolve(side, is_on_failing_disk=True)) for name, side in node.sides)
        facts = facts.with_node(evolve(node, sides=sides))
    return facts


def has_failing_disk(node: NodeFacts) -> bool:
    """Whether SMART has announced the death of a disk below this node's data."""
    return any(side.is_on_failing_disk for _, side in node.sides)
