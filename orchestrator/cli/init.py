"""`orchestrate init`, and what `status NODE...` needs to do without a file."""

from __future__ import annotations

import json
import sys
from collections.abc import Mapping
from pathlib import Path

import anyio
import click
from attrs import evolve

from orchestrator.adopt.complete_config import peer_hosts_of
from orchestrator.adopt.generate_config import (
    SshDestination,
    config_from_surveys,
    render_minimal_toml,
    resolve_node_names,
    ssh_only_config,
)
from orchestrator.adopt.run_surveys import SurveyResults, no_node_answers_refusal, survey_nodes
from orchestrator.adopt.suggest_services import suggested_service_toml
from orchestrator.advice_output import add_current_config_option
from orchestrator.cli.common import connect_to_nodes, look_at_all_nodes, make_transport
from orchestrator.cli.status import status_to_json
from orchestrator.config import Config
from orchestrator.errors import ConfigError, RefusedError
from states.model.copy_age import last_primary_nodes
from states.model.facts import ClusterFacts
from states.model.goal import RefusalKind, Refused
from states.rules.other_cluster_managers import find_resource_manager


@click.command()
@click.argument("nodes", nargs=-1, required=True, metavar="NODE...")
@click.option("--json", "as_json", is_flag=True, help="Print the result as JSON.")
@click.pass_obj
def init(obj: dict[str, Path | None], nodes: tuple[str, ...], as_json: bool) -> int:
    """Write a cluster.toml for a pair that exists already.

    NODE is what you type after `ssh`: a name, an alias, USER@HOST or HOST:PORT. It reads what is on the nodes, changes
    nothing there, and shows what it found."""
    from orchestrator.render import print_cluster_state

    path = obj["config"] or Path("cluster.toml")
    if path.exists():
        raise ConfigError(
            f"{path} exists already, and stays as it is.\n"
            f"  To write another file: orchestrate -c FILE init {' '.join(nodes)}"
        )
    config, answers, left = anyio.run(discover_cluster, nodes)
    for survey in sorted(answers.surveys.values(), key=lambda one: config.node_names.index(one.name)):
        serves = "".join(f"; {one}" for one in survey.serves)
        click.echo(f"{survey.name}: DRBD {survey.version or 'is not installed'}{serves}", err=as_json)
    for why in left:
        click.echo(why, err=as_json)
    facts = anyio.run(_read_cluster_facts, config)
    text = render_minimal_toml(config, _count_primaries(config, facts), f"orchestrate init {' '.join(nodes)}")
    managers = [
        found.fact.program for name in config.resource if (found := find_resource_manager(facts, name)) is not None
    ]
    text += "\n".join(suggested_service_toml(config, answers.surveys.values(), next(iter(managers), "")))
    try:
        path.write_text(text, encoding="utf-8")
    except OSError as error:
        raise ConfigError(f"{path} cannot be written: {error.strerror}") from error
    if as_json:
        document = {
            "file": str(path),
            "left_out": list(left),
            "status": status_to_json(evolve(config, path=path), facts, {}),
        }
        click.echo(json.dumps(document, indent=2))
        return 0
    print_cluster_state(config, facts, sys.stdout)
    click.echo(add_current_config_option(f"Written: {path}. Nothing was changed on the nodes. Next: orchestrate plan"))
    return 0


async def discover_cluster(
    nodes: tuple[str, ...], *, wait: bool = True
) -> tuple[Config, SurveyResults, tuple[str, ...]]:
    """The cluster of the nodes that were typed. With one node, its definitions name the others. `wait`: for every
    node's answer."""
    typed = {text: SshDestination.parse(text) for text in nodes}
    answers = await _survey_nodes(typed, wait=wait)
    if len(typed) == 1 and answers.surveys:
        first = next(iter(answers.surveys.values()))
        others = {name: SshDestination(name, next(iter(typed.values())).user) for name in peer_hosts_of(first)}
        if others:
            typed |= others
            more = await _survey_nodes(others, wait=wait)
            answers.surveys |= more.surveys
            answers.silent |= more.silent
    if not answers.surveys:
        raise RefusedError(no_node_answers_refusal(answers))
    names = resolve_node_names(typed, answers.surveys, answers.silent)
    _require_usable_nodes(typed, names, answers)
    config, left = config_from_surveys({name: typed[text] for text, name in names.items()}, answers.surveys.values())
    if not config.resource:
        raise ConfigError("\n  seen: ".join((_no_resource_message(answers), *left)))
    return config, answers, left


async def _survey_nodes(typed: Mapping[str, SshDestination], *, wait: bool) -> SurveyResults:
    transport = make_transport(ssh_only_config(typed))
    try:
        return await survey_nodes(
            transport,
            tuple(typed),
            lambda answers: not wait and len(resolve_node_names(typed, answers.surveys)) == len(typed) > 1,
        )
    finally:
        with anyio.CancelScope(shield=True), anyio.move_on_after(5):
            await transport.aclose()


def _require_usable_nodes(
    typed: Mapping[str, SshDestination], names: Mapping[str, str], answers: SurveyResults
) -> None:
    """Raises for nodes that no cluster can be made of."""
    unknown = [text for text in typed if text not in names]
    if unknown:
        raise RefusedError(
            Refused(
                "unknown-is-not-down",
                f"reading what is on {unknown[0]}",
                answers.silent.get(unknown[0], ""),
                f"make `ssh {unknown[0]}` work, then type the same command again",
                RefusalKind.UNREACHABLE,
            )
        )
    if len(set(names.values())) < len(names):
        raise ConfigError(f"{' and '.join(typed)} are one machine, {next(iter(names.values()))}")
    if len(names) < 2:
        raise ConfigError(f"{next(iter(names.values()))} has no resource with another node. Type both nodes")


def _no_resource_message(answers: SurveyResults) -> str:
    """Why there is nothing to describe."""
    for survey in answers.surveys.values():
        if survey.unreadable:
            return f"drbdadm on {survey.name} cannot read its files: {' '.join(survey.unreadable.split())}"
        if survey.runs and not survey.defined:
            by = f", under {' and '.join(survey.managers)}" if survey.managers else ""
            return (
                f"DRBD on {survey.name} runs {', '.join(survey.runs)}{by}, and no file of drbdadm defines that. "
                "`orchestrate` only knows what drbdadm knows"
            )
    nodes = " and ".join(survey.name for survey in answers.surveys.values())
    return (
        f"DRBD's configuration on {nodes} has no resource for both nodes.\n  To make a new pair, write a cluster.toml: "
        f"`orchestrate explain configuration`"
    )


async def _read_cluster_facts(config: Config) -> ClusterFacts:
    async with connect_to_nodes(config, compare=False) as remote:
        return await look_at_all_nodes(remote)


def _count_primaries(config: Config, facts: ClusterFacts) -> dict[str, int]:
    """How many nodes each resource is or was Primary on; none for one that another program manages, or that is not
    used. Two that are not connected are a split brain, and no wish."""
    sides = {name: [facts.node(node).side(name) for node in config.storage_nodes] for name in config.resource}
    found = {name: len(last_primary_nodes(both)) for name, both in sides.items()}
    found |= {name: 1 for name, both in sides.items() if found[name] > 1 and not all(side.connected for side in both)}
    return {name: number for name, number in found.items() if number and find_resource_manager(facts, name) is None}
