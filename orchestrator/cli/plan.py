"""`orchestrate plan`."""

from __future__ import annotations

import difflib
import json
import re
import sys
from collections.abc import Sequence
from functools import partial
from pathlib import Path

import anyio
import click
from attrs import evolve

from orchestrator.cli.busy_notice import run_with_notice_on_terminal
from orchestrator.cli.common import (
    connect_and_look_at_nodes,
    connect_to_nodes,
    read_config,
    read_config_to_apply,
    wall_clock,
)
from orchestrator.cli.error_report import ErrorReport
from orchestrator.config import Config
from orchestrator.drbd.definitions.checksum_line import without_checksum
from orchestrator.drbd.definitions.definition_problems import resource_file_path
from orchestrator.errors import RefusedError
from orchestrator.node.look_at_all import look_at_all_nodes
from orchestrator.render import print_changes, print_plan
from orchestrator.subjects.adoption.run_surveys import ConfigToApply
from orchestrator.subjects.rhcs.migrate_command import show_migration
from orchestrator.subjects.up_down.plan_up import UpPlan, plan_up
from orchestrator.subjects.versions.full_copy import full_copy_findings
from states.health.rhcs_migration import TARGET_PROFILES
from states.model.change import Change
from states.model.facts import ClusterFacts
from states.model.goal import Goal
from states.model.profiles import layer_spec_by_name
from states.model.state_enums import Direction, Layer
from states.model.step_kinds import Action
from states.planning.plan import Plan, PlanItem, build_plan


@click.command()
@click.option("--down", is_flag=True, help="Plan `down` instead of `up`.")
@click.option("--apply-config", is_flag=True, help="Plan `up --apply-config`.")
@click.option(
    "--to",
    type=click.Choice(TARGET_PROFILES),
    help="Plan the move from profile rhcs to this one. You carry it out yourself.",
)
@click.option("--offline", is_flag=True, help="With --to: connect to no node.")
@click.option("--json", "as_json", is_flag=True, help="Print the plan as JSON.")
@click.pass_obj
def plan(
    obj: dict[str, Path | None], down: bool, apply_config: bool, to: str | None, offline: bool, as_json: bool
) -> int:
    """Show what `up` would change now, then each step with its reason.

    It changes nothing. The exit code is 0 if there is nothing to do, and 10 if there is something."""
    if (to and (down or apply_config)) or (offline and not to):
        raise click.UsageError("--to cannot be combined with --down or --apply-config, and --offline needs --to")
    read = ConfigToApply(read_config(obj)) if down or to else read_config_to_apply(obj)
    config = read.config
    if to:
        moved = offline or config.cluster.profile == to
        return show_migration(
            config, None if moved else anyio.run(connect_and_look_at_nodes, config), as_json=as_json, stream=sys.stdout
        )
    goal = config.build_goal(Direction.DOWN if down else Direction.UP, apply_config)
    look = partial(_make_plan, config, goal)
    planned = anyio.run(look) if as_json else run_with_notice_on_terminal("looking at the nodes", look)
    facts, found = planned.facts, planned.whole
    changes = (*planned.changes, *(read.kept_folders.changes if read.kept_folders else ()))
    if as_json:
        click.echo(json.dumps(plan_to_json(found, facts, changes), indent=2))
    else:
        print_changes(() if read.is_new_pair else changes, sys.stdout, marks_losses=True)
        print_plan(found, sys.stdout)
        for item in found.items:
            click.echo(file_diff_for_step(item, facts), nl=False)
        if planned.preparation.items:
            click.echo("Then `up` looks again, and sets up DRBD and all that runs on it.")
    if found.refused is not None:
        error = RefusedError(found.refused)
        error.in_result = as_json
        raise error
    return 10 if found.items or read.kept_folders else 0


async def _make_plan(config: Config, goal: Goal) -> UpPlan:
    async with connect_to_nodes(config) as remote:
        if goal.direction is Direction.DOWN:
            facts = await look_at_all_nodes(remote, zeros=True)
            return UpPlan(facts, build_plan(goal, facts))
        planned = await plan_up(remote, goal, wall_clock())
        nodes = (one.name for one in planned.facts.nodes if one.reachable)
        pools = tuple(one.warning for one in await full_copy_findings(config, remote.transport, nodes))
        return evolve(planned, whole=evolve(planned.whole, warnings=(*planned.whole.warnings, *pools)))


SECRET = re.compile(r'(\bshared-secret\s+)("(?:[^"\\\n]|\\.)*"|[^\s;]+)')


def file_diff_for_step(item: PlanItem, facts: ClusterFacts) -> str:
    """Return what a step would change in an existing file, as `diff -u` prints it; "" if the step changes no file. No
    secret is shown."""
    if item.step is None or item.step.kind is not Action.START_LAYER:
        return ""
    if not item.step.resource:  # a file of the stack: the fact says its difference
        fact = facts.node(item.node).layer(item.step.layer)
        return (
            f"{item.node}: {fact.detail}\n"
            if fact.state is Layer.FAILED and not fact.follows_config and layer_spec_by_name(item.step.layer).file
            else ""
        )
    defined = facts.node(item.node).side(item.resource).defined
    if item.step.layer != "config" or defined is None or not defined.old or not defined.new:
        return ""
    numbers: dict[str, str] = {}

    def mask_secret(match: re.Match[str]) -> str:
        return match[1] + numbers.setdefault(match[2], f"(secret {len(numbers) + 1}, not shown)")

    texts = (without_checksum(text).rstrip("\n") for text in (defined.old, defined.new))
    old, new = (SECRET.sub(mask_secret, text).splitlines(keepends=True) for text in texts)
    path = f"{item.node}:{defined.place.rpartition(':')[0] or resource_file_path(item.resource)}"
    lines = difflib.unified_diff(old, new, path, f"{path} (new)")
    return "".join(line if line.endswith("\n") else f"{line}\n" for line in lines)


def plan_to_json(found: Plan, facts: ClusterFacts, changes: Sequence[Change] = ()) -> dict[str, object]:
    """Return a plan as the document that `--json` prints."""
    items = [
        {
            "key": item.key,
            "what": item.what,
            "node": item.node or None,
            "resource": item.resource,
            "because": item.because,
            "needs": list(item.needs),
            "destructive": item.step.destructive if item.step else False,
            "diff": file_diff_for_step(item, facts),
        }
        for item in found.items
    ]
    error = ErrorReport.from_error(RefusedError(found.refused)).to_json() if found.refused else None
    return {
        "changes": [{"what": one.words, "needs_consent": one.needs_consent} for one in changes],
        "items": items,
        "refused": str(found.refused) if found.refused else None,
        "error": error,
        "warnings": list(found.warnings),
    }
