"""The archive on this machine: a folder.

    ARCHIVE/manifest.json      what it is (manifest.py); written last
    ARCHIVE/blocks/000000.z    the saved blocks in their order, a chunk of 16 MiB each, deflated by zlib
    ARCHIVE/files...           the changed files by name, if they were saved too (recovery/files)

A folder and not one file: a chunk that is there and right need not be read again after a break, and the changed files
are added later without writing the blocks again; `tar` makes one file of it for whoever wants that. While it is being
made it is called ARCHIVE.partial and has `saving.json`, which says what of, and `sums`, a line for each chunk that is
safely on the disk.
"""

from __future__ import annotations

import errno
import hashlib
import json
import os
import shutil
import zlib
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from attrs import define, evolve, field, frozen

from orchestrator.durable_files import fsync_folder, write_atomically
from orchestrator.errors import RefusedError, StepFailedError
from orchestrator.subjects.splitbrain.extents import Extents
from orchestrator.subjects.splitbrain.manifest import ChangedBlocks, Chunk, DamagedArchiveError, Manifest
from orchestrator.subjects.splitbrain.save_request import SaveRequest
from states.model.generation_identifiers import Identifiers
from states.model.goal import Refused
from states.model.usual_errors import way_on

CHUNK = 16 * 1024 * 1024
"""Bytes of a chunk: what is lost at most when a save is broken off."""
SPARE_BYTES = 16 * 1024 * 1024
"""Bytes that are left free for the manifest and the file system's own."""
OTHER_FOLDER_ADVICE = (
    "name another place for the archive (`recover-splitbrain --archive FOLDER`), or do without one (`--no-save REASON`)"
)
"""What to type if an archive cannot be written there."""
ZLIB_LEVEL = 1
"""zlib's fastest: blocks of a file system are either full of zeros or hardly worth more."""
PARTIAL_ARCHIVE_FILES = frozenset({"blocks", "manifest.json", "saving.json.new", "sums"})
"""What an unfinished archive may have without its `saving.json`: it was killed while it was begun, or thrown away."""
SAMPLE_BYTES, SAMPLES = 16 * 1024, 16
"""Bytes of one of the samples by which a chunk is tried, and how many."""


class SaveFailedError(StepFailedError):
    """Saving was broken off: by a tool on a node, a connection, or a disk here. Nothing may be discarded. What is there
    stays there; the same command goes on from it."""


# -- reading -----------------------------------------------------------------------------------------------------------


@frozen
class Archive:
    """A complete archive."""

    folder: Path
    manifest: Manifest

    @classmethod
    def open(cls, folder: Path) -> Archive:
        """Read the manifest. Raises DamagedArchiveError if there is none, or it is of another format."""
        path = folder / "manifest.json"
        try:
            text = path.read_bytes()
        except OSError as error:
            hint = "; it was never finished: run the same recovery again" if folder.name.endswith(".partial") else ""
            raise DamagedArchiveError(
                f"{folder} is not an archive: {path.name}: {os.strerror(error.errno or 0)}{hint}"
            ) from error
        return cls(folder, Manifest.from_json(text, str(path)))

    def read_chunks(self) -> Iterator[bytes]:
        """The saved blocks, chunk by chunk. Raises DamagedArchiveError at the first one that is not what was
        written."""
        for chunk in self.manifest.chunks:
            yield _read_chunk(self.folder / chunk.file, chunk)

    def verify(self, told: Callable[[int], None]) -> None:
        """Read all of it. `told`: bytes so far. Raises DamagedArchiveError."""
        whole, done = hashlib.sha256(), 0
        for piece in self.read_chunks():
            whole.update(piece)
            done += len(piece)
            told(done)
        if whole.hexdigest() != self.manifest.data_sha256:
            raise DamagedArchiveError(
                f"{self.folder}: the blocks have sha256 {whole.hexdigest()}, the manifest says "
                f"{self.manifest.data_sha256}"
            )

    def record_saved_files(self, files: dict[str, Any]) -> Archive:
        """The same with its section on changed files, written durably: what they are in has to be in the folder
        already."""
        made = Archive(self.folder, evolve(self.manifest, files=files))
        write_atomically(self.folder / "manifest.json", made.manifest.to_json().encode())
        return made


def _read_chunk(path: Path, chunk: Chunk) -> bytes:
    try:
        data = zlib.decompress(path.read_bytes())
    except OSError as error:
        raise DamagedArchiveError(f"{path}: {os.strerror(error.errno or 0)}") from error
    except zlib.error as error:
        raise DamagedArchiveError(f"{path}: {error}") from error
    if hashlib.sha256(data).hexdigest() != chunk.sha256 or len(data) != chunk.length:
        raise DamagedArchiveError(f"{path}: its sha256 is not what the archive says: the file is damaged")
    return data


# -- writing -----------------------------------------------------------------------------------------------------------


@define
class PartialArchive:
    """An archive that is being made. Blocking: call it in a thread."""

    into: Path
    folder: Path
    identity: dict[str, Any]
    saved: Extents
    size: int
    chunk_size: int
    there: dict[int, Chunk] = field(factory=dict)
    done: Manifest | None = None
    """Set where the archive is complete already."""

    @classmethod
    def open_or_resume(
        cls, into: Path, request: SaveRequest, sides: tuple[ChangedBlocks, ChangedBlocks], saved: Extents
    ) -> PartialArchive:
        """Begin, or go on with what is there. Raises RefusedError if the name is taken by something else,
        SaveFailedError."""
        size = sides[0].size
        identity = _resume_fingerprint(request, sides, saved)
        partial = cls(into, into.with_name(into.name + ".partial"), identity, saved, size, CHUNK)
        if into.exists():
            partial._reuse_finished_archive(sides, whole=request.whole)
            return partial
        with translate_disk_errors(into):
            partial.folder.mkdir(parents=True, exist_ok=True)
            partial._reuse_earlier_chunks()
        return partial

    @property
    def total_bytes(self) -> int:
        """Bytes of the blocks to be saved."""
        return self.saved.size_bytes(self.size)

    @property
    def chunk_count(self) -> int:
        """Chunks there will be."""
        return -(-self.total_bytes // self.chunk_size)

    def chunk_length(self, number: int) -> int:
        """Bytes of one chunk."""
        return max(0, min(self.chunk_size, self.total_bytes - number * self.chunk_size))

    def missing_chunks(self) -> list[int]:
        """The chunks that are still to be read."""
        return [number for number in range(self.chunk_count) if number not in self.there]

    def ordered_chunks(self) -> tuple[Chunk, ...]:
        """Every chunk, in order."""
        return tuple(self.there[number] for number in range(self.chunk_count))

    def refuse_if_no_space(self) -> None:
        """Raises RefusedError (save-before-discard) if what is missing may not fit."""
        what = (
            "the whole disk (--no-image: the changed blocks alone)"
            if Extents.whole_device(self.size) <= self.saved
            else "the changed blocks"
        )
        refuse_if_no_space(
            self.folder,
            sum(self.chunk_length(number) for number in self.missing_chunks()),
            self.identity["resource"],
            what,
        )

    def write_chunk(self, number: int, data: bytes) -> None:
        """Write a chunk; back when it would survive a power cut. Raises SaveFailedError (a full disk, for example)."""
        chunk = Chunk(f"blocks/{number:06}.z", len(data), hashlib.sha256(data).hexdigest())
        with translate_disk_errors(self.into):
            write_atomically(self.folder / chunk.file, compress_if_worthwhile(data))
            with (self.folder / "sums").open("a") as sums:
                sums.write(f"{number} {chunk.length} {chunk.sha256}\n")
                sums.flush()
                os.fsync(sums.fileno())
        self.there[number] = chunk

    def sha256_of_chunks(self, numbers: range | None = None) -> str:
        """Of these chunks or of all, one after the other, read back from the disk. Raises DamagedArchiveError."""
        whole, folder = hashlib.sha256(), self.into if self.done is not None else self.folder
        for number in range(self.chunk_count) if numbers is None else numbers:
            whole.update(_read_chunk(folder / self.there[number].file, self.there[number]))
        return whole.hexdigest()

    def invalidate_chunks(self) -> str:
        """The disk holds something else than the chunks. Those of an unfinished archive are read again next time.
        Returns what to do."""
        if self.done is not None:
            return OTHER_FOLDER_ADVICE
        with translate_disk_errors(self.into):
            (self.folder / "sums").unlink(missing_ok=True)
        return "type the same command again. It reads every block again"

    def finish(self, manifest: Manifest) -> None:
        """Write the manifest of a verified archive, and give the archive its final name."""
        with translate_disk_errors(self.into):
            write_atomically(self.folder / "manifest.json", manifest.to_json().encode())
            self.folder.rename(self.into)
            fsync_folder(self.into.parent)
            for name in ("saving.json", "sums"):  # until it has its name, the next run knows it by these
                (self.into / name).unlink(missing_ok=True)
            fsync_folder(self.into)

    def _reuse_finished_archive(self, sides: tuple[ChangedBlocks, ChangedBlocks], *, whole: bool) -> None:
        """The archive has its name already: it is this one, or it is in the way. One of changed blocks is none of the
        `whole` disk."""
        found = Archive.open(self.into).manifest
        ours, theirs = (
            [(side.node, _generation_identifiers(side)) for side in pair]
            for pair in (sides, (found.victim, found.survivor))
        )
        same = ours == theirs and found.victim.extents == sides[0].extents  # the survivor may have gone on writing
        if not same or not (self.saved if whole else sides[0].extents) <= found.saved:
            alone = "holds only the changed blocks, but the whole disk has to be saved"
            what = alone if same else "holds the changes of another split brain"
            raise RefusedError(
                Refused(
                    "save-before-discard",
                    f"save {self.identity['resource']}",
                    f"{self.into} exists already, and {what}",
                    OTHER_FOLDER_ADVICE,
                )
            )
        self.done, self.chunk_size, self.saved = found, found.chunk_size, found.saved
        self.there = dict(enumerate(found.chunks))

    def _reuse_earlier_chunks(self) -> None:
        """What a save of the very same blocks left behind; anything else is thrown away."""
        about = self.folder / "saving.json"
        if not about.exists() and {path.name for path in self.folder.iterdir()} - PARTIAL_ARCHIVE_FILES:
            raise RefusedError(
                Refused(
                    "save-before-discard",
                    f"save {self.identity['resource']}",
                    f"{self.folder} exists already, and is no unfinished archive",
                    OTHER_FOLDER_ADVICE,
                )
            )
        if not about.exists() or json.loads(about.read_text()) != self.identity:
            shutil.rmtree(self.folder)
            (self.folder / "blocks").mkdir(parents=True)
            write_atomically(about, json.dumps(self.identity).encode())
            fsync_folder(self.folder.parent)
            return
        sums = self.folder / "sums"
        for line in sums.read_text().splitlines(keepends=True) if sums.exists() else []:
            words = line.split()
            if line.endswith("\n") and len(words) == 3:  # else torn by a power cut
                number = int(words[0])
                chunk = Chunk(f"blocks/{number:06}.z", int(words[1]), words[2])
                if chunk.length == self.chunk_length(number) and _is_chunk_intact(self.folder / chunk.file, chunk):
                    self.there[number] = chunk


def _generation_identifiers(side: ChangedBlocks) -> str:
    """Which data it is. A victim is demoted between two runs."""
    return Identifiers.parse_without_flags(side.identifiers).text_without_primary_bit


def _resume_fingerprint(
    request: SaveRequest, sides: tuple[ChangedBlocks, ChangedBlocks], saved: Extents
) -> dict[str, Any]:
    """What has to be the same for a chunk to be of use again."""
    return {
        "resource": request.volume_name,
        "size": sides[0].size,
        "chunk": CHUNK,
        "identifiers": [_generation_identifiers(side) for side in sides],
        "nodes": [side.node for side in sides],
        "saved": hashlib.sha256(saved.to_text().encode()).hexdigest(),
    }


def _is_chunk_intact(path: Path, chunk: Chunk) -> bool:
    try:
        _read_chunk(path, chunk)
    except DamagedArchiveError:
        return False
    return True


def compress_if_worthwhile(data: bytes, window: int = zlib.MAX_WBITS) -> bytes:
    """As zlib has it; unchanged inside where samples of it hardly shrink: pictures and archives would cost more time
    than they save."""
    step = max(len(data) // SAMPLES, SAMPLE_BYTES)
    sample = b"".join(data[at : at + SAMPLE_BYTES] for at in range(0, len(data), step))
    worth = len(zlib.compress(sample, ZLIB_LEVEL)) < len(sample) * 0.95
    return zlib.compress(data, ZLIB_LEVEL if worth else 0, window)


def with_spare_room(size: int) -> int:
    """The room for so many bytes that cannot be compressed."""
    return size * 1001 // 1000 + SPARE_BYTES


def free_bytes(folder: Path) -> int:
    """The room in a folder, which need not exist yet. Raises SaveFailedError."""
    with translate_disk_errors(folder):
        return shutil.disk_usage(next(one for one in (folder, *folder.parents) if os.access(one, os.F_OK))).free


def refuse_if_no_space(folder: Path, size: int, resource: str, what: str) -> None:
    """Raises RefusedError (save-before-discard) if `size` bytes may not fit into a folder that is there. They are taken
    to be incompressible. `what` they are."""
    need, free = with_spare_room(size), free_bytes(folder)
    if free < need:
        raise RefusedError(
            Refused(
                "save-before-discard",
                f"save {resource}",
                f"{_format_mib(need)} may be needed for {what} in {folder.parent}, and {_format_mib(free)} are free",
                f"make room there, or {OTHER_FOLDER_ADVICE}",
            )
        )


@contextmanager
def translate_disk_errors(into: Path) -> Iterator[None]:
    """Turn an error of the disk here into a SaveFailedError that says what to do."""
    try:
        yield
    except OSError as error:
        full = error.errno in (errno.ENOSPC, errno.EDQUOT)
        what, cure = (
            ("the disk is full", "make room") if full else (str(error), way_on(str(error), "make that folder writable"))
        )
        raise SaveFailedError(
            f"The changes could not be saved into {into}: {what}. Nothing was discarded.\n  next: {cure}, then type "
            f"the same command again"
        ) from error


def _format_mib(size: int) -> str:
    return f"{size / 1024**2:.0f} MiB"
