"""Grows a resource to the sizes in cluster.toml while it serves. Only a command does that, because nothing can be made
smaller again."""

from __future__ import annotations

from states.machines.resource import worst_pair
from states.machines.resource_pair import Pair, are_both_identifiers_known
from states.model.facts import ClusterFacts
from states.model.goal import Decision, Goal, GoalReached, ReadySteps, RunState, Step, WantedResource, wait_for_answers
from states.model.size_format import format_size
from states.model.sizes import disk_kib_for_data, internal_metadata_kib
from states.model.state_enums import Direction, DiskContents, MetadataState, Role
from states.model.state_table import choose_row
from states.model.step_kinds import Action
from states.planning.step_safety_gate import admit_steps, step_for_side
from states.subjects.growth.steps import (
    ENLARGE_DISK,
    RESIZE,
    TABLE,
    NewSize,
    Shortfall,
    Size,
    shortfalls,
    sides_of_each_volume,
)


def add_growth_steps(run: RunState, wanted: WantedResource, answer: Decision) -> Decision:
    """The decision about a resource, with what its sizes need. DRBD's device grows before a second node becomes
    Primary."""
    if not wanted.sizes or not _may_grow(run.goal, wanted):
        return answer
    sides = run.facts.resource_sides(wanted.name, wanted.nodes)
    promotes_second = (
        isinstance(answer, ReadySteps)
        and all(step.kind is Action.PROMOTE for step in answer.steps)
        and any(side.role is Role.PRIMARY for side in sides)
    )
    if not (isinstance(answer, GoalReached) or promotes_second):
        return answer
    steps = _next_growth_steps(run.facts, wanted)
    if not steps or (promotes_second and steps[0].kind not in (ENLARGE_DISK, RESIZE)):
        return answer
    return admit_steps(run, wanted, steps)


def may_still_grow(run: RunState, wanted: WantedResource) -> bool:
    """True while this run has steps of growing before it, or cannot know that yet: sizes above DRBD are read only from
    a pair that is connected."""
    if not wanted.sizes or not _may_grow(run.goal, wanted):
        return False
    pair = worst_pair(run.facts, wanted, run.ledger)
    settled = pair.is_connected_and_in_sync and are_both_identifiers_known(pair) and not run.ledger.is_busy(wanted.name)
    return not settled or bool(_next_growth_steps(run.facts, wanted))


def _may_grow(goal: Goal, wanted: WantedResource) -> bool:
    """True for a person's `up` of all nodes."""
    return goal.direction is Direction.UP and not (
        goal.unasked or goal.only or goal.degraded or goal.consents or wanted.to
    )


def _next_growth_steps(facts: ClusterFacts, wanted: WantedResource) -> list[Step]:
    several = facts.node(wanted.nodes[0]).side(wanted.name).has_several_volumes
    found = [one for sides in sides_of_each_volume(facts, wanted) for one in shortfalls(sides, wanted)]
    return steps_from_lowest_state(found, wanted, per_volume=bool(several))


def steps_from_lowest_state(found: list[Shortfall], wanted: WantedResource, *, per_volume: bool = False) -> list[Step]:
    """The step that the table has for the lowest of these states, on each side that is in it."""
    state = min((one.state for one in found), key=list(Size).index, default=Size.AS_WISHED)
    row = choose_row(TABLE, state)
    return [
        step_for_side(
            row,
            one.side,
            wanted.for_volume(one.side.volume.number) if per_volume else wanted,
            args=one.size,
            words={"found": one.found},
        )
        for one in found
        if one.state is state and row is not None
    ]


# Prepares the disks of a new pair of which one node has data already (`data_on` in cluster.toml).
#
# Once both have metadata, the resource's own table connects them and starts the first copy from that node.


def prepare_disks(run: RunState, pair: Pair, moves: tuple[Step, ...]) -> Decision | None:
    """None if the disks need nothing. `moves`: the steps that start DRBD's own layers."""
    if not (steps := steps_to_keep_existing_data(pair)):
        return None
    # the owner needs the resource file for the `drbdadm create-md` that the refusal names
    if any(step.layer == "config" for step in moves) and needs_metadata_by_hand(pair):
        return wait_for_answers(pair.wanted.name)
    return admit_steps(run, pair.wanted, steps)


def steps_to_keep_existing_data(pair: Pair) -> list[Step]:
    """The next steps, while the disk with the data has no metadata and the other disk was never part of a pair."""
    wanted = pair.wanted
    if not wanted.data_on or wanted.volume is not None:
        return []
    data, other = sorted(pair.sides, key=lambda side: side.node != wanted.data_on)
    bare = data.volume.metadata is MetadataState.MISSING and data.volume.contents is DiskContents.DATA
    # the metadata of a disk that is in use cannot be looked for
    in_use = bool(data.volume.holders) and data.volume.metadata is not MetadataState.VALID
    unused = other.volume.metadata is MetadataState.MISSING or (
        other.identifiers is not None and other.identifiers.just_created
    )
    if not (bare or in_use) or not unused or data.attached or data.volume.metadata_on:
        return []
    data_kib, peers = data.volume.room.data_kib or 0, wanted.peer_count
    needed = disk_kib_for_data(data_kib, peers)
    full = [
        Shortfall(Size.DATA_FILLS_DISK, side, format_size(needed), NewSize(needed))
        for side in pair.sides
        if side.volume.backing_size
        and side.volume.backing_size - internal_metadata_kib(side.volume.backing_size, peers) < data_kib
    ]
    return steps_from_lowest_state(full or [Shortfall(Size.DATA_WITH_ROOM, data)], wanted)


def needs_metadata_by_hand(pair: Pair) -> bool:
    """Whether the metadata has to be made by hand, because no tool reports where the data ends, and nothing uses its
    disk."""
    return any(
        side.node == pair.wanted.data_on and side.volume.room.data_kib is None and not side.volume.holders
        for side in pair.sides
    )
