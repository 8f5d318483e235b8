"""What a recovery from split brain does next: the rows of its table, turned into steps and judged. None: the resource's
own machine goes on from here."""

from __future__ import annotations

from collections.abc import Iterator

from attrs import evolve

from states.model.consent import Consent, RecoveryRecord
from states.model.goal import (
    Decision,
    FreshFactsNeeded,
    GoalReached,
    ReadySteps,
    Refused,
    RunState,
    Step,
    Waiting,
    WantedResource,
    wait_for_answers,
)
from states.model.resource_on_node import ResourceOnNode
from states.model.state_enums import Recovery, TransitionTrigger
from states.model.state_table import OnNodes, Row, next_row_towards_goal
from states.model.step_definition import ActsOn, StepKind
from states.model.step_kinds import Action
from states.planning.step_safety_gate import admit_steps
from states.subjects.splitbrain import table as split_brain_recovery
from states.subjects.splitbrain.steps import (
    DISCARD,
    FORGET,
    PAUSE_MANAGER,
    RECORD_ARCHIVE,
    RECORD_CONSENT,
    RESUME_MANAGER,
    ManagedAs,
)
from states.subjects.splitbrain.table import SplitBrainCase, current_recovery_stage, recovery_case_for

R = Recovery
REMEDY: dict[Recovery, tuple[str, str]] = {
    # stage       rule                            what to type next
    R.CONFIRMED: (
        "no-discard-without-consent",
        "orchestrate recover-splitbrain {} --plan; then name the victim with --victim",
    ),
    R.REFUSED: (
        "look-before-connect",
        "this is no split brain; to see what it is and what to type: orchestrate status",
    ),
    R.SUSPECTED: ("fresh-facts", "to see which node could not be read: orchestrate status"),
}


def decide_recovery_step(run: RunState, wanted: WantedResource, moves: tuple[Step, ...]) -> Decision | None:
    """The next step of this resource's recovery, after its layers' `moves`; None where there is none, or where the rest
    is the ordinary way up."""
    ledger = run.ledger
    case = recovery_case_for(run, wanted)
    if case is None:
        return None
    now = current_recovery_stage(case)
    # the two had met: the ordinary way up looks before it connects
    parted_again = now is R.REFUSED and any(case.node_recovery_records)
    if now is R.RESTORED and case.running_cluster_managers:
        return GoalReached()  # the rest is its manager's
    if (
        now in (R.RESYNCING, R.RESTORED, R.VICTIM_FENCED, R.VICTIM_EMPTIED)
        or (now is R.REFUSED and case.pair.has_unobserved_side)
        or parted_again
    ):
        return None
    if any(side.suspended for side in case.pair.sides):
        return None  # said, and refused, in the resource's own words
    if ledger.is_busy(wanted.name):
        return wait_for_answers(wanted.name)
    stale = tuple(
        side.node
        for side in case.both_sides
        if any(one.identifiers is None for one in side.each) and not run.facts.node(side.node).fresh
    )
    if stale:
        return FreshFactsNeeded(stale, "it has to be known which copy is newer")
    row = next_row_towards_goal(split_brain_recovery.TABLE, now, R.RESTORED, run.goal.direction, case)
    if row is None:
        return _refusal_for_stage(case, now)
    if moves:  # a node that was switched off has not even its module
        return ReadySteps(moves)
    if row.by is TransitionTrigger.AWAITED:
        return _wait_for_recovery_event(case, row)
    return admit_steps(evolve(run, facts=case.facts), case.pair.wanted, _steps_for_row(case, row))


def _refusal_for_stage(case: SplitBrainCase, now: Recovery) -> Decision:
    rule, remedy = REMEDY[now]
    name = case.pair.wanted.name
    words = (f"{side.node} {side.role.value}/{side.disk.value}" for side in case.both_sides)
    sides = "; ".join(words)
    if now is R.CONFIRMED:
        seen = (
            f"the data has changed since {case.consent.victim} was chosen as the victim, so that choice is no longer "
            f"valid: {sides}"
        )
    elif now is R.REFUSED:
        ends = [f"{one.predicted_handshake.verdict.value}: {one.predicted_handshake.why}" for one in case.volume_pairs]
        seen = f"{sides}; connecting would end in {'; '.join(dict.fromkeys(ends))}"
    else:
        seen = sides
    return Refused(rule, f"recover {name}", seen, remedy.format(name))


def _wait_for_recovery_event(case: SplitBrainCase, row: Row) -> Decision:
    wanted = case.pair.wanted
    if row.event == "evacuated":
        return Waiting("stack_stops", case.layer_running_on_victim, None, wanted.name, (case.consent.victim,))
    return Waiting(row.event, row.because, wanted.connect_deadline, wanted.name, wanted.nodes)


def _steps_for_row(case: SplitBrainCase, row: Row) -> list[Step]:
    if row.step is None:
        raise ValueError(f"{row.event}: a row of ours without a step")
    sides = {OnNodes.VICTIM: (case.victim_side,), OnNodes.SURVIVOR: (case.survivor_side,)}.get(row.on, case.both_sides)
    common = Step.from_row(row, "", case.pair.wanted.name, args=_step_arguments(case, row.step))
    steps = [
        step
        for side in sides
        if _node_still_needs_step(case, row.step, side.node)
        for step in _steps_for_side(side, common)
    ]
    return [
        evolve(step, peer=case.pair.wanted.peer_of(step.node)) if step.kind in (Action.CONNECT, DISCARD) else step
        for step in steps
    ]


def _steps_for_side(side: ResourceOnNode, step: Step) -> Iterator[Step]:
    """The step on one side: on each of several volumes that is without its disk, or on the resource."""
    if not side.has_several_volumes or step.kind.acts_on is not ActsOn.ONE_VOLUME:
        expect = " ".join(str(one.identifiers) for one in side.each if one.identifiers)
        yield evolve(step, node=side.node, identifiers=expect, replaces=side.configured is True)
        return
    for one in side.each:
        if not one.attached:
            yield evolve(
                step,
                node=side.node,
                identifiers=str(one.identifiers or ""),
                replaces=one.configured is True,
                volume=one.volume.number,
            )


def _node_still_needs_step(case: SplitBrainCase, do: StepKind, node: str) -> bool:
    """The node has not written down yet what it is to write down."""
    record = case.facts.node(node).recovery_record(case.pair.wanted.name)
    if do is RECORD_CONSENT:
        return (
            record is None or not record.consent.is_same_decision(case.consent) or record.consent.by != case.consent.by
        )
    if do is RECORD_ARCHIVE:
        return record is None or record.saved != case.verified_archive_path
    if do is PAUSE_MANAGER:
        return any(name == node and not (fact.paused and fact.ours) for name, fact in case.running_cluster_managers)
    if do is RESUME_MANAGER:
        return any(name == node and fact.ours for name, fact in case.running_cluster_managers)
    return do is not FORGET or record is not None


def _step_arguments(case: SplitBrainCase, do: StepKind) -> RecoveryRecord | ManagedAs | Consent | None:
    if do.takes is ManagedAs:
        return next(ManagedAs(fact.called) for _, fact in case.running_cluster_managers)
    if do is RECORD_CONSENT:
        known = (one for one in case.node_recovery_records if one and one.consent.is_same_decision(case.consent))
        return RecoveryRecord(case.consent, next((one.saved for one in known), ""))
    if do is RECORD_ARCHIVE:
        return RecoveryRecord(case.consent, case.verified_archive_path)
    return case.consent if do.takes is Consent else None
