"""`orchestrate move` where both nodes serve."""

from __future__ import annotations

import json
from pathlib import Path

import anyio
import click
from attrs import evolve

from orchestrator.advice_output import add_current_config_flag
from orchestrator.cli.invocation import open_invocation
from orchestrator.config import Config
from orchestrator.errors import RefusedError
from orchestrator.render.addresses import address_lines, addresses_to_json
from orchestrator.subjects.up_down.clients_after_move import await_clients, refusal_to_finish
from orchestrator.subjects.up_down.reach import run_to_goal
from orchestrator.subjects.up_down.shares_before_move import require_shares_to_open_without
from states.machines.addresses import recorded_move
from states.model.state_enums import Direction


def move_addresses(obj: dict[str, Path | None], config: Config, emptied: str, *, as_json: bool, quiet: bool) -> None:
    """Take the addresses away from the node `emptied`, or give them back if `emptied` is "". Raises the errors of
    `run_to_goal`, and RefusedError if a share or an export does not open afterwards."""
    goal = evolve(config.build_goal(Direction.UP), empties=emptied, cluster="")
    with open_invocation(obj, config, quiet=quiet) as typed:
        if config.share:
            before = anyio.run(typed.look)
            returning = recorded_move(before).node
            giver = emptied or next((one for one in config.storage_nodes if returning and one != returning), "")
            anyio.run(require_shares_to_open_without, typed, before, giver, f"move addresses from {giver}")
        _, facts, sent = run_to_goal(typed, goal, waits=False)
        takers = [one for one in config.storage_nodes if one != emptied]
        if closed := anyio.run(await_clients, typed, facts, takers, ""):
            click.echo("\n".join(map(add_current_config_flag, address_lines(config, facts))), err=True)
            raise RefusedError(refusal_to_finish("the move of the addresses", closed[0]))
    if as_json:
        click.echo(json.dumps(addresses_to_json(config, facts) | {"steps_sent": sent}))
    elif not quiet:
        nothing = f"{emptied} has given up its addresses already" if emptied else "no addresses have been moved"
        for line in (*([] if sent else [f"Nothing to do: {nothing}."]), *address_lines(config, facts)):
            click.echo(add_current_config_flag(line))
