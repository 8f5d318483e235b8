"""One node and a resource's disk on it, as the file report needs them: what is mounted, a view, its trees, what its
blocks hold.

Every method is one far-side shell (`files.sh`). What cannot be had is a sentence in `unmapped`; a node that cannot be
reached or a view that cannot be taken down is a StepFailedError.
"""

from __future__ import annotations

import io
import os
import re
import shlex
import sqlite3
import tempfile
from collections.abc import Awaitable, Callable
from typing import IO, Protocol

import anyio
from anyio import to_thread
from attrs import Factory, define, evolve, frozen

from orchestrator.config.resource_on_node import VolumePlacement
from orchestrator.errors import StepFailedError
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.node_call import complaint_of, run_program, stream_program
from orchestrator.remote_command import CommandEffect
from orchestrator.subjects.splitbrain.extents import BLOCK_BYTES, SECTOR_BYTES, Extents
from orchestrator.subjects.splitbrain.file_tree import SECTORS_PER_BLOCK, FileTree
from orchestrator.subjects.splitbrain.file_tree_parser import (
    MOST_TEXT,
    MOST_WALK_TEXT,
    FileSystemLayout,
    TreeError,
    gunzip,
    parse_file_listing,
)
from orchestrator.subjects.splitbrain.lvm_metadata import LinearSegment, LogicalVolume, LvmError, parse_logical_volumes
from orchestrator.subjects.splitbrain.node_commands_for_saving import SEEK_SECONDS
from orchestrator.subjects.splitbrain.save_request import drbdadm_volume_name, volume_key_for_paths
from orchestrator.text.read_shell_scripts import read_scripts
from orchestrator.text.sanitize import decode_and_sanitize
from orchestrator.transport import CommandExited, Outcome, OutcomeUnknown, TransportFailure

SCRIPT = read_scripts("subjects/splitbrain/files.sh")
STALL_SECONDS = 180
"""Seconds without any work on the node after which a walk, or the reading of files, is said to hang."""
SHORT_STALL_SECONDS = 10
"""The same limit, in seconds, for answers that are only shown, while a user waits."""
WALK_TIMEOUT_SECONDS = 7 * 86400.0
"""Seconds that it may take as long as it goes on. Measured: 2000 files of a mounted GFS2 in 1.2 s on a small node."""
SILENCE_SECONDS = 3600.0
"""A download has no time limit. It is said to hang if no byte comes for so long."""
VIEW_SECONDS = 900
"""For each file system of a view. To mount a large one reads its tables, and replays its journal."""
DIGEST_BATCH_BLOCKS = 32768
"""Blocks whose digests are asked for in one go: 128 MiB, and as many lines of a device-mapper table at most."""


class CannotInspectError(Exception):
    """A disk or a file system cannot be inspected. The message says why."""


class InspectionRequest(Protocol):
    """What is to be looked into: a resource of the configuration, and which node is which."""

    @property
    def resource(self) -> str:
        """The name of the resource in cluster.toml."""
        ...

    @property
    def victim(self) -> str:
        """The node whose changes are going to be discarded."""
        ...

    @property
    def survivor(self) -> str:
        """The node whose changes are kept."""
        ...

    @property
    def volume(self) -> int | None:
        """The number of the volume where the resource has several."""
        ...


@frozen
class MountedFileSystem:
    """A file system that can be walked. `where`: its mount point."""

    kind: str
    where: str
    place: FileSystemLayout


@define
class NodeDisk:
    """A resource's disk on one node, and the file systems on it. `viewed`: the file systems are seen in a view of the
    backing disk, because none is mounted."""

    remote: NodeScriptRunner
    node: str
    resource: str
    mounted: dict[str, MountedFileSystem] = Factory(dict)  # by volume: "VG/LV", or "" for the device itself
    trees: dict[str, FileTree] = Factory(dict)
    unmapped: list[str] = Factory(list)
    notes: list[str] = Factory(list)
    viewed: bool = False
    hidden: int = 0  # bytes at the disk's beginning that its view does not show
    patience: int = STALL_SECONDS  # seconds without any work on the node after which a walk is said to hang
    volume: int | None = None  # where the resource has several

    @classmethod
    def from_request(
        cls, remote: NodeScriptRunner, request: InspectionRequest, node: str, patience: int = STALL_SECONDS
    ) -> NodeDisk:
        """Return the disk of one of the two nodes of a request."""
        return cls(remote, node, request.resource, patience=patience, volume=request.volume)

    @property
    def volume_name(self) -> str:
        """The name of the volume, as drbdadm and people call it."""
        return drbdadm_volume_name(self.resource, self.volume)

    @property
    def volume_key(self) -> str:
        """The name of the volume, as it appears in names of files and devices on the node."""
        return volume_key_for_paths(self.resource, self.volume)

    @property
    def volume_config(self) -> VolumePlacement:
        """The volume's DRBD device and backing disk."""
        return self.remote.config.resource_placement(self.resource, self.node).volume_by_number(self.volume)

    @property
    def backing_disk(self) -> str:
        """The backing disk."""
        return self.volume_config.disk

    async def run_shell_function(self, call: tuple[str, ...], limit: float = 60.0, stdin: bytes | None = None) -> bytes:
        """Run a function of `files.sh`, and return what it prints. Raises CannotInspectError if the function fails, and
        StepFailedError if the node cannot be asked."""
        outcome = await run_program(
            self.remote.transport,
            self.node,
            shell_function_argv(call),
            effect=CommandEffect.IDEMPOTENT,
            limit=limit,
            stdin=stdin,
        )
        return self._stdout_or_raise(call[0], outcome)

    async def pull_large_output(self, call: tuple[str, ...], limit: float) -> bytes:
        """Run a function of `files.sh` whose output can be large, and return that output. An ordinary answer is limited
        to some MiB, and 100,000 names take more."""
        said = io.BytesIO()
        await self._pull_into_file(call, limit, said, MOST_TEXT)
        return said.getvalue()

    async def _pull_into_file(self, call: tuple[str, ...], limit: float, file: IO[bytes], most: int) -> None:
        last = b""
        async with stream_program(
            self.remote.transport, self.node, shell_function_argv(call), CommandEffect.READ, limit, most
        ) as pulled:
            async for piece in pulled:
                file.write(piece)
                last = piece
        outcome = pulled.outcome
        self._stdout_or_raise(call[0], evolve(outcome, stdout=last) if isinstance(outcome, CommandExited) else outcome)

    async def download(self, call: tuple[str, ...], take: Callable[[bytes], Awaitable[object]]) -> None:
        """Hand what a function prints to `take`, as long as it goes on. Raises as `run_shell_function`."""
        argv = shell_function_argv(call)
        with anyio.move_on_after(SILENCE_SECONDS) as silence:
            async with stream_program(
                self.remote.transport, self.node, argv, CommandEffect.READ, 365 * 86400.0
            ) as pulled:
                async for piece in pulled:
                    await take(piece)
                    silence.deadline = anyio.current_time() + SILENCE_SECONDS
        if silence.cancelled_caught:
            raise CannotInspectError(f"{self.node} has sent nothing for {SILENCE_SECONDS:.0f} s")
        self._stdout_or_raise(call[0], pulled.outcome)

    def _stdout_or_raise(self, what: str, outcome: Outcome | None) -> bytes:
        if isinstance(outcome, OutcomeUnknown) and outcome.why is TransportFailure.TOO_LONG:
            raise CannotInspectError(f"{self.node} has more to say than can be taken: {outcome.detail}")
        if not isinstance(outcome, CommandExited):
            raise StepFailedError(
                f"{self.node} could not be asked for the files of {self.volume_name}: {complaint_of(outcome)}"
            )
        if outcome.code:
            words = " ".join(decode_and_sanitize(outcome.stderr or outcome.stdout[-500:]).split())
            raise CannotInspectError(f"{self.node}: {what} ended with {outcome.code}: {words or 'it said nothing'}")
        return outcome.stdout

    # -- opening and closing -------------------------------------------------------------------------------------------

    async def find_mounts_or_make_view(self) -> None:
        """Find what is mounted, or make a view. Call `remove_views` afterwards, whatever the result was."""
        try:
            await self._find_mounted_file_systems()
            if self.mounted:
                self.hidden = BLOCK_BYTES
                await self.run_shell_function(("close", self.volume_key, self.backing_disk))
                await self.run_shell_function(("open_disk", self.volume_key, self.backing_disk, str(self.hidden)))
            else:
                await self.mount_read_only_view()
        except CannotInspectError as why:
            self.unmapped.append(str(why))

    async def remove_views(self) -> None:
        """Take down every view of this resource on the node, an earlier run's too."""
        with anyio.CancelScope(shield=True):
            try:
                await self.run_shell_function(("close", self.volume_key, self.backing_disk), 200)
            except CannotInspectError as why:
                raise StepFailedError(f"the view of {self.backing_disk} could not be taken down: {why}") from why

    async def list_mounts(self) -> list[tuple[str, str, str, str]]:
        """What is mounted of the DRBD device, as `parse_mount_list` gives it. Raises as `run_shell_function`."""
        said = await self.run_shell_function(("list_mounted", str(self.volume_config.minor)))
        return parse_mount_list(said.decode(errors="surrogateescape"))

    async def _find_mounted_file_systems(self) -> None:
        for kind, where, mapped, table in await self.list_mounts():
            volume = lv_name_from_dm_name(mapped)
            if volume in self.mounted:
                continue  # mounted twice
            try:
                self.mounted[volume] = MountedFileSystem(
                    kind, where, FileSystemLayout(parse_linear_table(table)) if mapped else FileSystemLayout()
                )
            except ValueError as why:
                self.unmapped.append(f"{volume} on {self.node}: {why}")

    async def mount_read_only_view(self) -> None:
        """Mount every file system of the backing disk. Raises CannotInspectError if there is no view at all."""
        head = await self.run_shell_function(("read_head", self.backing_disk))
        try:
            volumes = parse_logical_volumes(gunzip(head))
        except (LvmError, TreeError) as why:
            raise CannotInspectError(f"{self.backing_disk} of {self.node}: {why}") from why
        self.viewed, self.hidden = True, 0 if volumes is None else BLOCK_BYTES
        wanted = [LogicalVolume("")] if volumes is None else [one for one in volumes if not one.why]
        self.unmapped += [f"{self.node}: {one.why}" for one in volumes or () if one.why]
        asked = [
            word
            for key, one in enumerate(wanted)
            for word in (str(key), self._device_mapper_table(one), self.volume_folder_name(one.name))
        ]
        said = await self.run_shell_function(
            ("view", self.volume_key, self.backing_disk, str(self.hidden), *asked), 60 + VIEW_SECONDS * len(wanted)
        )
        for key, kind, words in parse_inspection_mount_results(decode_and_sanitize(said)):
            if key >= len(wanted):
                raise CannotInspectError(f"{self.node} speaks of a volume {key} that nobody asked for")
            one = wanted[key]
            if kind in ("failed", "hung"):
                self.unmapped.append(
                    f"{one.name or self.backing_disk} on {self.node} cannot be viewed: {words or 'its mount hangs'}"
                )
            else:
                self.mounted[one.name] = MountedFileSystem(kind, words, FileSystemLayout(one.segments))

    def _device_mapper_table(self, volume: LogicalVolume) -> str:
        """A device-mapper table over the view; "whole" for a file system without LVM."""
        lines = [
            f"{one.start} {one.count} linear {self.view_device_path('all')} {one.first - self.hidden // SECTOR_BYTES}"
            for one in volume.segments
        ]
        return "\n".join(lines) or "whole"

    def volume_folder_name(self, volume: str) -> str:
        """Return the folder that has a volume's files, in a view and in an archive: VG/LV, or `volume_name` without
        LVM."""
        return volume or self.volume_name

    def view_device_path(self, part: str) -> str:
        """Return the path of one of the view's devices. `part`: "disk" for the disk as it is, or "all" for the disk
        with journals replayed (a view only)."""
        return f"/dev/mapper/orchestrate-view-{self.volume_key}:{part}"

    # -- looking -------------------------------------------------------------------------------------------------------

    async def read_file_trees(self) -> None:
        """Fill `trees` from what is mounted."""
        for key, (volume, one) in enumerate(self.mounted.items()):
            try:
                with tempfile.TemporaryFile(dir=_folder_for_large_files()) as packed:
                    await self._fetch_packed_listing(f"tree{key}", volume or one.where, one.where, packed)
                    # takes seconds, and the lease has to be renewed
                    walk = await to_thread.run_sync(parse_file_listing, packed, one.kind, one.place)
            except CannotInspectError as why:
                self.unmapped.append(str(why))
                continue
            except TreeError as why:
                self.unmapped.append(f"the list of files in {volume or one.where} on {self.node} cannot be used: {why}")
                continue
            except (OSError, sqlite3.Error) as why:
                self.unmapped.append(
                    f"the list of files in {volume or one.where} on {self.node} cannot be kept on this machine: {why}. "
                    "Name a folder with room in TMPDIR"
                )
                continue
            self.trees[volume] = walk.entries
            if walk.block < BLOCK_BYTES:
                self.notes.append(
                    f"{volume or one.where} on {self.node} has blocks of {walk.block} bytes, DRBD counts in "
                    f"{BLOCK_BYTES}: neighbours of what was changed are named, too"
                )

    async def _fetch_packed_listing(self, key: str, what: str, where: str, packed: IO[bytes]) -> None:
        """Write the walk into `packed`, and leave that file at the walk's first byte."""
        await self._pull_into_file(
            ("walk", self.volume_key, key, where, str(self.patience)), WALK_TIMEOUT_SECONDS, packed, MOST_WALK_TEXT
        )
        packed.seek(0)
        verdict = packed.readline(4096).removesuffix(b"\n")
        if verdict == b"walked":
            return
        words = decode_and_sanitize(verdict).removeprefix("failed ")
        if verdict == b"hung":
            words = f"its file system does not answer (nothing moved for {self.patience} s)"
        raise CannotInspectError(f"{what} on {self.node} could not be walked: {words}")

    async def block_digests(self, part: str, blocks: Extents, unit: int) -> list[bytes]:
        """Return a digest for every `unit` blocks, in the order of `blocks`. `unit` divides DIGEST_BATCH_BLOCKS. Raises
        CannotInspectError unless the node returns all digests."""
        found: list[bytes] = []
        for portion in blocks.in_portions(DIGEST_BATCH_BLOCKS):
            table, at = [], 0
            for first, count in portion.runs:
                table.append(
                    f"{at} {count * SECTORS_PER_BLOCK} linear {self.view_device_path(part)} "
                    f"{first * SECTORS_PER_BLOCK - self.hidden // SECTOR_BYTES}\n"
                )
                at += count * SECTORS_PER_BLOCK
            number = at // SECTORS_PER_BLOCK
            said = await self.run_shell_function(
                ("digest", self.volume_key, str(number), str(unit * BLOCK_BYTES)),
                300 + SEEK_SECONDS * len(table),
                "".join(table).encode(),
            )
            try:
                lines = gunzip(said).splitlines()
            except TreeError as why:
                raise CannotInspectError(f"{self.node}: {why}") from why
            if len(lines) != -(-number // unit):
                raise CannotInspectError(f"{self.node} could read {len(lines)} of {-(-number // unit)} pieces")
            found += lines
        return found


async def run_concurrently(
    *calls: Callable[[], Awaitable[None]], errors: tuple[type[Exception], ...] = (CannotInspectError, StepFailedError)
) -> None:
    """Run all at once, and wait for all. Raises the first of these errors, not a group."""
    failed: list[Exception] = []

    async def run_and_collect_error(call: Callable[[], Awaitable[None]]) -> None:
        try:
            await call()
        except errors as why:
            failed.append(why)

    async with anyio.create_task_group() as group:
        for call in calls:
            group.start_soon(run_and_collect_error, call)
    if failed:
        raise failed[0]


def _folder_for_large_files() -> str | None:
    """Return the folder for large temporary files, which is where SQLite has its own. /tmp is avoided, because it is
    often in memory."""
    folders = (os.environ.get("TMPDIR", ""), "/var/tmp")  # noqa: S108 - the file gets no name there
    return next((folder for folder in folders if os.access(folder, os.W_OK | os.X_OK)), None)


def shell_function_argv(call: tuple[str, ...]) -> tuple[str, ...]:
    """Return the command line that calls a function of `files.sh` on a node."""
    return "sh", "-c", f"{SCRIPT}\n{shlex.join(call)}"


# -- what list_mounted and view print ----------------------------------------------------------------------------------


def parse_inspection_mount_results(text: str) -> list[tuple[int, str, str]]:
    """Parse what `view` prints. Each volume gives its key, and then its type and mount point, or "hung", or "failed"
    and the reason."""
    return [
        (int(key), kind, words) for key, kind, words in re.findall(r"^volume (\d+) (\w+) ?(.*)$", text, re.MULTILINE)
    ]


def parse_mount_list(text: str) -> list[tuple[str, str, str, str]]:
    """Parse the type, mount point, device-mapper name ("" for the DRBD device itself) and table of each file system."""
    found = []
    for part in re.split(r"^mounted ", text, flags=re.MULTILINE)[1:]:
        line, _, table = part.partition("\n")
        kind, where, mapped = (*line.split(" "), "", "")[:3]
        if not where.startswith("/"):
            raise CannotInspectError(f"a mount point was expected: {line[:80]!r}")
        found.append((kind, re.sub(r"\\([0-7]{3})", lambda code: chr(int(code[1], 8)), where), mapped, table))
    return found


def lv_name_from_dm_name(mapped: str) -> str:
    """Convert a device-mapper name to "VG/LV". LVM doubles the dashes within a name."""
    return re.sub(r"(?<!-)-(?!-)", "/", mapped, count=1).replace("--", "-")


def parse_linear_table(table: str) -> tuple[LinearSegment, ...]:
    """The segments of a linear device. ValueError for one that is not."""
    found = []
    for line in table.splitlines():
        words = line.split()
        if len(words) < 5 or words[2] != "linear":
            raise ValueError(f"it is not linear: {line}")
        found.append(LinearSegment(int(words[0]), int(words[1]), int(words[4])))
    return tuple(found)
