"""`orchestrate up`, `orchestrate down` and `orchestrate restart`."""

from __future__ import annotations

import json
import sys
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, contextmanager
from functools import partial
from pathlib import Path
from typing import Any

import anyio
import click
from attrs import asdict

from orchestrator.abilities.backup.nodes import nodes_with
from orchestrator.abilities.backup.sheet import lines_for_first_backup
from orchestrator.abilities.gfs2_cache.install import install_cache_limit
from orchestrator.abilities.gfs2_cache.probe import find_leaking_kernels
from orchestrator.abilities.installation.in_force import (
    REPLACE_FLAG,
    FileInForce,
    describe_difference,
    read_file_in_force,
    record_author,
    refuse_downgrade,
    refuse_undoing,
)
from orchestrator.abilities.preparation.run import prepare_servers
from orchestrator.abilities.preparation.section import PrepareSection
from orchestrator.abilities.rehearsal.request import nodes_to_rehearse, rehearse_now
from orchestrator.abilities.symptoms.addresses import find_taken_addresses
from orchestrator.advice_output import advice_to_json
from orchestrator.cli import completers
from orchestrator.cli.common import (
    add_next_step_to_refusal,
    confirm_or_abort,
    connect_and_look_at_nodes,
    connect_to_nodes,
    journal_path,
    look_at_all_nodes,
    new_holder_and_run_id,
    read_config,
    require_known_node,
    shows_stages,
    verbose_option,
    wall_clock,
)
from orchestrator.cli.resync_wait import wait_for_resync
from orchestrator.cli.shares_before_move import require_shares_to_open_without, share_broken_by_leaving
from orchestrator.config import Config
from orchestrator.config.share_addresses import dns_records, lines_for_clients
from orchestrator.durable_files import owner_only_umask
from orchestrator.errors import RefusedError
from orchestrator.file_server.shares.findings import finish_shares
from orchestrator.file_server.shares.new_overlaps import refuse_new_overlap
from orchestrator.file_server.shares.trial import find_refusing_shares
from orchestrator.file_server.users.node_calls import AccountNodes
from orchestrator.file_server.users.spread import find_account_problems
from orchestrator.layers.connections.catch_up import record_connections
from orchestrator.node.lease import own_boot_id, own_user_and_host
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.probes.probe import Question
from orchestrator.render import (
    make_console,
    print_status_and_next_step,
    print_wrapped,
)
from orchestrator.render.progress_screen import ProgressScreen
from orchestrator.run.engine import Engine, ResyncPatience
from orchestrator.run.journal import Journal, close_unfinished_steps, last_known_identifiers
from orchestrator.run.poll_interval import POLL_SECONDS
from orchestrator.run.reboot import refuse_boot_without_drbd
from orchestrator.run.rolling_job import JobRequest, JobResult, NodeWork, Requester, RollingJob
from orchestrator.run.run_outcome import RunOutcome
from orchestrator.run.stop_node import NodeStopper
from states.abilities.backup.restore import goal_without_servers
from states.abilities.installation.facts import Installed
from states.abilities.installation.plan import installs
from states.abilities.rehearsal.problems import rehearsal_problems
from states.abilities.upgrade.plan import next_node_to_upgrade
from states.abilities.versions.layout import describe_conversion
from states.abilities.versions.problems import CONVERT_FLAG
from states.health.resync_summary import describe_life_during_resync, running_resyncs
from states.health.serving_summary import ServingState, summarize_serving
from states.health.unserved import SHARE_REFUSES, facts_with_probed_outages
from states.model.facts import ClusterFacts
from states.model.fast_evolve import evolve
from states.model.goal import Goal, GoalReached, RefusalKind, Refused, RunLedger
from states.model.job import Job, JobKind
from states.model.problem import Problem
from states.model.profiles import NO_STACK
from states.model.service_checks import failed_check_advice
from states.model.state_enums import Direction
from states.planning.address_move import refuse_stop_beside_unreached_node
from states.planning.next_step_advice import next_step
from states.planning.plan import build_plan
from states.planning.unfinished_work_summary import describe_unfinished_work
from states.planning.version_hand_over import without_conflicting_layers
from states.rules.jobs import job_to_resume
from states.rules.mixed_versions import refuse_unequal_installations, version_conflicts
from states.rules.stack_layers import why_node_cannot_serve, why_node_does_not_serve
from states.rules.stale_copy import RISK_FLAG
from states.rules.stale_copy import RULE as UNSURE

HANDLER_SECONDS = 30.0
MAY_LEAVE = "You may leave with Ctrl-C: the copy goes on, and `orchestrate status` shows it."


@click.command()
@click.option("--apply-config", is_flag=True, help="Also change files on the nodes that differ from cluster.toml.")
@click.option(
    "--degraded", is_flag=True, help="Continue without a node that is known to be off. See `fence` and `fence-ack`."
)
@click.option(
    RISK_FLAG,
    "risks",
    is_flag=True,
    help="With --degraded: serve from a node that cannot know whether the other one wrote later, and do not ask.",
)
@click.option(
    REPLACE_FLAG, is_flag=True, help="With on_nodes: also replace somebody else's cluster.toml, or a newer release."
)
@click.option(CONVERT_FLAG, is_flag=True, help="For [versions]: put the volumes into thin pools, and do not ask.")
@click.option("--no-wait", is_flag=True, help="Return when clients can begin, even if a disk is still being copied.")
@click.option("--json", "as_json", is_flag=True, help="Print the outcome as JSON.")
@click.option("-q", "--quiet", is_flag=True, help="Print errors only.")
@verbose_option
@click.pass_obj
def up(
    obj: dict[str, Path | None],
    apply_config: bool,
    degraded: bool,
    risks: bool,
    replace_config: bool,
    convert_volumes: bool,
    no_wait: bool,
    as_json: bool,
    quiet: bool,
) -> int:
    """Start everything on both nodes, in the right order.

    You can type `up` again at any time: it looks at the nodes first, does only what is missing, and changes nothing if
    everything runs. To see what it would do: `orchestrate plan`."""
    if risks and not degraded:
        raise click.UsageError(f"{RISK_FLAG} works only with --degraded")
    config = read_config(obj)
    goal = evolve(
        config.build_goal(Direction.UP, apply_config, degraded=degraded),
        risks_old_data=risks,
        replaces_config=replace_config,
    )
    with open_journal_and_screen(obj, config, quiet=quiet) as (journal, screen):

        def reach(wanted: Goal) -> RunOutcome:
            if config.backup.restore:
                _restore_backup(config, wanted, journal, screen, quiet=quiet)
            return run_to_goal(config, wanted, journal, screen, waits=not no_wait, last=True)

        try:
            outcome = reach(goal)
        except RefusedError as error:
            if error.refused.rule != UNSURE or as_json or not sys.stdin.isatty():
                raise
            _confirm_old_data_risk(error.refused)
            outcome = reach(evolve(goal, risks_old_data=True))
        if not degraded and not running_resyncs(goal, outcome.facts):
            outcome = _upgrade_running_nodes(config, goal, outcome, journal, screen)
        if not degraded and config.versions is not None:
            outcome = _convert_volumes(config, outcome, journal, screen, agreed=convert_volumes, may_ask=not as_json)
    has_only_repaired = goal.on_nodes and not screen.has_shown_installation
    print_run_outcome(config, *outcome, as_json=as_json, quiet=quiet, with_shares=as_json or not has_only_repaired)
    return 0


def _restore_backup(config: Config, goal: Goal, journal: Journal, screen: ProgressScreen, *, quiet: bool) -> None:
    """Mount the file systems, and restore the backup unless that was done. Raises what the engine raises."""
    from orchestrator.cli.backups import restore_before_serving

    facts = anyio.run(connect_and_look_at_nodes, config)
    if not all(nodes_with(config, facts, f"mount {name}") for name in config.mounts):
        below = goal_without_servers(goal)
        facts = anyio.run(
            partial(_reach_goal, config, below, journal, screen, ResyncPatience.NONE, False, prepares=True)
        ).facts
    restore_before_serving(config, facts, screen, quiet=quiet)


def _upgrade_running_nodes(
    config: Config, goal: Goal, before: RunOutcome, journal: Journal, screen: ProgressScreen
) -> RunOutcome:
    """Restart each node that has to go to DRBD 9. Raises RefusedError."""
    outcome = before
    for _ in config.storage_nodes:  # whether the next one can follow is known only afterwards
        node = next_node_to_upgrade(goal, outcome.facts)
        if isinstance(node, Refused):
            raise RefusedError(node)
        if node:
            screen.show_message(f"Upgrading {node} to DRBD 9.")
            request = JobRequest(JobKind.UPGRADE, goal, [NodeWork(node)])
            outcome = run_rolling_job(config, request, journal, screen).outcome.after(outcome)
    return outcome


def _convert_volumes(
    config: Config, before: RunOutcome, journal: Journal, screen: ProgressScreen, *, agreed: bool, may_ask: bool
) -> RunOutcome:
    """Give each node the pool that versions need. Raises RefusedError and StepFailedError."""
    from orchestrator.abilities.versions.convert import conversion_work
    from orchestrator.cli.versions_convert import volumes_to_convert

    volumes = volumes_to_convert(config, before.facts, screen, agreed=agreed, may_ask=may_ask)
    if not volumes:
        return before
    for volume in volumes:
        screen.show_message(describe_conversion(volume))
    request = JobRequest(JobKind.CONVERSION, config.build_goal(Direction.UP), list(map(conversion_work, volumes)))
    return run_rolling_job(config, request, journal, screen).outcome.after(before)


def _confirm_old_data_risk(refused: Refused) -> None:
    """Ask whether to serve from a copy that may be out of date. Raises UserDeclinedError if the answer is no."""
    advice = refused.advice
    safe = f"\n{advice.first.words[0].upper()}{advice.first.words[1:]}." if advice.first is not None else ""
    print_wrapped(make_console(sys.stderr), f"{refused.evidence}.\n{advice.cost}.{safe}")
    confirm_or_abort("Serve from this copy anyway?")


@click.command()
@click.option(
    "--node",
    "only",
    metavar="NODE",
    shell_complete=completers.complete_node_names,
    help="Stop only this node. The other one keeps serving.",
)
@click.option(
    "--degraded", is_flag=True, help="Continue without a node that is known to be off. See `fence` and `fence-ack`."
)
@click.option("--json", "as_json", is_flag=True, help="Print the outcome as JSON.")
@click.option("-q", "--quiet", is_flag=True, help="Print errors only.")
@verbose_option
@click.pass_obj
def down(obj: dict[str, Path | None], only: str | None, degraded: bool, as_json: bool, quiet: bool) -> int:
    """Stop everything on both nodes, in the right order: the shares first, DRBD last. Your data stay as they are.

    What `down` has stopped stays down until `orchestrate up`, even under a supervisor."""
    config = read_config(obj)
    goal = config.build_goal(
        Direction.DOWN, only=frozenset({require_known_node(config, only)} if only else ()), degraded=degraded
    )
    with open_journal_and_screen(obj, config, quiet=quiet) as (journal, screen):
        if only and not degraded and (config.service or config.samba.clustering == "ctdb"):
            before = anyio.run(connect_and_look_at_nodes, config)
            if why := _why_stop_ends_serving(config, before, only):
                screen.show_message(f"warning: {why}. These files will not be served while {only} is stopped.")
            anyio.run(node_stopper(config, journal, screen).move_clients_off, only, before)
        reached, facts, sent = run_to_goal(config, goal, journal, screen)
        if only and goal.arbiter.has_handler and _is_frozen(facts):
            screen.show_message(f"Writes wait until it is certain that {only} cannot serve.")
            facts = anyio.run(_look_after_freeze, config)
    print_run_outcome(config, reached, facts, sent, as_json=as_json, quiet=quiet)
    return 0


def _why_stop_ends_serving(config: Config, facts: ClusterFacts, node: str) -> str:
    """Return why files would no longer be served if this node stopped, or "". `down` only warns, because the
    administrator may have to switch the node off anyway."""
    goal = config.build_goal(Direction.UP)
    hands_over = any(version_conflicts(goal.stack or NO_STACK, facts))  # the other Samba starts after this one
    if not config.service and node in config.storage_nodes and not hands_over:
        why = {one: why_node_cannot_serve(goal, facts, one) for one in config.storage_nodes if one != node}
        if not why_node_does_not_serve(goal, facts, node) and all(why.values()):
            return "; ".join(why.values())
    if refused := refuse_stop_beside_unreached_node(facts, node):
        return refused.evidence
    return broken.what if (broken := anyio.run(share_broken_by_leaving, config, facts, node)) else ""


def _is_frozen(facts: ClusterFacts) -> bool:
    return any(side.suspended for node in facts.nodes for _, side in node.sides)


async def _look_after_freeze(config: Config) -> ClusterFacts:
    """Look at the nodes until no resource is suspended, for at most HANDLER_SECONDS. A node with a dead disk cannot
    leave as Outdated, so DRBD on its peer waits for the handler."""
    async with connect_to_nodes(config) as remote:
        deadline = anyio.current_time() + HANDLER_SECONDS
        while _is_frozen(facts := await look_at_all_nodes(remote)) and anyio.current_time() < deadline:  # noqa: ASYNC110
            await anyio.sleep(POLL_SECONDS)
        return facts


@click.command()
@click.option(
    "--rolling",
    is_flag=True,
    required=True,
    help="Restart one node after the other. Required, because there is no other way.",
)
@click.option("--reboot", is_flag=True, help="Also reboot each node.")
@click.option("--json", "as_json", is_flag=True, help="Print the outcome as JSON.")
@click.option("-q", "--quiet", is_flag=True, help="Print errors only.")
@verbose_option
@click.pass_obj
def restart(obj: dict[str, Path | None], rolling: bool, reboot: bool, as_json: bool, quiet: bool) -> int:
    """Restart one node after the other, while the other one serves.

    The next node is stopped only when the one before is up again and its data are UpToDate."""
    config = read_config(obj)
    with open_journal_and_screen(obj, config, quiet=quiet) as (journal, screen):
        if reboot:
            anyio.run(_require_drbd_in_next_kernels, config)
        goal, facts = config.build_goal(Direction.UP), anyio.run(connect_and_look_at_nodes, config)
        has_ctdb = goal.stack is not None and config.samba.clustering == "ctdb"
        if has_ctdb and (refused := refuse_unequal_installations(goal.stack or NO_STACK, facts)):
            raise RefusedError(refused)
        resumed = job_to_resume(facts, JobKind.RESTART, reboots=reboot)
        nodes = (*config.storage_nodes, *config.quorum_only_nodes) if resumed is None else resumed.nodes_left
        before = start_all_before_job(config, facts, resumed, journal, screen)
        request = JobRequest(JobKind.RESTART, goal, [NodeWork(node) for node in nodes], reboot, resumed)
        outcome = run_rolling_job(config, request, journal, screen).outcome.after(before)
    print_run_outcome(config, *outcome, as_json=as_json, quiet=quiet)
    return 0


def start_all_before_job(
    config: Config, facts: ClusterFacts, resumed: Job | None, journal: Journal, screen: ProgressScreen
) -> RunOutcome:
    """Start both nodes, because a node is stopped only if the other one can serve alone. A resumed job sees to
    that itself."""
    if resumed is not None:
        return RunOutcome(GoalReached(), facts, 0)
    return run_to_goal(config, without_conflicting_layers(config.build_goal(Direction.UP), facts), journal, screen)


def run_rolling_job(config: Config, request: JobRequest, journal: Journal, screen: ProgressScreen) -> JobResult:
    """Raises what `RollingJob.run` raises."""

    async def run() -> JobResult:
        requester = Requester(*new_holder_and_run_id(), own_user_and_host(), int(wall_clock()), own_boot_id())
        async with connect_to_nodes(config) as remote:
            stopper, look = node_stopper(config, journal, screen), partial(look_at_all_nodes, remote)
            return await RollingJob(request, requester, remote, journal, stopper, look).run()

    return anyio.run(run)


def node_stopper(config: Config, journal: Journal, screen: ProgressScreen) -> NodeStopper:
    """Return a NodeStopper whose runs are those of a typed command."""

    async def reach(goal: Goal) -> RunOutcome:
        return await _reach_goal(config, goal, journal, screen, _patience_for(goal, waits=True), last=False)

    async def require_shares(facts: ClusterFacts, node: str) -> None:
        await require_shares_to_open_without(config, facts, node, f"stop {node}")

    return NodeStopper(config, screen, reach, require_shares)


@contextmanager
def open_journal_and_screen(
    obj: dict[str, Path | None], config: Config, *, quiet: bool, kind: type[ProgressScreen] = ProgressScreen
) -> Iterator[tuple[Journal, ProgressScreen]]:
    """Open the journal and the screen of one run. Steps that an interrupted run left unfinished are reported once."""
    from orchestrator.logs import open_log

    with ExitStack() as stack:
        stack.enter_context(owner_only_umask())
        has_shares = bool(config.share or config.export)
        screen = kind(quiet=quiet, log=open_log(obj["log"]), in_stages=shows_stages(config), has_shares=has_shares)
        journal = stack.enter_context(Journal(journal_path(config), wall_clock))
        if left := close_unfinished_steps(journal):
            steps = ", ".join(intent.key for intent in left)
            screen.show_message(
                f"An earlier run was interrupted during {steps}. This run looks at the nodes and continues from there."
            )
        yield journal, screen


def run_to_goal(
    config: Config, goal: Goal, journal: Journal, screen: ProgressScreen, *, waits: bool = True, last: bool = False
) -> RunOutcome:
    """Reach one goal. `waits`: also for the end of a resync, which a move never needs. `last`: the command ends with
    this goal, so the administrator may leave during a resync. Raises what the engine raises."""
    return anyio.run(_reach_goal, config, goal, journal, screen, _patience_for(goal, waits=waits), last)


def _patience_for(goal: Goal, *, waits: bool) -> ResyncPatience:
    is_move = any(one.to for one in goal.resources)
    return ResyncPatience.SHORT if waits and not is_move else ResyncPatience.NONE


async def _reach_goal(
    config: Config,
    goal: Goal,
    journal: Journal,
    screen: ProgressScreen,
    patience: ResyncPatience,
    last: bool,
    *,
    prepares: bool = False,
) -> RunOutcome:
    ledger, sent = RunLedger(newest=last_known_identifiers(journal.past)), 0
    with screen:
        async with connect_to_nodes(config) as remote:
            unprepared: tuple[str, ...] = ()
            if last and (refused := await refuse_new_overlap(config, remote.transport)):
                raise RefusedError(refused)
            if (last or prepares) and not goal.degraded and config.prepare != PrepareSection():
                await _require_own_config(remote, goal, screen)
                sent, unprepared = await prepare_servers(remote, journal, *new_holder_and_run_id(), screen)
            for warning in unprepared:
                screen.show_message(f"warning: {warning}")
            while True:
                before = await _require_own_config(remote, goal, screen)
                engine = Engine(remote, journal, goal, *new_holder_and_run_id(), screen, ledger, patience=patience)
                try:
                    reached = await _run_engine(config, engine)
                except RefusedError:  # a node may have got the file all the same
                    await _record_author(engine, remote, before, screen)
                    raise
                await _record_author(engine, remote, before, screen)
                sent += len(engine.ledger.sent)
                found = await _finish_up(remote, engine.facts) if last else []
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
                for line in describe_life_during_resync(goal, facts, rest) if last else ():
                    screen.show_message(line)
                if patience is ResyncPatience.NONE:
                    return RunOutcome(GoalReached(rest.warnings + taken), facts, sent)
                is_served = last and summarize_serving(goal, facts).answer is ServingState.YES
                for line in lines_for_clients(config) if is_served else ():
                    screen.show_message(line)
                screen.show_message(MAY_LEAVE if last else "This command goes on when the copy has ended.")
                await wait_for_resync(remote, goal, facts, engine.resyncs, screen)
                # days later, a person's decision for old data is not about the same data any more
                goal, ledger = (
                    evolve(goal, risks_old_data=False, replaces_config=False),
                    RunLedger(newest=engine.ledger.newest),
                )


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


async def _record_author(
    engine: Engine, remote: NodeScriptRunner, before: FileInForce | None, screen: ProgressScreen
) -> None:
    for node in engine.facts.nodes if engine.goal.on_nodes and installs(engine.goal) else ():
        has_it = node.installation is not None and node.installation.settings is Installed.SAME
        if has_it and (why := await record_author(remote.config, remote.transport, node.name, before, wall_clock())):
            screen.show_message(f"{node.name} could not note who has applied this cluster.toml: {why}")


async def _facts_after_rehearsal(remote: NodeScriptRunner, facts: ClusterFacts, screen: ProgressScreen) -> ClusterFacts:
    if not (nodes := nodes_to_rehearse(facts)):
        return facts
    screen.show_stage("Testing that a take-over would work. That can take a few minutes, and clients notice nothing.")
    await rehearse_now(remote, nodes)
    return await look_at_all_nodes(remote)


async def _finish_up(remote: NodeScriptRunner, facts: ClusterFacts) -> list[Problem]:
    """Give the standby the pair's users, have connections recorded, finish the shares, and limit GFS2's cache. Find
    addresses and numbers that are taken, shares that do not open, and kernels that leak."""
    accounts = await find_account_problems(AccountNodes(remote.config, remote.transport), facts, repair=True)
    unrecorded = await record_connections(remote.config, remote.transport, facts)
    unfinished = await finish_shares(remote.config, remote.transport, facts)
    unfinished += await install_cache_limit(remote.config, remote.transport, facts)
    shares = await find_refusing_shares(remote.config, remote.transport, facts)
    refusing = (one for one in shares if one.kind is SHARE_REFUSES)
    leaking = await find_leaking_kernels(Question(remote, facts, wall_clock()))
    return [*refusing, *await find_taken_addresses(remote, facts), *accounts, *unrecorded, *unfinished, *leaking]


async def _run_engine(config: Config, engine: Engine) -> GoalReached:
    try:
        return await engine.run()
    except RefusedError as error:
        if error.refused.kind is not RefusalKind.RULE and engine.goal.direction is Direction.UP:
            if unfinished := "; ".join(describe_unfinished_work(engine.goal, engine.facts)):
                engine.watch.show_message(f"Not done yet: {unfinished}")
            raise add_next_step_to_refusal(error, config, engine.facts) from error
        raise


async def _require_drbd_in_next_kernels(config: Config) -> None:
    async with connect_to_nodes(config) as remote:
        await refuse_boot_without_drbd(remote, config.node_names)


def print_run_outcome(
    config: Config,
    reached: GoalReached,
    facts: ClusterFacts,
    sent: int,
    *,
    as_json: bool,
    quiet: bool,
    with_shares: bool = False,
    more: Mapping[str, Any] | None = None,
) -> None:
    """Print the outcome of a run. `with_shares`: also how to open them. `more`: further keys of the JSON."""
    copying = list(running_resyncs(config.build_goal(Direction.UP), facts))
    if as_json:
        document: dict[str, Any] = {"reached": True, "steps_sent": sent, "warnings": list(reached.warnings)}
        document["advice"] = advice_to_json(next_step(config.build_goal(Direction.UP), facts), config.path)
        if with_shares and (records := dns_records(config)):
            document["dns_records"] = [asdict(one) for one in records]
        click.echo(json.dumps(document | ({"copying": copying} if copying else {}) | dict(more or {})))
        return
    for warning in reached.warnings:
        print_wrapped(make_console(sys.stderr), f"warning: {warning}")
    if quiet:
        return
    if not sent and not copying and not any(rehearsal_problems(facts)) and failed_check_advice(facts) is None:
        click.echo(f"Nothing to do: everything {'runs' if reached.warnings else 'is as it should be'}.")
    goal = config.build_goal(Direction.UP)
    served = with_shares and sent and summarize_serving(goal, facts).answer is ServingState.YES
    brief = bool(config.service or config.samba.addresses)
    between = [*lines_for_clients(config), *lines_for_first_backup(config, facts)] if served else []
    print_status_and_next_step(config, facts, sys.stdout, brief=brief, between=between)
