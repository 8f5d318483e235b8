"""`orchestrate fence` switches a node off; `orchestrate fence-ack` confirms that a node is off."""

from __future__ import annotations

import json
from pathlib import Path

import anyio
import click

from orchestrator.advice_output import GIVEN_CONFIG_PATH, add_current_config_flag, advice_to_json
from orchestrator.cli import completers
from orchestrator.cli.common import (
    confirm_or_abort,
    connect_and_look_at_nodes,
    connect_to_nodes,
    journal_path,
    read_config,
    require_known_node,
    wall_clock,
)
from orchestrator.config import Config
from orchestrator.errors import ConfigError
from orchestrator.node.lease import describe_this_run
from orchestrator.node.look_at_all import look_at_all_nodes
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.run.fencing import acknowledge_node_off, evidence_victim_runs, fence_node
from orchestrator.subjects.fencing.by_hand import next_step_after_fence, record_fence
from states.history.records import Deed, DeedKind
from states.model.facts import ClusterFacts
from states.model.goal import RunLedger
from states.model.remedy import Advice


@click.command()
@click.argument("node", shell_complete=completers.complete_node_names)
@click.option("--yes", is_flag=True, help="Do not ask before the node is switched off.")
@click.option("--json", "as_json", is_flag=True, help="Print the result as JSON.")
@click.pass_obj
def fence(obj: dict[str, Path | None], node: str, yes: bool, as_json: bool) -> int:
    """Switch NODE off with its fence agent, so that the other node can continue.

    Use it if NODE does not answer and the other node waits for it. It needs a [node.NAME.fence] in cluster.toml."""
    config = _read_config_for_fencing(obj, node)
    facts = anyio.run(connect_and_look_at_nodes, config)
    if not yes:
        runs = evidence_victim_runs(facts, node)
        confirm_or_abort(f"{node} is running: {runs}. Switch it off anyway?" if runs else f"Switch {node} off now?")
    advice = anyio.run(_fence_and_record, config, facts, node)
    _print_result({"node": node, "off": True}, f"{node} is off.", advice, as_json)
    return 0


@click.command(name="fence-ack")
@click.argument("node", shell_complete=completers.complete_node_names)
@click.option("--yes", is_flag=True, help="Do not ask. Use it only if you have seen that the node is off.")
@click.option("--json", "as_json", is_flag=True, help="Print the result as JSON.")
@click.pass_obj
def fence_ack(obj: dict[str, Path | None], node: str, yes: bool, as_json: bool) -> int:
    """Confirm that NODE has no power, so that the other node can continue.

    Make sure of that first: look at the machine, or at its power supply. If NODE is still running, both nodes will
    write, and data will be lost."""
    config = _read_config_for_fencing(obj, node)
    if not yes:
        confirm_or_abort(f"If {node} is still running, data will be lost. Have you seen that it has no power?")
    told, advice = anyio.run(_acknowledge_node_off, config, node)
    _print_result({"node": node, "told": told}, f"{' and '.join(told)} now treats {node} as off.", advice, as_json)
    return 0


def _print_result(document: dict[str, object], words: str, advice: Advice | None, as_json: bool) -> None:
    if as_json:
        click.echo(
            json.dumps({**document, "advice": advice_to_json(advice, GIVEN_CONFIG_PATH.get() or Path("cluster.toml"))})
        )
    else:
        click.echo(add_current_config_flag(words if advice is None else f"{words}\nnext: {advice}"))


def _read_config_for_fencing(obj: dict[str, Path | None], node: str) -> Config:
    config = read_config(obj)
    require_known_node(config, node)
    if config.build_layer_stack() is None:
        raise ConfigError(
            f"{config.path} has no [filesystem.NAME] and no [service.NAME]. Fencing works only with one of them.\n"
            f"  With DRBD alone, no node waits until {node} is off. To see how to go on without it: orchestrate status"
        )
    if config.node[node].fence is None:
        raise ConfigError(
            f"{config.path}: no fencing is configured for {node}.\n  Give each node a [node.NAME.fence] "
            "(`orchestrate explain configuration`), then type: orchestrate up"
        )
    return config


async def _fence_and_record(config: Config, facts: ClusterFacts, victim: str) -> Advice | None:
    async with connect_to_nodes(config) as remote:
        shooter = await fence_node(remote, facts, victim)
        return await next_step_after_fence(
            remote, facts, await _record_fence(remote, "fence", victim, [shooter]), victim
        )


async def _acknowledge_node_off(config: Config, victim: str) -> tuple[list[str], Advice | None]:
    async with connect_to_nodes(config) as remote:
        facts = await look_at_all_nodes(remote)
        told = await acknowledge_node_off(remote, facts, victim)
        ledger = await _record_fence(remote, "fence-ack", victim, told)
        return told, await next_step_after_fence(remote, facts, ledger, victim)


async def _record_fence(remote: NodeScriptRunner, command: str, victim: str, told: list[str]) -> RunLedger:
    at = round(wall_clock(), 3)
    deed = Deed(at, DeedKind(command), describe_this_run(command, at).split()[1], victim)
    ledger, warnings = await record_fence(remote, journal_path(remote.config), deed, told)
    for warning in warnings:
        click.echo(f"warning: {warning}", err=True)
    return ledger
