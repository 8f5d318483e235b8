"""`orchestrate fence` switches a node off; `orchestrate fence-ack` confirms that a node is off."""

from __future__ import annotations

import json
from pathlib import Path

import anyio
import click

from orchestrator.advised import TYPED_FILE, advice_document, as_typed
from orchestrator.cli import completing
from orchestrator.cli.common import ask, journal_path, known_node, look_at_all, look_once, reaching, read_config, wall_clock
from orchestrator.config import Config
from orchestrator.errors import ConfigError, RefusedError
from orchestrator.node.lease import who_we_are
from orchestrator.node.remote import Remote
from orchestrator.run.fencing import acknowledge, alive, by_hand, switch_off
from orchestrator.run.journal import Journal, JournalError, newest
from states.facts import ClusterFacts, NodeFacts
from states.goal import Direction, Ledger, Refused
from states.planning.next_step import next_step
from states.remedy import Advice
from states.vocabulary import Node


@click.command()
@click.argument("node", shell_complete=completing.nodes)
@click.option("--yes", is_flag=True, help="Do not ask before the node is switched off.")
@click.option("--json", "as_json", is_flag=True, help="Print the result as JSON.")
@click.pass_obj
def fence(obj: dict[str, Path | None], node: str, yes: bool, as_json: bool) -> int:
    """Switch NODE off with its fence agent, so that the other node can continue.

    Use it if NODE does not answer and the other node waits for it. It needs a [node.NAME.fence] in cluster.toml."""
    config = _config(obj, node)
    section = config.node[node].fence
    if section is not None and section.distrust:
        raise RefusedError(Refused("unknown-is-not-down", f"fence {node}", section.distrust, by_hand(node)))
    facts = anyio.run(look_once, config)
    if not yes:
        runs = alive(facts, node)
        ask(f"{node} is running: {runs}. Switch it off anyway?" if runs else f"Switch {node} off now?")
    advice = anyio.run(_fence, config, facts, node)
    _say({"node": node, "off": True}, f"{node} is off.", advice, as_json)
    return 0


@click.command(name="fence-ack")
@click.argument("node", shell_complete=completing.nodes)
@click.option("--yes", is_flag=True, help="Do not ask. Use it only if you have seen that the node is off.")
@click.option("--json", "as_json", is_flag=True, help="Print the result as JSON.")
@click.pass_obj
def fence_ack(obj: dict[str, Path | None], node: str, yes: bool, as_json: bool) -> int:
    """Confirm that NODE has no power, so that the other node can continue.

    Make sure of that first: look at the machine, or at its power supply. If NODE is still running, both nodes will write, and data
    will be lost."""
    config = _config(obj, node)
    if not yes:
        ask(f"If {node} is still running, data will be lost. Have you seen that it has no power?")
    told, advice = anyio.run(_acknowledge, config, node)
    _say({"node": node, "told": told}, f"{' and '.join(told)} now treats {node} as off.", advice, as_json)
    return 0


def _say(document: dict[str, object], words: str, advice: Advice | None, as_json: bool) -> None:
    if as_json:
        click.echo(json.dumps({**document, "advice": advice_document(advice, TYPED_FILE.get() or Path("cluster.toml"))}))
    else:
        click.echo(as_typed(words if advice is None else f"{words}\nnext: {advice}"))


def _config(obj: dict[str, Path | None], node: str) -> Config:
    config = read_config(obj)
    known_node(config, node)
    if config.stack() is None:
        raise ConfigError(f"{config.path} has no [filesystem.NAME] and no [service.NAME]. Fencing works only with one of them.\n"
                          f"  With DRBD alone, no node waits until {node} is off. To see how to go on without it: orchestrate status")
    if config.node[node].fence is None:
        raise ConfigError(f"{config.path}: no fencing is configured for {node}.\n  Give each node a [node.NAME.fence] "
                          "(`orchestrate explain configuration`), then type: orchestrate up")
    return config


async def _fence(config: Config, facts: ClusterFacts, victim: str) -> Advice | None:
    async with reaching(config) as remote:
        shooter = await switch_off(remote, facts, victim)
        return await _afterwards(remote, facts, _record(config, "fence", victim, [shooter]), victim)


async def _acknowledge(config: Config, victim: str) -> tuple[list[str], Advice | None]:
    async with reaching(config) as remote:
        facts = await look_at_all(remote)
        told = await acknowledge(remote, facts, victim)
        return told, await _afterwards(remote, facts, _record(config, "fence-ack", victim, told), victim)


def _record(config: Config, command: str, victim: str, told: list[str]) -> Ledger:
    """Write into the journal who typed the command. The nodes go on already, so a journal that cannot be written is only reported."""
    by = who_we_are(command, wall_clock()).split()[1]
    try:
        with Journal(journal_path(config), wall_clock) as journal:
            journal.write({"kind": command, "node": victim, "by": by, "told": told})
            return Ledger(newest=newest(journal.past))
    except JournalError as error:
        click.echo(f"warning: {error}", err=True)
        return Ledger()


async def _afterwards(remote: Remote, before: ClusterFacts, ledger: Ledger, victim: str) -> Advice | None:
    """The next step, from a fresh look at the other nodes. To wait for the one that is off would only cost time."""
    off = NodeFacts(victim, Node.UNREACHABLE, anyio.current_time(), "it is off")
    nodes = [off if node.name == victim else (await remote.look(node.name)).facts if node.reachable else node for node in before.nodes]
    return next_step(remote.config.goal(Direction.UP), ClusterFacts(tuple(nodes)), ledger)
