"""How full a thin pool is, and what the guard of a node does about it."""

from __future__ import annotations

from collections.abc import Sequence
from enum import IntEnum

from attrs import frozen

MIB = 1 << 20
DAY_SECONDS = 86400
STOPPING_SECONDS = 10
"""A node has to log in to the other one to stop its clients, and both are busy."""
HURRIED_PERCENT = 80
"""The speed counts only in a fuller pool, so that an empty volume can be filled at any speed."""


class Room(IntEnum):
    """How short of room a pool is. A higher value is worse."""

    ENOUGH = 0
    LOW = 1  # versions that are not protected are deleted
    SHORT = 2  # the clients' writes are stopped
    LAST = 3  # every version may be deleted, because a full pool takes the disk from DRBD


# fmt: off
LIMITS = {
    #           free: % of the data, but at least; % of the metadata
    Room.LOW:   (10, 96 * MIB, 30),
    Room.SHORT: (5,  64 * MIB, 20),
    Room.LAST:  (1,  16 * MIB, 10),
}
# fmt: on


def least_free_bytes(room: Room, pool_bytes: int) -> int:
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

    def bytes_above(self, room: Room) -> int:
        """How much can be written before the data reaches that room. Negative beyond it."""
        return self.free_bytes - least_free_bytes(room, self.size_bytes)

    def room(self, unwritten_bytes: int = 0) -> Room:
        """Return how short of room the pool is. `unwritten_bytes` are still in memory. They may need no new room, so
        they never make the result LAST."""
        reached = (
            room
            for room, (_, _, metadata) in LIMITS.items()
            if self.bytes_above(room) < (0 if room is Room.LAST else unwritten_bytes)
            or 100 - self.metadata_percent < metadata
        )
        return max(reached, default=Room.ENOUGH)

    def room_for_guard(self, unwritten_bytes: int, bytes_per_second: float = 0.0) -> Room:
        """Return the level of room that the guard acts on. A small pool that fills fast is short of room sooner,
        because stopping the clients takes time.

        A broken pool must not stop the clients, whom the other node's disk serves."""
        if self.is_broken:
            return Room.ENOUGH
        is_late = self.bytes_above(Room.LAST) < unwritten_bytes + bytes_per_second * STOPPING_SECONDS
        is_hurried = is_late and self.data_percent > HURRIED_PERCENT
        return max(self.room(unwritten_bytes), Room.SHORT if is_hurried else Room.ENOUGH)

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
class GuardAction:
    """What the guard does next. `delete`: the time of the version to delete. `is_loss`: that version is protected."""

    delete: int | None = None
    is_loss: bool = False
    stop_writes: bool = False


def choose_guard_action(
    room: Room, versions: Sequence[int], now: float, protect_days: int, *, may_stop: bool, in_use: int | None = None
) -> GuardAction:
    """Choose which version to delete, and whether to stop writes. The newest version is protected at any age, and so is
    the one that a restore has `in_use`. Without `may_stop`, protected versions are deleted instead of stopping writes.

    Writes are stopped even if older versions are left, because deleting them has then not kept up with the clients."""
    if room is Room.ENOUGH or not versions:
        return GuardAction()
    oldest_first, stops = sorted(versions), may_stop and room >= Room.SHORT
    for at in [at for at in oldest_first if at <= now][:-1]:  # one from a wrong clock is not the newest
        if at != in_use and now - at > protect_days * DAY_SECONDS:
            return GuardAction(at, stop_writes=stops)
    if room is Room.LAST or (room is Room.SHORT and not may_stop):
        return GuardAction(min(oldest_first, key=lambda at: at == in_use), is_loss=True, stop_writes=stops)
    return GuardAction(stop_writes=stops)
