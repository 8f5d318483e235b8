"""What the disks of [prepare] still need, and how large the pair can be on them."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from attrs import frozen

from states.model.goal import Refused
from states.model.remedy import advise_edit
from states.model.size_format import format_size
from states.model.sizes import MIB
from states.subjects.disk.table import DiskWork
from states.subjects.preparation.plan import EXTENT_KIB, new_volume_kib
from states.subjects.versions.layout import PoolLayout, holds_versions, pool_layout

LEAST_CACHE_KIB = 64 * MIB
CACHE_PER_MEMORY = {512: 0.5, 4096: 4.0}
"""By the size of a sector. dm-writecache keeps 16 % of a cache's size in memory with small sectors, and 2 % with large
ones (lvmcache(7)). So it takes a twelfth of the node's memory at most."""


@frozen
class NamedDisk:
    """A disk that [prepare] names. `unfit`: why a disk that is no member of the group cannot become one."""

    path: str
    kib: int = 0
    sector_bytes: int = 0
    is_member: bool = False
    is_cache: bool = False
    has_data: bool = False
    unfit: str = ""


@frozen
class VolumeGroup:
    """The group below DRBD on one node. `free_kib`: on its disks, without that of the cache. `pool`: None for a thick
    volume. `cache_disk`: the member that was added for a cache, or "". `is_cached`: the pool writes through it."""

    node: str
    disks: tuple[NamedDisk, ...]
    wanted_cache: NamedDisk | None = None
    volume_kib: int = 0
    sector_bytes: int = 512
    free_kib: int = 0
    pool: PoolLayout | None = None
    cache_disk: str = ""
    is_cached: bool = False
    has_metadata_on_cache: bool = False
    memory_kib: int = 0

    @property
    def new_disks(self) -> tuple[NamedDisk, ...]:
        """Those that are still to be added."""
        return tuple(one for one in self.disks if not one.is_member)

    @property
    def room_kib(self) -> int:
        """What the volume or the pool has, and what it can get."""
        added = sum(one.kib - EXTENT_KIB for one in self.new_disks)
        if self.pool is None:
            return self.volume_kib + self.free_kib + added
        metadata = self.pool.metadata_kib * (1 if self.has_metadata_on_cache else 2)  # LVM keeps a spare
        return self.pool.data_kib + metadata + self.free_kib + added

    @property
    def larger_pool(self) -> PoolLayout | None:
        """The pool on all of its disks. None if it stays as it is."""
        if self.pool is None or len(self.disks) < 2:
            return None
        larger = pool_layout(self.room_kib, self.pool)
        return larger if _is_worth_growing(self.pool.data_kib, larger.data_kib) else None

    @property
    def loses_cache(self) -> bool:
        """A pool also grows without its cache, because LVM does not extend each kind of cached volume."""
        is_wanted = self.wanted_cache is not None and self.wanted_cache.is_cache
        return bool(self.cache_disk) and (not is_wanted or self.larger_pool is not None)

    @property
    def gets_cache(self) -> bool:
        """Whether a cache is to be added, or an interrupted job has left it unfinished."""
        return self.wanted_cache is not None and (not self.is_cached or self.loses_cache)

    @property
    def cache_kib(self) -> int:
        """The size of a new cache. The pool's metadata lies beside it, because each flush may write to that, too."""
        if self.wanted_cache is None or self.pool is None:
            return 0
        on_disk = self.wanted_cache.kib - (self.larger_pool or self.pool).metadata_kib - 2 * EXTENT_KIB
        in_memory = int(self.memory_kib * CACHE_PER_MEMORY.get(self.sector_bytes, CACHE_PER_MEMORY[512]))
        return min(on_disk, in_memory) // EXTENT_KIB * EXTENT_KIB


def _is_worth_growing(present_kib: int, possible_kib: int) -> bool:
    """A hundredth is left free on purpose, and disks of the same size differ a little."""
    return possible_kib > present_kib + present_kib // 25


def wanted_volume_kib(groups: Sequence[VolumeGroup], *, has_gfs2: bool) -> int:
    """Return the size that the volume below DRBD is to have on both nodes: that of a new pair on these disks. 0 if each
    node has one disk, so that its size is the owner's matter."""
    if all(len(one.disks) < 2 for one in groups):
        return 0
    has_pools = any(one.pool for one in groups)
    possible = new_volume_kib([one.room_kib for one in groups], has_gfs2=has_gfs2, has_versions=has_pools)
    present = min(one.volume_kib for one in groups)
    return possible if _is_worth_growing(present, possible) else present


def first_state(groups: Sequence[VolumeGroup]) -> DiskWork:
    """Return the first state that any node is in."""
    holds = {
        DiskWork.OLD_CACHES: any(one.loses_cache for one in groups),
        DiskWork.NEW_DISKS: any(one.new_disks for one in groups),
        DiskWork.SMALL_POOLS: any(one.larger_pool for one in groups),
        DiskWork.NO_CACHES: any(one.gets_cache for one in groups),
    }
    return next((state for state, found in holds.items() if found), DiskWork.SMALL_VOLUMES)


def refuse_disks(groups: Sequence[VolumeGroup]) -> Refused | None:
    """Refuse the whole work if any disk of any node is unfit, so that one node does not grow alone."""
    unfit = [why for group in groups for why in _reasons_against(group)]
    advice = advise_edit("name unused disks in [prepare], or empty these with `wipefs -a DISK`")
    return Refused("add-unused-only", "add disks", "; ".join(unfit), advice) if unfit else None


def _reasons_against(group: VolumeGroup) -> Iterator[str]:
    cache = group.wanted_cache
    for disk in (*group.disks, *filter(None, [cache])):
        where = f"{disk.path} on {group.node}"
        if disk.unfit:
            yield f"{where} {disk.unfit}"
        elif disk.sector_bytes != group.sector_bytes and not disk.is_member:
            yield f"{where} has sectors of {disk.sector_bytes} bytes, and the other disks of {group.sector_bytes}"
        elif disk.has_data if disk is cache else disk.is_cache:
            yield f"{where} {'is the cache' if disk.is_cache else 'has data of the pair'}"
        elif disk is cache and group.pool is None:
            yield f"{where} can only be the cache of a thin pool, which {group.node} does not have yet"
        elif disk is cache and group.gets_cache and group.cache_kib < LEAST_CACHE_KIB:
            yield f"{where} has {format_size(disk.kib)}, too little for the pool's metadata and a cache"


def pool_in_new_group(group: VolumeGroup) -> PoolLayout:
    """Return the pool that takes all of the named disks."""
    return pool_layout(sum(one.kib - EXTENT_KIB for one in group.disks))


def refuse_new_group(group: VolumeGroup, volume_kib: int) -> Refused | None:
    """Refuse to erase a group unless a new one can be made on the named disks. `volume_kib`: of the other node."""
    named = (*group.disks, *filter(None, [group.wanted_cache]))
    unfit = [f"{one.path} on {group.node} {one.unfit}" for one in named if one.unfit]
    if not unfit and not holds_versions(pool_in_new_group(group).data_kib, volume_kib):
        unfit = [f"the disks of {group.node} are too small for a pool with a volume of {format_size(volume_kib)}"]
    advice = advise_edit(f"in [prepare], name the disks that {group.node} has now. A new one has to be blank")
    return Refused("add-unused-only", f"rebuild the pool on {group.node}", "; ".join(unfit), advice) if unfit else None


def describe_work(group: VolumeGroup) -> Iterator[str]:
    """Yield a sentence for each change of one node."""
    for disk in group.new_disks:
        yield f"{group.node} gets {disk.path} with {format_size(disk.kib)}, which is overwritten."
    if group.larger_pool is not None:
        yield f"The pool on {group.node} grows to {format_size(group.larger_pool.data_kib)}."
    if group.wanted_cache is not None and group.gets_cache:
        yield f"{group.node} gets a cache of {format_size(group.cache_kib)} on {group.wanted_cache.path}."
    elif group.loses_cache:
        yield f"The cache of {group.node} is written to its disks, and removed."
