"""What an archive says of itself: `manifest.json`. Pure.

It is written last, when everything else has been verified: an archive without it is not one.
"""

from __future__ import annotations

import json
from typing import Any

from attrs import asdict, field, frozen

from orchestrator.errors import OrchestrateError
from orchestrator.subjects.splitbrain.extents import Extents

FORMAT = 1
"""Raise it when an older program could misread what is written."""
MULTI_VOLUME_FORMAT = 2
"""The format of a folder that has an archive of format 1 for each of several volumes (volume_archives.py)."""


class DamagedArchiveError(OrchestrateError):
    """The archive is not whole, or not one that this program understands. Says which file, and what is wrong with
    it."""

    code = 2


@frozen
class ChangedBlocks:
    """What one side changed while it was alone. `inflated`: KiB marked on top of that by the activity log after a crash
    (0: the blocks are exactly those that were written)."""

    node: str
    identifiers: str
    extents: Extents
    size: int
    inflated: int = 0
    versions: str = ""


@frozen
class Chunk:
    """A piece of the saved blocks, in their order: its bytes before compression, and their sha256."""

    file: str
    length: int
    sha256: str


@frozen
class Manifest:
    """One archive.

    The victim's image is: the survivor's image as it was at `flushed`, with the blocks `saved` replaced by those in
    `chunks`. `saved` is the union of both sides' extents (or more: the whole device, or gaps filled where there were
    too many runs).

    data_sha256   of the chunks, one after the other: the same as a second read on the node said
    base_sha256   of the victim's image with `saved` left out, read on the victim: a base that has another one is not
    the right
                  one; "" if that was not wanted. With `data_sha256` it is what a restore has to end with
    survivor_base_sha256  of the survivor's image with `saved` left out, read on it after the flush; "" if nobody asked.
    Another
                  one than `base_sha256`: the survivor wrote elsewhere since, or DRBD's bitmaps did not know of all there was
    sampled       of a large disk without `base_sha256`: some blocks outside `saved`, whose checksum is `sample_sha256`
    files         the other half of the archive, the changed files by name, if they were saved too (recovery/files)
    """

    resource: str
    victim: ChangedBlocks
    survivor: ChangedBlocks
    size: int
    saved: Extents
    chunk_size: int
    chunks: tuple[Chunk, ...]
    data_sha256: str
    base_sha256: str
    began: float
    flushed: float
    verified: float
    survivor_base_sha256: str = ""
    files: dict[str, Any] | None = field(default=None)
    sampled: Extents = field(factory=Extents)
    sample_sha256: str = ""

    @property
    def saved_bytes(self) -> int:
        """Bytes of the saved blocks before compression."""
        return sum(chunk.length for chunk in self.chunks)

    @property
    def covers_whole_disk(self) -> bool:
        """All of the victim's device was saved: a restore needs no base."""
        return Extents.whole_device(self.size) <= self.saved

    def to_json(self) -> str:
        """As `manifest.json` has it. Extents are lists of [first block, count]; a block is 4 KiB. Times: seconds since
        the epoch."""
        data = asdict(self, value_serializer=lambda _, __, value: value.runs if isinstance(value, Extents) else value)
        data["union"] = (self.victim.extents | self.survivor.extents).runs
        indent = 1 if len(data["union"]) + len(self.chunks) < 10_000 else None  # indenting takes much memory
        return json.dumps({"format": FORMAT, **data}, indent=indent) + "\n"

    @classmethod
    def from_json(cls, text: str | bytes, where: str = "manifest.json") -> Manifest:
        """What `to_json` wrote. Raises DamagedArchiveError; `where` names the file in it."""
        try:
            data = json.loads(text)
            made = data.pop("format")
            if made == MULTI_VOLUME_FORMAT:
                raise DamagedArchiveError(
                    f"{where}: every volume has an archive of its own, in a folder beside this file: name one"
                )
            if made != FORMAT:
                raise DamagedArchiveError(
                    f"{where}: its format is {made}, this program knows {FORMAT}: use the one that made it"
                )
            data.pop("union")
            data["sampled"] = _extents_from_json(data.get("sampled", []))
            victim, survivor = (
                _changed_blocks_from_json(data.pop("victim")),
                _changed_blocks_from_json(data.pop("survivor")),
            )
            chunks = tuple(Chunk(**chunk) for chunk in data.pop("chunks"))
            return cls(
                victim=victim, survivor=survivor, saved=_extents_from_json(data.pop("saved")), chunks=chunks, **data
            )
        except (ValueError, KeyError, TypeError, AttributeError, RecursionError) as error:
            raise DamagedArchiveError(f"{where}: not a manifest of ours: {type(error).__name__}: {error}") from error


def _changed_blocks_from_json(data: dict[str, Any]) -> ChangedBlocks:
    return ChangedBlocks(extents=_extents_from_json(data.pop("extents")), **data)


def _extents_from_json(runs: list[list[int]]) -> Extents:
    return Extents(tuple((int(first), int(count)) for first, count in runs))
