"""`orchestrate verify`: compares the data of both sides, block by block."""

from __future__ import annotations

import json
import sys
from collections.abc import Iterable
from pathlib import Path

import anyio
import click

from orchestrator.abilities.recovery.extents import Extents
from orchestrator.abilities.recovery.save_differing_blocks import save_differing_blocks
from orchestrator.abilities.recovery.save_request import SaveRequest, volume_numbers
from orchestrator.abilities.up_down.invocation import Invocation
from orchestrator.abilities.up_down.reach import run_to_goal
from orchestrator.abilities.verify.look import SECTORS_PER_BLOCK
from orchestrator.abilities.verify.run import VerifyOutcome, begin_data_generation
from orchestrator.abilities.verify.run import run_online_verify as compare
from orchestrator.cli import completers
from orchestrator.cli.common import (
    connect_and_look_at_nodes,
    connect_to_nodes,
    journal_path,
    new_holder_and_run_id,
    read_config,
    require_known_resource,
    require_storage_node,
    wall_clock,
)
from orchestrator.cli.invocation import open_invocation
from orchestrator.config import Config
from orchestrator.errors import OrchestrateError, RefusedError
from orchestrator.node.look_at_all import look_at_all_nodes
from orchestrator.run.journal import Record
from states.abilities.verify.rules import why_repair_cannot_run
from states.machines.resource import worst_pair
from states.machines.resource_pair import Pair
from states.model.goal import Refused, RunLedger
from states.model.state_enums import Direction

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
    apart = False
    if bad is not None:  # before hours of reading
        require_storage_node(config, bad)
        apart = not _require_repairable_pair(config, resource, bad).is_connected
    with open_invocation(obj, config, quiet=quiet) as typed:
        begun = _extents_of_interrupted_repair(typed.journal.past, resource, bad) if bad is not None and apart else {}
        if bad is not None and begun:
            found = _save_and_resync_bad_blocks(config, resource, bad, begun, typed)
        else:
            found = _verify_to_the_end(config, resource, typed)
            if bad is not None and found.compared.blocks:
                found = _journal_and_repair_bad_extents(config, found, bad, typed)
    if as_json:
        click.echo(json.dumps(verify_result_to_json(found)))
    elif not quiet:
        sys.stdout.write(format_verify_result(found))
    return 10 if found.compared.blocks else 0


class VerifyLeftRunningError(OrchestrateError):
    """Ctrl-C has ended the command, but DRBD goes on with a verify that has begun."""

    code = 130


def _verify_to_the_end(config: Config, resource: str, typed: Invocation) -> VerifyOutcome:
    try:
        return anyio.run(_run_online_verify, config, resource, typed)
    except KeyboardInterrupt as interrupt:
        raise VerifyLeftRunningError(
            f"interrupted\n  If the verify of {resource} has begun, DRBD goes on with it to the last block.\n"
            f"  To watch it and get its result: `orchestrate verify {resource}`"
        ) from interrupt


async def _run_online_verify(config: Config, resource: str, typed: Invocation) -> VerifyOutcome:
    name, run_id = new_holder_and_run_id()
    with typed.screen:
        async with connect_to_nodes(config) as remote:
            return await compare(
                remote,
                typed.journal,
                config.build_goal(Direction.UP),
                config.wanted_resource_state(resource),
                name,
                run_id,
                typed.screen,
            )


def _journal_and_repair_bad_extents(config: Config, found: VerifyOutcome, bad: str, typed: Invocation) -> VerifyOutcome:
    """Write down which blocks of the bad side differ, then replace them."""
    volumes = {
        number: (Extents.from_runs(one.runs), one.blocks)
        for number, one in found.volumes or ((0, found.compared),)
        if one.blocks
    }
    _require_repairable_pair(
        config, found.resource, bad, complete=all(places.block_count == blocks for places, blocks in volumes.values())
    )
    typed.screen.show_message(format_verify_result(found).splitlines()[0])
    typed.screen.show_message(
        "If this is interrupted, type the same command again before `orchestrate up`, which overwrites these blocks of "
        f"{bad}."
    )
    runs = {str(number): [list(run) for run in places.runs] for number, (places, _) in volumes.items()}
    typed.journal.write({"kind": "repairing", "resource": found.resource, "node": bad, "volumes": runs})
    return _save_and_resync_bad_blocks(
        config, found.resource, bad, {number: places for number, (places, _) in volumes.items()}, typed
    )


def _extents_of_interrupted_repair(past: Iterable[Record], resource: str, bad: str) -> dict[int, Extents]:
    """Return the blocks of each volume that an earlier run was about to replace on `bad`. The result is empty if both
    sides were compared afterwards."""
    kinds = ("repairing", "verified")
    last = next((one for one in reversed(tuple(past)) if one["kind"] in kinds and one["resource"] == resource), None)
    if last is None or last["kind"] == "verified" or last["node"] != bad:
        return {}
    return {
        int(number): Extents.from_runs((first, count) for first, count in runs)
        for number, runs in last["volumes"].items()
    }


def _save_and_resync_bad_blocks(
    config: Config, resource: str, bad: str, volumes: dict[int, Extents], typed: Invocation
) -> VerifyOutcome:
    """Take the bad side down, save its blocks, and bring it up again: DRBD then copies the marked blocks. Then compare
    once more."""
    run_to_goal(typed, config.build_goal(Direction.DOWN, only=frozenset({bad})))
    for number, places in volumes.items():
        several = volume_numbers(config, resource, bad) != (None,)
        name = f"{resource}{f'-volume-{number}' if several else ''}-{bad}-{int(wall_clock())}.blocks"
        into = (journal_path(config).parent / "archives" / name).absolute()
        anyio.run(_save_bad_side_blocks, config, resource, number, bad, places, into)
        typed.screen.show_message(f"The blocks of {bad} are saved in {into}")
        typed.journal.write({"kind": "kept", "resource": resource, "node": bad, "place": str(into)})
    anyio.run(_make_good_side_newer, config, resource, bad, tuple(volumes))
    run_to_goal(typed, config.build_goal(Direction.UP))
    return _verify_to_the_end(config, resource, typed)


def _require_repairable_pair(config: Config, resource: str, bad: str, *, complete: bool = True) -> Pair:
    """Look at the nodes, and return both sides of the resource. Raises RefusedError if `bad` cannot be repaired from
    its peer."""
    facts = anyio.run(connect_and_look_at_nodes, config)
    pair = worst_pair(facts, config.wanted_resource_state(resource), RunLedger())
    violation = why_repair_cannot_run(pair, facts, bad, complete=complete)
    if violation is not None:
        raise RefusedError(Refused("repair-from-a-primary", f"repair {resource} on {bad}", *violation))
    return pair


async def _make_good_side_newer(config: Config, resource: str, bad: str, volumes: tuple[int, ...]) -> None:
    good = next(node for node in config.wanted_resource_state(resource).nodes if node != bad)
    async with connect_to_nodes(config) as remote:
        await begin_data_generation(remote, resource, good, volumes)


async def _save_bad_side_blocks(
    config: Config, resource: str, number: int, bad: str, blocks: Extents, into: Path
) -> None:
    """Save the blocks of a volume of the bad side, which is Down now."""
    async with connect_to_nodes(config) as remote:
        facts = await look_at_all_nodes(remote)
        good = next(node for node in config.wanted_resource_state(resource).nodes if node != bad)
        sides = {
            node: next(one for one in facts.node(node).side(resource).each if one.volume.number == number)
            for node in (bad, good)
        }
        places = {
            node: next(one for one in config.resource_placement(resource, node).volumes if one.number == number)
            for node in (bad, good)
        }
        size = (sides[good].volume.size or 0) * 1024
        request = SaveRequest(
            resource,
            places[bad].minor,
            bad,
            good,
            places[bad].disk,
            places[good].disk,
            str(sides[bad].identifiers),
            str(sides[good].identifiers),
            volume=number if number in volume_numbers(config, resource, bad) else None,
        )
        await save_differing_blocks(remote, request, blocks, size, into)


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
    lines = [
        f"{found.resource}: {compared.blocks} blocks ({compared.blocks * 4} KiB) differ. Both nodes have marked them "
        "as out of sync."
    ]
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
