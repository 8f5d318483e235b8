"""`orchestrate plan --to modern`: the move to newer programs, for people to carry out. Shown, never done."""

from __future__ import annotations

import json
from typing import TextIO

import click
from attrs import evolve
from rich.table import Table
from rich.text import Text

from orchestrator.config import Config
from orchestrator.errors import RefusedError
from orchestrator.render import make_console
from states.health.rhcs_migration import (
    TARGET_PROFILES,
    MigrationParameters,
    MigrationPlan,
    MigrationStep,
    MigrationStepNodes,
    ServingDuringStep,
    plan_migration,
    refuse_unless_in_sync,
)
from states.model.facts import ClusterFacts


def migration_site_from_config(config: Config) -> MigrationParameters:
    """What the move needs of cluster.toml. The first node that serves is moved first."""
    serve = [name for name in config.samba.serve_on if name in config.storage_nodes]
    first = serve[0] if serve else config.storage_nodes[0]
    second = next(name for name in config.storage_nodes if name != first)
    stack = config.build_layer_stack()
    stopped = (
        [placed for placed in stack.layers if placed.spec.stop and first in placed.nodes] if stack is not None else []
    )
    reached = {name: f"{config.ssh.user}@{config.node[name].address}" for name in config.storage_nodes}
    return MigrationParameters(
        first,
        second,
        reached[first],
        reached[second],
        tuple(config.resource),
        volumes=tuple((config.lvm_group_and_volume(name)[0], one.mount) for name, one in config.filesystem.items()),
        disks=tuple(
            (config.backing_disk_of(name, first), config.backing_disk_of(name, second)) for name in config.resource
        ),
        verified=tuple(name for name, one in config.resource.items() if one.verify_alg),
        services=len(stopped) + len(config.resource),
        old=config.path.name,
        known_hosts=config.ssh.known_hosts,
        name=config.supervise.names.name if config.supervise.names.backend else "",
    )


def print_migration_plan(found: MigrationPlan, site: MigrationParameters, stream: TextIO) -> None:
    """Print what changes, the steps, what is not served meanwhile and for how long, and what to type."""
    out = make_console(stream)
    out.print(f"From rhcs to modern, {site.first} first. This command only shows the steps: you carry them out.\n")
    changes = _borderless_table("now", "then", "by")
    for change in found.changes:
        changes.add_row(change.was, change.becomes, change.by)
    out.print(changes)
    out.print()
    steps = _borderless_table("#", "after", "node", "service", "what", "lasts", "the way back")
    for number, step in enumerate(found.steps, 1):
        still = Text(step.serving.value, "bold red" if step.serving is ServingDuringStep.ALL else "")
        what = Text(f"NO RETURN FROM HERE: {step.what}", "bold") if step.no_return else Text(step.what)
        steps.add_row(
            str(number),
            ",".join(map(str, prerequisite_step_numbers(found, step))),
            _step_node_label(step, site),
            still,
            what,
            step.lasts,
            step.back,
        )
    out.print(steps)
    out.print("\nto type:")
    for number, step in enumerate(found.steps, 1):
        for line in step.typed:
            out.print(f"{number:3}  {line}")
    out.print(f"\n{_outage_sentence(found)}")
    for note in found.notes:
        out.print(f"note: {note}", style="yellow")


def _borderless_table(*headings: str) -> Table:
    table = Table(box=None, pad_edge=False)
    for heading in headings:
        table.add_column(heading, justify="right" if heading == "#" else "left")
    return table


def prerequisite_step_numbers(found: MigrationPlan, step: MigrationStep) -> list[int]:
    """The numbers of the steps that have to come before this one."""
    return [number for number, one in enumerate(found.steps, 1) if one.name in step.needs]


def _step_node_label(step: MigrationStep, site: MigrationParameters) -> str:
    return {
        MigrationStepNodes.HERE: "here",
        MigrationStepNodes.BOTH: "both",
        MigrationStepNodes.FIRST: site.first,
        MigrationStepNodes.SECOND: site.second,
    }[step.where]


def _outage_sentence(found: MigrationPlan) -> str:
    began, ended = found.outage_steps
    parts = "; ".join(step.lasts for step in found.steps[began - 1 : ended])
    return f"No files are served from step {began} to the end of step {ended}. That takes: {parts}."


def migration_to_json(found: MigrationPlan, site: MigrationParameters) -> dict[str, object]:
    """The move as JSON. It is to be shown to people: no program may carry it out."""
    steps = [
        {
            "number": number,
            "name": step.name,
            "what": step.what,
            "node": _step_node_label(step, site),
            "after": prerequisite_step_numbers(found, step),
            "stands_still": step.serving.name.lower(),
            "lasts": step.lasts,
            "back": step.back,
            "no_return": step.no_return,
            "type": list(step.typed),
        }
        for number, step in enumerate(found.steps, 1)
    ]
    changes = [{"now": one.was, "then": one.becomes, "by": one.by} for one in found.changes]
    return {
        "changes": changes,
        "steps": steps,
        "nobody_is_served": list(found.outage_steps),
        "notes": list(found.notes),
    }


def show_migration(config: Config, facts: ClusterFacts | None, *, as_json: bool, stream: TextIO) -> int:
    """Print the move. `facts`: what was seen of the nodes, None if no node was looked at. Returns 0 if there is nothing
    to move, else 10."""
    if config.cluster.profile in TARGET_PROFILES:
        done = f"nothing to move: {config.path.name} has profile {config.cluster.profile}"
        click.echo(
            json.dumps({"changes": [], "steps": [], "nobody_is_served": [], "notes": [done]}, indent=2)
            if as_json
            else done,
            stream,
        )
        return 0
    site = migration_site_from_config(config)
    found = plan_migration(site)
    found = evolve(found, notes=(*found.notes, *_notes_on_unreachable_nodes(facts)))
    if as_json:
        click.echo(json.dumps(migration_to_json(found, site), indent=2), stream)
    else:
        print_migration_plan(found, site, stream)
    refused = (
        refuse_unless_in_sync(facts, tuple(config.wanted_resource_state(name) for name in config.resource))
        if facts is not None
        else None
    )
    if refused is not None:
        raise RefusedError(refused)
    return 10


def _notes_on_unreachable_nodes(facts: ClusterFacts | None) -> list[str]:
    """Notes on nodes that were not seen. A move may begin only if both sides are UpToDate."""
    if facts is None:
        return ["No node was looked at. Step 1 does that."]
    return [
        f"{node.name} was not seen: {node.why}. Step 1 has to see it connected and UpToDate"
        for node in facts.nodes
        if not node.reachable
    ]
