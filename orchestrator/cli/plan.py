"""`orchestrate plan`."""

from __future__ import annotations

import difflib
import json
import re
import sys
from pathlib import Path

import anyio
import click
from attrs import evolve

from orchestrator.cli.common import connect_and_look_at_nodes, connect_to_nodes, read_config, read_config_to_apply
from orchestrator.cli.error_report import ErrorReport
from orchestrator.config import Config
from orchestrator.config.service_move_goal import goals_to_restart_node
from orchestrator.drbd.definitions.checksum_line import without_checksum
from orchestrator.drbd.definitions.definition_problems import resource_file_path
from orchestrator.errors import RefusedError
from orchestrator.node.look_at_all import look_at_all_nodes
from orchestrator.render import print_plan
from orchestrator.subjects.backup.nodes import nodes_with
from orchestrator.subjects.disk.job import plan_disk_work
from orchestrator.subjects.gfs2.leaking_kernel import refuse_leaking_kernel
from orchestrator.subjects.preparation.look import read_preparation_plan
from orchestrator.subjects.rhcs.migrate_command import show_migration
from orchestrator.subjects.versions.full_copy import full_copy_findings
from states.health.rhcs_migration import TARGET_PROFILES
from states.model.facts import ClusterFacts
from states.model.goal import Goal, Refused
from states.model.profiles import layer_spec_by_name
from states.model.state_enums import Direction, Layer
from states.model.step_kinds import Action
from states.planning.plan import Plan, PlanItem, append_plan
from states.planning.plan import build_plan as make_plan
from states.subjects.upgrade.plan import next_node_to_upgrade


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
    """Show what `up` would do now, step by step, and why.

    It changes nothing. The exit code is 0 if there is nothing to do, and 10 if there is something."""
    if (to and (down or apply_config)) or (offline and not to):
        raise click.UsageError("--to cannot be combined with --down or --apply-config, and --offline needs --to")
    config = read_config(obj) if down or to else read_config_to_apply(obj).config
    if to:
        moved = offline or config.cluster.profile == to
        return show_migration(
            config, None if moved else anyio.run(connect_and_look_at_nodes, config), as_json=as_json, stream=sys.stdout
        )
    goal = config.build_goal(Direction.DOWN if down else Direction.UP, apply_config)
    facts, first = anyio.run(_read_facts_and_preparation, config, down)
    is_prepared = not first.items and first.refused is None
    found = _with_upgrade_of_running_nodes(config, goal, make_plan(goal, facts)) if is_prepared else first
    if is_prepared and not down and found.refused is None and config.prepare.disks and _all_answer(facts):
        found = append_plan(found, anyio.run(_plan_of_disks, config, found))
    restores = _pending_restore(config, facts) if found.items and not down else ()
    found = evolve(found, warnings=tuple(dict.fromkeys((*first.warnings, *found.warnings, *restores))))
    if as_json:
        click.echo(json.dumps(plan_to_json(found, facts), indent=2))
    else:
        print_plan(found, sys.stdout)
        for item in found.items:
            click.echo(file_diff_for_step(item, facts), nl=False)
        if first.items:
            click.echo("Then `up` looks again, and sets up DRBD and all that runs on it.")
    if found.refused is not None:
        error = RefusedError(found.refused)
        error.in_result = as_json
        raise error
    return 10 if found.items else 0


def _all_answer(facts: ClusterFacts) -> bool:
    return all(node.reachable for node in facts.nodes)


async def _plan_of_disks(config: Config, before: Plan) -> Plan:
    async with connect_to_nodes(config) as remote:
        try:
            work = await plan_disk_work(remote)
        except RefusedError as error:
            return evolve(before, items=(), refused=error.refused)
    lines = enumerate(work.lines if work is not None else ())
    name = next(iter(config.resource))
    items = (PlanItem(f"disks {number}", "work on the disks", "", name, line, ()) for number, line in lines)
    return evolve(before, items=tuple(items))


def _pending_restore(config: Config, facts: ClusterFacts) -> tuple[str, ...]:
    """Return a warning if `up` may first restore a backup. The restore is not a step of the plan, and only the mounted
    file systems show whether it was done."""
    if not config.backup.restore or all(nodes_with(config, facts, f"mount {name}") for name in config.mounts):
        return ()
    return (f"before anything is served, `up` restores the backup of {config.backup.restore}, unless that was done",)


def _with_upgrade_of_running_nodes(config: Config, goal: Goal, found: Plan) -> Plan:
    """Append to the plan the restart of each node that has to be upgraded to DRBD 9."""
    for _ in config.storage_nodes:
        node = "" if found.refused else next_node_to_upgrade(goal, found.after)
        if isinstance(node, Refused):
            return evolve(found, refused=node)
        for one in goals_to_restart_node(config, goal, node, found.after) if node else ():
            found = found if found.refused else append_plan(found, make_plan(one, found.after))
    return found


async def _read_facts_and_preparation(config: Config, down: bool) -> tuple[ClusterFacts, Plan]:
    async with connect_to_nodes(config) as remote:
        facts = await look_at_all_nodes(remote, zeros=True)
        if down:
            return facts, Plan()
        if refused := await refuse_leaking_kernel(remote):
            return facts, Plan(refused=refused)
        first = await read_preparation_plan(config, remote.transport)
        pools = await full_copy_findings(config, remote.transport, (one.name for one in facts.nodes if one.reachable))
        warnings = (f"{one.what}: {one.evidence}; {one.advice}" for one in pools)
        return facts, evolve(first, warnings=(*first.warnings, *warnings))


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
            if fact.state is Layer.FAILED and layer_spec_by_name(item.step.layer).file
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


def plan_to_json(found: Plan, facts: ClusterFacts) -> dict[str, object]:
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
        "items": items,
        "refused": str(found.refused) if found.refused else None,
        "error": error,
        "warnings": list(found.warnings),
    }
