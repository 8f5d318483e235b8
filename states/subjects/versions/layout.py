"""The size of a new thin pool, and whether a thick volume can be put into one."""

from __future__ import annotations

from collections.abc import Collection, Iterable

from attrs import frozen

from states.model.size_format import format_size
from states.subjects.versions.room import PoolLevel, least_free_bytes

EXTENT_KIB = 4096
LEAST_DISK_KIB = 1 << 20
"""On a smaller disk, a fifth is hardly more than what the guard keeps free."""
CHUNK_KIB = 256
"""A flush that follows a write to a new chunk takes three flushes. A small file moves the journal on by 70 KiB, so
smaller chunks cost that for each file. Larger ones make versions take more room."""
SMALL_POOL_KIB, SMALL_POOLS_CHUNK_KIB = 2 << 20, 64
"""In a small pool, a few scattered writes to larger chunks would use up what the guard keeps free."""
METADATA_BYTES_PER_CHUNK = 256
"""A volume needs up to 32. The versions share most of theirs."""
LEAST_METADATA_KIB, MOST_METADATA_KIB = 8 << 10, 15 << 20
FIRST_CONVERTING_LVM = (2, 3, 22)


@frozen
class PoolLayout:
    """The sizes of a thin pool. LVM takes `metadata_kib` twice, because it keeps a spare for repairs."""

    data_kib: int
    metadata_kib: int
    chunk_kib: int


def holds_versions(pool_kib: int, volume_kib: int) -> bool:
    """Whether a pool is large enough for versions. Even a fully written volume has to leave more room than the guard
    keeps free."""
    return (pool_kib - volume_kib) * 1024 > least_free_bytes(PoolLevel.LOW, pool_kib * 1024)


def pool_layout(room_kib: int, present: PoolLayout | None = None) -> PoolLayout:
    """Return the layout of a pool that fits into `room_kib`. Its chunks are larger only if the metadata needs that,
    because the first write to a chunk copies all of it. A hundredth of the room stays free, so that a pool that has run
    full can be extended. `present`: the pool that grows, and keeps its chunks."""
    chunk = SMALL_POOLS_CHUNK_KIB if room_kib < SMALL_POOL_KIB else CHUNK_KIB
    while (needed := room_kib // chunk * METADATA_BYTES_PER_CHUNK // 1024) > MOST_METADATA_KIB:
        chunk *= 2
    if present is not None:
        chunk = present.chunk_kib
        needed = max(min(room_kib // chunk * METADATA_BYTES_PER_CHUNK // 1024, MOST_METADATA_KIB), present.metadata_kib)
    metadata = -(-max(needed, LEAST_METADATA_KIB) // EXTENT_KIB) * EXTENT_KIB
    data = room_kib - max(room_kib // 100, 3 * EXTENT_KIB) - 2 * metadata
    return PoolLayout(max(data, 0) // EXTENT_KIB * EXTENT_KIB, metadata, chunk)


@frozen
class BackingVolume:
    """The disk below DRBD on one node. `name`: "GROUP/VOLUME", or "" if it is no logical volume. `pool`: "" for a thick
    one. `free_kib`: in its group."""

    node: str
    disk: str
    name: str = ""
    kib: int = 0
    free_kib: int = 0
    pool: str = ""
    pool_kib: int = 0
    lvm: tuple[int, ...] = ()
    has_thin_tools: bool = False

    @property
    def is_ready(self) -> bool:
        """Whether the volume can have versions without a change."""
        return bool(self.pool) and holds_versions(self.pool_kib, self.kib)

    @property
    def wanted_pool(self) -> PoolLayout:
        """The pool that this volume should get. It takes the group's free room, up to about 2.5 times the volume's
        size. That holds the volume twice, so no version ever stops a write."""
        return pool_layout(min((self.pool_kib or self.kib) + self.free_kib, self.kib * 5 // 2 + LEAST_DISK_KIB // 4))


def why_not_convertible(volume: BackingVolume) -> tuple[str, str] | None:
    """Return why `wanted_pool` cannot be made, and what to do about it. None if it can be made."""
    node, group = volume.node, volume.name.partition("/")[0]
    if not volume.name:
        return (
            f"{volume.disk} on {node} is no logical volume",
            "replace the disks, one after the other, by volumes of LVM",
        )
    if not volume.pool and volume.lvm < FIRST_CONVERTING_LVM:
        return f"the LVM of {node} is older than 2.03.22, and cannot make a volume thin", f"upgrade {node}"
    if not volume.has_thin_tools:
        return f"{node} has no thin_check", f"on {node}, install LVM's tools for thin pools"
    if not holds_versions(volume.wanted_pool.data_kib, volume.kib):
        needed = volume.kib + max(volume.kib // 4, LEAST_DISK_KIB // 5) - (volume.pool_kib or volume.kib)
        seen = f"the group {group} on {node} has {format_size(volume.free_kib)} free, and needs {format_size(needed)}"
        return seen, f"on {node}, add a disk to {group} with vgextend"
    return None


def conversion_order(volumes: Iterable[BackingVolume], primaries: Collection[str]) -> list[BackingVolume]:
    """Return the volumes that are not ready, in the order of their conversion. A standby comes first, so that clients
    are moved only once."""
    return sorted((one for one in volumes if not one.is_ready), key=lambda one: one.node in primaries)


def describe_conversion(volume: BackingVolume) -> str:
    """Describe in one sentence what the conversion does to this volume."""
    size = format_size(volume.wanted_pool.data_kib)
    if volume.pool:
        return f"The pool {volume.pool} on {volume.node} is extended to {size}."
    return f"{volume.node} is stopped, and its volume {volume.name} is put into a thin pool of {size}."
