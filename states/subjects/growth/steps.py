"""The room on a resource's disks: kinds of steps, table and state. A volume grows from its disks up to its file system.
A disk that has data gets its metadata, or is wiped.

Whatever lies below the first state that a volume has is done already, so a run that was killed goes on there.
"""

from __future__ import annotations

from collections.abc import Iterator
from enum import Enum
from functools import partial
from typing import Any

from attrs import frozen

from states.model.facts import ClusterFacts
from states.model.fast_evolve import evolve
from states.model.goal import WantedResource
from states.model.resource_on_node import ResourceOnNode
from states.model.size_format import format_size
from states.model.sizes import internal_metadata_kib, leaves_room, unused_disk_kib
from states.model.state_enums import (
    Role,
    TransitionTrigger,
)
from states.model.state_table import OnNodes, Row
from states.model.step_definition import DISK, DRBD, ONE, RESOURCE, Purpose, StepKind
from states.model.step_effects import PlannedStep, after_create_metadata
from states.model.step_kinds import NamedDisk


@frozen
class NewSize:
    """The size that a logical volume is to have."""

    kib: int


def _after_enlarging(planned: PlannedStep) -> ClusterFacts:
    return planned.with_sides(lambda side: side.changed(backing_size=planned.step.arguments(NewSize).kib))


def _after_resize(planned: PlannedStep) -> ClusterFacts:
    volumes = sides_of_each_volume(planned.facts, planned.wanted)
    sides = next(one for one in volumes if planned.step.volume in (None, one[0].volume.number))
    disk_kib = min(side.volume.backing_size or 0 for side in sides)
    size = disk_kib - internal_metadata_kib(disk_kib, len(sides) - 1)
    return planned.with_sides(lambda side: side.changed(size=size), *planned.wanted.nodes)


def _with_room(side: ResourceOnNode, **sizes: Any) -> ResourceOnNode:
    return side.changed(room=evolve(side.volume.room, **sizes))


WIPE = StepKind("wipe", 120, ONE, destructive=True, manager_only=True, rules=("wipe-unused-only",), takes=NamedDisk)
MAKE_ROOM = StepKind(
    "make-room",
    120,
    ONE,
    destructive=True,
    manager_only=True,
    works_on=DISK,
    rules=("same-sector-size", "metadata-behind-data", "dual-primary-gate"),
    takes=NewSize,
    effect=_after_enlarging,
)
ADD_METADATA = StepKind(
    "add-metadata",
    300,
    ONE,
    destructive=True,
    manager_only=True,
    works_on=DISK,
    rules=("same-sector-size", "metadata-behind-data", "dual-primary-gate"),
    pair_effect=after_create_metadata,
    keeps_data=True,
)
ENLARGE_DISK = StepKind(
    "enlarge-disk",
    120,
    ONE,
    destructive=True,
    manager_only=True,
    rules=("room-on-every-disk", "grow-with-one-primary"),
    takes=NewSize,
    effect=_after_enlarging,
    purpose=Purpose.GROW,
)
RESIZE = StepKind(
    "resize",
    300,
    ONE,
    RESOURCE,
    destructive=True,
    manager_only=True,
    works_on=DISK,
    rules=("room-on-every-disk", "grow-with-one-primary"),
    effect=_after_resize,
    purpose=Purpose.GROW,
)
GROW_GROUP = StepKind(
    "grow-volume-group",
    120,
    ONE,
    RESOURCE,
    destructive=True,
    manager_only=True,
    effect=lambda planned: planned.with_sides(
        lambda side: _with_room(side, physical_volume_kib=side.volume.size), *planned.wanted.nodes
    ),
    purpose=Purpose.GROW,
)
EXTEND_VOLUME = StepKind(
    "extend-volume",
    120,
    ONE,
    RESOURCE,
    destructive=True,
    manager_only=True,
    takes=NewSize,
    effect=lambda planned: planned.with_sides(
        partial(_with_room, service_volume_kib=planned.step.arguments(NewSize).kib)
    ),
    purpose=Purpose.GROW,
)
GROW_FILE_SYSTEM = StepKind(
    "grow-file-system",
    300,
    ONE,
    RESOURCE,
    destructive=True,
    manager_only=True,
    works_on=DRBD,
    effect=lambda planned: planned.with_sides(
        lambda side: _with_room(side, file_system_kib=side.volume.room.service_volume_kib or side.volume.size)
    ),
    purpose=Purpose.GROW,
)


class Size(Enum):
    """The size state of a volume, named after its lowest part that is too small."""

    OLD_DATA = "OldData"
    DATA_FILLS_DISK = "DataFillsDisk"
    DATA_WITH_ROOM = "DataWithRoom"
    SMALL_DISK = "SmallDisk"
    SMALL_DEVICE = "SmallDevice"
    SMALL_GROUP = "SmallGroup"
    SMALL_VOLUME = "SmallVolume"
    SMALL_FILE_SYSTEM = "SmallFileSystem"
    AS_WISHED = "AsWished"


S, US, EACH, CHOSEN = Size, TransitionTrigger.US, OnNodes.EACH, OnNodes.ONE
BASE = ("config", "module")

# fmt: off
TABLE = (
    Row("wipe",                  S.OLD_DATA,          S.AS_WISHED,         US, WIPE,             CHOSEN, because="its owner has given up what is on the disk"),
    Row("make_room",             S.DATA_FILLS_DISK,   S.DATA_WITH_ROOM,    US, MAKE_ROOM,        EACH,   layers=BASE, because="the data and DRBD's metadata need {found}"),
    Row("add_metadata",          S.DATA_WITH_ROOM,    S.AS_WISHED,         US, ADD_METADATA,     CHOSEN, layers=BASE,
        because="cluster.toml says that this node has the data, which ends before the place of the metadata"),
    Row("enlarge_disk",          S.SMALL_DISK,        S.SMALL_DEVICE,      US, ENLARGE_DISK,     EACH,   because="cluster.toml wants {found}"),
    Row("resize",                S.SMALL_DEVICE,      S.SMALL_GROUP,       US, RESIZE,           CHOSEN, because="the disks have {found} that DRBD does not use"),
    Row("grow_volume_group",     S.SMALL_GROUP,       S.SMALL_VOLUME,      US, GROW_GROUP,       CHOSEN, because="DRBD's device has room that its volume group does not use"),
    Row("extend_logical_volume", S.SMALL_VOLUME,      S.SMALL_FILE_SYSTEM, US, EXTEND_VOLUME,    CHOSEN, because="cluster.toml wants {found}"),
    Row("grow_file_system",      S.SMALL_FILE_SYSTEM, S.AS_WISHED,         US, GROW_FILE_SYSTEM, CHOSEN, because="its device has room that the {found} does not use"),
)
# fmt: on

MACHINES = {"room": TABLE}


@frozen
class Shortfall:
    """A state that one side of a volume is in. `found` fills the gap in the reason of the row that leaves it."""

    state: Size
    side: ResourceOnNode
    found: str = ""
    size: NewSize | None = None


def shortfalls(sides: tuple[ResourceOnNode, ...], wanted: WantedResource) -> Iterator[Shortfall]:
    """Each part of a volume that is smaller than cluster.toml wants."""
    serving = next((side for side in sides if side.role is Role.PRIMARY), sides[0])
    room, disk_kib, volume_kib = (
        serving.volume.room,
        wanted.sizes.of_disk(serving.volume.number),
        wanted.sizes.service_volume,
    )
    for side in sides:
        if side.volume.backing_size is not None and side.volume.backing_size < disk_kib:
            yield Shortfall(S.SMALL_DISK, side, format_size(disk_kib), NewSize(disk_kib))
    if disk_kib and unused_kib(sides):
        yield Shortfall(S.SMALL_DEVICE, serving, format_size(unused_kib(sides)))
    if disk_kib and leaves_room(room.physical_volume_kib, serving.volume.size):
        yield Shortfall(S.SMALL_GROUP, serving)
    if room.service_volume_kib is not None and room.service_volume_kib < volume_kib:
        yield Shortfall(S.SMALL_VOLUME, serving, format_size(volume_kib), NewSize(volume_kib))
    if (disk_kib or room.service_volume_kib) and leaves_room(
        room.file_system_kib, room.service_volume_kib or serving.volume.size
    ):
        yield Shortfall(S.SMALL_FILE_SYSTEM, serving, room.file_system)


def sides_of_each_volume(facts: ClusterFacts, wanted: WantedResource) -> Iterator[tuple[ResourceOnNode, ...]]:
    """For each volume that all nodes have, its side on each node."""
    sides = facts.resource_sides(wanted.name, wanted.nodes)
    for number in (one.volume.number for one in sides[0].each):
        yield tuple(side.of_volume(number) if side.has_several_volumes else side for side in sides)


def unused_kib(sides: tuple[ResourceOnNode, ...]) -> int:
    """By how much DRBD's device could grow on the disks as they are."""
    return min(
        unused_disk_kib(side.volume.backing_size, side.volume.size)
        if side.volume.backing_size and side.volume.size and side.attached and not side.volume.room.limited
        else 0
        for side in sides
    )
