"""How full a mounted file system is."""

from __future__ import annotations

from attrs import field, frozen

NEARLY_FULL_PERCENT, FULL_PERCENT = 90, 100
"""Neither is a reason to move, because the other node has the same file system."""
ROOM_STEP_PERCENT = 5
"""A supervisor reads the room again whenever it passes a multiple of this. Both limits above have to be multiples."""
RELIEVED_PERCENT = 88
"""Below which a supervisor clears its warning. Temporary files would otherwise raise and clear it all day."""
UNUSABLE_ON_GFS2_KIB = 4096
"""A GFS2 that refuses every write was seen to show 3 MiB as free."""


@frozen
class Fullness:
    """How full a file system is. `used_percent`: of its blocks or its inodes, whichever is more; 100 only if no user
    can write any more. `free_kib`: the space that users can still use. It changes with every write, so comparisons
    ignore it."""

    used_percent: int
    free_kib: int = field(eq=False)
    size_kib: int

    @property
    def is_low(self) -> bool:
        """Whether the file system is nearly full, or full."""
        return self.used_percent >= NEARLY_FULL_PERCENT

    @property
    def is_full(self) -> bool:
        """Whether the file system is so full that no user can write."""
        return self.used_percent >= FULL_PERCENT

    @property
    def lacks_inodes(self) -> bool:
        """Whether the file system is low on inodes: it is nearly full, although far more blocks are free than would
        explain that."""
        return self.is_low and 100 * self.free_kib > 2 * (100 - NEARLY_FULL_PERCENT) * self.size_kib
