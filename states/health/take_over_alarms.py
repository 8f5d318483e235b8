"""Softens the alarms while a lost node is dealt with automatically, so that no person is called to a take-over that
needs no help."""

from __future__ import annotations

from attrs import evolve

from states.diagnosis.causes import has_lost_disk
from states.health.problem_kinds import DEGRADED, NODE_OFF
from states.model.copy_age import has_served_alone
from states.model.facts import ClusterFacts
from states.model.goal import Goal
from states.model.problem import Problem, Severity
from states.model.remedy import Advice, ManualTask, ManualTaskKind
from states.model.state_enums import DiskState
from states.planning.running_fence import may_fence_back
from states.rules.node_reachability import evidence_node_is_running
from states.subjects.drift.problems import missing_safeguard_problems

WAIT_FOR_ARBITER = ManualTask(
    ManualTaskKind.WAIT, "wait: the nodes have lost each other, and one goes on automatically"
)


def lost_node_and_successor(goal: Goal, facts: ClusterFacts) -> tuple[str, str] | None:
    """The node that is lost, and the one that can go on without a person. None if there is no such pair."""
    if goal.stack is None or not goal.arbiter.is_automatic:
        return None
    storage = dict.fromkeys(name for wanted in goal.resources for name in wanted.nodes)
    victims = {one.victim for node in facts.nodes for one in node.fencing}
    lost = [name for name in storage if name in victims or not facts.node(name).reachable]
    left = [name for name in storage if name not in lost]
    if len(lost) != 1 or len(left) != 1 or (lost[0] not in victims and evidence_node_is_running(facts, lost[0])):
        return None
    node = facts.node(left[0])
    served_last = all(has_served_alone(node.side(one.name)) for one in goal.resources if one.needs_ticket)
    needs_person = (
        any(side.disk is DiskState.INCONSISTENT or has_lost_disk(side) for _, side in node.sides)
        or any(fact.needs_reboot for fact in node.layers)
        or any(one.said for one in node.fencing)  # the fence agent has failed
        or any(any(missing_safeguard_problems(facts, wanted)) for wanted in goal.resources)
        or not (served_last or goal.arbiter.would_grant(node))
    )
    return None if needs_person else (lost[0], left[0])


def take_over_to_promise(goal: Goal, facts: ClusterFacts) -> tuple[str, str] | None:
    """As `lost_node_and_successor`, but None unless each disk of the successor was seen to have good data, and the lost
    node cannot win instead."""
    if (nodes := lost_node_and_successor(goal, facts)) is None or may_fence_back(facts.node(nodes[0])):
        return None
    sides = (facts.node(nodes[1]).side(one.name) for one in goal.resources if nodes[1] in one.nodes)
    good = (DiskState.UP_TO_DATE, DiskState.CONSISTENT)
    return nodes if all(side.disk in good or has_served_alone(side) for side in sides) else None


def may_arbiter_end_freeze(goal: Goal, facts: ClusterFacts) -> bool:
    """Whether a node with good data is frozen because it has lost its peer, and its arbiter has not failed. That is
    known before the facts show which node is lost."""
    if (
        goal.stack is None
        or not goal.arbiter.is_automatic
        or any(one.said for node in facts.nodes for one in node.fencing)
    ):
        return False
    return any(
        side.suspended and not side.connected and side.disk is DiskState.UP_TO_DATE and goal.arbiter.would_grant(node)
        for node in facts.nodes
        for _, side in node.sides
    ) and all(node.reachable for node in facts.nodes)


def wait_for_take_over(lost: str, left: str) -> ManualTask:
    """The task to do nothing while the node `left` takes over."""
    return ManualTask(ManualTaskKind.WAIT, f"wait: {left} takes over automatically, and goes on without {lost}", left)


def soften_alarms_during_take_over(alarms: tuple[Problem, ...], wait: ManualTask) -> tuple[Problem, ...]:
    """The same alarms, with the advice to wait. Only the outage stays critical, if it lasts. A node that is off is to
    be switched on only afterwards, so that there is one instruction at a time."""
    ended = [one for one in alarms if one.is_outage or one.kind.take_over_ends]
    return tuple(
        evolve(one, advice=Advice(first=wait), severity=one.severity if one.is_outage else Severity.WARNING)
        if one in ended or (ended and one.kind in (NODE_OFF, DEGRADED))
        else one
        for one in alarms
    )
