"""Sizes below and above a DRBD device, and how much room DRBD's metadata takes. All amounts are KiB."""

from __future__ import annotations

from attrs import frozen

MIB = 1024
FIXED_METADATA_KIB = 36
"""The superblock and the activity log."""


@frozen
class ThinPool:
    """The pool of a thin volume. `name`: VG/LV. `kib`: None if it could not be read. `free_kib`: in its group."""

    name: str
    kib: int | None
    free_kib: int


@frozen
class Room:
    """What a look saw around one volume on one node. It asks only as far as cluster.toml has a `size` or `data_on`."""

    limited: bool = False  # DRBD's option `size` keeps the device smaller than its disks
    logical_volume: str = ""  # VG/LV, if the backing disk is one and may have to be enlarged
    free_kib: int | None = None  # in the group of that volume; None for a thin volume
    data_kind: str = ""  # the file system on a backing disk that was never part of a pair
    data_kib: int | None = None  # where it ends
    physical_volume_kib: int | None = None  # of LVM, on DRBD's device
    service_volume_kib: int | None = None  # the logical volume above DRBD that a service mounts
    file_system: str = ""  # the kind of the mounted one
    file_system_kib: int | None = None
    pool: ThinPool | None = None  # of `logical_volume`


NO_ROOM_SEEN = Room()


@frozen
class ActiveVolume:
    """A shared logical volume as one kernel has it. `name`: VG/LV. `resources`: those that it stands on."""

    name: str
    kib: int
    resources: tuple[str, ...]


@frozen
class WantedSizes:
    """The sizes in cluster.toml. `disks`: the number of a volume, and the least size of its backing disks.
    `file_systems`: the sum of the GFS2s that have only volume 0 below them."""

    disks: tuple[tuple[int, int], ...] = ()
    service_volume: int = 0
    file_systems: int = 0

    def __bool__(self) -> bool:
        return bool(self.disks or self.service_volume)

    def of_disk(self, volume: int) -> int:
        """0 if cluster.toml has no size for that volume."""
        return dict(self.disks).get(volume, 0)


NO_SIZES = WantedSizes()


def internal_metadata_kib(disk_kib: int, peers: int) -> int:
    """What DRBD keeps for itself at the end of a disk. Each peer has a bitmap with one bit for 4 KiB."""
    return disk_kib % 4 + FIXED_METADATA_KIB + -(-disk_kib * peers // (32768 * 4)) * 4


def disk_kib_for_data(data_kib: int, peers: int) -> int:
    """The size, in whole MiB, of a disk that has room for so much data and for the metadata."""
    size = -(-data_kib // MIB) * MIB
    while size - internal_metadata_kib(size, peers) < data_kib:
        size += MIB
    return size


def unused_disk_kib(disk_kib: int, device_kib: int) -> int:
    """By how much the device could grow on that disk; 0 if the metadata for DRBD's most peers could explain the
    rest."""
    rest = disk_kib - device_kib
    return rest if rest > MIB + disk_kib // 1000 else 0


def leaves_room(used_kib: int | None, device_kib: int | None) -> bool:
    """True if a file system or a physical volume is smaller than its device by more than it leaves unused anyway. ext4
    drops a last group of blocks that is too small for its own tables."""
    return used_kib is not None and device_kib is not None and device_kib - used_kib > 8 * MIB + device_kib // 2**20
