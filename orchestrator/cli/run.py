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

from orchestrator.advised import advice_document
from orchestrator.cli import completing
from orchestrator.cli.common import advised, ask, journal_path, known_node, look_once, new_run, reaching, read_config, wall_clock
from orchestrator.config import Config
from orchestrator.config.service import goal_of_move
from orchestrator.durable import private_files
from orchestrator.errors import OrchestrateError, RefusedError
from orchestrator.render import console, draw_status, say
from orchestrator.render.screen import Screen
from orchestrator.run.engine import Engine
from orchestrator.run.journal import Journal, close_open, newest
from orchestrator.run.reboot import reboot
from states.evolve import evolve
from states.facts import ClusterFacts
from states.goal import Direction, Goal, Kind, Ledger, Reached, Refused
from states.machines.standing import home
from states.planning.next_step import next_step
from states.planning.undone import undone
from states.rules.old_copy import RISK_FLAG
from states.rules.old_copy import RULE as UNSURE


@click.command()
@click.option("--apply-config", is_flag=True, help="Also change files on the nodes that differ from cluster.toml.")
@click.option("--degraded", is_flag=True, help="Continue without a node that is known to be off. See `fence` and `fence-ack`.")
@click.option(RISK_FLAG, "risks", is_flag=True,
              help="With --degraded: serve from a node that cannot know whether the other one wrote later, and do not ask.")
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
    goal = evolve(config.goal(Direction.UP, apply_config, degraded=degraded), risks_old_data=risks)
    with opened(obj, config, quiet=quiet) as (journal, screen):
        try:
            outcome = go(config, goal, journal, screen)
        except RefusedError as error:
            if error.refused.rule != UNSURE or as_json or not sys.stdin.isatty():
                raise
            _ask_about_old_data(error.refused)
            outcome = go(config, evolve(goal, risks_old_data=True), journal, screen)
    tell(config, *outcome, as_json=as_json, quiet=quiet)
    return 0


def _ask_about_old_data(refused: Refused) -> None:
    """Returns if the person takes the risk. Raises NotAgreedError."""
    advice = refused.advice
    safe = f"\n{advice.first.words[0].upper()}{advice.first.words[1:]}." if advice.first is not None else ""
    say(console(sys.stderr), f"{refused.evidence}.\n{advice.cost}.{safe}")
    ask("Serve from this copy anyway?")


@click.command()
@click.option("--node", "only", metavar="NODE", shell_complete=completing.nodes, help="Stop only this node. The other one keeps serving.")
@click.option("--degraded", is_flag=True, help="Continue without a node that is known to be off. See `fence` and `fence-ack`.")
@click.option("--json", "as_json", is_flag=True, help="Print the outcome as JSON.")
@click.option("-q", "--quiet", is_flag=True, help="Print errors only.")
@click.pass_obj
def down(obj: dict[str, Path | None], only: str | None, degraded: bool, as_json: bool, quiet: bool) -> int:
    """Stop everything on both nodes, in the right order: the shares first, DRBD last. Your data stay as they are.

    What `down` has stopped stays down until `orchestrate up`, even under a supervisor."""
    config = read_config(obj)
    goal = config.goal(Direction.DOWN, only=frozenset({known_node(config, only)} if only else ()), degraded=degraded)
    with opened(obj, config, quiet=quiet) as (journal, screen):
        if only and not degraded and config.service:
            _move_away(config, only, anyio.run(look_once, config), journal, screen)
        outcome = go(config, goal, journal, screen)
    tell(config, *outcome, as_json=as_json, quiet=quiet)
    return 0


@click.command()
@click.option("--rolling", is_flag=True, required=True, help="Restart one node after the other. Required, because there is no other way.")
@click.option("--reboot", is_flag=True, help="Also reboot each node.")
@click.option("--json", "as_json", is_flag=True, help="Print the outcome as JSON.")
@click.option("-q", "--quiet", is_flag=True, help="Print errors only.")
@click.pass_obj
def restart(obj: dict[str, Path | None], rolling: bool, reboot: bool, as_json: bool, quiet: bool) -> int:
    """Restart one node after the other, while the other one serves.

    The next node is stopped only when the one before is up again and its data are UpToDate."""
    config = read_config(obj)
    with opened(obj, config, quiet=quiet) as (journal, screen):
        outcome = go(config, config.goal(Direction.UP), journal, screen)  # a node is stopped only if the other one can serve alone
        sent = outcome[2]
        for node in (*config.storage, *config.voters):
            sent += _move_away(config, node, outcome[1], journal, screen)
            sent += go(config, config.goal(Direction.DOWN, only=frozenset({node})), journal, screen)[2]
            if reboot:
                screen.note(f"Rebooting {node}.")
                anyio.run(_reboot, config, node)
            outcome = go(config, config.goal(Direction.UP), journal, screen)
            sent += outcome[2]
    tell(config, *outcome[:2], sent, as_json=as_json, quiet=quiet)
    return 0


@contextmanager
def opened(
    obj: dict[str, Path | None], config: Config, *, quiet: bool, kind: type[Screen] = Screen
) -> Iterator[tuple[Journal, Screen]]:
    """The journal and the screen of one run. Says, once, what an interrupted run left open."""
    from orchestrator.logs import open_log

    with ExitStack() as stack:
        stack.enter_context(private_files())
        screen = kind(quiet=quiet, log=open_log(obj["log"]))
        journal = stack.enter_context(Journal(journal_path(config), wall_clock))
        if left := close_open(journal):
            steps = ", ".join(intent.key for intent in left)
            screen.note(f"An earlier run was interrupted during {steps}. This run looks at the nodes and continues from there.")
        yield journal, screen


Outcome = tuple[Reached, ClusterFacts, int]
"""What was reached, what is seen then, and how many steps were sent."""


def go(config: Config, goal: Goal, journal: Journal, screen: Screen) -> Outcome:
    """One run towards one goal. Raises what the engine raises."""
    return anyio.run(_run, config, goal, journal, screen)


async def _run(config: Config, goal: Goal, journal: Journal, screen: Screen) -> Outcome:
    name, run_id = new_run()
    ledger = Ledger(newest=newest(journal.past))
    with screen:
        async with reaching(config) as remote:
            engine = Engine(remote, journal, goal, name, run_id, screen, ledger)
            try:
                reached = await engine.run()
            except RefusedError as error:
                if error.refused.kind is not Kind.RULE and goal.direction is Direction.UP:
                    screen.note(f"Not done yet: {'; '.join(undone(goal, engine.facts))}")
                    raise advised(error, config, engine.facts) from error
                raise
            return reached, engine.facts, len(engine.ledger.sent)


def _move_away(config: Config, node: str, facts: ClusterFacts, journal: Journal, screen: Screen) -> int:
    """Have the other node serve what this one serves, which is to be stopped. Returns how many steps were sent."""
    sent = 0
    for name in config.service:
        goal = goal_of_move(config, name)
        (wanted,) = goal.resources
        if home(goal, facts, wanted) == node:
            other = next(one for one in wanted.nodes if one != node)
            try:
                sent += go(config, goal_of_move(config, name, other), journal, screen)[2]
            except RefusedError:
                screen.note(f"{name} cannot run on {other}. It is to run on {node}, as before.")
                with suppress(OrchestrateError):  # why it could not leave is what matters
                    go(config, goal_of_move(config, name, node), journal, screen)
                raise
    return sent


async def _reboot(config: Config, node: str) -> None:
    async with reaching(config) as remote:
        await reboot(remote, node)


def tell(config: Config, reached: Reached, facts: ClusterFacts, sent: int, *, as_json: bool, quiet: bool) -> None:
    """Print the outcome of a run."""
    if as_json:
        document: dict[str, Any] = {"reached": True, "steps_sent": sent, "warnings": list(reached.warnings)}
        document["advice"] = advice_document(next_step(config.goal(Direction.UP), facts), config.path)
        click.echo(json.dumps(document))
        return
    for warning in reached.warnings:
        say(console(sys.stderr), f"warning: {warning}")
    if quiet:
        return
    if not sent:
        click.echo("Nothing to do: everything is as it should be.")
    draw_status(config, facts, sys.stdout)
