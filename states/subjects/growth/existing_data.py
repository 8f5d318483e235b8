"""Prepares the disks of a new pair of which one node has data already (`data_on` in cluster.toml).

Once both have metadata, the resource's own table connects them and starts the first copy from that node.
"""

from __future__ import annotations

from states.machines.resource_pair import Pair
from states.model.goal import Step
from states.model.size_format import format_size
from states.model.sizes import disk_kib_for_data, internal_metadata_kib
from states.model.state_enums import DiskContents, MetadataState
from states.subjects.growth.plan import steps_from_lowest_state
from states.subjects.growth.steps import NewSize, Shortfall, Size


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
