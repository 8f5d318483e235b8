"""What to do next while a node that has a copy of the data cannot be reached.

A node is switched off, or declared to be off, only if the other one could then serve. Otherwise the way leads through
the lost node.
"""

from __future__ import annotations

from attrs import evolve

from states.model.facts import ClusterFacts, NodeFacts
from states.model.goal import Goal, RunLedger
from states.model.quorum import is_primary_without_quorum
from states.model.remedy import (
    STATUS,
    UP,
    Advice,
    ManualTask,
    ManualTaskKind,
    advise_node_before_risk,
    orchestrate_command,
)
from states.model.state_enums import Layer, Role
from states.model.step_kinds import Action
from states.planning.plan import Plan, build_plan
from states.planning.plan_summary import describe_plan_purpose
from states.rules.node_reachability import evidence_node_is_running, task_for_silent_node
from states.rules.other_cluster_managers import find_resource_manager
from states.rules.stale_copy import RULE as UNSURE
from states.rules.stale_copy import advise_manual_promotion


def advice_for_lost_node(goal: Goal, facts: ClusterFacts, ledger: RunLedger) -> Advice:
    """Return the advice for a lost node. At least one node of a resource has to be unreachable."""
    storage = list(dict.fromkeys(name for wanted in goal.resources for name in wanted.nodes))
    dark = [name for name in storage if not facts.node(name).reachable]
    lost = dark[0]
    if facts.is_only_slow(lost) and lost not in facts.nodes_fenced:
        return Advice(command=STATUS, first=task_for_silent_node(facts, lost))
    heard = "" if facts.is_only_slow(lost) else evidence_node_is_running(facts, lost)
    if heard:
        return Advice(
            command=STATUS,
            first=ManualTask(ManualTaskKind.MAKE_REACHABLE, f"repair SSH to {lost}, which is running: {heard}", lost),
        )
    if len(dark) == len(storage):
        return _advise_restoring_lost_node(facts, lost)
    now = build_plan(goal, facts, ledger)
    if _plan_has_steps(now):
        return Advice(describe_plan_purpose(now), UP)
    if lost in facts.nodes_fenced:
        alone = build_plan(evolve(goal, degraded=True), facts, ledger)
        if _plan_has_steps(alone) and _asks_arbiter_in_vain(goal, facts, alone):
            alone = _plan_as_if_fenced(goal, facts, lost, ledger)
        if _plan_has_steps(alone):
            return _advise_degraded_start(goal, alone, lost)
        return (
            alone.refused.advice
            if alone.refused is not None and alone.refused.rule == UNSURE
            else _advise_restoring_lost_node(facts, lost, alone)
        )
    if goal.stack is None:
        return _advice_without_fencing(goal, facts, lost, ledger)
    return _advice_to_keep_node_out(goal, facts, lost, ledger)


def _advice_to_keep_node_out(goal: Goal, facts: ClusterFacts, lost: str, ledger: RunLedger) -> Advice:
    """Return the advice for a lost node that may still be running: keep it from writing if that helps, or else bring it
    back."""
    if goal.arbiter.shuts_out:
        asked = build_plan(evolve(goal, degraded=True), facts, ledger)
        if _plan_has_steps(asked) and asked.refused is None and not _asks_arbiter_in_vain(goal, facts, asked):
            return _advise_degraded_start(goal, asked, lost)
    if not goal.arbiter.has_handler or not _are_fence_scripts_installed(facts):
        return _advise_restoring_lost_node(facts, lost)
    alone = _plan_as_if_fenced(goal, facts, lost, ledger)
    if _any_node_awaits_fencing(facts) or (_plan_has_steps(alone) and alone.refused is None):
        return advise_fencing(goal, facts, lost)
    if alone.refused is not None and alone.refused.rule == UNSURE:
        return _as_risky_alternative(
            advise_fencing(goal, facts, lost), lost, (alone.refused.advice.otherwise or alone.refused.advice).cost
        )
    return _advise_restoring_lost_node(facts, lost, alone)


def _advice_without_fencing(goal: Goal, facts: ClusterFacts, lost: str, ledger: RunLedger) -> Advice:
    """Return the advice for a lost node in a cluster with DRBD alone. Nothing kept the lost node from writing alone, so
    only a person can choose to go on without it."""
    ours_to_promote = (
        one
        for one in goal.resources
        if lost in one.nodes and not one.tie_breaker and find_resource_manager(facts, one.name) is None
    )
    found = next(
        (
            advice
            for one in ours_to_promote
            if (advice := advise_manual_promotion(facts, one, lost, ledger)) is not None
        ),
        None,
    )
    return found or _advise_restoring_lost_node(facts, lost)


def _as_risky_alternative(advice: Advice, lost: str, cost: str) -> Advice:
    """Make advice the second choice, after bringing the lost node back."""
    switches_off = advice.command[:2] == orchestrate_command("fence")
    task = None if switches_off else ManualTask(ManualTaskKind.DECIDE, f"make sure that {lost} has no power", lost)
    return advise_node_before_risk(lost, evolve(advice, reason=f"to go on without {lost}", cost=cost, first=task))


def _freezes_without_peer(goal: Goal) -> bool:
    return all(wanted.needs_ticket for wanted in goal.resources)


def _plan_has_steps(found: Plan) -> bool:
    return any(item.step is not None for item in found.items)


def _asks_arbiter_in_vain(goal: Goal, facts: ClusterFacts, found: Plan) -> bool:
    steps = (item.step for item in found.items if item.step is not None)
    return not all(goal.arbiter.would_grant(facts.node(step.node)) for step in steps if step.kind.excludes_peer)


def _are_fence_scripts_installed(facts: ClusterFacts) -> bool:
    """Whether the nodes have the script that `fence` and `fence-ack` run on the other node. `up` writes it there."""
    return not any(
        node.layer("files").state is Layer.DOWN and not _has_configured_drbd(node) for node in facts.nodes if node.sides
    )


def _has_configured_drbd(node: NodeFacts) -> bool:
    """Whether DRBD has a resource configured on the node. The node's files are then only older than ours, and still
    work."""
    return any(side.configured for _, side in node.sides)


def _any_node_awaits_fencing(facts: ClusterFacts) -> bool:
    return any(
        node.fencing or any(side.suspended and not is_primary_without_quorum(side) for _, side in node.sides)
        for node in facts.nodes
    )


def _plan_as_if_fenced(goal: Goal, facts: ClusterFacts, lost: str, ledger: RunLedger) -> Plan:
    """The plan of `up --degraded` after `fence` or `fence-ack`. An arbiter that does not answer decides nothing."""
    for node in (one for one in facts.nodes if one.reachable):
        asked = node if goal.arbiter.would_grant(node) else goal.arbiter.after_asking(node)
        facts = facts.with_node(evolve(asked, off=(*node.off, lost), fencing=()))
    return build_plan(evolve(goal, degraded=True), facts, ledger)


def advise_fencing(goal: Goal, facts: ClusterFacts, lost: str) -> Advice:
    """Return the advice to have a node switched off by its agent, or by a person if there is no agent that works."""
    agent_failed = any(one.victim == lost and one.said for node in facts.nodes for one in node.fencing)
    if goal.arbiter.switches_off and not agent_failed:
        cost = (
            ""
            if _any_node_awaits_fencing(facts) or _freezes_without_peer(goal)
            else f"If clients still reach {lost}, the other node lacks their newest writes"
        )
        return Advice(
            f"to switch {lost} off, so that the other node can continue", orchestrate_command("fence", lost), cost=cost
        )
    cost = goal.arbiter.words.wrongly_called_off.format(peer=lost)
    if goal.arbiter.shuts_out:
        return _as_risky_alternative(Advice(command=orchestrate_command("fence-ack", lost)), lost, cost)
    return Advice(
        command=orchestrate_command("fence-ack", lost),
        cost=cost,
        first=ManualTask(ManualTaskKind.SWITCH_OFF, f"make sure that {lost} has no power", lost),
    )


def _advise_degraded_start(goal: Goal, alone: Plan, lost: str) -> Advice:
    promotes = any(item.step is not None and item.step.kind is Action.PROMOTE_ALONE for item in alone.items)
    cost = f"If the link broke before {lost} stopped, what {lost} wrote in between is missing"
    cost = cost if promotes and not _freezes_without_peer(goal) else ""
    return Advice(describe_plan_purpose(alone), orchestrate_command("up", "--degraded"), cost=cost)


def _advise_restoring_lost_node(facts: ClusterFacts, lost: str, alone: Plan | None = None) -> Advice:
    """Return the advice to bring the lost node back. `alone`: the plan without that node, if there can be one."""
    if lost in facts.nodes_known_off:
        task = ManualTask(
            ManualTaskKind.SWITCH_ON, f"switch {lost} on. If it is on already, repair the network to it", lost
        )
    else:
        task = task_for_silent_node(facts, lost)
    serves = any(side.role is Role.PRIMARY for node in facts.nodes for _, side in node.sides)
    if alone is not None and alone.refused is not None and not serves:
        task = evolve(task, words=f"{task.words}. The other node cannot serve alone: {alone.refused.evidence}")
    return Advice(command=UP, first=task)
