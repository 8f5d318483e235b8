"""`orchestrate update`."""

from __future__ import annotations

import json
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path

import anyio
import click

from orchestrator.cli.busy_notice import run_with_busy_notice
from orchestrator.cli.common import (
    connect_and_look_at_nodes,
    connect_to_nodes,
    new_holder_and_run_id,
    read_config,
    verbose_option,
)
from orchestrator.cli.invocation import open_invocation
from orchestrator.cli.progress_bars import progress_bars
from orchestrator.config import Config
from orchestrator.render import make_console, print_next_step, print_wrapped
from orchestrator.run.job_records import require_no_job
from orchestrator.subjects.up_down.command import print_run_outcome
from orchestrator.subjects.updates.apt import ShowPercent
from orchestrator.subjects.updates.job import find_updates, update_nodes
from states.model.facts import ClusterFacts
from states.model.goal import Goal
from states.model.job import JobKind
from states.model.state_enums import Direction
from states.planning.next_step_advice import next_step
from states.planning.plan_summary import describe_unfinished_work
from states.rules.jobs import job_to_resume, seen_jobs
from states.subjects.updates.plan import NodeUpdates, nodes_to_update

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
    goal, facts = config.build_goal(Direction.UP), anyio.run(connect_and_look_at_nodes, config)
    if not only_plan and any(seen.has_holder for seen in seen_jobs(facts)):  # else apt is waited for
        require_no_job(facts, new_holder_and_run_id()[0], JobKind.UPDATE)
    found = anyio.run(partial(run_with_busy_notice, "looking for updates", partial(_find, config), quiet=quiet))
    if not (as_json or quiet):
        click.echo("\n".join(map(_describe, found)))
    listed = {one.node: {"packages": one.new, "kept_back": one.kept_back} for one in found}
    resumed = job_to_resume(facts, JobKind.UPDATE, reboots=reboot)
    if not (due := nodes_to_update(found, (), reboot=reboot, resumed=resumed)) or only_plan:
        if as_json:
            click.echo(json.dumps({"updates": listed, "rebooted": []}))
        if not due:
            _warn_if_not_everything_runs(goal, facts)
        return SOMETHING_TO_DO if due else 0
    with open_invocation(obj, config, quiet=quiet) as typed:
        done = update_nodes(typed, due, partial(_percent_bar, quiet=quiet), reboot=reboot)
    more = {"updates": listed, "rebooted": done.rebooted}
    print_run_outcome(config, *done.outcome, as_json=as_json, quiet=quiet, more=more)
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


def _warn_if_not_everything_runs(goal: Goal, facts: ClusterFacts) -> None:
    """No node is started here, because the administrator may have stopped it on purpose."""
    if unfinished := "; ".join(describe_unfinished_work(goal, facts)):
        print_wrapped(make_console(sys.stderr), f"warning: No update is left, but not everything runs ({unfinished}).")
        print_next_step(next_step(goal, facts), sys.stderr)


@contextmanager
def _percent_bar(what: str, *, quiet: bool) -> Iterator[ShowPercent]:
    with progress_bars(in_bytes=False) as show:
        yield lambda percent: None if quiet else show(what, round(10 * percent), 1000)


async def _find(config: Config) -> list[NodeUpdates]:
    async with connect_to_nodes(config) as remote:
        return await find_updates(remote)
