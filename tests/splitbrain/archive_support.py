"""The set-up that `test_archive.py` shares with other tests."""

from __future__ import annotations

import hashlib
from pathlib import Path
from random import Random

from attrs import frozen

from orchestrator.subjects.splitbrain.archive import Archive, PartialArchive
from orchestrator.subjects.splitbrain.extents import BLOCK_BYTES, Extents
from orchestrator.subjects.splitbrain.manifest import ChangedBlocks, Manifest
from orchestrator.subjects.splitbrain.save_request import SaveRequest

ONE, TWO = (
    "0000000000000001:0000000000000002:0000000000000003:0000000000000004",
    "000000000000000A:0000000000000002:0:0",
)
REQUEST = SaveRequest("r0", 1, "nas02", "nas01", "/dev/vdb", "/dev/vdb", ONE, TWO)


@frozen
class Split:
    """Two images that differ in the union of what both changed."""

    victim: bytes
    survivor: bytes
    own: Extents
    theirs: Extents

    @property
    def sides(self) -> tuple[ChangedBlocks, ChangedBlocks]:
        size = len(self.victim)
        return ChangedBlocks("nas02", ONE, self.own, size, 12, "drbd 8.4.11"), ChangedBlocks(
            "nas01", TWO, self.theirs, size
        )

    @property
    def saved(self) -> Extents:
        return self.own | self.theirs


def split(seed: int = 0, size: int = 300 * BLOCK_BYTES + 1536, chance: float = 0.2) -> Split:
    """A size that is no whole number of blocks: the last one is cut short."""
    dice = Random(seed)
    base = bytearray(dice.randbytes(size))
    images, changed = [], []
    for _ in range(2):
        image, blocks = bytearray(base), [block for block in range(-(-size // BLOCK_BYTES)) if dice.random() < chance]
        for block in blocks:
            end = min(size, (block + 1) * BLOCK_BYTES)
            image[block * BLOCK_BYTES : end] = (
                dice.randbytes(end - block * BLOCK_BYTES) if dice.random() < 0.5 else bytes(end - block * BLOCK_BYTES)
            )
        images.append(bytes(image))
        changed.append(Extents.from_runs((block, 1) for block in blocks))
    return Split(images[0], images[1], changed[0], changed[1])


def cut(image: bytes, extents: Extents) -> bytes:
    return b"".join(image[offset : offset + length] for offset, length in extents.byte_ranges(len(image)))


def digest(data: bytes) -> str:
    return hashlib.sha256(data).hexdigest()


def begin(into: Path, torn: Split) -> PartialArchive:
    return PartialArchive.open_or_resume(into, REQUEST, torn.sides, torn.saved)


def manifest_of(torn: Split, partial: PartialArchive) -> Manifest:
    saved = torn.saved
    rest = Extents.whole_device(len(torn.victim)) - saved
    return Manifest(
        "r0",
        *torn.sides,
        len(torn.victim),
        saved,
        partial.chunk_size,
        partial.ordered_chunks(),
        digest(cut(torn.victim, saved)),
        digest(cut(torn.victim, rest)),
        1.0,
        2.0,
        3.0,
    )


def put_all(partial: PartialArchive, torn: Split) -> None:
    data = cut(torn.victim, torn.saved)
    for number in partial.missing_chunks():
        partial.write_chunk(number, data[number * partial.chunk_size :][: partial.chunk_length(number)])


def made(into: Path, torn: Split) -> Archive:
    partial = begin(into, torn)
    put_all(partial, torn)
    partial.finish(manifest_of(torn, partial))
    return Archive.open(into)
