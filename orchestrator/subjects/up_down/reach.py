"""Reaches one goal for a typed command, in as many runs as a resync makes necessary."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterable
from functools import partial

import anyio

from orchestrator.config import Config
from orchestrator.errors import RefusedError
from orchestrator.node.look_at_all import look_at_all_nodes
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.node_call import ask_each
from orchestrator.probes.probe import Question
from orchestrator.render.progress_screen import ProgressScreen
from orchestrator.run.engine import Engine, ResyncPatience
from orchestrator.run.journal import last_known_identifiers
from orchestrator.run.progress_listener import RunOutcome
from orchestrator.subjects.connections.steps import record_connections
from orchestrator.subjects.exports.layers import remove_leftover_exports
from orchestrator.subjects.gfs2.cache_limit import install_cache_limit
from orchestrator.subjects.gfs2.leaking_kernel import refuse_leaking_kernel
from orchestrator.subjects.gfs2.probe import find_leaking_kernels
from orchestrator.subjects.gfs2.write_cache import turn_write_caches_off
from orchestrator.subjects.installation.in_force import (
    FileInForce,
    describe_difference,
    read_file_in_force,
    record_author,
    refuse_downgrade,
    refuse_undoing,
)
from orchestrator.subjects.preparation.probe import find_sudo_rules
from orchestrator.subjects.preparation.run import prepare_servers
from orchestrator.subjects.preparation.section import PrepareSection
from orchestrator.subjects.rehearsal.request import nodes_to_rehearse, rehearse_now
from orchestrator.subjects.shares.findings import finish_shares
from orchestrator.subjects.shares.new_overlaps import refuse_new_overlap
from orchestrator.subjects.shares.trial import find_refusing_shares
from orchestrator.subjects.symptoms.addresses import find_taken_addresses
from orchestrator.subjects.up_down.introduction import Introduction
from orchestrator.subjects.up_down.invocation import Invocation
from orchestrator.subjects.up_down.resync_wait import wait_for_resync
from orchestrator.subjects.updates.hold_back import hold_back_updates
from orchestrator.subjects.users.node_calls import AccountNodes
from orchestrator.subjects.users.spread import find_account_problems
from states.diagnosis.take_over_doubts import rehearsal_problems
from states.health.resync_summary import describe_life_during_resync
from states.health.serving_summary import ServingState, summarize_serving, why_unreachable
from states.health.unserved import SHARE_REFUSES, facts_with_probed_outages
from states.model.facts import ClusterFacts
from states.model.fast_evolve import evolve
from states.model.goal import Goal, GoalReached, RefusalKind, RunLedger
from states.model.installation import Installed
from states.model.problem import Problem
from states.model.remedy import UP
from states.model.state_enums import Direction
from states.planning.next_step_advice import next_step
from states.planning.plan import Plan, build_plan
from states.planning.plan_summary import describe_unfinished_work
from states.subjects.installation.plan import installs

MAY_LEAVE = "You may leave with Ctrl-C: the copy goes on, and `orchestrate status` shows it."


def run_to_goal(typed: Invocation, goal: Goal, *, waits: bool = True, last: bool = False) -> RunOutcome:
    """`reach_goal`, outside an event loop."""
    return anyio.run(partial(reach_goal, typed, goal, waits=waits, last=last))


async def reach_goal(
    typed: Invocation, goal: Goal, *, waits: bool = True, last: bool = False, prepares: bool = False
) -> RunOutcome:
    """Reach one goal. `waits`: also for the end of a resync, which a move never needs. `last`: the command ends with
    this goal, so the administrator may leave during a resync. `prepares`: [prepare] comes first, as it does for the
    last goal. Raises what the engine raises."""
    config, journal, screen = typed.config, typed.journal, typed.screen
    is_move = any(resource.to for resource in goal.resources)
    patience = ResyncPatience.SHORT if waits and not is_move else ResyncPatience.NONE
    ledger, sent = RunLedger(newest=last_known_identifiers(journal.past)), 0
    with screen:
        async with typed.connect() as remote:
            unprepared: tuple[str, ...] = ()
            if last and (refused := await refuse_new_overlap(config, remote.transport)):
                raise RefusedError(refused)
            if (last or prepares) and (refused := await refuse_leaking_kernel(remote)):
                raise RefusedError(refused)
            if (last or prepares) and not goal.degraded and config.prepare != PrepareSection():
                await _require_own_config(remote, goal, screen)
                sent, unprepared = await prepare_servers(remote, journal, typed.holder, typed.new_run_id(), screen)
            for warning in unprepared:
                screen.show_message(f"warning: {warning}")
            while True:
                before = await _require_own_config(remote, goal, screen)
                engine = Engine(
                    remote, journal, goal, typed.holder, typed.new_run_id(), screen, ledger, patience=patience
                )
                try:
                    reached = await _run_engine(config, engine)
                except RefusedError:  # a node may have got the file all the same
                    await _record_author(typed, engine, before)
                    raise
                await _record_author(typed, engine, before)
                sent += len(engine.ledger.sent)
                found = await _finish_up(remote, engine.facts, typed.clock()) if last else []
                if last and engine.goal.apply_config:
                    found += await remove_leftover_exports(remote.config, remote.transport, engine.facts)
                taken = unprepared + tuple(f"{one.what}: {one.evidence}; {one.remedy}" for one in found)
                if not engine.ended_before_resync:
                    facts = await _facts_after_rehearsal(remote, engine.facts, screen) if last else engine.facts
                    taken += tuple(f"{one.what}: {one.evidence}" for one in rehearsal_problems(facts) if last)
                    return RunOutcome(
                        GoalReached(reached.warnings + taken), facts_with_probed_outages(facts, found), sent
                    )
                facts = await look_at_all_nodes(remote)
                rest = build_plan(goal, facts, RunLedger(failed=engine.ledger.failed))
                if patience is ResyncPatience.NONE and rest.refused is not None:
                    raise RefusedError(rest.refused)
                for line in _lines_during_resync(typed, goal, facts, rest, patience, last=last):
                    screen.show_message(line)
                if patience is ResyncPatience.NONE:
                    return RunOutcome(GoalReached(rest.warnings + taken), facts, sent)
                await wait_for_resync(remote, goal, facts, engine.resyncs, screen)
                # days later, a person's decision for old data is not about the same data any more
                goal, ledger = (
                    evolve(goal, risks_old_data=False, replaces_config=False),
                    RunLedger(newest=engine.ledger.newest),
                )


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
    found = await read_file_in_force(remote.config, remote.transport) if goal.on_nodes and installs(goal) else None
    if found is not None and (downgrade := refuse_downgrade(found)):
        if not goal.replaces_config:
            raise RefusedError(downgrade)
        screen.show_message(f"warning: {downgrade.evidence}. It is replaced with this older one.")
    if found is not None and not goal.replaces_config and (refused := refuse_undoing(remote.config, found)):
        for line in ("This would change on the pair:", *describe_difference(remote.config, found)):
            screen.show_message(line)
        raise RefusedError(refused)
    return found


async def _record_author(typed: Invocation, engine: Engine, before: FileInForce | None) -> None:
    if not (engine.goal.on_nodes and installs(engine.goal)):
        return
    remote, screen = engine.remote, typed.screen
    for node in engine.facts.nodes:
        has_it = node.installation is not None and node.installation.settings is Installed.SAME
        if has_it and (why := await record_author(remote.config, remote.transport, node.name, before, typed.clock())):
            screen.show_message(f"{node.name} could not note who has applied this cluster.toml: {why}")


async def _facts_after_rehearsal(remote: NodeScriptRunner, facts: ClusterFacts, screen: ProgressScreen) -> ClusterFacts:
    if not (nodes := nodes_to_rehearse(facts)):
        return facts
    screen.show_stage("Testing that a take-over would work. That can take a few minutes, and clients notice nothing.")
    await rehearse_now(remote, nodes)
    return await look_at_all_nodes(remote)


async def _finish_up(remote: NodeScriptRunner, facts: ClusterFacts, now: float) -> list[Problem]:
    """Do and check all that is no step. The parts need nothing of each other, so they run at the same time."""
    config, transport, question = remote.config, remote.transport, Question(remote, facts, now)
    parts: dict[str, Callable[[], Awaitable[Iterable[Problem]]]] = {
        "shares": partial(_finish_and_open_shares, remote, facts),
        "addresses": partial(find_taken_addresses, remote, facts),
        "connections": partial(record_connections, config, transport, facts),
        "cached files": partial(install_cache_limit, config, transport, facts),
        "write caches": partial(turn_write_caches_off, question),
        "updates": partial(hold_back_updates, config, transport, facts),
        "sudo": partial(find_sudo_rules, config, transport, facts),
        "kernels": partial(find_leaking_kernels, question),
    }
    if config.prepare.sudo_without_password is False:  # `up` ends with the removal of those rules
        del parts["sudo"]
    found = await ask_each(parts, lambda name: parts[name]())
    return [one for problems in found.values() for one in problems]


async def _finish_and_open_shares(remote: NodeScriptRunner, facts: ClusterFacts) -> list[Problem]:
    accounts = await find_account_problems(AccountNodes(remote.config, remote.transport), facts, repair=True)
    unfinished = await finish_shares(remote.config, remote.transport, facts)
    shares = await find_refusing_shares(remote.config, remote.transport, facts)
    return [*(one for one in shares if one.kind is SHARE_REFUSES), *accounts, *unfinished]


async def _run_engine(config: Config, engine: Engine) -> GoalReached:
    try:
        return await engine.run()
    except RefusedError as error:
        if error.refused.kind is not RefusalKind.RULE and engine.goal.direction is Direction.UP:
            if unfinished := "; ".join(describe_unfinished_work(engine.goal, engine.facts)):
                engine.watch.show_message(f"Not done yet: {unfinished}")
            raise add_next_step_to_refusal(error, config, engine.facts) from error
        raise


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
