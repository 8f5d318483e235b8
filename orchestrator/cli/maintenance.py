"""`orchestrate maintenance`: makes a supervisor leave nodes alone."""

from __future__ import annotations

import getpass
import json
from pathlib import Path

import anyio
import click

from orchestrator.cli import completers
from orchestrator.cli.common import connect_to_nodes, read_config, require_known_node
from orchestrator.config import Config
from orchestrator.errors import RefusedError, StepFailedError
from orchestrator.node_call import ask_each
from orchestrator.text.sanitize import decode_and_sanitize
from orchestrator.transport import CommandExited
from states.model.goal import RefusalKind, Refused
from states.rules.supervisor_limits import TAKEN_DOWN

END_MAINTENANCE_MARK = "-"
"""The mark that ends a maintenance."""


@click.command()
@click.argument("what", type=click.Choice(["on", "off"]))
@click.argument("node", required=False, shell_complete=completers.complete_node_names)
@click.option("--why", default="", help="The reason. `status` shows it.")
@click.option("--json", "as_json", is_flag=True, help="Print the result as JSON.")
@click.pass_obj
def maintenance(obj: dict[str, Path | None], what: str, node: str | None, why: str, as_json: bool) -> int:
    """Tell the supervisor to leave NODE alone, or all nodes if you name none.

    It then repairs nothing there, and raises no alarms about it. This lasts until `maintenance off`, also after a
    reboot. Commands that you type yourself (`up`, `down`, ...) work as always. Ending maintenance does not start what
    `down` stopped."""
    config = read_config(obj)
    reason = " ".join(why.split()) or f"by {getpass.getuser()}"
    if reason in (END_MAINTENANCE_MARK, TAKEN_DOWN):  # the marks' own words
        reason = f"reason: {reason}"
    nodes = (require_known_node(config, node),) if node is not None else config.node_names
    down = anyio.run(_set_maintenance_marks, config, nodes, reason if what == "on" else END_MAINTENANCE_MARK)
    watched = nodes if what == "on" else tuple(name for name in nodes if name not in down)
    if as_json:
        click.echo(json.dumps({"maintenance": what == "on", "nodes": list(watched), "taken_down": sorted(down)}))
        return 0
    if watched:
        click.echo(
            f"The supervisor {'leaves' if what == 'on' else 'watches and repairs'} "
            f"{' and '.join(watched)}{' alone' if what == 'on' else ''} from now on."
        )
    if what == "off" and down:
        click.echo(f"{' and '.join(sorted(down))} stays down, because `down` was typed. To start it: orchestrate up")
    return 0


async def _set_maintenance_marks(config: Config, nodes: tuple[str, ...], words: str) -> frozenset[str]:
    """Set the mark on each node, and return the nodes that `orchestrate down` has stopped: their own mark stays.

    Every node that can be reached is told first. Then it raises RefusedError if a node was not reached, and
    StepFailedError if a node could not write the mark."""
    missed: dict[str, str] = {}
    failed: dict[str, str] = {}
    down: set[str] = set()

    async def set_mark_on_node(name: str) -> None:
        outcome = await remote.set_maintenance_mark(name, words)
        if not isinstance(outcome, CommandExited):
            missed[name] = str(outcome)
        elif outcome.code != 0:
            failed[name] = decode_and_sanitize(outcome.stderr).strip() or f"exit {outcome.code}"
        if isinstance(outcome, CommandExited) and b"==taken-down" in outcome.stdout:
            down.add(name)

    async with connect_to_nodes(config, compare=False) as remote:
        await ask_each(nodes, set_mark_on_node)
    told = " and ".join(name for name in nodes if name not in missed | failed)
    others = f" ({told} has it already)" if told else ""
    if missed:
        raise RefusedError(
            Refused(
                "unknown-is-not-down",
                "maintenance",
                f"{_join_node_errors(missed)}{others}",
                "make it reachable, then type the same again",
                RefusalKind.UNREACHABLE,
            )
        )
    if failed:
        raise StepFailedError(
            f"maintenance: {_join_node_errors(failed)}{others}\n  Correct that on the node, then type the same again"
        )
    return frozenset(down)


def _join_node_errors(said: dict[str, str]) -> str:
    return "; ".join(f"{name}: {words}" for name, words in said.items())
