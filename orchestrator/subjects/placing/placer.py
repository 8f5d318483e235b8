"""Sends the files of a source to `on_node.py`, many with each call. It holds no lease: to the pair, it is one more
client that writes."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Any

from attrs import Factory, define, frozen

from orchestrator.errors import StepFailedError
from orchestrator.node_call import run_program
from orchestrator.node_program import node_program_argv
from orchestrator.remote_command import CommandEffect
from orchestrator.subjects.placing.files import FileKind, FileSource, Pieces, Placement, SourceFile
from orchestrator.subjects.placing.on_node import PlacingAction, Reason
from orchestrator.subjects.placing.rights import AccountNumbers, SavedRights
from orchestrator.subjects.shares.section import HIDDEN_FOLDERS, STATE_FOLDER
from orchestrator.text.sanitize import decode_and_sanitize
from orchestrator.transport import CommandExited, Transport

NAMES_PER_CALL = 500
SENT_BYTES_PER_CALL = 16 << 20
COMPARED_BYTES_PER_CALL = 256 << 20
HOLE_BYTES = 64 << 10
"""So many zeros are not sent, and become a hole."""
NAME_WEIGHT_BYTES = 64 << 10
"""For the time left, a name counts as much as so many bytes."""
CALL_SECONDS, SLOWEST_BYTES_PER_SECOND, SLOWEST_LINK_BYTES_PER_SECOND = 600.0, 1 << 20, 16 << 10
SPARE_SHARE = 0.01
"""So much of the file system has to stay free for its clients."""
COMMAND_NOT_FOUND = 127

Progress = Callable[[int, int], None]
"""Gets what is done and the total, in the same unit."""


@frozen
class MountOnNode:
    """A mounted file system at one moment. `free_inodes`: None if it has no such limit."""

    node: str
    path: str
    device: int
    is_mounted: bool
    has_acls: bool
    block_bytes: int
    total_bytes: int
    free_bytes: int
    free_inodes: int | None
    numbers: AccountNumbers


@frozen
class Preview:
    """What would be done. `to_send`: each file that is needed, with the length that an interrupted run has written."""

    mount: MountOnNode
    placements: tuple[Placement, ...]
    to_send: dict[SourceFile, int]

    @property
    def new_inodes(self) -> int:
        """The number of inodes that placing needs. Each folder counts, also one that is made only because of a file in
        it."""
        folders = sum(one.is_written and one.kind is FileKind.FOLDER for one in self.placements)
        return folders + sum(file.kind is not FileKind.FOLDER for file in self.to_send)

    @property
    def needed_bytes(self) -> int:
        """The room that placing needs: the data in whole blocks, and a block for each inode, as on GFS2."""
        block = self.mount.block_bytes
        data = (-(-max(0, file.data_bytes - so_far) // block) for file, so_far in self.to_send.items())
        return (sum(data) + self.new_inodes) * block

    @property
    def usable_bytes(self) -> int:
        """The free room, without what has to stay free."""
        return max(0, self.mount.free_bytes - int(self.mount.total_bytes * SPARE_SHARE))

    @property
    def lacks_inodes(self) -> bool:
        """Whether the file system has too few free inodes for the new files."""
        return self.mount.free_inodes is not None and self.new_inodes > self.mount.free_inodes


async def _call(transport: Transport, node: str, request: dict[str, Any], data: bytes = b"") -> Any:
    """Run one request of `on_node.py` on a node, and return the answer. Raises StepFailedError."""
    read = sum(length for file in request.get("files", ()) for _, length in file["ranges"] * len(file["names"]))
    limit = CALL_SECONDS + 3 * read // SLOWEST_BYTES_PER_SECOND + len(data) // SLOWEST_LINK_BYTES_PER_SECOND
    effect = CommandEffect.READ if request["call"] in ("describe", "preview") else CommandEffect.IDEMPOTENT
    argv = node_program_argv("orchestrator.subjects.placing.on_node")
    stdin = json.dumps(request).encode() + b"\n" + data
    outcome = await run_program(transport, node, argv, effect=effect, limit=limit, stdin=stdin)
    if isinstance(outcome, CommandExited) and outcome.code == COMMAND_NOT_FOUND:
        raise StepFailedError(f"{node} has no python3.\n  Install Python 3.7 or later there. Then type the same again")
    if isinstance(outcome, CommandExited) and outcome.code == 0:
        try:
            return json.loads(outcome.stdout)
        except (ValueError, RecursionError) as error:
            raise StepFailedError(f"{node} gave an answer that cannot be read: {error}") from error
    said = decode_and_sanitize(outcome.stderr).strip() if isinstance(outcome, CommandExited) else ""
    raise StepFailedError(
        f"{node} could not place the files: {said.splitlines()[-1] if said else outcome}\n"
        "  Correct that, and type the same again. The command continues where it has stopped"
    )


async def describe_mount(transport: Transport, node: str, path: str, rights: Iterable[SavedRights]) -> MountOnNode:
    """Ask a node about a mount, and about the uids and gids of the accounts that these rights name. Raises
    StepFailedError."""
    names = {one for saved in set(rights) for one in saved.account_names()}
    asked = {f"{kind}s": sorted(name for its_kind, name in names if its_kind == kind) for kind in ("user", "group")}
    said = await _call(transport, node, {"call": "describe", "mount": path, **asked})
    numbers = AccountNumbers(said.pop("users"), said.pop("groups"))
    return MountOnNode(node, path, numbers=numbers, **said)


def rights_in(source: FileSource) -> Iterator[SavedRights]:
    """Yield the rights of the source's files, and of the folders above them."""
    yield from (file.rights for file in source.files)
    yield from (source.folder(path).rights for path in _folders_of(source.files))


def _folders_of(files: Iterable[SourceFile]) -> list[str]:
    """The folders among these files, and all above them."""
    found = {""}
    for file in files:
        for path in file.paths:
            folder = path if file.kind is FileKind.FOLDER else path.rpartition("/")[0]
            while folder not in found:
                found.add(folder)
                folder = folder.rpartition("/")[0]
    return sorted(found)


def _why_never_placed(file: SourceFile) -> Reason | None:
    if any(path.partition("/")[0].casefold() in HIDDEN_FOLDERS for path in file.paths):
        return Reason.SERVER_STATE
    return Reason.SPECIAL_FILE if file.kind is FileKind.SPECIAL else None if file.is_complete else Reason.INCOMPLETE


@define
class _Batch:
    """The files of one call, each with what the request says of its pieces."""

    files: list[tuple[SourceFile, dict[str, Any]]] = Factory(list)
    data: bytearray = Factory(bytearray)
    names: int = 0
    weight: int = 0

    def add(self, file: SourceFile, *, continues: bool = False, ends: bool = True) -> dict[str, Any]:
        part = {"pieces": [], "continues": continues, "ends": ends}
        self.files.append((file, part))
        self.names += len(file.paths)
        return part


class Placer:
    """Places the files of one source into one mount.

    `label`: what the name of a file gets if its own name is taken. `workroom`: a name that no other source has. The
    folder of this name in the mount's state folder keeps the record, by which a second run knows what the first has
    placed. Every method raises StepFailedError."""

    def __init__(self, mount: MountOnNode, source: FileSource, label: str, workroom: str) -> None:
        self._mount, self._source = mount, source
        self._label, self._workroom = label, workroom
        self._names = [(path, FileKind.FOLDER) for path in _folders_of(source.files)]
        self._names += [
            (path, one.kind) for one in source.files if one.kind is not FileKind.FOLDER for path in one.paths
        ]
        self._numbers = {path: number for number, (path, _) in enumerate(self._names)}
        for path in self._numbers:
            if path and ("\0" in path or {"", ".", ".."}.intersection(path.split("/"))):
                raise StepFailedError(f"{path!r} leads out of the mount, so none of these files is placed")
        if len(self._numbers) != len(self._names):
            raise StepFailedError("Two of the files have the same name, so none of them is placed")

    async def preview(self, transport: Transport, progress: Progress) -> Preview:
        """Compare the files with the mount. Nothing is changed."""
        left_out = {file: reason for file in self._source.files if (reason := _why_never_placed(file))}
        files = [file for file in self._source.files if file not in left_out]
        total, done, batch = sum(_weight(file, file.data_bytes) for file in files), 0, _Batch()
        results: dict[int, dict[str, Any]] = {}
        for file in files:
            batch.add(file)
            batch.weight += _weight(file, file.data_bytes)
            if batch.names >= NAMES_PER_CALL or batch.weight >= COMPARED_BYTES_PER_CALL or file is files[-1]:
                progress(done, total)
                results |= await self._send(transport, "preview", batch)
                done, batch = done + batch.weight, _Batch()
        progress(total, total)
        placements = {number: self._placement(one) for number, one in sorted(results.items())}
        to_send = {}
        for file in files:
            numbers = (self._numbers[path] for path in file.paths)
            written = [results[one] for one in numbers if one in placements and placements[one].is_written]
            if written:
                to_send[file] = int(written[0].get("bytes_so_far", 0))
        never = (
            Placement(path, file.kind, PlacingAction.LEFT_OUT, reason=reason)
            for file, reason in left_out.items()
            for path in file.paths
        )
        return Preview(self._mount, (*placements.values(), *never), to_send)

    async def place(self, transport: Transport, preview: Preview, progress: Progress) -> tuple[Placement, ...]:
        """Place the files, and return what became of every name. That can differ from the preview, because clients go
        on working."""
        total, done = sum(_weight(file, file.data_bytes) for file in preview.to_send), 0
        found = {one.path: one for one in preview.placements if not one.is_written}
        for batch in self._batches_to_send(preview.to_send):
            progress(done, total)
            results = await self._send(transport, "place", batch)
            found |= {one.path: one for one in map(self._placement, results.values())}
            done += batch.weight
        await self._send(transport, "clean_up", _Batch())
        progress(total, total)
        return tuple(sorted(found.values(), key=lambda one: one.path))

    def _batches_to_send(self, files: dict[SourceFile, int]) -> Iterator[_Batch]:
        batch = _Batch()
        for (file, so_far), pieces in zip(files.items(), self._source.read(list(files)), strict=True):
            part, counted = batch.add(file, continues=so_far > 0, ends=False), 0
            for offset, piece in _cut_up(pieces):
                if len(batch.data) >= SENT_BYTES_PER_CALL:
                    yield batch
                    batch = _Batch()
                    part = batch.add(file, continues=True, ends=False)
                if offset + len(piece) > so_far and piece.count(0) != len(piece):
                    part["pieces"].append((offset, len(piece)))
                    batch.data += piece
                counted, batch.weight = counted + len(piece), batch.weight + len(piece)
            part["ends"] = True
            batch.weight += _weight(file, file.data_bytes - counted)
            if batch.names >= NAMES_PER_CALL or len(batch.data) >= SENT_BYTES_PER_CALL:
                yield batch
                batch = _Batch()
        if batch.files:
            yield batch

    async def _send(self, transport: Transport, call: str, batch: _Batch) -> dict[int, dict[str, Any]]:
        """Send a batch to the node, and return the results by the numbers of their names."""
        rights: dict[SavedRights, int] = {}

        def describe(file: SourceFile) -> dict[str, Any]:
            index = rights.setdefault(file.rights, len(rights))
            return {"number": self._numbers[file.paths[0]], "rights": index, "times": file.times}

        files = [
            {
                **describe(file),
                **part,
                "kind": file.kind.value,
                "names": [(self._numbers[path], path) for path in file.paths],
                "size": file.size,
                "sha256": file.sha256,
                "ranges": file.ranges if part["ends"] else (),
                "target": file.target,
            }
            for file, part in batch.files
        ]
        folders = {path: describe(self._source.folder(path)) for path in _folders_of(one for one, _ in batch.files)}
        mount = self._mount
        request = {
            "call": call,
            "mount": mount.path,
            "device": mount.device,
            "state_folder": STATE_FOLDER,
            "workroom": self._workroom,
            "label": self._label,
            "files": files,
            "folders": folders,
            "rights": [one.for_node(mount.numbers, has_acls=mount.has_acls).as_json() for one in rights],
        }
        results: Sequence[dict[str, Any]] = await _call(transport, mount.node, request, bytes(batch.data))
        return {one["number"]: one for one in results}

    def _placement(self, result: dict[str, Any]) -> Placement:
        path, kind = self._names[result["number"]]
        reason = result["reason"] and Reason(result["reason"])
        return Placement(path, kind, PlacingAction(result["action"]), result["path"], reason, result.get("detail", ""))


def _weight(file: SourceFile, data_bytes: int) -> int:
    return len(file.paths) * NAME_WEIGHT_BYTES + data_bytes


def _cut_up(pieces: Pieces) -> Iterator[tuple[int, bytes]]:
    for offset, piece in pieces:
        for at in range(0, len(piece), HOLE_BYTES):
            yield offset + at, piece[at : at + HOLE_BYTES]
