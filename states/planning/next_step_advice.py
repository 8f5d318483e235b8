"""The one thing to do next. It is read off the plan of `up`, so it cannot promise what `up` will not do."""

from __future__ import annotations

from attrs import evolve

from states.diagnosis import Cause, Diagnosis, diagnose
from states.diagnosis.formatting import describe_awaited_event
from states.diagnosis.take_over_doubts import rehearsal_problems
from states.machines.addresses import recorded_move
from states.machines.resource import worst_pair
from states.model.clients_network import advice_for_cut_off_node, advise_move_back
from states.model.facts import ClusterFacts
from states.model.goal import Goal, Refused, RunLedger, WantedResource
from states.model.job import ROLLING_KINDS, JobKind
from states.model.layer_names import plain_name
from states.model.remedy import STATUS, UP, Advice, ManualTask, ManualTaskKind, reword_advice_for_status
from states.model.service_checks import failed_check_advice
from states.model.state_enums import Layer, Role
from states.model.three_copies_as_pairs import facts_narrowed_to_node_pair
from states.planning.lost_node_advice import advice_for_lost_node
from states.planning.plan import PlanItem, build_plan
from states.planning.plan_summary import describe_plan_purpose
from states.planning.stack_layers import REMEDY_BY_LAYER_STATE
from states.planning.waiting_advice import (
    advice_if_only_a_reboot_helps,
    advice_while_fence_runs,
    advice_while_io_frozen,
    advice_while_locks_await_fencing,
)
from states.rules.config_safety_rules import is_only_watched
from states.rules.found_disk_rules import why_node_cannot_mount
from states.rules.jobs import seen_job
from states.rules.other_cluster_managers import RULE as OTHER_MANAGER
from states.subjects.upgrade.plan import advice_when_all_is_up

CAUSES_THAT_BLOCK_WAITING = frozenset({Cause.PORT_BLOCKED, Cause.NETWORK, Cause.STALLED, Cause.LIVELOCK})
"""`up` would wait for an event that these causes keep from coming."""
CAUSES_THAT_FAIL_UP = frozenset({Cause.NO_MODULE, Cause.HANDLER, Cause.NO_DEVICE})
"""`up` would try a step that these causes make fail."""
SPLIT_BRAIN_CAUSES = frozenset({Cause.SPLIT_BRAIN, Cause.SPLIT_BRAIN_HISTORY, Cause.UNRELATED})
"""`recover-splitbrain` also works on a resource that another program manages."""


def next_step(goal: Goal, facts: ClusterFacts, ledger: RunLedger | None = None) -> Advice | None:
    """What to do next; None if everything runs. `goal`: that of a plain `up`."""
    ledger = ledger or RunLedger()
    if (wait := advice_while_fence_runs(goal, facts)) is not None:
        return wait
    unserved = failed_check_advice(facts)
    if unserved is not None and advice_if_only_a_reboot_helps(goal, facts) is None:  # else the hang is the cause
        return unserved
    seen = seen_job(facts, *ROLLING_KINDS)
    if seen is None:
        disks = seen_job(facts, JobKind.DISKS)  # a supervisor starts the pair again, but does not finish that work
        unfinished = disks.advice if disks is not None and not disks.runs else None
        return _repair_before_start(_advice_beside_jobs(goal, facts, ledger), facts) or unfinished
    if seen.runs and all(node.reachable or node.name == seen.job.node for node in facts.nodes):
        return seen.advice
    advice = _advice_beside_jobs(goal, facts, ledger)
    only_starts = advice is None or (advice.first is None and advice.command == UP)
    # `up` is the shorter way back to the files
    return seen.advice if only_starts and not any(_has_no_primary(one, facts) for one in goal.resources) else advice


def _repair_before_start(advice: Advice | None, facts: ClusterFacts) -> Advice | None:
    """`up` would mount a file system whose repair has not ended."""
    seen = seen_job(facts, JobKind.FSCK_REPAIR)
    if seen is None or (advice is not None and advice.command[:2] != UP):
        return advice
    if seen.runs or advice is None:
        return seen.advice
    cost = ". ".join(filter(None, ("A file system that is half repaired can lose more files", advice.cost)))
    risky = Advice("to serve without finishing the repair", advice.command, cost=cost)
    return evolve(seen.advice, first=advice.first, otherwise=advice.otherwise or risky)


def _advice_beside_jobs(goal: Goal, facts: ClusterFacts, ledger: RunLedger) -> Advice | None:
    if any(not facts.node(name).reachable for wanted in goal.resources for name in wanted.nodes):
        advice = advice_for_cut_off_node(facts) or reword_advice_for_status(advice_for_lost_node(goal, facts, ledger))
        if advice.otherwise is not None and any(one.needs_reboot for node in facts.nodes for one in node.layers):
            return Advice(command=STATUS, first=advice.first)  # neither way starts a node that only a reboot helps
        return advice
    small = (why_node_cannot_mount(facts, wanted, name) for wanted in goal.resources for name in wanted.nodes)
    return (
        advice_while_io_frozen(goal, facts)
        or advice_for_cut_off_node(facts)
        or _advice_from_up_plan(goal, facts, ledger)
        or (advise_move_back(move) if (move := recorded_move(facts)).unreached else None)
        or next((advice for _, advice in filter(None, small)), None)
        or next((one.advice for one in rehearsal_problems(facts)), None)
    )


def _advice_from_up_plan(goal: Goal, facts: ClusterFacts, ledger: RunLedger) -> Advice | None:
    found = build_plan(goal, facts, ledger)
    troubles = _diagnose_unhealthy_node_pairs(goal, facts)
    hindrance = next((one for one in troubles if one.kind in CAUSES_THAT_FAIL_UP), None)
    if hindrance is not None:
        return hindrance.advice
    is_split = any(one.kind in SPLIT_BRAIN_CAUSES for one in troubles)
    if not is_split and (reboot := advice_if_only_a_reboot_helps(goal, facts)) is not None:
        return reboot
    stuck = _advice_if_wait_cannot_end(goal, facts, troubles) if found.items and found.items[0].step is None else None
    if stuck is not None:
        return reword_advice_for_status(stuck)
    if found.refused is not None and all(item.step is not None and item.step.kind.only_records for item in found.items):
        found = evolve(found, items=())  # `up` would take a note, and then refuse
    if any(item.step is not None for item in found.items):
        return Advice(describe_plan_purpose(found), UP)
    if found.items:
        return Advice(command=STATUS, first=ManualTask(ManualTaskKind.WAIT, _describe_wait(found.items[0], facts)))
    if found.refused is not None and found.refused.rule == OTHER_MANAGER and is_split:
        return next(one.advice for one in troubles if one.kind in SPLIT_BRAIN_CAUSES)
    if found.refused is not None and not _is_healthy_under_other_manager(found.refused, troubles, goal, facts):
        return reword_advice_for_status(found.refused.advice)
    if troubles:
        return reword_advice_for_status(troubles[0].advice)
    return advice_when_all_is_up(goal, facts) or _advice_if_no_primary_wanted(goal, facts)


def _diagnose_unhealthy_node_pairs(goal: Goal, facts: ClusterFacts) -> list[Diagnosis]:
    """What is wrong between any two copies."""
    links = [
        link
        for wanted in goal.resources
        if wanted.name not in goal.left_alone
        for link in wanted.node_pair_links or (wanted,)
    ]
    found = (
        diagnose(
            worst_pair(facts_narrowed_to_node_pair(facts, link) if link.is_link else facts, link, RunLedger()), facts
        )
        for link in links
    )
    return [one for one in found if one.kind is not Cause.HEALTHY]


def _is_healthy_under_other_manager(
    refused: Refused, troubles: list[Diagnosis], goal: Goal, facts: ClusterFacts
) -> bool:
    """Whether nothing is wrong, and `up` refuses only because another program, or the owner of a resource with many
    copies, is in charge."""
    only_watched = refused.rule == "cannot-describe" and any(is_only_watched(facts, one) for one in goal.resources)
    return (
        (refused.rule == OTHER_MANAGER or only_watched)
        and not troubles
        and not any(_has_no_primary(one, facts) for one in goal.resources)
    )


def _describe_wait(item: PlanItem, facts: ClusterFacts) -> str:
    waiting = item.waiting
    if waiting is None or not waiting.layer:
        return item.what
    words = f"wait until {describe_awaited_event(waiting.event, plain_name(waiting.layer, waiting.nodes[0]))}"
    if facts.node(waiting.nodes[0]).layer(waiting.layer).state is not Layer.HUNG:
        return words
    return f"{words}. If that takes minutes, {REMEDY_BY_LAYER_STATE[Layer.HUNG][1]}"


def _advice_if_wait_cannot_end(goal: Goal, facts: ClusterFacts, troubles: list[Diagnosis]) -> Advice | None:
    """Return the advice if `up` would begin with a wait that cannot end by itself; else None."""
    stuck = next((one for one in troubles if one.kind in CAUSES_THAT_BLOCK_WAITING), None)
    return advice_while_locks_await_fencing(goal, facts) if stuck is None else stuck.advice


def _advice_if_no_primary_wanted(goal: Goal, facts: ClusterFacts) -> Advice | None:
    """Return the advice for a resource that has no Primary because cluster.toml asks for none. `up` then has nothing to
    do, but the data cannot be used."""
    wanted = next((one for one in goal.resources if not one.primaries and _has_no_primary(one, facts)), None)
    if wanted is None:
        return None
    task = ManualTask(ManualTaskKind.EDIT_CONFIG, f"write primaries = 1 in [resource.{wanted.name}] of cluster.toml")
    promoted = build_plan(
        evolve(goal, resources=tuple(evolve(one, primaries=1) if one is wanted else one for one in goal.resources)),
        facts,
    )
    if not promoted.items and promoted.refused is not None:
        return None if promoted.refused.rule == OTHER_MANAGER else reword_advice_for_status(promoted.refused.advice)
    return Advice(f"then, {describe_plan_purpose(promoted)}", UP, first=task)


def _has_no_primary(wanted: WantedResource, facts: ClusterFacts) -> bool:
    return all(side.role is not Role.PRIMARY for side in facts.resource_sides(wanted.name, wanted.nodes))
