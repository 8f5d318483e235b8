"""Which files a split brain has changed on which side: the joining. Pure; `file_report` fetches what is joined.

The rule, measured on DRBD 8.4 with GFS2 and ext4: each side's changed blocks are looked up **only in its own tree**.
Both sides take the same free blocks for their new files, so a block of one looked up in the other's tree names innocent
files. A deleted file need not leave a changed block on the side that deleted it; that it is missing there is what
tells.
"""

from __future__ import annotations

from bisect import bisect_right
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from enum import Enum
from typing import Any

from attrs import evolve, field, frozen

from orchestrator.recovery.extents import BLOCK_BYTES, BlockRun, Extents


class FileChangeKind(Enum):
    """What became of a file. Where the word needs a side, `FileChange.node` has it."""

    CHANGED = "changed"
    CREATED = "created"  # or it was there, was changed here, and the other side deleted it: a file system does not tell
    DELETED = "deleted"
    RENAMED = "renamed"  # or its folder was; `was` is the name it still has on the other side
    BOTH = "changed on both"
    DIFFERS = "differs"  # owner, times, mode or size are not the same, and no changed block says whose doing it is
    ONLY = "only here"  # created here or deleted there: nothing of it lies in a block that could tell


@frozen
class FileEntry:
    """A name in a tree. `path`: below the mount point, "" for its root, as os.fsdecode makes it. `kind`: f, d, l, ...
    of find(1).

    `own`: the block that holds this inode and no other (GFS2), None where several share one. `blocks`: of its contents,
    in 4 KiB blocks of the DRBD device. `unwritten`: to create it changed none of them, for they are only reserved, or
    another file's, too (a copy on XFS).
    `mtime`, `ctime`: nanoseconds since the epoch. `size`: bytes.
    """

    path: str
    kind: str
    inode: int
    size: int = 0
    mtime: int = 0
    ctime: int = 0
    mode: str = ""
    owner: str = ""
    own: int | None = None
    blocks: tuple[BlockRun, ...] = ()
    unwritten: bool = False

    @property
    def is_traceable_by_blocks(self) -> bool:
        """Whether a change of it is a change of a block that is known to be its."""
        return self.own is not None or (bool(self.blocks) and not self.unwritten)

    def has_same_stat(self, other: FileEntry) -> bool:
        """The same to stat(2), but for atime and the number of links."""
        return (self.kind, self.size, self.mtime, self.ctime, self.mode, self.owner) == (
            other.kind,
            other.size,
            other.mtime,
            other.ctime,
            other.mode,
            other.owner,
        )

    def is_same_file(self, other: FileEntry) -> bool:
        """The same inode with the same contents, as far as stat(2) can tell: it may have another name."""
        return (self.inode, self.kind, self.size, self.mtime) == (other.inode, other.kind, other.size, other.mtime)


@frozen
class FileChange:
    """One name and what became of it. `node`: whose doing; "" for BOTH; for DIFFERS the side where the inode was
    touched later.

    `volume`: "VG/LV", or "" for a file system directly on the DRBD device. `was`: the name on the other side (RENAMED);
    the other side's entry is then the one of that name.
    """

    volume: str
    path: str
    change: FileChangeKind
    node: str = ""
    was: str = ""
    on_victim: FileEntry | None = None
    on_survivor: FileEntry | None = None

    @property
    def file_type(self) -> str:
        """f, d, l, ... as find(1) says it."""
        entry = self.on_victim or self.on_survivor
        return entry.kind if entry else "?"

    @property
    def is_only_moved(self) -> bool:
        """A folder above it was renamed, and nothing else: the other side has the very same, in the same blocks, below
        the old name. Not so where its own inode was touched, for nobody can tell whether an ACL was changed with the
        name."""
        one, other = self.on_victim, self.on_survivor
        return (
            self.change is FileChangeKind.RENAMED
            and one is not None
            and other is not None
            and one.has_same_stat(other)
            and one.blocks == other.blocks
            and (one.is_traceable_by_blocks or not one.size)
        )


@frozen
class FileReport:
    """What differs between the two sides, by file.

    `internals`: per node, the changed blocks that no file or folder owns: journals, allocation maps, what was freed.
    `approximate`: made from bitmaps as they are on disk, which lag behind while a node is Primary: files may be
    missing. `unmapped`: sentences: what could not be looked into, and why: files may be missing.
    `notes`: sentences: why files may be named that nobody changed.
    """

    victim: str
    survivor: str
    changes: tuple[FileChange, ...] = ()
    internals: tuple[tuple[str, int], ...] = ()
    approximate: bool = False
    unmapped: tuple[str, ...] = ()
    notes: tuple[str, ...] = ()

    def changes_of_kind(self, change: FileChangeKind, node: str = "") -> tuple[FileChange, ...]:
        """Those of one class, on one side if `node` is given."""
        return tuple(one for one in self.changes if one.change is change and node in ("", one.node))

    def changes_to_save(self) -> tuple[FileChange, ...]:
        """What of the victim's would be lost: every name that is there and is, or may be, the victim's own doing. Of
        what was only moved the names are enough, and the report has them."""
        return tuple(
            one
            for one in self.changes
            if one.on_victim is not None
            and not one.is_only_moved
            and (one.change in (FileChangeKind.BOTH, FileChangeKind.DIFFERS) or one.node == self.victim)
        )

    def bytes_to_save(self) -> int:
        """Bytes that the contents of what is to be saved may take: holes take none, and further names of a file do
        not."""
        files = {
            (one.volume, one.on_victim.inode): one.on_victim
            for one in self.changes_to_save()
            if one.on_victim and one.file_type == "f"
        }
        return sum(
            min(one.size, sum(count for _, count in one.blocks) * BLOCK_BYTES) if one.blocks else one.size
            for one in files.values()
        )

    @classmethod
    def merge_volumes(cls, reports: Mapping[str, FileReport]) -> FileReport:
        """One report of all volumes of a resource. `reports`: of each, by its name, r0/1. What is not on LVM is
        below that name."""
        found = tuple(reports.values())
        changes = tuple(
            evolve(one, volume=one.volume or name) for name, report in reports.items() for one in report.changes
        )
        internals = Counter[str]()
        for report in found:
            internals.update(dict(report.internals))
        unmapped = tuple(f"{name}: {text}" for name, report in reports.items() for text in report.unmapped)
        notes = tuple(f"{name}: {text}" for name, report in reports.items() for text in report.notes)
        return cls(
            found[0].victim,
            found[0].survivor,
            changes,
            tuple(internals.items()),
            any(one.approximate for one in found),
            unmapped,
            notes,
        )

    def as_json(self) -> dict[str, Any]:
        """For JSON. Sizes in bytes, times in nanoseconds since the epoch, internals in blocks of 4 KiB."""
        changes = [
            {
                "volume": one.volume,
                "path": one.path,
                "kind": one.file_type,
                "change": one.change.value,
                "node": one.node or None,
                "was": one.was or None,
                "victim": _stat_as_json(one.on_victim),
                "survivor": _stat_as_json(one.on_survivor),
            }
            for one in self.changes
        ]
        return {
            "victim": self.victim,
            "survivor": self.survivor,
            "approximate": self.approximate,
            "changes": changes,
            "internals": dict(self.internals),
            "unmapped": list(self.unmapped),
            "notes": list(self.notes),
        }


def _stat_as_json(entry: FileEntry | None) -> dict[str, Any] | None:
    return (
        None if entry is None else {"size": entry.size, "mtime": entry.mtime, "mode": entry.mode, "owner": entry.owner}
    )


@frozen
class NodeFileTree:
    """One side of a file system: the node, its tree, and the blocks that it has changed. `marked`: those that it may
    have written with what the other side has there, too."""

    node: str
    tree: Sequence[FileEntry]
    dirty: Extents = field(repr=False, default=Extents())
    marked: Extents = field(repr=False, default=Extents())


@frozen
class _IndexedTree:
    """A side with its tree by path and by inode, and what of it was touched."""

    node: str
    by_path: dict[str, FileEntry]
    by_inode: dict[int, FileEntry]
    data: frozenset[str]  # paths whose contents were written
    inode: frozenset[str]  # paths whose own inode block was written
    marked: Extents

    @classmethod
    def from_tree(cls, side: NodeFileTree) -> _IndexedTree:
        return cls(
            side.node,
            {one.path: one for one in side.tree},
            {one.inode: one for one in side.tree},
            frozenset(one.path for one in side.tree if has_dirty_block(one.blocks, side.dirty)),
            frozenset(
                one.path for one in side.tree if one.own is not None and has_dirty_block([(one.own, 1)], side.dirty)
            ),
            side.marked,
        )

    def was_written(self, path: str) -> bool:
        return path in self.data or path in self.inode


def classify_file_changes(
    volume: str, victim: NodeFileTree, survivor: NodeFileTree, *, exact: bool
) -> tuple[FileChange, ...]:
    """What became of every name that is not the same on both sides, sorted by path.

    `exact`: the changed blocks are all of them. If they may not be, a name of one side without one is ONLY, not
    DELETED.
    """
    ours, theirs = _IndexedTree.from_tree(victim), _IndexedTree.from_tree(survivor)
    found: list[FileChange] = []
    for path in sorted(ours.by_path.keys() | theirs.by_path.keys()):
        mine, other = ours.by_path.get(path), theirs.by_path.get(path)
        if mine is not None and other is not None:
            change = _classify_path_on_both(volume, mine, other, ours, theirs)
        elif mine is not None:
            change = _classify_path_on_one_side(volume, mine, ours, theirs, exact)
        else:
            assert other is not None  # noqa: S101 - the path came from one of the two
            change = _classify_path_on_one_side(volume, other, theirs, ours, exact)
        if change is not None:
            if change[0] is FileChangeKind.RENAMED:
                mine, other = mine or ours.by_path[change[2]], other or theirs.by_path[change[2]]
            found.append(FileChange(volume, path, change[0], change[1], change[2], mine, other))
    renamed = {(one.node, one.was) for one in found if one.change is FileChangeKind.RENAMED}
    return tuple(
        one for one in found if one.change is not FileChangeKind.DELETED or (one.node, one.path) not in renamed
    )


_Verdict = tuple[FileChangeKind, str, str]


def _classify_path_on_both(
    volume: str, mine: FileEntry, other: FileEntry, ours: _IndexedTree, theirs: _IndexedTree
) -> _Verdict | None:
    here, there = ours.was_written(mine.path), theirs.was_written(other.path)
    if here and there:
        return FileChangeKind.BOTH, "", ""
    if here or there:
        return FileChangeKind.CHANGED, ours.node if here else theirs.node, ""
    if mine.has_same_stat(other):
        return None
    return (
        FileChangeKind.DIFFERS,
        ours.node if mine.ctime > other.ctime else theirs.node if other.ctime > mine.ctime else "",
        "",
    )


def _classify_path_on_one_side(
    volume: str, entry: FileEntry, here: _IndexedTree, there: _IndexedTree, exact: bool
) -> _Verdict:
    twin = there.by_inode.get(entry.inode)
    may_be_there = (
        twin is not None and entry.own is None
    )  # renamed here or there, and changed; or its number is another file's now
    if twin is not None and not (
        entry.is_same_file(twin) and entry.path not in here.data and twin.path not in there.data
    ):
        twin = None
    if twin is not None:
        mover = _side_that_renamed(entry, twin, here, there)
        if mover is here:
            return (
                (FileChangeKind.CREATED, here.node, "")
                if twin.path in here.by_path
                else (FileChangeKind.RENAMED, here.node, twin.path)
            )
        if mover is there and not _may_have_changed_inode(entry, twin, here):
            return FileChangeKind.DELETED, there.node, ""
    if here.was_written(entry.path):
        return FileChangeKind.CREATED, here.node, ""
    if exact and entry.is_traceable_by_blocks and not may_be_there and not has_dirty_block(entry.blocks, here.marked):
        return FileChangeKind.DELETED, there.node, ""
    return FileChangeKind.ONLY, here.node, ""


def _may_have_changed_inode(entry: FileEntry, twin: FileEntry, here: _IndexedTree) -> bool:
    """Whether this side may have changed the file, too, before the other side's later change made that one look like
    the only one. Where inodes share a block, only another mode or owner shows it."""
    if entry.own is not None:
        return entry.path in here.inode
    return (entry.mode, entry.owner) != (twin.mode, twin.owner)


def _side_that_renamed(
    entry: FileEntry, twin: FileEntry, here: _IndexedTree, there: _IndexedTree
) -> _IndexedTree | None:
    """The side that renamed a file: the one whose inode was changed later, else the one that renamed the folder above.

    A rename touches the inode that is renamed (its ctime, on ext4, XFS and GFS2), but not what lies below a renamed
    folder.
    """
    while entry.is_same_file(twin):
        if (entry.path in here.inode) != (twin.path in there.inode):
            return here if entry.path in here.inode else there
        if entry.ctime != twin.ctime:
            return here if entry.ctime > twin.ctime else there
        above, below = here.by_path.get(_parent_path(entry.path)), there.by_path.get(_parent_path(twin.path))
        if above is None or below is None or above.path == below.path or not entry.path or not twin.path:
            return None
        entry, twin = above, below
    return None


def _parent_path(path: str) -> str:
    return path.rpartition("/")[0]


# -- blocks ------------------------------------------------------------------------------------------------------------


def has_dirty_block(blocks: Iterable[BlockRun], dirty: Extents) -> bool:
    """Whether any of `blocks` is in `dirty`."""
    return any(True for _ in _dirty_parts(blocks, dirty.runs))


def count_unowned_blocks(trees: Iterable[Sequence[FileEntry]], dirty: Extents) -> int:
    """How many blocks of `dirty` no file and no folder of these trees owns."""
    owned: list[BlockRun] = []
    for tree in trees:
        for entry in tree:
            own = [] if entry.own is None else [(entry.own, 1)]
            owned += _dirty_parts([*own, *entry.blocks], dirty.runs)
    return dirty.block_count - Extents.from_runs(owned).block_count


def _dirty_parts(blocks: Iterable[BlockRun], dirty: tuple[BlockRun, ...]) -> Iterator[BlockRun]:
    """Parts of `blocks` that are dirty. A few of tens of thousands of files are: looked up, not merged."""
    for first, count in blocks:
        at = max(bisect_right(dirty, (first, 1 << 62)) - 1, 0)
        while at < len(dirty) and dirty[at][0] < first + count:
            low, high = max(first, dirty[at][0]), min(first + count, sum(dirty[at]))
            if low < high:
                yield low, high - low
            at += 1
