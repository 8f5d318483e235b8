"""`orchestrate graph`."""

from __future__ import annotations

import json

import click

from orchestrator.graph import as_dot, as_mermaid
from states.machines.all_tables import MACHINES
from states.model.state_enums import TransitionTrigger


@click.command()
@click.argument("machine", type=click.Choice(sorted(MACHINES)), default="resource")
@click.option("--dot", is_flag=True, help="Print Graphviz instead of Mermaid.")
@click.option("--feared", is_flag=True, help="Also show transitions that can happen but are never planned.")
@click.option("--json", "as_json", is_flag=True, help="Print the result as JSON.")
def graph(machine: str, dot: bool, feared: bool, as_json: bool) -> int:
    """Draw the state machine MACHINE from its table.

    Solid lines are steps that orchestrate takes. Dashed lines are events that it waits for."""
    if as_json:
        click.echo(
            json.dumps(
                [
                    {
                        "from": row.source.value,
                        "to": row.target.value,
                        "event": row.event,
                        "by": row.by.value,
                        "because": row.because,
                    }
                    for row in MACHINES[machine]
                    if feared or row.by is not TransitionTrigger.FEARED
                ],
                indent=2,
            )
        )
        return 0
    click.echo((as_dot if dot else as_mermaid)(MACHINES[machine], feared=feared), nl=False)
    return 0
