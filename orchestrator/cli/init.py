"""`orchestrate init`."""

from __future__ import annotations

import json
import sys
from collections.abc import Mapping
from functools import partial
from pathlib import Path
from typing import Any

import anyio
import click
from attrs import evolve

from orchestrator.advice_output import add_current_config_flag
from orchestrator.cli.busy_notice import run_with_notice_on_terminal
from orchestrator.cli.common import connect_to_nodes
from orchestrator.cli.discover import BlankServersError, discover_cluster
from orchestrator.cli.init_new_pair import NewPairOptions, require_usable_options, write_new_pair
from orchestrator.cli.passwords import password_option, text_or_file
from orchestrator.cli.status_report import status_to_json
from orchestrator.config import Config
from orchestrator.errors import ConfigError
from orchestrator.node.look_at_all import look_at_all_nodes
from orchestrator.subjects.adoption.generate_config import render_minimal_toml, suggested_service_toml
from orchestrator.subjects.adoption.node_survey import NodeSurvey
from orchestrator.subjects.adoption.suggest_file_server import describe_file_server, survey_file_server
from orchestrator.subjects.backup.sheet import read_sheet
from orchestrator.subjects.backup.sheet_command import write_rebuilt_pair
from orchestrator.subjects.installation.in_force import fetch_config, read_file_in_force
from orchestrator.text.output_sections import OutputSections
from states.model.copy_age import last_primary_nodes
from states.model.facts import ClusterFacts
from states.rules.other_cluster_managers import find_resource_manager


@click.command()
@click.argument("nodes", nargs=-1, required=True, metavar="NODE...")
@click.option(
    "--disk", multiple=True, metavar="DISK", help="The disk that `up` may overwrite; twice if the names differ."
)
@click.option(
    "--both-serve/--one-serves",
    default=None,
    help="Both servers serve at once, on GFS2, which needs BMCs. Or one serves, and the other takes over.",
)
@click.option("--address", multiple=True, metavar="ADDRESS", help="A free address for the clients; two if both serve.")
@click.option("--bmc", multiple=True, metavar="ADDRESS[:PORT]", help="The BMC of each NODE, in their order.")
@click.option("--bmc-user", metavar="USER", help="The user of the BMCs.")
@password_option
@click.option("--witness", metavar="USER@HOST", help="A witness in place of the BMCs, or `none`.")
@click.option(
    "--alerts",
    metavar="URL",
    callback=text_or_file,
    help="Where alerts go: a URL of Apprise, a webhook, or `nowhere`. @FILE reads it.",
)
@click.option(
    "--backup-to",
    metavar="REPOSITORY",
    callback=text_or_file,
    help="Where backups go: a repository of restic, or `nowhere`. @FILE reads it.",
)
@click.option("--replication", metavar="NETWORK", help="The network for the copy. Default: the fastest other one.")
@click.option("--share", metavar="NAME", help="The name of the share. Default: files.")
@click.option("--name", metavar="NAME", help="The name of the pair. Default: the start of the nodes' names.")
@click.option(
    "--from-sheet",
    "sheet",
    type=click.Path(path_type=Path),
    metavar="FILE",
    help="Replace a lost pair: read its backup, as `backups sheet` names it. Installs restic on the first NODE.",
)
@click.option("--backup", metavar="TIME", help="With --from-sheet: the backup to restore. Default: the newest.")
@click.option("--json", "as_json", is_flag=True, help="Print the result as JSON.")
@click.pass_obj
def init(
    obj: dict[str, Path | None],
    /,
    nodes: tuple[str, ...],
    as_json: bool,
    sheet: Path | None,
    backup: str | None,
    **answered: Any,
) -> int:
    """Write a cluster.toml for two blank servers, or for a pair that exists.

    NODE is what you type after `ssh`: a name, an alias, USER@HOST or HOST:PORT. `init` reads what is on the nodes, and
    shows what it found. It changes nothing there, except that --from-sheet installs restic. From a pair with
    `on_nodes`, it fetches the file that is in force.

    For blank servers it asks a few questions, and describes a file server. The options answer these questions."""
    path = obj["config"] or Path("cluster.toml")
    _require_new_file(path, nodes)
    if backup and sheet is None:
        raise click.UsageError("--backup works only with --from-sheet")
    require_usable_options(NewPairOptions(**answered))
    access = None if sheet is None else read_sheet(sheet)
    try:
        config, answers, left = run_with_notice_on_terminal("looking at the servers", partial(discover_cluster, nodes))
    except BlankServersError as blank:
        write = write_new_pair if access is None else partial(write_rebuilt_pair, sheet=access, time=backup)
        remarks = write(path, blank.typed, NewPairOptions(**answered))
        _report_new_pair(path, remarks, is_unchanged=access is None, as_json=as_json)
        return 0
    if access or NewPairOptions(**answered) != NewPairOptions():
        raise ConfigError(
            f"these nodes have DRBD resources, and the options are for blank servers.\n  Type: orchestrate init {' '.join(nodes)}"
        )
    for survey in sorted(answers.surveys.values(), key=lambda one: config.node_names.index(one.name)):
        serves = "".join(f"; {one}" for one in survey.serves)
        click.echo(f"{survey.name}: DRBD {survey.version or 'is not installed'}{serves}", err=as_json)
    if (fetched := anyio.run(_fetch_file_in_force, config, path)) is not None:
        node, facts = fetched
        document = {"file": str(path), "left_out": [], "status": status_to_json(evolve(config, path=path), facts, {})}
        told = f"Written: {path}, the file that is in force on {node}, with its secrets. Next: orchestrate status"
        click.echo(json.dumps(document, indent=2) if as_json else add_current_config_flag(told))
        return 0
    surveys = {survey.name: survey for survey in answers.surveys.values()}
    facts, above = anyio.run(_read_facts_and_file_server, config, surveys)
    managers = (found.fact.program for name in config.resource if (found := find_resource_manager(facts, name)))
    manager = next(managers, "")
    server = describe_file_server(config, surveys, above, manager)
    left = (*left, *server.left_out)
    for line in (*server.found, *left):
        click.echo(line, err=as_json)
    ordered = evolve(config, node=server.nodes)
    command = f"orchestrate init {' '.join(nodes)}"
    text = render_minimal_toml(ordered, _count_primaries(config, facts), command, server.cluster_keys)
    # a cluster has either services or cluster file systems
    text += "\n".join(server.sections or suggested_service_toml(config, surveys.values(), manager))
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
    _report_adopted_pair(config, facts, path, has_comments=bool(server.sections))
    return 0


def _report_adopted_pair(config: Config, facts: ClusterFacts, path: Path, *, has_comments: bool) -> None:
    from orchestrator.probes.health import verdict_of
    from orchestrator.render.status import print_all_that_was_seen

    print_all_that_was_seen(config, facts, evolve(verdict_of(config, facts), advice=None), sys.stdout)
    if has_comments:
        click.echo("The file server stands in the file as comments. To use them: orchestrate explain adopting")
    click.echo(add_current_config_flag(f"Written: {path}. Nothing was changed on the nodes. Next: orchestrate plan"))


def _require_new_file(path: Path, nodes: tuple[str, ...]) -> None:
    if path.exists():
        raise ConfigError(
            f"{path} exists already, and stays as it is.\n"
            f"  To write another file: orchestrate -c FILE init {' '.join(nodes)}"
        )


def _report_new_pair(path: Path, remarks: list[str], *, is_unchanged: bool, as_json: bool) -> None:
    unchanged = " Nothing was changed on the nodes." * is_unchanged
    told = add_current_config_flag(f"Written: {path}.{unchanged} Next: orchestrate up --no-wait")
    new = {"file": str(path), "left_out": [], "status": None, "remarks": remarks}
    click.echo(json.dumps(new, indent=2) if as_json else "\n".join((*remarks, told)))


async def _fetch_file_in_force(config: Config, path: Path) -> tuple[str, ClusterFacts] | None:
    """Copy the cluster.toml that is in force on the nodes to `path`. Return the node that it came from, and the
    cluster's facts. None if the nodes have no such file."""
    async with connect_to_nodes(config, compare=False) as remote:
        if (found := await read_file_in_force(config, remote.transport)) is None:
            return None
        await fetch_config(remote.transport, found, path)
        return found.node, await look_at_all_nodes(remote)


async def _read_facts_and_file_server(
    config: Config, surveys: Mapping[str, NodeSurvey]
) -> tuple[ClusterFacts, dict[str, OutputSections]]:
    async with connect_to_nodes(config, compare=False) as remote:
        return await look_at_all_nodes(remote), await survey_file_server(remote.transport, surveys)


def _count_primaries(config: Config, facts: ClusterFacts) -> dict[str, int]:
    """Return on how many nodes each resource is or was Primary. A resource that is unused, or managed by another
    program, is left out. Two Primaries that are not connected count as one, because they are a split brain."""
    sides = {name: [facts.node(node).side(name) for node in config.storage_nodes] for name in config.resource}
    found = {name: len(last_primary_nodes(both)) for name, both in sides.items()}
    found |= {name: 1 for name, both in sides.items() if found[name] > 1 and not all(side.connected for side in both)}
    return {name: number for name, number in found.items() if number and find_resource_manager(facts, name) is None}
