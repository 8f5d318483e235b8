"""Whether the other node would take over now, and the alarms if it would not."""

from __future__ import annotations

from enum import Enum

from attrs import evolve, frozen

from states.diagnosis.causes import has_lost_disk
from states.diagnosis.take_over_doubts import doubt_about_take_over, is_still_checking, why_settings_differ
from states.health.data_safety import CopiesState, DataSafety, resource_data_safety
from states.health.problem_kinds import DEGRADED, NODE_OFF
from states.health.risky_settings import missing_safeguard_problems, why_takeover_is_disabled
from states.health.service_status import service_statuses
from states.health.serving_summary import summarize_serving
from states.health.what_if import Forecaster, describe_forecasts
from states.model.copy_age import has_served_alone
from states.model.facts import ClusterFacts
from states.model.goal import Goal, RunState, WantedResource
from states.model.problem import Problem, Severity
from states.model.remedy import Advice, ManualTask, ManualTaskKind
from states.model.state_enums import DiskState, Role
from states.planning.move_target import refuse_unfit_move_target
from states.planning.repair.plan import RepairPolicies
from states.planning.waiting_advice import may_fence_back
from states.rules.found_disk_rules import why_node_cannot_mount
from states.rules.node_reachability import evidence_node_is_running


class TakeOver(Enum):
    """What would follow on the loss of a node that serves."""

    AUTOMATIC = "automatic"
    BY_HAND = "by-hand"
    NOT_READY = "not-ready"


@frozen
class TakeOverReadiness:
    """Whether a take-over would work now. `ready`: nodes that serve nothing now, and could. `pending`: only a rehearsal
    that has not ended stands in the way."""

    answer: TakeOver
    summary: str
    ready: tuple[str, ...] = ()
    pending: bool = False


def take_over_readiness(goal: Goal, facts: ClusterFacts, policies: RepairPolicies | None) -> TakeOverReadiness | None:
    """Return whether the other node would take over now. Returns None with DRBD alone, or while a service does not run.
    `policies`: None if no supervisor watches."""
    if goal.stack is None:
        return None
    if not goal.stack.profile.fails_over:
        return _readiness_when_both_serve(goal, facts)
    services = service_statuses(goal, facts)
    if not services or not all(one.runs and not one.also for one in services):
        return None
    below = {placed.resource for placed in goal.stack.layers if placed.spec.single}
    spares = {
        (name, wanted): _why_not_ready(goal, facts, wanted, name)
        for wanted in goal.resources
        if wanted.name in below
        for name in wanted.nodes
        if facts.node(name).side(wanted.name).role is not Role.PRIMARY
    }
    servers = {one.node for one in services}
    unfit = {name: why for (name, _), why in spares.items() if why}
    ready = tuple(dict.fromkeys(name for name, _ in spares if name not in unfit and name not in servers))
    if unfit:
        name, why = next(iter(unfit.items()))
        return TakeOverReadiness(TakeOver.NOT_READY, f"{name} cannot take over now, because {why}.", ready)
    disabled = why_takeover_is_disabled(goal, facts)
    if disabled:
        return TakeOverReadiness(TakeOver.NOT_READY, disabled)
    doubts = (why_settings_differ(facts), *(doubt_about_take_over(facts.node(name)) for name, _ in spares))
    if doubt := next(filter(None, doubts), ""):
        pending = not why_settings_differ(facts) and all(is_still_checking(facts.node(name)) for name, _ in spares)
        words = f"{doubt}." if pending else f"A take-over may fail: {doubt}."
        return TakeOverReadiness(TakeOver.NOT_READY, words, pending=pending)
    one_spare = len(servers) == len(ready) == 1
    words = f"If {min(servers)} is lost, {ready[0]}" if one_spare else "If a node is lost, the other one"
    condition = _what_take_over_waits_for(goal, facts, policies, servers)
    if condition:
        return TakeOverReadiness(TakeOver.BY_HAND, f"{words} does not take over by itself: {condition}.", ready)
    return TakeOverReadiness(TakeOver.AUTOMATIC, f"{words} takes over by itself.", ready)


def describe_deciding_device(goal: Goal, facts: ClusterFacts) -> str:
    """Return the sentence that both nodes reach the arbiter's third device; "" if there is no such device, or if it
    does not work."""
    arbiter = goal.arbiter
    works = not arbiter.why_unavailable(facts) and all(map(arbiter.would_grant, facts.nodes))
    return f"Both nodes reach {arbiter.words.device}." if arbiter.words.device and works else ""


def _why_not_ready(goal: Goal, facts: ClusterFacts, wanted: WantedResource, name: str) -> str:
    if not facts.node(name).reachable:
        return f"it {facts.describe_absence(name)}"
    if facts.node(name).maintenance:
        return "it is in maintenance, or was taken down"
    data = resource_data_safety(facts, wanted)
    if data.copies is not CopiesState.EQUAL:
        return _why_copy_is_behind(data, wanted, name)
    refused = refuse_unfit_move_target(RunState(goal, facts), wanted, name)
    return "" if refused is None else refused.evidence


def _why_copy_is_behind(data: DataSafety, wanted: WantedResource, name: str) -> str:
    return "it is still being copied to" if data.target == name else f"its copy of {wanted.name} is not kept up to date"


def _what_take_over_waits_for(
    goal: Goal, facts: ClusterFacts, policies: RepairPolicies | None, servers: set[str]
) -> str:
    """Return what keeps a take-over from being automatic; "" if nothing does. The planner decides that, as it does for
    `status`."""
    kept = next((node.name for node in facts.nodes if node.maintenance), None)
    if kept is not None:
        return f"{kept} is in maintenance"
    forecasts = map(Forecaster(goal, facts, policies or RepairPolicies(), None, 0.0).node_dies, sorted(servers))
    return next((one.note for one in forecasts if one.needs_person), "" if policies else "no supervisor watches")


def _readiness_when_both_serve(goal: Goal, facts: ClusterFacts) -> TakeOverReadiness | None:
    """Judge the take-over of a pair in which both nodes serve. DRBD, the lock manager and ctdb do it all, so no
    supervisor is needed."""
    serving = summarize_serving(goal, facts)
    if not serving.nodes:
        return None
    for wanted in goal.resources:
        for name in sorted(wanted.nodes, key=lambda name: name in serving.nodes):
            if why := _why_partner_is_unfit(facts, wanted, name, serving.obstacles.get(name, "")):
                return TakeOverReadiness(TakeOver.NOT_READY, f"{name} cannot take over now, because {why}.")
    disabled = why_takeover_is_disabled(goal, facts)
    if disabled:
        return TakeOverReadiness(TakeOver.NOT_READY, disabled)
    if not goal.arbiter.fences:
        answer = TakeOver.BY_HAND if goal.arbiter.has_handler else TakeOver.NOT_READY
        return TakeOverReadiness(answer, goal.arbiter.words.both_serve)
    forecaster = Forecaster(goal, facts, RepairPolicies(), None, 0.0)
    if withdrawn := [one for one in map(forecaster.node_dies, forecaster.serving_nodes) if one.needs_person]:
        pending = all(one.pending for one in withdrawn)
        return TakeOverReadiness(TakeOver.NOT_READY, describe_forecasts(withdrawn), pending=pending)
    return TakeOverReadiness(TakeOver.AUTOMATIC, goal.arbiter.words.both_serve)


def _why_partner_is_unfit(facts: ClusterFacts, wanted: WantedResource, name: str, obstacle: str) -> str:
    if not facts.node(name).reachable:
        return f"it {facts.describe_absence(name)}"
    data = resource_data_safety(facts, wanted)
    if data.copies is not CopiesState.EQUAL and data.newest != (name,):
        return _why_copy_is_behind(data, wanted, name)
    small = why_node_cannot_mount(facts, wanted, name)
    return obstacle if small is None else small[0]


# Softens the alarms while a lost node is dealt with automatically, so that no person is called to a take-over that
# needs no help.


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
