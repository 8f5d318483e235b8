"""Reaches one goal for a typed command, in as many runs as a resync makes necessary."""

from __future__ import annotations

import time
from functools import partial
from typing import Protocol

import anyio

from orchestrator.config import Config
from orchestrator.drbd.forecasts import build_forecaster
from orchestrator.errors import RefusedError
from orchestrator.node.look_at_all import look_at_all_nodes
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.render.progress_screen import ProgressScreen
from orchestrator.run.engine import Engine, ResyncPatience
from orchestrator.run.journal import last_known_identifiers
from orchestrator.run.lease_holder import LookMadeAhead
from orchestrator.run.progress_listener import RunOutcome
from orchestrator.subjects.installation.in_force import (
    FileInForce,
    describe_difference,
    read_file_in_force,
    record_author,
    refuse_downgrade,
    refuse_replacing,
    refuse_undoing,
)
from orchestrator.subjects.symptoms.read import find_symptoms
from orchestrator.subjects.up_down.introduction import Introduction
from orchestrator.subjects.up_down.invocation import Invocation
from orchestrator.subjects.up_down.resync_wait import wait_for_resync
from states.health.resync_summary import describe_life_during_resync
from states.health.serving_summary import ServingState, summarize_serving, why_unreachable
from states.health.verdict import reach_verdict
from states.model.facts import ClusterFacts
from states.model.fast_evolve import evolve
from states.model.goal import Goal, GoalReached, RefusalKind, RunLedger
from states.model.installation import Installed
from states.model.problem import Depth
from states.model.remedy import UP
from states.model.state_enums import Direction
from states.planning.next_step_advice import next_step
from states.planning.plan import Plan, build_plan
from states.planning.plan_summary import describe_unfinished_work
from states.planning.waiting_advice import advice_while_io_frozen

SYMPTOMS_SECONDS = 30.0
MAY_LEAVE = "You may leave with Ctrl-C: the copy goes on, and `orchestrate status` shows it."


class Ending(Protocol):
    """What a command does whenever a run has made the pair serve, if that command ends with this goal."""

    async def finish(self, facts: ClusterFacts, *, has_sent: bool, is_copying: bool) -> RunOutcome:
        """`has_sent`: the run has sent steps. `is_copying`: it has ended before a resync."""
        ...


def run_to_goal(typed: Invocation, goal: Goal, *, waits: bool = True) -> RunOutcome:
    """`reach_goal`, outside an event loop."""
    return anyio.run(partial(reach_goal, typed, goal, waits=waits))


async def reach_goal(
    typed: Invocation,
    goal: Goal,
    *,
    waits: bool = True,
    ending: Ending | None = None,
    ahead: LookMadeAhead | None = None,
) -> RunOutcome:
    """Reach one goal. `waits`: also for the end of a resync, which a move never needs. With an `ending`, the
    administrator may leave during that resync. `ahead`: for the first run. Raises what the engine raises."""
    config, journal, screen = typed.config, typed.journal, typed.screen
    is_move = any(resource.to for resource in goal.resources)
    patience = ResyncPatience.SHORT if waits and not is_move else ResyncPatience.NONE
    ledger, sent = RunLedger(newest=last_known_identifiers(journal.past)), 0
    with screen:
        async with typed.connect() as remote:
            while True:
                before = await _require_own_config(remote, goal, screen)
                run_id = typed.new_run_id()
                engine = Engine(
                    remote, journal, goal, typed.holder, run_id, screen, ledger, patience=patience, ahead=ahead
                )
                try:
                    reached = await _run_engine(config, engine)
                except RefusedError:  # a node may have got the file all the same
                    await _record_author(typed, engine, before)
                    raise
                await _record_author(typed, engine, before)
                ended, is_copying = RunOutcome(GoalReached(), engine.facts, 0), engine.ended_before_resync
                if ending is not None:
                    ended = await ending.finish(engine.facts, has_sent=bool(engine.ledger.sent), is_copying=is_copying)
                sent += len(engine.ledger.sent) + ended.sent
                if not is_copying:
                    return RunOutcome(GoalReached(reached.warnings + ended.reached.warnings), ended.facts, sent)
                facts = await look_at_all_nodes(remote)
                rest = build_plan(goal, facts, RunLedger(failed=engine.ledger.failed))
                if patience is ResyncPatience.NONE and rest.refused is not None:
                    raise RefusedError(rest.refused)
                for line in _lines_during_resync(typed, goal, facts, rest, patience, last=ending is not None):
                    screen.show_message(line)
                if patience is ResyncPatience.NONE:
                    return RunOutcome(GoalReached(rest.warnings + ended.reached.warnings), facts, sent)
                await wait_for_resync(remote, goal, facts, engine.resyncs, screen)
                # days later, a person's decision for old data is not about the same data any more
                goal = evolve(goal, risks_old_data=False, replaces_config=False)
                ledger, ahead = RunLedger(newest=engine.ledger.newest), None


def _lines_during_resync(
    typed: Invocation, goal: Goal, facts: ClusterFacts, rest: Plan, patience: ResyncPatience, *, last: bool
) -> list[str]:
    lines = [*describe_life_during_resync(goal, facts, rest)] if last else []
    if patience is ResyncPatience.NONE:
        return lines
    if last and summarize_serving(goal, facts).answer is ServingState.YES:
        lines += Introduction.of_pair(typed.config, facts).news(typed.journal).lines
    return [*lines, MAY_LEAVE if last else "This command goes on when the copy has ended."]


async def _require_own_config(remote: NodeScriptRunner, goal: Goal, screen: ProgressScreen) -> FileInForce | None:
    """Return the cluster.toml that is in force on the nodes, or None. Raises RefusedError if this run would undo an
    upgrade, or what somebody else has applied."""
    found = await read_file_in_force(remote.config, remote.transport) if goal.on_nodes and goal.applies_config else None
    if found is not None and not goal.replaces_config and (refused := refuse_replacing(remote.config, found)):
        show_what_would_be_undone(remote.config, found, screen)
        raise RefusedError(refused)
    if found is not None and (downgrade := refuse_downgrade(found)):
        screen.show_message(f"warning: {downgrade.evidence}. It is replaced with this older one.")
    return found


def show_what_would_be_undone(config: Config, found: FileInForce, screen: ProgressScreen) -> None:
    """Show the keys that differ, if the file in force is somebody else's."""
    if refuse_undoing(config, found) and not refuse_downgrade(found):
        for line in ("This would change on the pair:", *describe_difference(config, found)):
            screen.show_message(line)


async def _record_author(typed: Invocation, engine: Engine, before: FileInForce | None) -> None:
    if not (engine.goal.on_nodes and engine.goal.applies_config):
        return
    remote, screen = engine.remote, typed.screen
    for node in engine.facts.nodes:
        has_it = node.installation is not None and node.installation.settings is Installed.SAME
        if has_it and (why := await record_author(remote.config, remote.transport, node.name, before, typed.clock())):
            screen.show_message(f"{node.name} could not note who has applied this cluster.toml: {why}")


async def _run_engine(config: Config, engine: Engine) -> GoalReached:
    try:
        return await engine.run()
    except RefusedError as error:
        if error.refused.kind is not RefusalKind.RULE and engine.goal.direction is Direction.UP:
            if unfinished := "; ".join(describe_unfinished_work(engine.goal, engine.facts)):
                engine.watch.show_message(f"Not done yet: {unfinished}")
            raise add_next_step_to_refusal(await _with_lower_cause(error, engine), config, engine.facts) from error
        is_frozen = error.refused.rule == "no-steps-while-frozen" and len(engine.facts.nodes) == len(config.node_names)
        if is_frozen and (advice := advice_while_io_frozen(config.build_goal(Direction.UP), engine.facts)):
            raise RefusedError(evolve(error.refused, remedy=advice)) from error  # as `status` gives it
        raise


async def _with_lower_cause(error: RefusedError, engine: Engine) -> RefusedError:
    """A wait that has run out sees only its own state. `status` also asks the nodes for symptoms, and must not name
    another cause."""
    config, facts, refused = engine.remote.config, engine.facts, error.refused
    if refused.kind is not RefusalKind.DEADLINE or sum(one.reachable for one in facts.nodes) != len(config.node_names):
        return error
    with anyio.move_on_after(SYMPTOMS_SECONDS):
        found = await find_symptoms(engine.remote, facts, time.time(), notes=False)
        cause = reach_verdict(build_forecaster(config, facts), (), found.problems).cause
        if cause is not None and cause.depth is Depth.NETWORK:
            return RefusedError(evolve(refused, evidence=f"{cause.what}: {cause.evidence}", remedy=cause.advice))
    return error


def add_next_step_to_refusal(error: RefusedError, config: Config, facts: ClusterFacts) -> RefusedError:
    """Return the refusal of an `up`, with the next step that `status` gives if a node cannot be reached."""
    refused = error.refused
    advice = next_step(config.build_goal(Direction.UP), facts) if len(facts.nodes) == len(config.node_names) else None
    if advice is None or (advice.first is None and advice.command in ((), UP)):
        return error
    dark = next((facts.node(name) for name in config.storage_nodes if not facts.node(name).reachable), None)
    if refused.kind is not RefusalKind.UNREACHABLE or dark is None:
        return error
    return RefusedError(
        evolve(refused, evidence=refused.evidence.replace(dark.why, why_unreachable(dark)), remedy=advice)
    )
