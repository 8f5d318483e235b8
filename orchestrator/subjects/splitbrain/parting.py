"""Finds what each side has changed from the two trees alone, for a split whose start DRBD no longer knows. Pure.

A file that has the same inode and the same ctime on both sides was last changed while the nodes were still connected.
So they parted after the latest such ctime, and each file with a later one may be its side's own work. Unrelated disks
have no such file, and all of their files count.
"""

from __future__ import annotations

from orchestrator.subjects.splitbrain.extents import BlockRun, Extents
from orchestrator.subjects.splitbrain.file_tree import FileEntry, FileTree


def blocks_changed_since_parting(one: FileTree, other: FileTree) -> tuple[Extents, Extents]:
    """Return, for each tree, the blocks of the files that its side may have changed alone."""
    together_at = _last_common_change(one, other)
    blocks: tuple[list[BlockRun], list[BlockRun]] = [], []
    for entries in one.paired_with(other):
        for entry, found in () if _is_common(*entries) else zip(entries, blocks, strict=True):
            if entry is not None and (together_at is None or entry.ctime >= together_at):
                found.extend(entry.blocks if entry.own is None else (*entry.blocks, (entry.own, 1)))
    return Extents.from_runs(blocks[0]), Extents.from_runs(blocks[1])


def _is_common(one: FileEntry | None, other: FileEntry | None) -> bool:
    return one is not None and other is not None and one.inode == other.inode and one.has_same_stat(other)


def _last_common_change(one: FileTree, other: FileTree) -> int | None:
    """A common file from after the last difference has its time from a clock that was wrong, and does not count."""
    differing = (entry for pair in one.paired_with(other) if not _is_common(*pair) for entry in pair if entry)
    last_difference = max((entry.ctime for entry in differing), default=0)
    common = (pair[0] for pair in one.paired_with(other) if pair[0] and _is_common(*pair))
    return max((entry.ctime for entry in common if entry.ctime < last_difference), default=None)
