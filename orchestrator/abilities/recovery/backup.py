"""Runs a command on a consistent snapshot of the standby's copy. The script on the nodes is `backup.sh`.

The lease is held only until the snapshot exists, so a take-over or a `move` does not wait for a backup.
"""

from __future__ import annotations

import re
import shlex
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager

import anyio
from attrs import define, evolve, frozen

from orchestrator.abilities.recovery.node_disk import SCRIPT as FILES_SCRIPT
from orchestrator.abilities.recovery.node_disk import (
    CannotInspectError,
    NodeDisk,
    describe_outcome,
    lv_name_from_dm_name,
    parse_mount_list,
)
from orchestrator.abilities.recovery.save_request import volume_numbers
from orchestrator.errors import LeaseHeldError, OrchestrateError, RefusedError, StepFailedError
from orchestrator.node import look
from orchestrator.node.lease import is_holder_dead
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.remote_command import Command, CommandEffect
from orchestrator.run.lease_holder import hold_lease
from orchestrator.run.progress_listener import ProgressListener
from orchestrator.text.read_shell_scripts import read_scripts
from orchestrator.text.sanitize import decode_and_sanitize
from orchestrator.transport import CommandExited
from states.model.facts import ClusterFacts
from states.model.goal import Refused, WantedResource
from states.model.size_format import format_size
from states.model.state_enums import Direction
from states.model.usual_errors import way_on
from states.rules.backup import primary_nodes, refuse_backup, stayed_in_sync
from states.rules.node_reachability import refuse_unreachable_node

SCRIPT = f"{FILES_SCRIPT}\n{read_scripts('abilities/recovery/backup.sh')}"
FIND_ABANDONED = f"{look.SCRIPT}\n{read_scripts('abilities/recovery/look_backup.sh')}"
PATIENCE_SECONDS, RENEW_SECONDS = 30, 5.0
"""A node removes a backup that was not renewed for the first; it is renewed after the second."""
COMMAND_TIMEOUT_SECONDS = 30 * 86400.0
FULL_POOL_PERCENT = 98
SNAPSHOT_SUFFIX = "_orchestrate_backup"
VOLUME_LINE = re.compile(r"\s*(\S+) +(\S+) +(\d+) +(\d+) +(?:thin +(?P<pool>\S+))?")
FOLDER = "/run/orchestrate/backup"
RUN_IN_FOLDER = 'cd "$1" || exit; export ORCHESTRATE_BACKUP="$1"; shift; exec "$@"'


@frozen
class BackupRequest:
    """`node`: where the snapshot is taken; "" for any standby. `size`: bytes of each snapshot; None: as much as is free
    and can be of use. `freeze_seconds`: for which clients may wait."""

    resource: str
    command: tuple[str, ...]
    node: str = ""
    size: int | None = None
    freeze_seconds: int = 10


@frozen
class BackupOutcome:
    """`code`, `complaint`: the command's exit code, and the end of its stderr. `frozen_seconds`: None if nothing was
    mounted. `used_percent`: of the fullest snapshot; None if one has overflowed."""

    node: str
    code: int
    complaint: str
    frozen_seconds: float | None
    used_percent: float | None


@define
class SnapshotDisk(NodeDisk):
    """A volume whose view shows `snapshot`, and not the disk below DRBD."""

    snapshot: str = ""
    pool: str = ""  # GROUP/POOL of a thin volume

    @property
    def volume_key(self) -> str:
        """Another one than a recovery's, so that neither removes the view of the other."""
        return f"{super().volume_key}@backup"

    @property
    def backing_disk(self) -> str:
        """See NodeDisk."""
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
        """One for each volume."""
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

    async def call(self, what: str, *call: str, limit: float = 180.0, stdin: bytes | None = None) -> str:
        """What a function of `backup.sh` prints. Raises StepFailedError, which says that the node could not `what`."""
        command = Command(self.node, ("sh", "-c", self._script(*call)), CommandEffect.IDEMPOTENT, limit, stdin=stdin)
        outcome = await self.remote.transport.run(command)
        if not isinstance(outcome, CommandExited):
            seen = describe_outcome(outcome)
        elif outcome.code:
            seen = " ".join(decode_and_sanitize(outcome.stderr or outcome.stdout).split()) or f"exit {outcome.code}"
        else:
            return outcome.stdout.decode(errors="surrogateescape")
        raise _failure(
            f"{self.node} could not {what}", seen, f"on {self.node}, {way_on(seen)}. Then type the same again"
        )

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
        """A renewal that fails needs no answer: the node gives up by itself, and the next call says so."""
        while True:
            await anyio.sleep(RENEW_SECONDS)
            if self.has_begun:
                renew = ("sh", "-c", self._script("renew"))
                await self.remote.transport.run(Command(self.node, renew, CommandEffect.IDEMPOTENT, 10.0))

    async def end(self) -> None:
        """Thaw, stop the command, and remove the snapshots. Raises StepFailedError."""
        if self.has_begun:
            self.has_begun = False
            with anyio.CancelScope(shield=True):
                await self.call("remove the backup's snapshot, and tries again by itself", "alone", "end")


def _failure(what: str, seen: str, then: str) -> StepFailedError:
    return StepFailedError(f"{what}.\n  seen: {seen}\n  next: {then}")


@asynccontextmanager
async def _guarded_nodes(
    remote: NodeScriptRunner, resource: str, holder: str, watch: ProgressListener
) -> AsyncIterator[dict[str, BackupNode]]:
    """Every node with a copy. Those that have begun are renewed meanwhile, and ended on every way out."""
    nodes = {name: BackupNode(remote, name, resource, holder) for name in remote.config.storage_nodes}
    errors: list[Exception] = []
    try:
        async with anyio.create_task_group() as group:
            for node in nodes.values():
                group.start_soon(node.renew_forever)
            try:
                yield nodes
            except (OrchestrateError, OSError) as error:  # the group would wrap it
                errors.append(error)
            group.cancel_scope.cancel()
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


async def run_backup(
    remote: NodeScriptRunner,
    request: BackupRequest,
    holder: str,
    watch: ProgressListener,
    write: Callable[[bytes], Awaitable[None]],
) -> BackupOutcome:
    """`write` gets the command's stdout. Raises RefusedError, LeaseHeldError, StepFailedError, and what `write` does."""
    wanted = remote.config.wanted_resource_state(request.resource)
    async with _guarded_nodes(remote, request.resource, holder, watch) as nodes:
        async with hold_lease(remote, holder, watch) as (_, facts):
            standby = nodes[_choose_standby(remote, facts, wanted, request.node)]
            primary = next((nodes[name] for name in primary_nodes(facts, wanted)), None)
            for node in nodes.values():
                await node.begin()
            disks, words = await _plan_snapshots(standby, request.size)
            mounts = {} if primary is None else await _mounted_file_systems(primary)
            seconds = await _take_snapshots(standby, words, primary, list(mounts.values()), request.freeze_seconds)
            after = ClusterFacts(tuple([(await remote.look_at_node(node.name)).facts for node in facts.nodes]))
            if not stayed_in_sync(facts, after, wanted, standby.node):
                seen = "the connection or a role has changed meanwhile"
                raise _failure("The snapshot may lack writes", seen, "type the same again")
        for node in nodes.values():
            if node is not standby:
                await node.end()
        async with _explaining_a_full_pool(standby, disks):
            await _mount_snapshots(standby, disks, set(mounts), watch)
            waited = "" if seconds is None else f" Clients waited for at most {seconds:.1f} s."
            watch.show_message(f"The snapshot is in {FOLDER}/{request.resource} on {standby.node}.{waited}")
            ended = await _run_command(standby, request.command, write)
            used = _fullest_percent(await standby.call("check the snapshot", "alone", "fullness"), len(disks))
    return BackupOutcome(standby.node, ended.code, decode_and_sanitize(ended.stderr), seconds, used)


@asynccontextmanager
async def _explaining_a_full_pool(standby: BackupNode, disks: list[SnapshotDisk]) -> AsyncIterator[None]:
    """The standby ends a backup by itself before a thin pool runs full, and whatever is under way then fails."""
    try:
        yield
    except StepFailedError as error:
        pools = " or ".join(sorted({disk.pool for disk in disks if disk.pool}))
        if pools and await standby.call("finish the backup", "ended_by_full_pool"):
            seen = f"the thin pool {pools} was {FULL_POOL_PERCENT} % full, so {standby.node} removed the snapshot"
            raise _failure("The backup is not complete", seen, "enlarge the pool with lvextend") from error
        raise


def _choose_standby(remote: NodeScriptRunner, facts: ClusterFacts, wanted: WantedResource, named: str) -> str:
    """Raises RefusedError if its copy will not do."""
    missing = refuse_unreachable_node(remote.config.build_goal(Direction.UP), facts, wanted)
    if missing is not None:
        raise RefusedError(evolve(missing, what=f"backup {wanted.name}"))
    primaries = primary_nodes(facts, wanted)
    standby = named or next((node for node in reversed(wanted.nodes) if node not in primaries), wanted.nodes[-1])
    if (refused := refuse_backup(facts, wanted, standby)) is not None:
        raise RefusedError(refused)
    return standby


async def _plan_snapshots(standby: BackupNode, size: int | None) -> tuple[list[SnapshotDisk], list[str]]:
    """The snapshots, and the words with which `take` makes them. Raises RefusedError if they have no room."""
    disks, words = standby.disks(), []

    def refusal(seen: str, advice: str) -> RefusedError:
        what = f"backup {standby.resource} on {standby.node}"
        return RefusedError(Refused("backup-needs-room", what, seen, advice))

    for disk in disks:
        path = disk.volume_config.disk
        found = VOLUME_LINE.match(await standby.call("ask LVM", "describe", path))
        if found is None:
            raise refusal(f"{path} is no logical volume, so it has no snapshots", "back up the Primary's file system")
        group, volume, share = found[1], found[2], int(found[4]) // len(disks)
        disk.snapshot = f"/dev/{group}/{volume}{SNAPSHOT_SUFFIX}"
        if found["pool"]:  # with a size, LVM would make a thick snapshot outside the pool
            disk.pool = f"{group}/{found['pool']}"
            wanted = (size or 0) * sum(one.pool == disk.pool for one in disks)
            if lacks := _why_pool_lacks_room(await standby.call("ask LVM", "watch_pool", disk.pool), wanted):
                raise refusal(f"the thin pool {disk.pool} {lacks}", f"on {standby.node}, enlarge it with lvextend")
            words += [f"{group}/{volume}", f"{volume}{SNAPSHOT_SUFFIX}", "thin"]
            continue
        room = share if size is None else size
        if not 0 < room <= share:
            free = f"the volume group {group} has {format_size(int(found[4]) // 1024)} free"
            raise refusal(free, f"on {standby.node}, add a disk to {group} with vgextend; or give a smaller --size")
        # LVM takes no more than the snapshot can ever use
        words += [f"{group}/{volume}", f"{volume}{SNAPSHOT_SUFFIX}", str(room // 512 * 512)]
    return disks, words


def _why_pool_lacks_room(said: str, wanted: int) -> str:
    """`said`: by `watch_pool`. Empty if the pool has room, and at least `wanted` bytes."""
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
            raise _failure(f"{primary.node} could not list its mounts", str(why), "type the same again") from why
        found |= {disk.volume_folder_name(lv_name_from_dm_name(mapped)): where for _, where, mapped, _ in mounts}
    return found


async def _take_snapshots(
    standby: BackupNode, words: list[str], primary: BackupNode | None, mounts: list[str], limit: int
) -> float | None:
    """Take all in one freeze. Returns the seconds from asking for the freeze until its end; None without a mount."""
    if primary is None or not mounts:
        await standby.call("take the snapshot", "alone", "take", *words)
        return None
    began = anyio.current_time()
    await primary.call("freeze its file system", "freeze", str(limit), *mounts, limit=600.0)
    await standby.call("take the snapshot", "alone", "take", *words)
    verdicts = (await primary.call("thaw its file system", "thaw")).splitlines()
    if [line.partition(" ")[0] for line in verdicts] != ["held"] * len(mounts):
        seen = f"{primary.node} thawed before the snapshot was taken ({'; '.join(map(str.strip, verdicts))})"
        raise _failure("The snapshot is not consistent", seen, f"type the same again, or with --freeze {2 * limit}")
    return anyio.current_time() - began


async def _mount_snapshots(
    standby: BackupNode, disks: list[SnapshotDisk], needed: set[str], watch: ProgressListener
) -> None:
    """`needed`: the folders of the file systems that the Primary has mounted."""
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
        raise _failure(f"{standby.node} could not mount the snapshot", seen, "orchestrate explain backup")
    for why_not in left_out:
        watch.show_message(f"Not in the backup: {why_not}")
    words = (word for folder, where in views.items() for word in (where, folder if len(views) > 1 else ""))
    await standby.call("mount the snapshot", "alone", "show", *words)


async def _run_command(
    standby: BackupNode, command: tuple[str, ...], write: Callable[[bytes], Awaitable[None]]
) -> CommandExited:
    argv = ("sh", "-c", RUN_IN_FOLDER, "orchestrate backup", f"{FOLDER}/{standby.resource}", *command)
    call = Command(standby.node, argv, CommandEffect.READ, COMMAND_TIMEOUT_SECONDS)
    async with standby.remote.transport.stream_bytes(call, 1 << 62) as output:
        async for piece in output:
            await write(piece)
    if not isinstance(output.outcome, CommandExited):
        seen = describe_outcome(output.outcome)
        raise _failure(f"The command on {standby.node} did not come to its end", seen, "type the same again")
    return output.outcome


def _fullest_percent(said: str, snapshots: int) -> float | None:
    """None unless all snapshots are valid. The fifth letter of LVM's attributes is `a` for those."""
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
    outcome = await remote.transport.run(Command(node, ("sh", "-c", script), CommandEffect.READ))
    said = decode_and_sanitize(outcome.stdout).splitlines() if isinstance(outcome, CommandExited) else []
    return [name for name in config.resource if name in said]
