"""`orchestrate up`, `orchestrate down` and `orchestrate restart`."""

from __future__ import annotations

import json
import sys
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from typing import Any

import anyio
import click

from orchestrator.advice_output import advice_to_json
from orchestrator.cli import completers
from orchestrator.cli.common import (
    add_next_step_to_refusal,
    confirm_or_abort,
    connect_and_look_at_nodes,
    connect_to_nodes,
    journal_path,
    new_holder_and_run_id,
    read_config,
    require_known_node,
    wall_clock,
)
from orchestrator.config import Config
from orchestrator.config.service_move_goal import goal_for_service_move, services_to_move_off
from orchestrator.durable_files import owner_only_umask
from orchestrator.errors import OrchestrateError, RefusedError
from orchestrator.render import make_console, print_status_and_next_step, print_wrapped
from orchestrator.render.progress_screen import ProgressScreen
from orchestrator.run.engine import Engine
from orchestrator.run.journal import Journal, close_unfinished_steps, last_known_identifiers
from orchestrator.run.reboot import reboot_and_wait, refuse_boot_without_drbd
from states.model.facts import ClusterFacts
from states.model.fast_evolve import evolve
from states.model.goal import Goal, GoalReached, RefusalKind, Refused, RunLedger
from states.model.state_enums import Direction
from states.planning.drbd_upgrade import next_node_to_upgrade
from states.planning.next_step_advice import next_step
from states.planning.unfinished_work_summary import describe_unfinished_work
from states.rules.stale_copy import RISK_FLAG
from states.rules.stale_copy import RULE as UNSURE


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
@click.option("--json", "as_json", is_flag=True, help="Print the outcome as JSON.")
@click.option("-q", "--quiet", is_flag=True, help="Print errors only.")
@click.pass_obj
def up(obj: dict[str, Path | None], apply_config: bool, degraded: bool, risks: bool, as_json: bool, quiet: bool) -> int:
    """Start everything on both nodes, in the right order.

    You can type `up` again at any time: it looks at the nodes first, does only what is missing, and changes nothing if
    everything runs. To see what it would do: `orchestrate plan`."""
    if risks and not degraded:
        raise click.UsageError(f"{RISK_FLAG} works only with --degraded")
    config = read_config(obj)
    goal = evolve(config.build_goal(Direction.UP, apply_config, degraded=degraded), risks_old_data=risks)
    with open_journal_and_screen(obj, config, quiet=quiet) as (journal, screen):
        try:
            outcome = run_to_goal(config, goal, journal, screen)
        except RefusedError as error:
            if error.refused.rule != UNSURE or as_json or not sys.stdin.isatty():
                raise
            _confirm_old_data_risk(error.refused)
            outcome = run_to_goal(config, evolve(goal, risks_old_data=True), journal, screen)
        outcome = outcome if degraded else _upgrade_running_nodes(config, goal, outcome, journal, screen)
    print_run_outcome(config, *outcome, as_json=as_json, quiet=quiet)
    return 0


def _upgrade_running_nodes(
    config: Config, goal: Goal, outcome: Outcome, journal: Journal, screen: ProgressScreen
) -> Outcome:
    """Restart each node that has to go to DRBD 9. Raises RefusedError."""
    for _ in config.storage_nodes:
        node = next_node_to_upgrade(goal, outcome[1])
        if isinstance(node, Refused):
            raise RefusedError(node)
        if node:
            screen.show_message(f"Upgrading {node} to DRBD 9.")
            outcome = _restart_node(config, goal, node, outcome, journal, screen, reboot=False)
    return outcome


def _confirm_old_data_risk(refused: Refused) -> None:
    """Returns if the person takes the risk. Raises UserDeclinedError."""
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
@click.pass_obj
def down(obj: dict[str, Path | None], only: str | None, degraded: bool, as_json: bool, quiet: bool) -> int:
    """Stop everything on both nodes, in the right order: the shares first, DRBD last. Your data stay as they are.

    What `down` has stopped stays down until `orchestrate up`, even under a supervisor."""
    config = read_config(obj)
    goal = config.build_goal(
        Direction.DOWN, only=frozenset({require_known_node(config, only)} if only else ()), degraded=degraded
    )
    with open_journal_and_screen(obj, config, quiet=quiet) as (journal, screen):
        if only and not degraded and config.service:
            _move_services_off_node(config, only, anyio.run(connect_and_look_at_nodes, config), journal, screen)
        outcome = run_to_goal(config, goal, journal, screen)
    print_run_outcome(config, *outcome, as_json=as_json, quiet=quiet)
    return 0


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
@click.pass_obj
def restart(obj: dict[str, Path | None], rolling: bool, reboot: bool, as_json: bool, quiet: bool) -> int:
    """Restart one node after the other, while the other one serves.

    The next node is stopped only when the one before is up again and its data are UpToDate."""
    config = read_config(obj)
    with open_journal_and_screen(obj, config, quiet=quiet) as (journal, screen):
        if reboot:
            anyio.run(_require_drbd_in_next_kernels, config)
        # a node is stopped only if the other one can serve alone
        goal = config.build_goal(Direction.UP)
        outcome = run_to_goal(config, goal, journal, screen)
        for node in (*config.storage_nodes, *config.quorum_only_nodes):
            outcome = _restart_node(config, goal, node, outcome, journal, screen, reboot=reboot)
    print_run_outcome(config, *outcome, as_json=as_json, quiet=quiet)
    return 0


def _restart_node(
    config: Config, goal: Goal, node: str, before: Outcome, journal: Journal, screen: ProgressScreen, *, reboot: bool
) -> Outcome:
    """Stop one node while the other one serves, and reach `goal` again. The steps of `before` count, too."""
    sent = before[2] + _move_services_off_node(config, node, before[1], journal, screen)
    sent += run_to_goal(config, config.build_goal(Direction.DOWN, only=frozenset({node})), journal, screen)[2]
    if reboot:
        screen.show_message(f"Rebooting {node}.")
        anyio.run(_reboot_node, config, node)
    reached, facts, more = run_to_goal(config, goal, journal, screen)
    return reached, facts, sent + more


@contextmanager
def open_journal_and_screen(
    obj: dict[str, Path | None], config: Config, *, quiet: bool, kind: type[ProgressScreen] = ProgressScreen
) -> Iterator[tuple[Journal, ProgressScreen]]:
    """The journal and the screen of one run. Says, once, what an interrupted run left open."""
    from orchestrator.logs import open_log

    with ExitStack() as stack:
        stack.enter_context(owner_only_umask())
        screen = kind(quiet=quiet, log=open_log(obj["log"]))
        journal = stack.enter_context(Journal(journal_path(config), wall_clock))
        if left := close_unfinished_steps(journal):
            steps = ", ".join(intent.key for intent in left)
            screen.show_message(
                f"An earlier run was interrupted during {steps}. This run looks at the nodes and continues from there."
            )
        yield journal, screen


Outcome = tuple[GoalReached, ClusterFacts, int]
"""What was reached, what is seen then, and how many steps were sent."""


def run_to_goal(config: Config, goal: Goal, journal: Journal, screen: ProgressScreen) -> Outcome:
    """One run towards one goal. Raises what the engine raises."""
    return anyio.run(_run_engine, config, goal, journal, screen)


async def _run_engine(config: Config, goal: Goal, journal: Journal, screen: ProgressScreen) -> Outcome:
    name, run_id = new_holder_and_run_id()
    ledger = RunLedger(newest=last_known_identifiers(journal.past))
    with screen:
        async with connect_to_nodes(config) as remote:
            engine = Engine(remote, journal, goal, name, run_id, screen, ledger)
            try:
                reached = await engine.run()
            except RefusedError as error:
                if error.refused.kind is not RefusalKind.RULE and goal.direction is Direction.UP:
                    if unfinished := "; ".join(describe_unfinished_work(goal, engine.facts)):
                        screen.show_message(f"Not done yet: {unfinished}")
                    raise add_next_step_to_refusal(error, config, engine.facts) from error
                raise
            return reached, engine.facts, len(engine.ledger.sent)


def _move_services_off_node(
    config: Config, node: str, facts: ClusterFacts, journal: Journal, screen: ProgressScreen
) -> int:
    """Have the other node serve what this one serves, which is to be stopped. Returns how many steps were sent."""
    sent = 0
    for name, other in services_to_move_off(config, node, facts):
        try:
            sent += run_to_goal(config, goal_for_service_move(config, name, other), journal, screen)[2]
        except RefusedError:
            screen.show_message(f"{name} cannot run on {other}. It is to run on {node}, as before.")
            with suppress(OrchestrateError):  # why it could not leave is what matters
                run_to_goal(config, goal_for_service_move(config, name, node), journal, screen)
            raise
    return sent


async def _require_drbd_in_next_kernels(config: Config) -> None:
    async with connect_to_nodes(config) as remote:
        await refuse_boot_without_drbd(remote, config.node_names)


async def _reboot_node(config: Config, node: str) -> None:
    async with connect_to_nodes(config) as remote:
        await reboot_and_wait(remote, node)


def print_run_outcome(
    config: Config, reached: GoalReached, facts: ClusterFacts, sent: int, *, as_json: bool, quiet: bool
) -> None:
    """Print the outcome of a run."""
    if as_json:
        document: dict[str, Any] = {"reached": True, "steps_sent": sent, "warnings": list(reached.warnings)}
        document["advice"] = advice_to_json(next_step(config.build_goal(Direction.UP), facts), config.path)
        click.echo(json.dumps(document))
        return
    for warning in reached.warnings:
        print_wrapped(make_console(sys.stderr), f"warning: {warning}")
    if quiet:
        return
    if not sent:
        click.echo("Nothing to do: everything is as it should be.")
    print_status_and_next_step(config, facts, sys.stdout)
