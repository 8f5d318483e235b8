"""How full a thin pool is, and what the guard of a node does about it."""

from __future__ import annotations

from collections.abc import Sequence
from enum import Enum, IntEnum

from attrs import frozen


class WhenFull(Enum):
    """Which versions are worth stopping the clients' writes. The value stands in cluster.toml."""

    GIVE_WAY = "give-way"  # only the last one before ransomware
    STOP_WRITES = "stop-writes"  # also the protected ones
    DELETE_VERSIONS = "delete-versions"  # none


MIB = 1 << 20
DAY_SECONDS = 86400
STOPPING_SECONDS = 10
"""A node has to log in to the other one to stop its clients, and both are busy."""
HURRIED_PERCENT = 80
"""The speed counts only in a fuller pool, so that an empty volume can be filled at any speed."""


class PoolLevel(IntEnum):
    """How short of room a pool is. A higher value is worse."""

    ENOUGH = 0
    LOW = 1  # versions that are not protected are deleted
    SHORT = 2  # protected versions are deleted, or the clients' writes are stopped
    LAST = 3  # every version may be deleted, because a full pool takes the disk from DRBD


# fmt: off
LIMITS = {
    #           free: % of the data, but at least; % of the metadata
    PoolLevel.LOW:   (10, 96 * MIB, 30),
    PoolLevel.SHORT: (5,  64 * MIB, 20),
    PoolLevel.LAST:  (1,  16 * MIB, 10),
}
# fmt: on


def least_free_bytes(room: PoolLevel, pool_bytes: int) -> int:
    """Return the free data space below which a pool of this size reaches the level `room`."""
    percent, least, _ = LIMITS[room]
    return max(pool_bytes * percent // 100, least)


@frozen
class PoolUse:
    """What the kernel says of a thin pool. `mode`: "rw", "out_of_data_space", "ro" or "Fail"."""

    size_bytes: int
    free_bytes: int
    metadata_percent: float
    mode: str = "rw"

    @property
    def data_percent(self) -> float:
        """The used part of the data space, in percent."""
        return 100 - 100 * self.free_bytes / self.size_bytes

    @property
    def is_broken(self) -> bool:
        """Whether the pool is read-only or has failed. The kernel deletes no snapshot of such a pool."""
        return self.mode in ("ro", "Fail")

    def bytes_above(self, room: PoolLevel) -> int:
        """How much can be written before the data reaches that room. Negative beyond it."""
        return self.free_bytes - least_free_bytes(room, self.size_bytes)

    def room(self, unwritten_bytes: int = 0) -> PoolLevel:
        """Return how short of room the pool is. `unwritten_bytes` are still in memory. They may need no new room, so
        they never make the result LAST."""
        reached = (
            room
            for room, (_, _, metadata) in LIMITS.items()
            if self.bytes_above(room) < (0 if room is PoolLevel.LAST else unwritten_bytes)
            or 100 - self.metadata_percent < metadata
        )
        return max(reached, default=PoolLevel.ENOUGH)

    def room_for_guard(self, unwritten_bytes: int, bytes_per_second: float = 0.0) -> PoolLevel:
        """Return the level of room that the guard acts on. A small pool that fills fast is short of room sooner,
        because stopping the clients takes time.

        A broken pool must not stop the clients, whom the other node's disk serves."""
        if self.is_broken:
            return PoolLevel.ENOUGH
        is_late = self.bytes_above(PoolLevel.LAST) < unwritten_bytes + bytes_per_second * STOPPING_SECONDS
        is_hurried = is_late and self.data_percent > HURRIED_PERCENT
        return max(self.room(unwritten_bytes), PoolLevel.SHORT if is_hurried else PoolLevel.ENOUGH)

    def __str__(self) -> str:
        if self.mode == "Fail":
            return "has failed"
        used = f"has used {self.data_percent:.0f} % of its room and {self.metadata_percent:.0f} % of its metadata"
        return f"{used}, and is read-only" if self.mode == "ro" else used


def parse_pool_status(sectors: int, status: str) -> PoolUse:
    """Parse `status`, which is what the device mapper says of a thin-pool target after its type. Raises ValueError."""
    words = status.split()
    if words[:1] in (["Fail"], ["Error"]):
        return PoolUse(sectors * 512, 0, 100.0, "Fail")
    _, metadata, data, _, mode, *_ = words
    (used_blocks, blocks), (used_chunks, chunks) = (map(int, one.split("/")) for one in (metadata, data))
    if min(sectors, blocks, chunks) <= 0:
        raise ValueError(f"a pool without a size: {status}")
    return PoolUse(sectors * 512, sectors * 512 * (chunks - used_chunks) // chunks, 100 * used_blocks / blocks, mode)


@frozen
class Snapshots:
    """What takes room in a pool. `kept`: the last versions before ransomware. `in_use`: by a restore. `expired`: they
    only wait for a quiet moment. `backup_at`: when a running backup has taken its snapshot. `marked`: the last
    versions before mass changes. `is_freeing`: a deleted snapshot is no longer listed, but still gives its room back."""

    versions: Sequence[int]
    kept: frozenset[int] = frozenset()
    in_use: int | None = None
    expired: frozenset[int] = frozenset()
    backup_at: int | None = None
    marked: frozenset[int] = frozenset()
    is_freeing: bool = False

    def in_order_of_loss(self) -> list[int]:
        """Return the versions in the order in which they give way. The oldest one holds the most that no other has."""
        return sorted(
            self.versions,
            key=lambda at: (at in self.kept, at == self.in_use, at in self.marked, at not in self.expired, at),
        )

    def unprotected(self, now: float, protect_days: int) -> list[int]:
        """Return those that go when room is LOW, in their order. The newest version is protected at any age. One from a
        wrong clock is not the newest."""
        newest = max((at for at in self.versions if at <= now), default=None)
        needed = {*self.kept, *self.marked, self.in_use, newest}
        old = (at for at in self.in_order_of_loss() if at in self.expired or now - at > protect_days * DAY_SECONDS)
        return [at for at in old if at not in needed]


@frozen
class GuardAction:
    """What the guard does next. `delete`: the time of the version to delete. `is_loss`: the owner has asked to be
    spared that. `ends_backup`: the backup's snapshot gives way."""

    delete: int | None = None
    is_loss: bool = False
    stop_writes: bool = False
    ends_backup: bool = False


def choose_guard_action(
    room: PoolLevel, there: Snapshots, now: float, protect_days: int, policy: WhenFull
) -> GuardAction:
    """Choose what gives way, and whether to stop writes.

    A chunk stays for as long as any snapshot has it. So a backup's snapshot takes its turn by its age, and it goes
    before writes are stopped. At LAST nothing is waited for."""
    if room is PoolLevel.ENOUGH:
        return GuardAction()
    in_order, unprotected = there.in_order_of_loss(), there.unprotected(now, protect_days)
    others = [at for at in in_order if at not in there.kept]
    if policy is WhenFull.STOP_WRITES:
        spare, stops = unprotected, room >= PoolLevel.SHORT and bool(in_order)
    elif policy is WhenFull.GIVE_WAY and there.kept:  # the others go early, so that a stop does not wait for them
        spare = [at for at in others if at != there.in_use]
        may_get_room = bool(spare) or there.backup_at is not None or there.is_freeing
        stops = room is PoolLevel.LAST or (room is PoolLevel.SHORT and not may_get_room)
    else:
        spare, stops = in_order if room >= PoolLevel.SHORT else unprotected, False
    victim = next(iter(spare or (in_order if room is PoolLevel.LAST else ())), None)
    if victim is None:
        is_backups_turn = room >= PoolLevel.SHORT or policy is WhenFull.STOP_WRITES
    else:
        is_backups_turn = room is PoolLevel.LAST or (victim not in there.expired and victim > (there.backup_at or 0))
    ends_backup = there.backup_at is not None and is_backups_turn
    if victim is None or (ends_backup and room is not PoolLevel.LAST):
        return GuardAction(stop_writes=stops, ends_backup=ends_backup)
    is_loss = victim in there.kept or (policy is not WhenFull.GIVE_WAY and victim not in unprotected)
    return GuardAction(victim, is_loss, stops, ends_backup)


def writable_bytes(use: PoolUse, there: Snapshots, now: float, protect_days: int, policy: WhenFull) -> int | None:
    """Return how much clients can write before they are stopped. None if they will not be, or if something gives way
    first, which frees an unknown amount."""
    action = choose_guard_action(PoolLevel.SHORT, there, now, protect_days, policy)
    is_known = action.stop_writes and action.delete is None and not use.is_broken
    return max(use.bytes_above(PoolLevel.SHORT), 0) if is_known else None
