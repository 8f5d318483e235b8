"""Finds copies that DRBD calls UpToDate, but whose disk is failing or cannot be served from."""

from __future__ import annotations

from collections.abc import Iterator

from states.health.worst_node_pair import pairs_worst_first
from states.model.facts import ClusterFacts, NodeFacts
from states.model.fast_evolve import evolve
from states.model.goal import Goal
from states.model.problem import Problem, ProblemKind, Severity
from states.rules.doubted_disk import describe_doubt
from states.rules.found_disk_rules import why_node_cannot_mount

UNFIT_DISK = ProblemKind("unfit-disk", Severity.WARNING)


def unfit_disk_problems(goal: Goal, facts: ClusterFacts) -> Iterator[Problem]:
    """Return one problem for each node that may not be able to serve from one of its disks."""
    found = {}
    for wanted in goal.resources:
        for pair in pairs_worst_first(facts, wanted):
            for side in pair.sides:
                doubt = describe_doubt(pair, side) if side.attached else None
                if unfit := why_node_cannot_mount(facts, wanted, side.node) or doubt:
                    what = f"{side.node} may not be able to serve from its disk of {wanted.name}"
                    found[side.node] = Problem(UNFIT_DISK, side.node, what, *unfit)
    return iter(found.values())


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
