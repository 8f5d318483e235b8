"""Which files differ between the two sides of a split brain, fetched from the nodes.

Nothing here changes a DRBD device, a disk or a mounted file system. On a node it makes a read-only view of the backing
disk (loop device, device-mapper devices, mounts below /run; every name begins with `orchestrate-view-RESOURCE`), and
takes it down.
"""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from functools import partial

import anyio
from anyio import to_thread
from attrs import evolve, frozen

from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.node_call import run_program
from orchestrator.remote_command import CommandEffect
from orchestrator.subjects.splitbrain.dump_md import DumpError, parse_metadata_dump
from orchestrator.subjects.splitbrain.extents import BLOCK_BYTES, BlockRun, Extents
from orchestrator.subjects.splitbrain.file_changes import (
    FileChange,
    FileReport,
    NodeFileTree,
    classify_file_changes,
    count_unowned_blocks,
    owned_blocks,
)
from orchestrator.subjects.splitbrain.file_tree import FileEntry, FileTree
from orchestrator.subjects.splitbrain.file_tree_parser import TreeError, gunzip
from orchestrator.subjects.splitbrain.node_commands_for_saving import DUMP_SECONDS
from orchestrator.subjects.splitbrain.node_disk import (
    DIGEST_BATCH_BLOCKS,
    SHORT_STALL_SECONDS,
    STALL_SECONDS,
    CannotInspectError,
    InspectionRequest,
    NodeDisk,
    run_concurrently,
)
from orchestrator.subjects.splitbrain.save_request import VictimAndSurvivor, volume_numbers
from orchestrator.text.sanitize import decode_and_sanitize
from orchestrator.transport import CommandExited
from states.model.size_format import format_size

# Finds what each side has changed from the two trees alone, for a split whose start DRBD no longer knows. Pure.
#
# A file that has the same inode and the same ctime on both sides was last changed while the nodes were still
# connected. So they parted after the latest such ctime, and each file with a later one may be its side's own work.
# Unrelated disks have no such file, and all of their files count.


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


COARSE_COMPARE_BLOCKS = 64
"""Blocks that are compared as one at first."""
MOST_NAMED_OWNERS, NAMES_SECONDS = 1000, 10.0
MANY_BLOCKS = 1 << 18
"""1 GiB. Above it, only blocks of files are compared, because `fstrim` marks all free space. A list that is only shown
compares no more than this."""


async def exact_file_report(
    remote: NodeScriptRunner,
    request: InspectionRequest,
    victim_extents: Extents,
    survivor_extents: Extents,
    *,
    is_counted: bool = True,
) -> FileReport:
    """Report the files that differ, from each side's complete bitmap. The victim's DRBD is down or a Secondary with
    nothing mounted; the survivor may be mounted and in use (its bitmap was written under a frozen file system).

    Only blocks that really differ count: a journal's replay and a crash mark thousands that nobody changed. What cannot
    be looked into (no file system known, a tree that hangs) is said in `unmapped`, never raised. Raises StepFailedError
    where a node cannot be reached, or a view cannot be taken down.

    Unless `is_counted`, the bitmaps may lack changes, and the two trees tell the rest.
    """
    async with open_both_disks(remote, request) as (victim, survivor):
        marked = victim_extents, survivor_extents
        return await _compare_both_sides(victim, survivor, marked, exact=True, is_counted=is_counted)


async def approximate_file_report(
    remote: NodeScriptRunner, request: InspectionRequest, *, is_counted: bool = True
) -> FileReport:
    """Report the files that differ, before anything is stopped. Both sides may be mounted and in use, and nothing is
    frozen or flushed.

    The bitmaps are read as they are on disk, which on 8.4 is how they were when the link was lost: files may be
    missing, and the report's `approximate` says so. A tree that hangs is said in `unmapped`. Raises as
    `exact_file_report`. Of a resource with several volumes all are looked into, unless the request names one.
    """
    volumes = volume_numbers(remote.config, request.resource, request.victim)
    if request.volume is None and volumes != (None,):
        parts = [VictimAndSurvivor(request.resource, request.victim, request.survivor, volume) for volume in volumes]
        return FileReport.merge_volumes(
            {part.volume_name: await approximate_file_report(remote, part, is_counted=is_counted) for part in parts}
        )
    async with open_both_disks(remote, request, SHORT_STALL_SECONDS) as (victim, survivor):
        bitmaps = {}
        for site, peer in ((victim, survivor), (survivor, victim)):
            bitmaps[site.node] = await _read_on_disk_bitmap(
                site, remote.config.drbd_node_id(request.resource, peer.node)
            )
        marked = bitmaps[victim.node], bitmaps[survivor.node]
        return await _compare_both_sides(victim, survivor, marked, exact=False, is_counted=is_counted)


async def remove_inspection_mounts(remote: NodeScriptRunner, request: InspectionRequest) -> None:
    """Remove the views that an interrupted run may have left on either node. Call this before the victim is connected.
    It is harmless if nothing was left. Raises StepFailedError."""
    await run_concurrently(
        *(NodeDisk.from_request(remote, request, node).remove_views for node in (request.victim, request.survivor))
    )


@asynccontextmanager
async def open_both_disks(
    remote: NodeScriptRunner, request: InspectionRequest, patience: int = STALL_SECONDS
) -> AsyncIterator[tuple[NodeDisk, NodeDisk]]:
    """Open the disks of the victim and the survivor, list their files, and yield both. Their views are removed on the
    way out, also after a cancellation."""
    both = tuple(NodeDisk.from_request(remote, request, node, patience) for node in (request.victim, request.survivor))

    async def open_and_walk(site: NodeDisk) -> None:
        await site.find_mounts_or_make_view()
        await site.read_file_trees()

    try:
        await run_concurrently(*(partial(open_and_walk, site) for site in both))
        yield both[0], both[1]
    finally:
        with anyio.CancelScope(shield=True):
            await run_concurrently(*(site.remove_views for site in both))


async def _read_on_disk_bitmap(site: NodeDisk, peer: int) -> Extents:
    """Read the bitmap from the disk while DRBD runs. On a Primary, that bitmap lags behind. `peer`: the other side's
    node-id."""
    try:
        said = gunzip(await site.pull_large_output(("bitmap_on_disk", site.volume_name), DUMP_SECONDS))
        return (await to_thread.run_sync(parse_metadata_dump, decode_and_sanitize(said), peer)).extents
    except (CannotInspectError, DumpError, TreeError) as why:
        site.unmapped.append(f"the bitmap of {site.node} cannot be read: {why}")
        return Extents()


async def _compare_both_sides(
    victim: NodeDisk, survivor: NodeDisk, marked: tuple[Extents, Extents], *, exact: bool, is_counted: bool
) -> FileReport:
    notes = [*victim.notes, *survivor.notes]
    mine, theirs = marked
    for volume in () if is_counted else victim.trees.keys() & survivor.trees.keys():
        own, other = await to_thread.run_sync(
            blocks_changed_since_parting, victim.trees[volume], survivor.trees[volume]
        )
        mine, theirs = mine | own, theirs | other
    try:
        contents = await _BlockComparison.from_both_nodes(victim, survivor, mine | theirs, exact=exact)
        dirty = contents.blocks_changed_by(victim, mine), contents.blocks_changed_by(survivor, theirs)
    except CannotInspectError as why:
        notes.append(
            f"the contents of the two disks could not be compared, and a bitmap marks more than what was changed: {why}"
        )
        dirty = mine, theirs
    # takes seconds where there are many files, and the lease has to be renewed
    report = await to_thread.run_sync(
        partial(_build_file_report, victim, survivor, dirty, (mine, theirs), tuple(notes), exact=exact)
    )
    return report if is_counted else report.without_claims_of_both()


async def with_user_names(remote: NodeScriptRunner, report: FileReport) -> FileReport:
    """Add the names of the files' owners, as far as one of the two nodes knows them."""
    entries = (entry for one in report.changes for entry in (one.on_victim, one.on_survivor) if entry is not None)
    uids = list(dict.fromkeys(entry.uid for entry in entries))[:MOST_NAMED_OWNERS]
    names: dict[str, str] = {}
    for node in (report.victim, report.survivor) if uids else ():
        argv = "getent", "passwd", *uids
        outcome = await run_program(remote.transport, node, argv, effect=CommandEffect.READ, limit=NAMES_SECONDS)
        lines = decode_and_sanitize(outcome.stdout).splitlines() if isinstance(outcome, CommandExited) else []
        names |= {fields[2]: fields[0] for line in lines if len(fields := line.split(":")) > 2}
    return evolve(report, user_names=names)


def _build_file_report(
    victim: NodeDisk,
    survivor: NodeDisk,
    dirty: tuple[Extents, Extents],
    marked: tuple[Extents, Extents],
    notes: tuple[str, ...],
    *,
    exact: bool,
) -> FileReport:
    unmapped = [*victim.unmapped, *survivor.unmapped]
    changes: list[FileChange] = []
    for volume in sorted(victim.trees.keys() | survivor.trees.keys()):
        if volume in victim.trees and volume in survivor.trees:
            one, other = (
                NodeFileTree(site.node, site.trees[volume], *blocks)
                for site, *blocks in zip((victim, survivor), dirty, marked, strict=True)
            )
            changes += classify_file_changes(volume, one, other, exact=exact)
        else:
            seen = victim if volume in victim.trees else survivor
            unmapped.append(f"{volume or 'the file system'} could be looked into only on {seen.node}")
    internals = tuple(
        (site.node, count_unowned_blocks(site.trees.values(), blocks))
        for site, blocks in zip((victim, survivor), dirty, strict=True)
    )
    written = dirty[0] | dirty[1] | marked[0] | marked[1]
    return FileReport(victim.node, survivor.node, tuple(changes), internals, not exact, tuple(unmapped), notes, written)


@frozen
class _BlockComparison:
    """The result of comparing the contents of blocks. `differ`: the blocks whose contents differ between the sides.
    `replayed`: for a node with a view, the blocks that its journal's replay has put in place. The node wrote them, and
    no bitmap has them. `unseen`: the blocks that were not read."""

    differ: Extents
    replayed: dict[str, Extents]
    unseen: Extents

    @classmethod
    async def from_both_nodes(
        cls, victim: NodeDisk, survivor: NodeDisk, marked: Extents, *, exact: bool
    ) -> _BlockComparison:
        """Compare the marked blocks of both sides. Raises CannotInspectError if a side cannot read them, or if they are
        too many for a report that is not exact."""
        unseen = Extents.from_runs([(0, max(victim.hidden, survivor.hidden) // BLOCK_BYTES)])
        if marked.block_count > MANY_BLOCKS:
            owned = await to_thread.run_sync(owned_blocks, [*victim.trees.values(), *survivor.trees.values()], marked)
            if not exact and owned.block_count > MANY_BLOCKS:
                raise CannotInspectError(f"only the recovery takes the time to read {format_size(owned.size_kib)}")
            unseen |= marked - owned
        left, right = ((site, "all" if site.viewed else "disk") for site in (victim, survivor))
        inodes = await to_thread.run_sync(_differing_inode_blocks, victim, survivor)
        differ = await _find_differing_blocks(left, right, (marked | inodes) - unseen)
        replayed: dict[str, Extents] = {}

        async def find_replayed(site: NodeDisk) -> None:
            replayed[site.node] = await _find_differing_blocks((site, "all"), (site, "disk"), differ)

        await run_concurrently(*(partial(find_replayed, site) for site in (victim, survivor) if site.viewed))
        return cls(differ, replayed, unseen)

    def blocks_changed_by(self, site: NodeDisk, marked: Extents) -> Extents:
        """Return the blocks that this side has changed: those that are marked or replayed and differ from the other
        side, and those that are marked and were not read."""
        return ((marked | self.replayed.get(site.node, Extents())) & self.differ) | (marked & self.unseen)


async def _find_differing_blocks(left: tuple[NodeDisk, str], right: tuple[NodeDisk, str], blocks: Extents) -> Extents:
    """Return the blocks that differ between `left` and `right`. Pieces of many blocks are compared first, because most
    blocks are the same."""
    for unit in (COARSE_COMPARE_BLOCKS, 1):
        found: list[BlockRun] = []
        for some in blocks.in_portions(DIGEST_BATCH_BLOCKS):
            found += blocks_with_other_digest(some, unit, *await _fetch_both_digests(left, right, some, unit)).runs
        blocks = Extents.from_sorted_runs(found)
    return blocks


async def _fetch_both_digests(
    left: tuple[NodeDisk, str], right: tuple[NodeDisk, str], blocks: Extents, unit: int
) -> tuple[list[bytes], list[bytes]]:
    """Digests of the same blocks on both sides. Two nodes are asked at once; one node is asked for one side after the
    other."""
    if left[0] is right[0]:
        return await left[0].block_digests(left[1], blocks, unit), await right[0].block_digests(right[1], blocks, unit)
    answers: dict[str, list[bytes]] = {}

    async def fetch_digests(site: NodeDisk, part: str) -> None:
        answers[site.node] = await site.block_digests(part, blocks, unit)

    await run_concurrently(partial(fetch_digests, *left), partial(fetch_digests, *right))
    return answers[left[0].node], answers[right[0].node]


def blocks_with_other_digest(blocks: Extents, unit: int, one: list[bytes], other: list[bytes]) -> Extents:
    """Return the blocks whose piece of `unit` blocks has different digests in the two lists. Pure."""
    numbers = (block for first, count in blocks.runs for block in range(first, first + count))
    return Extents.from_runs((block, 1) for at, block in enumerate(numbers) if one[at // unit] != other[at // unit])


def _differing_inode_blocks(victim: NodeDisk, survivor: NodeDisk) -> Extents:
    """Return the inode blocks of the names that differ between the sides, on GFS2 only. They are needed because no
    bitmap has a change that is only in a journal."""
    found = []
    for volume in victim.trees.keys() & survivor.trees.keys():
        if victim.mounted[volume].kind != "gfs2":  # elsewhere inodes share their blocks
            continue
        for one, other in victim.trees[volume].paired_with(survivor.trees[volume]):
            if one is None or other is None or not one.has_same_stat(other):
                found += [(entry.own, 1) for entry in (one, other) if entry is not None and entry.own is not None]
    return Extents.from_runs(found)
