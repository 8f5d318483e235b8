"""`orchestrate update`."""

from __future__ import annotations

import json
import socket
import sys
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from functools import partial
from pathlib import Path

import anyio
import click

from orchestrator.abilities.updates.apt import ShowPercent, download_updates, install_updates, look_for_updates
from orchestrator.cli.busy_notice import run_with_busy_notice
from orchestrator.cli.common import connect_and_look_at_nodes, connect_to_nodes, read_config, verbose_option
from orchestrator.cli.progress_bars import progress_bars
from orchestrator.cli.up_down import (
    Outcome,
    open_journal_and_screen,
    print_run_outcome,
    reboot_node,
    run_to_goal,
    stop_node,
)
from orchestrator.config import Config
from orchestrator.errors import OrchestrateError, RefusedError
from orchestrator.render import make_console, print_next_step, print_wrapped
from orchestrator.render.progress_screen import ProgressScreen
from orchestrator.run.journal import Journal
from states.abilities.updates.plan import NodeUpdates, nodes_to_update, refuse_updates
from states.health.serving_summary import summarize_serving
from states.model.state_enums import Direction
from states.planning.next_step_advice import next_step
from states.planning.unfinished_work_summary import describe_unfinished_work
from states.planning.version_hand_over import without_conflicting_layers

SOMETHING_TO_DO = 10
NAMED_PACKAGES = 12


@click.command()
@click.option("--plan", "only_plan", is_flag=True, help="Only list the updates. The exit code is 10 if there are any.")
@click.option("--reboot", is_flag=True, help="Reboot each node, also if no update needs that.")
@click.option("--json", "as_json", is_flag=True, help="Print the outcome as JSON.")
@click.option("-q", "--quiet", is_flag=True, help="Print errors only.")
@verbose_option
@click.pass_obj
def update(obj: dict[str, Path | None], only_plan: bool, reboot: bool, as_json: bool, quiet: bool) -> int:
    """Install the updates of apt on one node after the other, while the other one serves.

    Each node is stopped, updated, rebooted if it needs that, and started again. The next one follows only when its
    data are UpToDate. At the first trouble the command ends, and the other node goes on serving."""
    config = read_config(obj)
    looking = partial(run_with_busy_notice, "looking for updates", partial(_look_on_all_nodes, config), quiet=quiet)
    found = anyio.run(looking)
    if refused := refuse_updates(found, config.storage_nodes if config.samba.clustering == "ctdb" else ()):
        raise RefusedError(refused)
    for one in found if not (as_json or quiet) else ():
        click.echo(_describe(one))
    listed = {one.node: {"packages": one.new, "kept_back": one.kept_back} for one in found}
    if not (due := nodes_to_update(found, (), reboot=reboot)) or only_plan:
        if as_json:
            click.echo(json.dumps({"updates": listed, "rebooted": []}))
        if not due:
            _warn_if_not_everything_runs(config)
        return SOMETHING_TO_DO if due else 0
    rebooted: list[str] = []
    for one in (one for one in due if one.new):
        with _percent_bar(f"{one.node}: downloading", quiet=quiet) as show:
            anyio.run(_download, config, one.node, show)
    with open_journal_and_screen(obj, config, quiet=quiet) as (journal, screen):
        goal = config.build_goal(Direction.UP)
        # a node is stopped only if the other one can serve alone
        before = without_conflicting_layers(goal, anyio.run(connect_and_look_at_nodes, config))
        outcome = run_to_goal(config, before, journal, screen)
        due = nodes_to_update(due, summarize_serving(goal, outcome[1]).nodes, reboot=reboot)
        for one in due:
            install = partial(_install_and_reboot, config, one, screen, rebooted, reboot=reboot, quiet=quiet)
            outcome = _update_node(config, one.node, install, outcome, journal, screen, is_last=one is due[-1])
    print_run_outcome(config, *outcome, as_json=as_json, quiet=quiet, more={"updates": listed, "rebooted": rebooted})
    return 0


def _describe(found: NodeUpdates) -> str:
    names = sorted(found.new)
    more = f" and {len(names) - NAMED_PACKAGES} more" if len(names) > NAMED_PACKAGES else ""
    line = f"{found.node} gets {', '.join(names[:NAMED_PACKAGES])}{more}." if names else f"{found.node} has no updates."
    if found.needs_reboot:
        line += " It needs a reboot."
    if found.kept_back:
        line += f" apt keeps {found.kept_back} back. To see them, type there: apt list --upgradable"
    return line


def _warn_if_not_everything_runs(config: Config) -> None:
    """Warn if something is stopped although no update is left. A run that ended after its last installation has left
    that node stopped. The node is not started here, because the administrator may have stopped it on purpose."""
    goal, facts = config.build_goal(Direction.UP), anyio.run(connect_and_look_at_nodes, config)
    if unfinished := "; ".join(describe_unfinished_work(goal, facts)):
        print_wrapped(make_console(sys.stderr), f"warning: No update is left, but not everything runs ({unfinished}).")
        print_next_step(next_step(goal, facts), sys.stderr)


def _update_node(
    config: Config,
    node: str,
    install: Callable[[], None],
    before: Outcome,
    journal: Journal,
    screen: ProgressScreen,
    *,
    is_last: bool,
) -> Outcome:
    screen.show_message(f"Stopping {node} for its updates.")
    sent = before[2] + stop_node(config, node, before[1], journal, screen)[2]
    try:
        install()
    except OrchestrateError:
        screen.show_message(f"{node} stays stopped, and no other node is touched. To start it as it is: orchestrate up")
        raise
    except KeyboardInterrupt:
        screen.show_message(f"{node} stays stopped. If apt has begun there, it goes on, so do not switch {node} off.")
        raise
    goal = config.build_goal(Direction.UP)
    if not is_last:  # a new Samba starts when the next node hands the clients over
        goal = without_conflicting_layers(goal, anyio.run(connect_and_look_at_nodes, config))
    screen.show_message(f"Starting {node} again.")
    reached, facts, more = run_to_goal(config, goal, journal, screen)
    return reached, facts, sent + more


def _install_and_reboot(
    config: Config, updates: NodeUpdates, screen: ProgressScreen, rebooted: list[str], *, reboot: bool, quiet: bool
) -> None:
    needs_reboot = updates.needs_reboot
    if updates.new:
        screen.show_message(f"Installing the updates on {updates.node}.")
        with _percent_bar(f"{updates.node}: installing", quiet=quiet) as show:
            needs_reboot = anyio.run(_install, config, updates, show)
    if needs_reboot or reboot:
        if updates.node == socket.gethostname():
            screen.show_message(
                f"This command runs on {updates.node}, so it ends with the reboot. "
                "To continue afterwards: orchestrate update"
            )
        reboot_node(config, updates.node, screen)
        rebooted.append(updates.node)


@contextmanager
def _percent_bar(what: str, *, quiet: bool) -> Iterator[ShowPercent]:
    with progress_bars(in_bytes=False) as show:
        yield lambda percent: None if quiet else show(what, round(10 * percent), 1000)


async def _look_on_all_nodes(config: Config) -> Sequence[NodeUpdates]:
    async with connect_to_nodes(config) as remote:
        return [await look_for_updates(remote, node) for node in (*config.storage_nodes, *config.quorum_only_nodes)]


async def _download(config: Config, node: str, show: ShowPercent) -> None:
    async with connect_to_nodes(config) as remote:
        await download_updates(remote, node, show)


async def _install(config: Config, updates: NodeUpdates, show: ShowPercent) -> bool:
    async with connect_to_nodes(config) as remote:
        return await install_updates(remote, updates, show)
