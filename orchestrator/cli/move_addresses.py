"""`orchestrate move` where both nodes serve."""

from __future__ import annotations

import json
from pathlib import Path

import anyio
import click
from attrs import evolve

from orchestrator.advice_output import add_current_config_flag
from orchestrator.cli.common import connect_and_look_at_nodes
from orchestrator.cli.shares_before_move import require_shares_to_open_without
from orchestrator.cli.up_down import open_journal_and_screen, run_to_goal
from orchestrator.config import Config
from orchestrator.render.addresses import address_lines, addresses_to_json
from states.machines.addresses import recorded_move
from states.model.state_enums import Direction


def move_addresses(obj: dict[str, Path | None], config: Config, emptied: str, *, as_json: bool, quiet: bool) -> None:
    """Take the addresses away from the node `emptied`, or give them back if `emptied` is "". Raises the errors of
    `run_to_goal`."""
    goal = evolve(config.build_goal(Direction.UP), empties=emptied, cluster="")
    if config.share:
        before = anyio.run(connect_and_look_at_nodes, config)
        returning = recorded_move(before).node
        giver = emptied or next((one for one in config.storage_nodes if returning and one != returning), "")
        anyio.run(require_shares_to_open_without, config, before, giver, f"move addresses from {giver}")
    with open_journal_and_screen(obj, config, quiet=quiet) as (journal, screen):
        _, facts, sent = run_to_goal(config, goal, journal, screen, waits=False)
    if as_json:
        click.echo(json.dumps(addresses_to_json(config, facts) | {"steps_sent": sent}))
    elif not quiet:
        nothing = f"{emptied} has given up its addresses already" if emptied else "no addresses have been moved"
        for line in (*([] if sent else [f"Nothing to do: {nothing}."]), *address_lines(config, facts)):
            click.echo(add_current_config_flag(line))
