"""`orchestrate verify`: compares the data of both sides, block by block."""

from __future__ import annotations

import json
import sys
from pathlib import Path

import click

from orchestrator.cli import completers
from orchestrator.cli.common import (
    read_config,
    require_known_resource,
    require_storage_node,
)
from orchestrator.cli.invocation import open_invocation
from orchestrator.subjects.verify.look import SECTORS_PER_BLOCK
from orchestrator.subjects.verify.repair import describe_differing, verify_and_repair, verify_to_the_end
from orchestrator.subjects.verify.run import VerifyOutcome

MAX_PRINTED_RUNS = 20
"""The number of runs of blocks that are printed. `--json` has all of them."""


@click.command()
@click.argument("resource", shell_complete=completers.complete_resource_names)
@click.option(
    "--repair",
    "bad",
    metavar="NODE",
    help="If blocks differ, save those of NODE, then overwrite them with the other node's.",
)
@click.option("--json", "as_json", is_flag=True, help="Print the outcome as JSON.")
@click.option("-q", "--quiet", is_flag=True, help="Print errors only.")
@click.pass_obj
def verify(obj: dict[str, Path | None], resource: str, bad: str | None, as_json: bool, quiet: bool) -> int:
    """Compare every block of RESOURCE on both nodes, while they serve.

    It repairs nothing unless you name the wrong side with --repair. The exit code is 10 if blocks differ."""
    config = read_config(obj)
    require_known_resource(config, resource)
    if bad is not None:
        require_storage_node(config, bad)
    with open_invocation(obj, config, quiet=quiet) as typed:
        found = verify_to_the_end(typed, resource) if bad is None else verify_and_repair(typed, resource, bad)
    if as_json:
        click.echo(json.dumps(verify_result_to_json(found)))
    elif not quiet:
        sys.stdout.write(format_verify_result(found))
    return 10 if found.compared.blocks else 0


def verify_result_to_json(found: VerifyOutcome) -> dict[str, object]:
    """Return a verify result as the document that `--json` prints. `runs`: first block and count, in blocks of 4 KiB.
    `complete`: the runs cover all blocks that differ."""
    compared = found.compared
    several = (
        {
            "volumes": {
                str(number): {
                    "blocks": one.blocks,
                    "runs": [list(run) for run in one.runs],
                    "complete": one.lists_all_differing_blocks,
                }
                for number, one in found.volumes
            }
        }
        if found.volumes
        else {}
    )
    return {
        "resource": found.resource,
        "node": found.node,
        "blocks": compared.blocks,
        "runs": [list(run) for run in compared.runs],
        "complete": all(one.lists_all_differing_blocks for _, one in found.volumes or ((0, compared),)),
        "out_of_sync_kib": found.marked,
        "seconds": round(found.seconds, 1),
        **several,
    }


def format_verify_result(found: VerifyOutcome) -> str:
    """Format a verify result as text, with the first MAX_PRINTED_RUNS places that differ."""
    compared = found.compared
    if not compared.blocks:
        return f"{found.resource}: 0 blocks differ: both nodes hold the same data ({found.seconds:.0f} s)\n"
    lines = [describe_differing(found)]
    runs = [
        (f"volume {number}, " if found.volumes else "", run)
        for number, one in found.volumes or ((0, compared),)
        for run in one.runs
    ]
    lines += [
        f"  {volume}from sector {first * SECTORS_PER_BLOCK}: {count} blocks"
        for volume, (first, count) in runs[:MAX_PRINTED_RUNS]
    ]
    if len(runs) > MAX_PRINTED_RUNS:
        lines.append(f"  ... and {len(runs) - MAX_PRINTED_RUNS} more places. To see all of them: --json")
    if not all(one.lists_all_differing_blocks for _, one in found.volumes or ((0, compared),)):
        lines.append("  some places are missing here, because they are no longer in the kernel log")
    lines.append(
        "Nothing was repaired. To find out which copy is right, and to repair the other: `orchestrate explain suspect`"
    )
    return "\n".join(lines) + "\n"
