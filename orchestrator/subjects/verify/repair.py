"""A verify that a person has asked for, and the repair of the blocks that differ."""

from __future__ import annotations

from collections.abc import Iterable
from pathlib import Path

import anyio

from orchestrator.errors import OrchestrateError, RefusedError
from orchestrator.node.look_at_all import look_at_all_nodes
from orchestrator.run.journal import Record
from orchestrator.subjects.splitbrain.extents import Extents
from orchestrator.subjects.splitbrain.save_differing_blocks import save_differing_blocks
from orchestrator.subjects.splitbrain.save_request import SaveRequest, volume_numbers
from orchestrator.subjects.up_down.invocation import Invocation
from orchestrator.subjects.up_down.reach import run_to_goal
from orchestrator.subjects.verify.run import VerifyOutcome, begin_data_generation, run_online_verify
from states.machines.resource import worst_pair
from states.machines.resource_pair import Pair
from states.model.goal import Refused, RunLedger
from states.model.state_enums import Direction
from states.subjects.verify.rules import why_repair_cannot_run


class VerifyLeftRunningError(OrchestrateError):
    """Ctrl-C has ended the command, but DRBD goes on with a verify that has begun."""

    code = 130


def describe_differing(found: VerifyOutcome) -> str:
    """Say how many blocks differ."""
    blocks = found.compared.blocks
    return f"{found.resource}: {blocks} blocks ({blocks * 4} KiB) differ. Both nodes have marked them as out of sync."


def verify_to_the_end(typed: Invocation, resource: str) -> VerifyOutcome:
    """Compare both copies, or follow the verify that runs."""
    try:
        return anyio.run(_run_online_verify, typed, resource)
    except KeyboardInterrupt as interrupt:
        raise VerifyLeftRunningError(
            f"interrupted\n  If the verify of {resource} has begun, DRBD goes on with it to the last block.\n"
            f"  To watch it and get its result: `orchestrate verify {resource}`"
        ) from interrupt


def verify_and_repair(typed: Invocation, resource: str, bad: str) -> VerifyOutcome:
    """Replace the blocks that differ on the node `bad`, or finish such a repair. Return the last comparison. Raises
    RefusedError, if possible before the hours of reading."""
    is_apart = not _require_repairable_pair(typed, resource, bad).is_connected
    if is_apart and (begun := _extents_of_interrupted_repair(typed.journal.past, resource, bad)):
        return _save_and_resync_bad_blocks(typed, resource, bad, begun)
    found = verify_to_the_end(typed, resource)
    if not found.compared.blocks:
        return found
    return _save_and_resync_bad_blocks(typed, resource, bad, _journal_bad_extents(typed, found, bad))


async def _run_online_verify(typed: Invocation, resource: str) -> VerifyOutcome:
    goal, wanted = typed.config.build_goal(Direction.UP), typed.config.wanted_resource_state(resource)
    with typed.screen:
        async with typed.connect() as remote:
            return await run_online_verify(
                remote, typed.journal, goal, wanted, typed.holder, typed.new_run_id(), typed.screen
            )


def _journal_bad_extents(typed: Invocation, found: VerifyOutcome, bad: str) -> dict[int, Extents]:
    """Write down which blocks of each volume differ, and return them."""
    differing = {number: one for number, one in found.volumes or ((0, found.compared),) if one.blocks}
    volumes = {number: Extents.from_runs(one.runs) for number, one in differing.items()}
    is_complete = all(volumes[number].block_count == one.blocks for number, one in differing.items())
    _require_repairable_pair(typed, found.resource, bad, complete=is_complete)
    typed.screen.show_message(describe_differing(found))
    typed.screen.show_message(
        "If this is interrupted, type the same command again before `orchestrate up`, which overwrites these blocks of "
        f"{bad}."
    )
    runs = {str(number): [list(run) for run in places.runs] for number, places in volumes.items()}
    typed.journal.write({"kind": "repairing", "resource": found.resource, "node": bad, "volumes": runs})
    return volumes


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
    typed: Invocation, resource: str, bad: str, volumes: dict[int, Extents]
) -> VerifyOutcome:
    """Take the bad side down, save its blocks, and bring it up again: DRBD then copies the marked blocks. Then compare
    once more."""
    config = typed.config
    run_to_goal(typed, config.build_goal(Direction.DOWN, only=frozenset({bad})))
    for number, places in volumes.items():
        several = volume_numbers(config, resource, bad) != (None,)
        name = f"{resource}{f'-volume-{number}' if several else ''}-{bad}-{int(typed.clock())}.blocks"
        into = (typed.journal.path.parent / "archives" / name).absolute()
        anyio.run(_save_bad_side_blocks, typed, resource, number, bad, places, into)
        typed.screen.show_message(f"The blocks of {bad} are saved in {into}")
        typed.journal.write({"kind": "kept", "resource": resource, "node": bad, "place": str(into)})
    anyio.run(_make_good_side_newer, typed, resource, bad, tuple(volumes))
    run_to_goal(typed, config.build_goal(Direction.UP))
    return verify_to_the_end(typed, resource)


def _require_repairable_pair(typed: Invocation, resource: str, bad: str, *, complete: bool = True) -> Pair:
    """Look at the nodes, and return both sides of the resource. Raises RefusedError if `bad` cannot be repaired from
    its peer."""
    facts = anyio.run(typed.look)
    pair = worst_pair(facts, typed.config.wanted_resource_state(resource), RunLedger())
    violation = why_repair_cannot_run(pair, facts, bad, complete=complete)
    if violation is not None:
        raise RefusedError(Refused("repair-from-a-primary", f"repair {resource} on {bad}", *violation))
    return pair


async def _make_good_side_newer(typed: Invocation, resource: str, bad: str, volumes: tuple[int, ...]) -> None:
    good = next(node for node in typed.config.wanted_resource_state(resource).nodes if node != bad)
    async with typed.connect() as remote:
        await begin_data_generation(remote, resource, good, volumes)


async def _save_bad_side_blocks(
    typed: Invocation, resource: str, number: int, bad: str, blocks: Extents, into: Path
) -> None:
    """Save the blocks of a volume of the bad side, which is Down now."""
    config = typed.config
    async with typed.connect() as remote:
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
