"""One decision from those about the resources and that about the stack."""

from __future__ import annotations

from collections.abc import Callable, Mapping

from states.model.fast_evolve import evolve
from states.model.goal import (
    Decision,
    FreshFactsNeeded,
    GoalReached,
    ReadySteps,
    RefusalKind,
    Refused,
    RunState,
    Step,
    Waiting,
)
from states.model.step_kinds import Action
from states.planning.during_resync import is_only_resync_left, is_wait_for_resync
from states.planning.merge_decisions import ready_steps_of
from states.planning.one_destructive_step import (
    limit_destructive_steps_per_node,
    wait_for_running_steps,
)
from states.planning.service_move import restart_layers_without_peer
from states.planning.stack_layers import decide_stack

Victims = Callable[[RunState], Mapping[str, bool]]
"""Finds the nodes whose stack has to stand still, each with whether it is to be stopped now."""


def merge_with_stack(run: RunState, answers: list[Decision], find_victims: Victims) -> Decision:
    """Steps of several resources are merged, and a refusal of one is reported when no other can move. The stack goes on
    beside them, but nothing of it is prepared on the way to a refusal."""
    goal, facts, ledger = run.goal, run.facts, run.ledger
    if goal.stack is not None:
        notes = tuple(step for step in ready_steps_of(answers) if step.kind is Action.NOTE_USE)
        if notes:
            return ReadySteps(notes)
        refused = next(
            (answer for answer in answers if isinstance(answer, Refused) and answer.kind is not RefusalKind.FAILED),
            None,
        )
        if refused is not None and not ledger.in_flight:
            return (restart_layers_without_peer(run) if refused.kind is RefusalKind.UNREACHABLE else None) or refused
        above = _decide_stack_or_stop_victims(run, find_victims(run))
        if isinstance(above, Refused) and above.kind is RefusalKind.RULE and not ledger.in_flight:
            return above
        answers = [*answers, above]
    steps = ready_steps_of(answers)
    if steps:
        allowed = limit_destructive_steps_per_node(_without_early_cluster_files(run, steps), facts, ledger)
        return allowed if allowed.steps else wait_for_running_steps(steps, facts, ledger)
    stops = [answer for answer in answers if isinstance(answer, Waiting) and answer.event == "stack_stops"]
    noes = sorted(
        (answer for answer in answers if isinstance(answer, Refused)), key=lambda one: one.rule == "layer-needs-lower"
    )
    if noes and stops and not ledger.in_flight:  # what the resources wait for is what is refused
        return noes[0]
    look = next((answer for answer in answers if isinstance(answer, FreshFactsNeeded)), None)
    waits = sorted((answer for answer in answers if isinstance(answer, Waiting)), key=is_wait_for_resync)
    if look is not None:
        return look
    failed = [one for one in noes if one.machine and one.kind is RefusalKind.FAILED and one.rule != "layer-needs-lower"]
    if failed and waits and is_only_resync_left(run, waits[0]):  # the end of the resync would not mend that layer
        return failed[0]
    if waits:
        return evolve(waits[0], beside=tuple(one for one in waits[1:] if one.event == waits[0].event))
    if noes:
        return noes[0]
    warnings = tuple(text for answer in answers if isinstance(answer, GoalReached) for text in answer.warnings)
    return GoalReached(warnings)


def _without_early_cluster_files(run: RunState, steps: tuple[Step, ...]) -> tuple[Step, ...]:
    """A node gets corosync's files only when its units are out of the boot. Otherwise a reboot in between would wait
    for ever for a quorum, in lvmlocks.service."""
    if run.goal.stack is None or run.goal.stack.profile.membership != "corosync":
        return steps
    pending = (*run.ledger.in_flight, *(step.key for step in steps))
    booting = {key.node for key in pending if key.layer == "boot"}
    return tuple(step for step in steps if not (step.layer == "files" and step.node in booting))


def _decide_stack_or_stop_victims(run: RunState, victims: Mapping[str, bool]) -> Decision:
    """The stack's own steps. While a split brain's victim stands still, nothing else of it moves."""
    if not victims:
        return decide_stack(run)
    answers = [decide_stack(run.for_stopping_victim(victim)) for victim, stops in sorted(victims.items()) if stops]
    steps = ready_steps_of(answers)
    return (
        ReadySteps(steps)
        if steps
        else next((answer for answer in answers if not isinstance(answer, GoalReached)), GoalReached())
    )
