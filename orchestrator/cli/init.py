"""`orchestrate init`, and what `status NODE...` needs to do without a file."""

from __future__ import annotations

import json
import sys
from collections.abc import Mapping
from pathlib import Path

import anyio
import click
from attrs import evolve

from orchestrator.adopt.adopt import others_of
from orchestrator.adopt.ask import Answers, ask_nodes, unreachable
from orchestrator.adopt.describe import Typed, as_toml, described, node_names, reached_by
from orchestrator.adopt.serving import service_lines
from orchestrator.advised import as_typed
from orchestrator.cli.common import look_at_all, make_transport, reaching
from orchestrator.cli.status import as_document
from orchestrator.config import Config
from orchestrator.errors import ConfigError, RefusedError
from states.facts import ClusterFacts
from states.goal import Kind, Refused
from states.records import primary_last
from states.rules.managers import manager_of


@click.command()
@click.argument("nodes", nargs=-1, required=True, metavar="NODE...")
@click.option("--json", "as_json", is_flag=True, help="Print the result as JSON.")
@click.pass_obj
def init(obj: dict[str, Path | None], nodes: tuple[str, ...], as_json: bool) -> int:
    """Write a cluster.toml for a pair that exists already.

    NODE is what you type after `ssh`: a name, an alias, USER@HOST or HOST:PORT. It reads what is on the nodes, changes nothing there, and
    shows what it found."""
    from orchestrator.render import draw_seen

    path = obj["config"] or Path("cluster.toml")
    if path.exists():
        raise ConfigError(f"{path} exists already, and stays as it is.\n"
                          f"  To write another file: orchestrate -c FILE init {' '.join(nodes)}")
    config, answers, left = anyio.run(find_cluster, nodes)
    for survey in sorted(answers.surveys.values(), key=lambda one: config.names.index(one.name)):
        serves = "".join(f"; {one}" for one in survey.serves)
        click.echo(f"{survey.name}: DRBD {survey.version or 'is not installed'}{serves}", err=as_json)
    for why in left:
        click.echo(why, err=as_json)
    facts = anyio.run(_look, config)
    text = as_toml(config, _primaries(config, facts), f"orchestrate init {' '.join(nodes)}")
    managers = [found.fact.program for name in config.resource if (found := manager_of(facts, name)) is not None]
    text += "\n".join(service_lines(config, answers.surveys.values(), next(iter(managers), "")))
    try:
        path.write_text(text, encoding="utf-8")
    except OSError as error:
        raise ConfigError(f"{path} cannot be written: {error.strerror}") from error
    if as_json:
        document = {"file": str(path), "left_out": list(left), "status": as_document(evolve(config, path=path), facts, {})}
        click.echo(json.dumps(document, indent=2))
        return 0
    draw_seen(config, facts, sys.stdout)
    click.echo(as_typed(f"Written: {path}. Nothing was changed on the nodes. Next: orchestrate plan"))
    return 0


async def find_cluster(nodes: tuple[str, ...], *, wait: bool = True) -> tuple[Config, Answers, tuple[str, ...]]:
    """The cluster of the nodes that were typed. With one node, its definitions name the others. `wait`: for every node's answer."""
    typed = {text: Typed.read(text) for text in nodes}
    answers = await _ask(typed, wait=wait)
    if len(typed) == 1 and answers.surveys:
        first = next(iter(answers.surveys.values()))
        others = {name: Typed(name, next(iter(typed.values())).user) for name in others_of(first)}
        if others:
            typed |= others
            more = await _ask(others, wait=wait)
            answers.surveys |= more.surveys
            answers.silent |= more.silent
    if not answers.surveys:
        raise RefusedError(unreachable(answers))
    names = node_names(typed, answers.surveys, answers.silent)
    _complain(typed, names, answers)
    config, left = described({name: typed[text] for text, name in names.items()}, answers.surveys.values())
    if not config.resource:
        raise ConfigError("\n  seen: ".join((_no_resource(answers), *left)))
    return config, answers, left


async def _ask(typed: Mapping[str, Typed], *, wait: bool) -> Answers:
    transport = make_transport(reached_by(typed))
    try:
        return await ask_nodes(transport, tuple(typed),
                               lambda answers: not wait and len(node_names(typed, answers.surveys)) == len(typed) > 1)
    finally:
        with anyio.CancelScope(shield=True), anyio.move_on_after(5):
            await transport.aclose()


def _complain(typed: Mapping[str, Typed], names: Mapping[str, str], answers: Answers) -> None:
    """Raises for nodes that no cluster can be made of."""
    unknown = [text for text in typed if text not in names]
    if unknown:
        raise RefusedError(Refused("unknown-is-not-down", f"reading what is on {unknown[0]}", answers.silent.get(unknown[0], ""),
                                   f"make `ssh {unknown[0]}` work, then type the same command again", Kind.UNREACHABLE))
    if len(set(names.values())) < len(names):
        raise ConfigError(f"{' and '.join(typed)} are one machine, {next(iter(names.values()))}")
    if len(names) < 2:
        raise ConfigError(f"{next(iter(names.values()))} has no resource with another node. Type both nodes")


def _no_resource(answers: Answers) -> str:
    """Why there is nothing to describe."""
    for survey in answers.surveys.values():
        if survey.unreadable:
            return f"drbdadm on {survey.name} cannot read its files: {' '.join(survey.unreadable.split())}"
        if survey.runs and not survey.defined:
            by = f", under {' and '.join(survey.managers)}" if survey.managers else ""
            return (f"DRBD on {survey.name} runs {', '.join(survey.runs)}{by}, and no file of drbdadm defines that. `orchestrate` only "
                    "knows what drbdadm knows")
    nodes = " and ".join(survey.name for survey in answers.surveys.values())
    return (f"DRBD's configuration on {nodes} has no resource for both nodes.\n  To make a new pair, write a cluster.toml: "
            f"`orchestrate explain configuration`")


async def _look(config: Config) -> ClusterFacts:
    async with reaching(config, compare=False) as remote:
        return await look_at_all(remote)


def _primaries(config: Config, facts: ClusterFacts) -> dict[str, int]:
    """How many nodes each resource is or was Primary on; none for one that another program manages, or that is not used. Two that are not
    connected are a split brain, and no wish."""
    sides = {name: [facts.node(node).side(name) for node in config.storage] for name in config.resource}
    found = {name: len(primary_last(both)) for name, both in sides.items()}
    found |= {name: 1 for name, both in sides.items() if found[name] > 1 and not all(side.connected for side in both)}
    return {name: number for name, number in found.items() if number and manager_of(facts, name) is None}
