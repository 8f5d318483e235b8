"""Large files of the victim, saved without their holes: `large/N.gz` in an archive, described in `files.json`.

N.gz has the file's saved sectors, one run after the other.
"""

from __future__ import annotations

import gzip
import hashlib
import json
import os
import zlib
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import IO, Any

import anyio
from attrs import asdict, evolve, frozen

from orchestrator.durable_files import fsync_folder
from orchestrator.errors import RefusedError, StepFailedError
from orchestrator.subjects.splitbrain.archive import compress_if_worthwhile, translate_disk_errors
from orchestrator.subjects.splitbrain.extents import SECTOR_BYTES, Extents
from orchestrator.subjects.splitbrain.file_tree import FileEntry, sectors_with_data
from orchestrator.subjects.splitbrain.node_commands_for_saving import ProgressCallback
from orchestrator.subjects.splitbrain.node_disk import STALL_SECONDS, WALK_TIMEOUT_SECONDS, CannotInspectError, NodeDisk
from states.model.goal import Refused

LARGE_FOLDER = "large"
PIECE_BYTES = 4 << 20
GZIP_WINDOW = 31


@frozen
class LargeFile:
    """A large file in an archive. `data`: its sectors that are no hole. `saved`: those of them that the archive has;
    the survivor's file had the others, too. `layout_sha256`: of the size and both lists. `mtime`: nanoseconds."""

    number: int
    size: int
    mode: int
    user: int
    group: int
    mtime: int
    data: Extents
    saved: Extents
    data_sha256: str
    saved_sha256: str
    layout_sha256: str = ""

    @property
    def needs_base(self) -> bool:
        """Whether only the changed parts were saved, so that the survivor's file is needed to complete this file."""
        return self.saved != self.data

    def path_in(self, archive: Path) -> Path:
        """The file that has its saved sectors."""
        return archive / LARGE_FOLDER / f"{self.number:d}.gz"

    def with_layout_checksum(self) -> LargeFile:
        """Return a copy with `layout_sha256` set. The checksums of the sectors do not show where the sectors belong."""
        layout = json.dumps([self.size, self.data.runs, self.saved.runs])
        return evolve(self, layout_sha256=hashlib.sha256(layout.encode()).hexdigest())

    def as_json(self) -> dict[str, Any]:
        """Return this file's entry for `files.json`."""
        return {**asdict(self, recurse=False), "data": self.data.runs, "saved": self.saved.runs}

    @classmethod
    def from_json(cls, found: dict[str, Any]) -> LargeFile:
        """Build a large file from its entry in `files.json`. Raises ValueError, KeyError or TypeError for anything that
        `as_json` did not write."""
        numbers = {key: int(found[key]) for key in ("number", "size", "mode", "user", "group", "mtime")}
        made = cls(**{**found, **numbers, **{key: Extents.from_runs(found[key]) for key in ("data", "saved")}})
        if made != made.with_layout_checksum():
            raise ValueError("the list of a large file's parts is damaged")
        return made


async def save_large_file(
    site: NodeDisk, name: str, entry: FileEntry, saved: Extents, into: Path, number: int, told: ProgressCallback
) -> LargeFile:
    """Fetch these sectors of a file in the view, and compare them with a second read. Raises CannotInspectError,
    StepFailedError and SaveFailedError."""
    data = sectors_with_data(entry.layout or b"")
    whole = await _choose_and_hash(site, name, data, entry.size)
    parts = whole if saved == data else await _choose_and_hash(site, name, saved, entry.size)
    user, group = map(int, entry.owner.split(":"))
    large = LargeFile(number, entry.size, int(entry.mode, 8), user, group, entry.mtime, data, saved, whole, parts)
    with translate_disk_errors(into):
        await _download_chosen_parts(site, large.path_in(into), told)
        await anyio.to_thread.run_sync(verify_large_file, large, into)
    return large.with_layout_checksum()


async def _choose_and_hash(site: NodeDisk, name: str, sectors: Extents, size: int) -> str:
    ranges = "".join(f"{offset} {length}\n" for offset, length in sectors.byte_ranges(size, SECTOR_BYTES))
    await site.run_shell_function(("keep_names", site.volume_key), stdin=os.fsencode(f"./{name}") + b"\0")
    await site.run_shell_function(("keep_parts", site.volume_key), stdin=ranges.encode())
    said = await site.run_shell_function(("sum_parts", site.volume_key, str(STALL_SECONDS)), WALK_TIMEOUT_SECONDS)
    if len(said.strip()) != 64:
        raise CannotInspectError(f"no checksum of {name!r} came back")
    return said.strip().decode(errors="replace")


async def _download_chosen_parts(site: NodeDisk, path: Path, told: ProgressCallback) -> None:
    await anyio.Path(path.parent).mkdir(exist_ok=True)
    waiting, done = bytearray(), 0
    async with await anyio.open_file(path, "wb") as file:

        async def write_waiting() -> None:
            await file.write(await anyio.to_thread.run_sync(compress_if_worthwhile, bytes(waiting), GZIP_WINDOW))
            waiting.clear()
            told(done)

        async def take(piece: bytes) -> None:
            nonlocal done
            waiting.extend(piece)
            done += len(piece)
            if len(waiting) >= PIECE_BYTES:
                await write_waiting()

        await site.download(("read_parts", site.volume_key), take)
        await write_waiting()
        await file.flush()
        await anyio.to_thread.run_sync(os.fsync, file.wrapped.fileno())
    await anyio.to_thread.run_sync(fsync_folder, path.parent)


def verify_large_file(large: LargeFile, archive: Path) -> None:
    """Read the saved sectors, and compare their checksum. Raises StepFailedError if they are damaged."""
    for _ in saved_pieces(large, archive):
        pass


def write_large_file(large: LargeFile, archive: Path, target: IO[bytes], base: Path | None) -> None:
    """Fill an empty file that is open for reading, too. Without `base`, what was not saved stays a hole. Raises
    RefusedError for a wrong base, StepFailedError for a damaged archive, and OSError."""
    handle = target.fileno()
    target.truncate(large.size)
    with ExitStack() as stack:
        source = stack.enter_context(base.open("rb")) if base is not None and large.needs_base else None
        for offset, piece in saved_pieces(large, archive):
            _write_unless_zeros(target, offset, piece)
        if source is not None:
            for offset, length in _in_pieces(large.data - large.saved, large.size):
                _write_unless_zeros(target, offset, os.pread(source.fileno(), length, offset))
            _refuse_wrong_base(large, handle, source.name)
    if os.geteuid() == 0:
        os.fchown(handle, large.user, large.group)
    os.fchmod(handle, large.mode)
    os.utime(handle, ns=(large.mtime, large.mtime))


def _refuse_wrong_base(large: LargeFile, handle: int, base: str) -> None:
    digest = hashlib.sha256()
    for offset, length in _in_pieces(large.data, large.size):
        digest.update(os.pread(handle, length, offset))
    if digest.hexdigest() != large.data_sha256:
        raise RefusedError(
            Refused(
                "restore-on-its-base",
                f"complete the file from {base}",
                f"outside the saved parts, {base} differs from the discarded file",
                "name a copy of the survivor's file that was made between the split and the recovery",
            )
        )


def _write_unless_zeros(target: IO[bytes], offset: int, piece: bytes) -> None:
    if piece.count(0) != len(piece):
        target.seek(offset)
        target.write(piece)
        target.flush()


def saved_pieces(large: LargeFile, archive: Path) -> Iterator[tuple[int, bytes]]:
    """Yield the saved data in pieces, each with its offset in the file. The checksum is compared after the last
    piece."""
    path, digest = large.path_in(archive), hashlib.sha256()
    try:
        with gzip.open(path) as packed:
            for offset, length in _in_pieces(large.saved, large.size):
                piece = packed.read(length)
                if len(piece) != length:
                    raise StepFailedError(f"{path} is damaged: it ends too early")
                digest.update(piece)
                yield offset, piece
    except (OSError, zlib.error, EOFError) as error:
        raise StepFailedError(f"{path} is damaged: {error}") from error
    if digest.hexdigest() != large.saved_sha256:
        raise StepFailedError(f"{path} is damaged: its SHA-256 is not the one that the node has computed")


def _in_pieces(sectors: Extents, size: int) -> Iterator[tuple[int, int]]:
    for offset, length in sectors.byte_ranges(size, SECTOR_BYTES):
        for at in range(offset, offset + length, PIECE_BYTES):
            yield at, min(PIECE_BYTES, offset + length - at)
