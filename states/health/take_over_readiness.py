"""Says whether the other node would take over by itself if the serving node were lost now."""

from __future__ import annotations

from enum import Enum

from attrs import frozen

from states.health.data_safety import CopiesState, DataSafety, resource_data_safety
from states.health.service_status import service_statuses
from states.health.serving_summary import summarize_serving
from states.health.what_if import Forecaster, describe_forecasts
from states.model.facts import ClusterFacts
from states.model.goal import Goal, RunState, WantedResource
from states.model.state_enums import Role
from states.planning.move_target import refuse_unfit_move_target
from states.planning.repair.plan import RepairPolicies
from states.rules.found_disk_rules import why_node_cannot_mount
from states.subjects.drift.problems import why_takeover_is_disabled
from states.subjects.installation.problems import why_settings_differ
from states.subjects.rehearsal.problems import doubt_about_take_over, is_still_checking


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
