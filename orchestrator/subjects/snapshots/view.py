"""A consistent read-only view of a resource's file systems on one node, for a backup. The script on the nodes is `view.sh`.

The lease is held only until the snapshot exists, so a take-over or a `move` does not wait for a backup.
"""

from __future__ import annotations

import re
import shlex
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager
from functools import partial

import anyio
from attrs import define, evolve, frozen

from orchestrator.errors import LeaseHeldError, OrchestrateError, RefusedError, StepFailedError, failure
from orchestrator.node import look
from orchestrator.node.lease import is_holder_dead
from orchestrator.node.look_at_all import look_again
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.node_call import NodeShell, call_node, run_program
from orchestrator.remote_command import CommandEffect
from orchestrator.run.job import RunningJob
from orchestrator.run.lease_holder import hold_lease
from orchestrator.run.progress_listener import ProgressListener
from orchestrator.subjects.snapshots.freeze import FREEZE_SECONDS, WHEN_LESS_BUSY, while_frozen
from orchestrator.subjects.snapshots.freeze import SCRIPT as FREEZE_SCRIPT
from orchestrator.subjects.splitbrain.node_disk import SCRIPT as FILES_SCRIPT
from orchestrator.subjects.splitbrain.node_disk import (
    CannotInspectError,
    NodeDisk,
    lv_name_from_dm_name,
    parse_mount_list,
)
from orchestrator.subjects.splitbrain.save_request import volume_numbers
from orchestrator.tasks import background_tasks
from orchestrator.text.read_shell_scripts import read_scripts
from orchestrator.text.sanitize import decode_and_sanitize
from orchestrator.transport import CommandExited
from states.model.facts import ClusterFacts
from states.model.goal import Refused
from states.model.size_format import format_size
from states.model.state_enums import Direction
from states.rules.backup import node_for_backup, primary_nodes, refuse_backup, stayed_in_sync
from states.rules.node_reachability import refuse_unreachable_node

SCRIPT = f"{FILES_SCRIPT}\n{FREEZE_SCRIPT}\n{read_scripts('subjects/disk/snapshots.sh', 'subjects/snapshots/view.sh')}"
FIND_ABANDONED = f"{look.SCRIPT}\n{read_scripts('subjects/snapshots/look.sh')}"
PATIENCE_SECONDS, RENEW_SECONDS = 30, 5.0
"""A node removes a backup that was not renewed for the first; it is renewed after the second."""
FULL_POOL_PERCENT = 98
SNAPSHOT_SUFFIX = "_orchestrate_backup"
VOLUME_LINE = re.compile(r"\s*(\S+) +(\S+) +(\d+) +(\d+) +(?:thin +(?P<pool>\S+))?")
FOLDER = "/run/orchestrate/backup"


@define
class SnapshotDisk(NodeDisk):
    """A volume whose view shows `snapshot`, and not the disk below DRBD."""

    snapshot: str = ""
    pool: str = ""  # GROUP/POOL of a thin volume

    @property
    def volume_key(self) -> str:
        """The key of the volume's view. It differs from a recovery's key, so that neither removes the view of the
        other."""
        return f"{super().volume_key}@backup"

    @property
    def backing_disk(self) -> str:
        """The snapshot, which the view shows in place of the disk."""
        return self.snapshot


@define
class BackupNode:
    """One node's part of a backup. `token`: this process, as a lease names it."""

    remote: NodeScriptRunner
    node: str
    resource: str
    token: str
    has_begun: bool = False

    def disks(self) -> list[SnapshotDisk]:
        """Return a SnapshotDisk for each volume of the resource."""
        numbers = volume_numbers(self.remote.config, self.resource, self.node)
        return [SnapshotDisk(self.remote, self.node, self.resource, volume=number) for number in numbers]

    def _script(self, *call: str) -> str:
        views = "\n".join(f"{one.volume_key} {one.volume_config.disk}" for one in self.disks())
        known = {
            "resource": self.resource,
            "token": self.token,
            "patience": str(PATIENCE_SECONDS),
            "views": views,
            "pool_limit": str(FULL_POOL_PERCENT),
        }
        return "\n".join((*(f"{name}={shlex.quote(text)}" for name, text in known.items()), SCRIPT, shlex.join(call)))

    @property
    def shell(self) -> NodeShell:
        """A shell on the node with the functions of `view.sh`. Each call renews the backup, because the calls of
        `renew_forever` need sessions of their own, which an overloaded node opens too late."""
        return NodeShell(self.remote.transport, self.node, self._script("renew"))

    async def call(self, what: str, *call: str, stdin: bytes | None = None) -> str:
        """Call a function of `view.sh` on the node, and return its output. See NodeShell."""
        return await self.shell.call(what, *call, stdin=stdin)

    async def leave_to(self, pid: int) -> None:
        """Have the node keep the snapshots for as long as the process `pid` runs there. See ConsistentView."""
        asks = self._script("alone", "is_valid", str(len(self.disks())))
        await self.call("keep the snapshot", "alone", "leave_to", str(pid), stdin=asks.encode())
        self.has_begun = False

    async def begin(self) -> None:
        """Remove what an earlier backup has left, and start the guard. Raises LeaseHeldError if that backup runs."""
        over, guard = "-", self._script("guard").encode()
        self.has_begun = True
        while said := await self.call("remove an earlier backup", "alone", "begin", over, stdin=guard):
            owner = said.removeprefix("busy ").strip()
            if owner == over or not is_holder_dead(owner):
                raise LeaseHeldError(
                    f"Another backup of {self.resource} is running on {self.node}.\n"
                    f"  next: wait for it to end. If it was killed, it ends after {PATIENCE_SECONDS} s"
                )
            over = owner

    async def renew_forever(self) -> None:
        """Renew the backup on the node regularly, once it has begun. A failed renewal is ignored, because the node then
        gives up by itself, and the next call says so."""
        while True:
            await anyio.sleep(RENEW_SECONDS)
            if self.has_begun:
                renew, effect = ("sh", "-c", self._script("renew")), CommandEffect.IDEMPOTENT
                await run_program(self.remote.transport, self.node, renew, effect=effect, limit=PATIENCE_SECONDS)

    async def end(self) -> None:
        """Thaw, stop the command, and remove the snapshots. Raises StepFailedError."""
        if self.has_begun:
            self.has_begun = False
            with anyio.CancelScope(shield=True):
                await self.call("remove the backup's snapshot, and tries again by itself", "alone", "end")


@frozen
class ConsistentView:
    """Read-only file systems as they were at one instant. `folders`: where each one is on `node`, by its mount point on
    the Primary. `frozen_seconds`: None if nothing was mounted."""

    _holder: BackupNode
    folders: Mapping[str, str]
    frozen_seconds: float | None

    @property
    def node(self) -> str:
        """The node that has the view."""
        return self._holder.node

    @property
    def folder(self) -> str:
        """The top of all `folders`. Processes that have it as ORCHESTRATE_BACKUP in their environment end with it."""
        return f"{FOLDER}/{self._holder.resource}"

    @property
    def validity_check(self) -> tuple[str, ...]:
        """A command that exits with 0 if all that was read from the view so far is right. It is for the process that
        got the view through `leave_to`."""
        return "sh", f"{FOLDER}-notes/{self._holder.resource}/is-valid"

    async def leave_to(self, pid: int) -> None:
        """Have the node keep the view for as long as this process runs there. Raises StepFailedError."""
        await self._holder.leave_to(pid)

    async def used_percent(self) -> float | None:
        """Return how full the fullest snapshot is. Return None if one has overflowed, so that what was read from it
        does not count."""
        said = await self._holder.call("check the snapshot", "alone", "fullness")
        return _fullest_percent(said, len(self._holder.disks()))


@asynccontextmanager
async def _guarded_nodes(
    remote: NodeScriptRunner, resource: str, holder: str, watch: ProgressListener
) -> AsyncIterator[dict[str, BackupNode]]:
    """Yield a BackupNode for each storage node. Those that have begun are renewed during the block, and ended on every
    way out."""
    nodes = {name: BackupNode(remote, name, resource, holder) for name in remote.config.storage_nodes}
    errors: list[Exception] = []
    try:
        async with background_tasks() as group:
            for node in nodes.values():
                group.start_soon(node.renew_forever)
            yield nodes
    except (OrchestrateError, OSError) as error:
        errors.append(error)
    finally:
        for node in nodes.values():
            try:
                await node.end()
            except StepFailedError as error:
                errors.append(error)
    for later in errors[1:]:
        watch.show_message(str(later))
    if errors:
        raise errors[0]


async def remove_backup(remote: NodeScriptRunner, resource: str, holder: str, watch: ProgressListener) -> None:
    """Remove what a backup has left on any node. Raises LeaseHeldError and StepFailedError."""
    async with _guarded_nodes(remote, resource, holder, watch) as nodes:
        for node in nodes.values():
            await node.begin()


@asynccontextmanager
async def consistent_view(
    running: RunningJob,
    resource: str,
    *,
    size: int | None = None,
    freeze_seconds: int | None = None,
) -> AsyncIterator[ConsistentView]:
    """Take a snapshot of a resource, and yield its file systems, mounted read-only, for the length of the block. The
    job's node takes it. `size`: bytes of each snapshot; None: as much as is free and can be of use. `freeze_seconds`:
    for which clients may wait; None for a command without --freeze. Raises RefusedError,
    LeaseHeldError and StepFailedError."""
    remote, holder, watch = running.site.remote, running.site.holder, running.site.watch
    wanted = remote.config.wanted_resource_state(resource)
    async with _guarded_nodes(remote, resource, holder, watch) as nodes:
        async with hold_lease(remote, holder, watch, running.job) as (_, facts):
            chosen = nodes[choose_node(remote, facts, resource, running.job.node)]
            for one in (one for one in nodes.values() if facts.node(one.node).reachable):
                await one.begin()
            disks, words = await _plan_snapshots(chosen, size)
            primary, mounts = await _first_with_mounts([nodes[name] for name in primary_nodes(facts, wanted)])
            take, seconds = partial(chosen.call, "take the snapshot", "alone", "take", *words), None
            if primary is None:
                await take()
            else:
                limit, then = _freeze_limit_and_advice(freeze_seconds)
                seconds = await while_frozen(primary.shell, list(mounts.values()), limit, take, then)
            if not stayed_in_sync(facts, await look_again(remote, facts), wanted, chosen.node):
                seen = "the connection or a role has changed meanwhile"
                raise failure("The snapshot may lack writes", seen, "type the same again")
        for one in nodes.values():
            if one is not chosen:
                await one.end()
        async with _explaining_a_full_pool(chosen, disks):
            if any(disk.pool for disk in disks):
                await chosen.call("activate the snapshot", "alone", "activate_thin")
            folders = await _mount_snapshots(chosen, disks, set(mounts), watch)
            yield ConsistentView(chosen, {where: folders[name] for name, where in mounts.items()}, seconds)


def _freeze_limit_and_advice(typed: int | None) -> tuple[int, str]:
    if typed is None:
        return FREEZE_SECONDS, WHEN_LESS_BUSY
    return typed, f"type the same again, or with --freeze {2 * typed}"


@asynccontextmanager
async def _explaining_a_full_pool(chosen: BackupNode, disks: list[SnapshotDisk]) -> AsyncIterator[None]:
    """Explain a failure in the block if a full thin pool has caused it. The node ends a backup by itself before a thin
    pool runs full, and whatever is under way then fails."""
    try:
        yield
    except StepFailedError as error:
        pools = " or ".join(sorted({disk.pool for disk in disks if disk.pool}))
        if pools and await chosen.call("finish the backup", "ended_by_full_pool"):
            seen = f"the thin pool {pools} was nearly full, so {chosen.node} removed the snapshot"
            raise failure("The backup is not complete", seen, "enlarge the pool with lvextend") from error
        raise


def choose_node(remote: NodeScriptRunner, facts: ClusterFacts, resource: str, named: str = "") -> str:
    """Choose the node that takes the snapshot. Raises RefusedError if that node's copy is unfit for a backup."""
    wanted = remote.config.wanted_resource_state(resource)
    node = named or node_for_backup(facts, wanted)
    if (refused := refuse_backup(facts, wanted, node)) is None:
        return node
    missing = refuse_unreachable_node(remote.config.build_goal(Direction.UP), facts, wanted)
    raise RefusedError(refused if missing is None else evolve(missing, what=f"backup {wanted.name}"))


async def _plan_snapshots(chosen: BackupNode, size: int | None) -> tuple[list[SnapshotDisk], list[str]]:
    """The snapshots, and the words with which `take` makes them. Raises RefusedError if they have no room."""
    disks, words = chosen.disks(), []

    def refusal(seen: str, advice: str) -> RefusedError:
        what = f"backup {chosen.resource} on {chosen.node}"
        return RefusedError(Refused("backup-needs-room", what, seen, advice))

    for disk in disks:
        path = disk.volume_config.disk
        found = VOLUME_LINE.match(await chosen.call("ask LVM", "describe", path))
        if found is None:
            raise refusal(f"{path} is no logical volume, so it has no snapshots", "back up the Primary's file system")
        group, volume, share = found[1], found[2], int(found[4]) // len(disks)
        disk.snapshot = f"/dev/{group}/{volume}{SNAPSHOT_SUFFIX}"
        if found["pool"]:  # with a size, LVM would make a thick snapshot outside the pool
            disk.pool = f"{group}/{found['pool']}"
            wanted = (size or 0) * sum(one.pool == disk.pool for one in disks)
            if lacks := _why_pool_lacks_room(await chosen.call("ask LVM", "watch_pool", disk.pool), wanted):
                raise refusal(f"the thin pool {disk.pool} {lacks}", f"on {chosen.node}, enlarge it with lvextend")
            words += [f"{group}/{volume}", f"{volume}{SNAPSHOT_SUFFIX}", "thin"]
            continue
        room = share if size is None else size
        if not 0 < room <= share:
            free = f"the volume group {group} has {format_size(int(found[4]) // 1024)} free"
            raise refusal(free, f"on {chosen.node}, add a disk to {group} with vgextend; or give a smaller --size")
        # LVM takes no more than the snapshot can ever use
        words += [f"{group}/{volume}", f"{volume}{SNAPSHOT_SUFFIX}", str(room // 512 * 512)]
    return disks, words


def _why_pool_lacks_room(said: str, wanted: int) -> str:
    """Say why a thin pool has no room for a snapshot, or return "" if it has more than `wanted` bytes. `said`: the
    output of `watch_pool`."""
    found = re.fullmatch(r"\s*(\d+) +(\d+\.\d+) +(\d+\.\d+)\s*", said)
    if found is None:
        return "does not say how full it is"
    if float(found[3]) >= FULL_POOL_PERCENT:
        return f"has used {found[3]} % of its metadata"
    room = max(int(found[1]) * (FULL_POOL_PERCENT - float(found[2])) / 100, 0)
    return "" if room > wanted else f"is {found[2]} % full, and has {format_size(room / 1024)} for a snapshot"


async def _mounted_file_systems(primary: BackupNode) -> dict[str, str]:
    """One mount point of each file system on the resource, by the name of its folder in a backup."""
    found: dict[str, str] = {}
    for disk in primary.disks():
        said = await primary.call("list its mounts", "list_mounted", str(disk.volume_config.minor))
        try:
            mounts = parse_mount_list(said)
        except CannotInspectError as why:
            raise failure(f"{primary.node} could not list its mounts", str(why), "type the same again") from why
        found |= {disk.volume_folder_name(lv_name_from_dm_name(mapped)): where for _, where, mapped, _ in mounts}
    return found


async def _first_with_mounts(primaries: list[BackupNode]) -> tuple[BackupNode | None, dict[str, str]]:
    for primary in primaries:
        if mounts := await _mounted_file_systems(primary):
            return primary, mounts
    return None, {}


async def _mount_snapshots(
    chosen: BackupNode, disks: list[SnapshotDisk], needed: set[str], watch: ProgressListener
) -> dict[str, str]:
    """Mount the snapshots, and return the path of each folder. `needed`: the folders of the file systems that the
    Primary has mounted."""
    views: dict[str, str] = {}
    left_out: list[str] = []
    for disk in disks:
        try:
            await disk.mount_read_only_view()
        except CannotInspectError as why:
            left_out.append(str(why))
        left_out += disk.unmapped
        views |= {disk.volume_folder_name(volume): one.where for volume, one in disk.mounted.items()}
    if not views or needed - views.keys():
        seen = "; ".join(left_out) or f"it lacks {', '.join(sorted(needed - views.keys())) or 'a file system'}"
        raise failure(f"{chosen.node} could not mount the snapshot", seen, "orchestrate explain backup")
    for why_not in left_out:
        watch.show_message(f"Not in the backup: {why_not}")
    words = (word for folder, where in views.items() for word in (where, folder if len(views) > 1 else ""))
    await chosen.call("mount the snapshot", "alone", "show", *words)
    return {folder: f"{FOLDER}/{chosen.resource}{f'/{folder}' if len(views) > 1 else ''}" for folder in views}


def _fullest_percent(said: str, snapshots: int) -> float | None:
    """Return how full the fullest snapshot is, or None unless all snapshots are valid. The fifth letter of LVM's
    attributes is `a` for a valid one."""
    used = re.findall(r"^\s*[sV]...a\S* +([0-9.]+)\s*$", said, re.MULTILINE)
    return max(map(float, used)) if len(used) == snapshots else None


async def find_abandoned_snapshots(remote: NodeScriptRunner, node: str) -> list[str]:
    """The resources of which this node has a snapshot that no backup uses; none if the node does not answer."""
    config = remote.config
    words = [
        word
        for name in config.resource
        for volume in config.resource_placement(name, node).volumes
        for word in (name, volume.disk)
    ]
    script = f"{FIND_ABANDONED}\n{shlex.join(('find_abandoned', SNAPSHOT_SUFFIX, *words))}"
    outcome = await call_node(remote.transport, node, script)
    said = decode_and_sanitize(outcome.stdout).splitlines() if isinstance(outcome, CommandExited) else []
    return [name for name in config.resource if name in said]
