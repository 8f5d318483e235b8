"""Which files a split brain has changed on which side: the joining. Pure; `file_report` fetches what is joined.

The rule, measured on DRBD 8.4 with GFS2 and ext4: each side's changed blocks are looked up **only in its own tree**.
Both sides take the same free blocks for their new files, so a block of one looked up in the other's tree names innocent
files. A deleted file need not leave a changed block on the side that deleted it; that it is missing there is what
tells.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from enum import Enum
from typing import Any

from attrs import evolve, field, frozen

from orchestrator.subjects.splitbrain.extents import BLOCK_BYTES, SECTOR_BYTES, BlockRun, Extents
from orchestrator.subjects.splitbrain.file_tree import (
    FileEntry,
    FileTree,
    as_file_tree,
    sectors_that_may_differ,
    sectors_with_data,
)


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
    `notes`: sentences: why files may be named that nobody changed. `written`: the blocks that either side may have
    written.
    """

    victim: str
    survivor: str
    changes: tuple[FileChange, ...] = ()
    internals: tuple[tuple[str, int], ...] = ()
    approximate: bool = False
    unmapped: tuple[str, ...] = ()
    notes: tuple[str, ...] = ()
    written: Extents = field(default=Extents(), repr=False)
    user_names: Mapping[str, str] = field(factory=dict)  # by UID

    def with_victim(self, node: str) -> FileReport:
        """The same differences, if that one of the two is the victim."""
        if node == self.victim:
            return self
        changes = tuple(evolve(one, on_victim=one.on_survivor, on_survivor=one.on_victim) for one in self.changes)
        return evolve(self, victim=node, survivor=self.victim, changes=changes)

    def without_claims_of_both(self) -> FileReport:
        """If the time of the parting was only estimated, the older of two files may be from before it."""

        def by_time(one: FileChange) -> FileChange:
            if one.change is not FileChangeKind.BOTH or one.on_victim is None or one.on_survivor is None:
                return one
            later = self.victim if one.on_victim.ctime > one.on_survivor.ctime else self.survivor
            return evolve(one, change=FileChangeKind.DIFFERS, node=later)

        return evolve(self, changes=tuple(map(by_time, self.changes)))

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

    def sectors_to_save(self, change: FileChange, *, changed_parts: bool) -> Extents | None:
        """Of a large file; None for any other. `changed_parts`: leave out what the survivor's file has, too."""
        ours, theirs = (entry.layout if entry else None for entry in (change.on_victim, change.on_survivor))
        if ours is None:
            return None
        if changed_parts and theirs:
            return sectors_that_may_differ(ours, theirs, self.written)
        return sectors_with_data(ours)

    def bytes_to_save(self, *, changed_parts: bool = False) -> int:
        """Bytes that the contents of what is to be saved may take: holes take none, and further names of a file do
        not."""
        sizes: dict[tuple[str, int], int] = {}
        for one in self.changes_to_save():
            if (entry := one.on_victim) is None or entry.kind != "f":
                continue
            if (sectors := self.sectors_to_save(one, changed_parts=changed_parts)) is not None:
                size = sectors.size_bytes(entry.size, SECTOR_BYTES)
            else:
                size = min(entry.size, sum(count for _, count in entry.blocks) * BLOCK_BYTES or entry.size)
            sizes.setdefault((one.volume, entry.inode), size)
        return sum(sizes.values())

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
    tree: FileTree = field(converter=as_file_tree)
    dirty: Extents = field(repr=False, default=Extents())
    marked: Extents = field(repr=False, default=Extents())

    def wrote_contents(self, entry: FileEntry) -> bool:
        """Whether this side has changed a block of the contents of one of its entries."""
        return has_dirty_block(entry.blocks, self.dirty)

    def wrote_inode(self, entry: FileEntry) -> bool:
        """Whether it has changed the block that holds this inode alone."""
        return entry.own is not None and has_dirty_block([(entry.own, 1)], self.dirty)

    def wrote(self, entry: FileEntry) -> bool:
        """Either of the two."""
        return self.wrote_contents(entry) or self.wrote_inode(entry)


def classify_file_changes(
    volume: str, victim: NodeFileTree, survivor: NodeFileTree, *, exact: bool
) -> tuple[FileChange, ...]:
    """What became of every name that is not the same on both sides, sorted by path.

    `exact`: the changed blocks are all of them. If they may not be, a name of one side without one is ONLY, not
    DELETED.
    """
    found: list[FileChange] = []
    for mine, other in victim.tree.paired_with(survivor.tree):
        entry = mine or other
        assert entry is not None  # noqa: S101 - the path came from one of the two
        if mine is not None and other is not None:
            change = _classify_path_on_both(mine, other, victim, survivor)
        elif mine is not None:
            change = _classify_path_on_one_side(entry, victim, survivor, exact)
        else:
            change = _classify_path_on_one_side(entry, survivor, victim, exact)
        if change is not None:
            kind, node, was = change
            sides = mine, other
            if kind is FileChangeKind.RENAMED:
                sides = mine or victim.tree.at_path(was), other or survivor.tree.at_path(was)
            found.append(FileChange(volume, entry.path, kind, node, was, *sides))
    found.sort(key=lambda one: one.path)
    renamed = {(one.node, one.was) for one in found if one.change is FileChangeKind.RENAMED}
    return tuple(
        one for one in found if one.change is not FileChangeKind.DELETED or (one.node, one.path) not in renamed
    )


_Verdict = tuple[FileChangeKind, str, str]


def _classify_path_on_both(
    mine: FileEntry, other: FileEntry, ours: NodeFileTree, theirs: NodeFileTree
) -> _Verdict | None:
    here, there = ours.wrote(mine), theirs.wrote(other)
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


def _classify_path_on_one_side(entry: FileEntry, here: NodeFileTree, there: NodeFileTree, exact: bool) -> _Verdict:
    twin = there.tree.with_inode(entry.inode)
    may_be_there = (
        twin is not None and entry.own is None
    )  # renamed here or there, and changed; or its number is another file's now
    if twin is not None and not (
        entry.is_same_file(twin) and not here.wrote_contents(entry) and not there.wrote_contents(twin)
    ):
        twin = None
    if twin is not None:
        mover = _side_that_renamed(entry, twin, here, there)
        if mover is here:
            return (
                (FileChangeKind.CREATED, here.node, "")
                if here.tree.at_path(twin.path) is not None
                else (FileChangeKind.RENAMED, here.node, twin.path)
            )
        if mover is there and not _may_have_changed_inode(entry, twin, here):
            return FileChangeKind.DELETED, there.node, ""
    if here.wrote(entry):
        return FileChangeKind.CREATED, here.node, ""
    if exact and entry.is_traceable_by_blocks and not may_be_there and not has_dirty_block(entry.blocks, here.marked):
        return FileChangeKind.DELETED, there.node, ""
    return FileChangeKind.ONLY, here.node, ""


def _may_have_changed_inode(entry: FileEntry, twin: FileEntry, here: NodeFileTree) -> bool:
    """Whether this side may have changed the file, too, before the other side's later change made that one look like
    the only one. Where inodes share a block, only another mode or owner shows it."""
    if entry.own is not None:
        return here.wrote_inode(entry)
    return (entry.mode, entry.owner) != (twin.mode, twin.owner)


def _side_that_renamed(
    entry: FileEntry, twin: FileEntry, here: NodeFileTree, there: NodeFileTree
) -> NodeFileTree | None:
    """The side that renamed a file: the one whose inode was changed later, else the one that renamed the folder above.

    A rename touches the inode that is renamed (its ctime, on ext4, XFS and GFS2), but not what lies below a renamed
    folder.
    """
    while entry.is_same_file(twin):
        if here.wrote_inode(entry) != there.wrote_inode(twin):
            return here if here.wrote_inode(entry) else there
        if entry.ctime != twin.ctime:
            return here if entry.ctime > twin.ctime else there
        above, below = here.tree.at_path(_parent_path(entry.path)), there.tree.at_path(_parent_path(twin.path))
        if above is None or below is None or above.path == below.path or not entry.path or not twin.path:
            return None
        entry, twin = above, below
    return None


def _parent_path(path: str) -> str:
    return path.rpartition("/")[0]


# -- blocks ------------------------------------------------------------------------------------------------------------


def has_dirty_block(blocks: Iterable[BlockRun], dirty: Extents) -> bool:
    """Whether any of `blocks` is in `dirty`."""
    return any(True for _ in _dirty_parts(blocks, dirty))


def count_unowned_blocks(trees: Iterable[Iterable[FileEntry]], dirty: Extents) -> int:
    """How many blocks of `dirty` no file and no folder of these trees owns."""
    return dirty.block_count - owned_blocks(trees, dirty).block_count


def owned_blocks(trees: Iterable[Iterable[FileEntry]], dirty: Extents) -> Extents:
    """The blocks of `dirty` that a file or a folder of these trees owns."""
    owned: list[BlockRun] = []
    for tree in trees:
        for entry in tree:
            own = [] if entry.own is None else [(entry.own, 1)]
            owned += _dirty_parts([*own, *entry.blocks], dirty)
    return Extents.from_runs(owned)


def _dirty_parts(blocks: Iterable[BlockRun], dirty: Extents) -> Iterator[BlockRun]:
    """Parts of `blocks` that are dirty. A few of tens of thousands of files are: looked up, not merged."""
    for run in blocks:
        yield from dirty.within(run)
