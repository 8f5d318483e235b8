"""What to do next while a node that has a copy of the data cannot be reached.

A node is switched off, or declared to be off, only if the other one could then serve. Otherwise the way leads through the lost node.
"""

from __future__ import annotations

from attrs import evolve

from states.facts import ClusterFacts, NodeFacts
from states.goal import Do, Goal, Ledger
from states.machines.quorum import lacks_quorum
from states.planning.plan import Plan, plan
from states.planning.purpose import purpose
from states.remedy import STATUS, UP, Advice, ByHand, Task, ours
from states.rules.managers import manager_of
from states.rules.old_copy import RULE as UNSURE
from states.rules.old_copy import promote_by_hand
from states.rules.reach import fencing, heard_of
from states.vocabulary import Layer, Role


def without_a_node(goal: Goal, facts: ClusterFacts, ledger: Ledger) -> Advice:
    """The next step. At least one node of a resource is not reachable."""
    storage = list(dict.fromkeys(name for wanted in goal.resources for name in wanted.nodes))
    dark = [name for name in storage if not facts.node(name).reachable]
    lost = dark[0]
    heard = heard_of(facts, lost)
    if heard:
        return Advice(command=STATUS, first=Task(ByHand.MAKE_REACHABLE, f"repair SSH to {lost}, which is running: {heard}", lost))
    if len(dark) == len(storage):
        return _bring_back(facts, lost)
    now = plan(goal, facts, ledger)
    if _has_steps(now):
        return Advice(purpose(now), UP)
    if lost in facts.off:
        alone = plan(evolve(goal, degraded=True), facts, ledger)
        if _has_steps(alone):
            return _serve_alone(alone, lost)
        return alone.refused.advice if alone.refused is not None and alone.refused.rule == UNSURE else _bring_back(facts, lost, alone)
    if goal.stack is None:
        return _without_fencing(goal, facts, lost, ledger)
    if fencing(goal) == "none" or not _can_be_told(facts):
        return _bring_back(facts, lost)
    alone = plan(evolve(goal, degraded=True), _as_if_off(facts, lost), ledger)
    if _waits_for_fencing(facts) or (_has_steps(alone) and alone.refused is None):
        return switch_off(goal, facts, lost)
    if alone.refused is not None and alone.refused.rule == UNSURE:
        return _only_at_a_risk(switch_off(goal, facts, lost), lost, alone.refused.advice.cost)
    return _bring_back(facts, lost, alone)


def _without_fencing(goal: Goal, facts: ClusterFacts, lost: str, ledger: Ledger) -> Advice:
    """Nothing kept the lost node from writing alone, so only a person can choose to go on without it."""
    ours_to_promote = (one for one in goal.resources if lost in one.nodes and not one.tie_breaker and manager_of(facts, one.name) is None)
    found = next((advice for one in ours_to_promote if (advice := promote_by_hand(facts, one, lost, ledger)) is not None), None)
    if found is None:
        return _bring_back(facts, lost)
    return _only_at_a_risk(found, lost, found.cost) if found.first is not None and found.first.kind is ByHand.SWITCH_OFF else found


def _only_at_a_risk(advice: Advice, lost: str, cost: str) -> Advice:
    """The same advice as a choice beside the way that loses nothing."""
    words = f"if you can, switch {lost} on and type `orchestrate up`, which loses nothing. If not, make sure that {lost} has no power"
    return evolve(advice, reason=f"to go on without {lost}", cost=cost, first=Task(ByHand.DECIDE, words, lost))


def _has_steps(found: Plan) -> bool:
    return any(item.step is not None for item in found.items)


def _can_be_told(facts: ClusterFacts) -> bool:
    """`fence` and `fence-ack` run a script on the other node, which `up` writes there."""
    return not any(node.layer("files").state is Layer.DOWN and not _runs_drbd(node) for node in facts.nodes if node.sides)


def _runs_drbd(node: NodeFacts) -> bool:
    """Its files are then only older than ours, and do their work."""
    return any(side.configured for _, side in node.sides)


def _waits_for_fencing(facts: ClusterFacts) -> bool:
    return any(node.fencing or any(side.suspended and not lacks_quorum(side) for _, side in node.sides) for node in facts.nodes)


def _as_if_off(facts: ClusterFacts, lost: str) -> ClusterFacts:
    """What the other nodes would show after `fence` or `fence-ack`."""
    def told(node: NodeFacts) -> NodeFacts:
        return evolve(node, off=(*node.off, lost), fencing=()) if node.reachable else node

    return ClusterFacts(tuple(map(told, facts.nodes)))


def switch_off(goal: Goal, facts: ClusterFacts, lost: str) -> Advice:
    """Have a node switched off by its agent, or by a person if there is no agent that works."""
    agent_failed = any(one.victim == lost and one.said for node in facts.nodes for one in node.fencing)
    if fencing(goal) == "agent" and not agent_failed:
        cost = "" if _waits_for_fencing(facts) else f"If clients still reach {lost}, the other node lacks their newest writes"
        return Advice(f"to switch {lost} off, so that the other node can continue", ours("fence", lost), cost=cost)
    return Advice(command=ours("fence-ack", lost), cost=f"If {lost} is still running, both nodes will write, and data will be lost",
                  first=Task(ByHand.SWITCH_OFF, f"make sure that {lost} has no power", lost))


def _serve_alone(alone: Plan, lost: str) -> Advice:
    promotes = any(item.step is not None and item.step.do is Do.PROMOTE_ALONE for item in alone.items)
    cost = f"If the link broke before {lost} stopped, what {lost} wrote in between is missing" if promotes else ""
    return Advice(purpose(alone), ours("up", "--degraded"), cost=cost)


def _bring_back(facts: ClusterFacts, lost: str, alone: Plan | None = None) -> Advice:
    """`alone`: the plan without that node, if there can be one."""
    if lost in facts.off:
        task = Task(ByHand.SWITCH_ON, f"switch {lost} on. If it is on already, repair the network to it", lost)
    else:
        task = Task(ByHand.MAKE_REACHABLE, f"switch {lost} on, or repair the network to it", lost)
    serves = any(side.role is Role.PRIMARY for node in facts.nodes for _, side in node.sides)
    if alone is not None and alone.refused is not None and not serves:
        task = evolve(task, words=f"{task.words}. The other node cannot serve alone: {alone.refused.evidence}")
    return Advice(command=UP, first=task)
