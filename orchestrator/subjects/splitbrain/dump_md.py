"""`drbdadm dump-md`: a node's own record of its identifiers and of the blocks it changed alone. Pure.

The text is that of drbdmeta 9.22 for both metadata formats: v08 (DRBD 8.3 and 8.4) has one bitmap, v09 one for each
peer it has a slot for. A bit is `bm-byte-per-bit` bytes, printed as 64-bit words: bit k of word w is block 64 * w + k
(seen: fixtures/captures/dump-md).
"""

from __future__ import annotations

import re
from collections.abc import Iterator

from attrs import frozen

from orchestrator.subjects.splitbrain.extents import BLOCK_BYTES, SECTOR_BYTES, BlockRun, Extents

WORDS = re.compile(r"#.*|(?:(\d+) times )?0x([0-9A-Fa-f]{16});")
WITH_BITMAP = re.compile(r"^peer\[(\d+)\] \{\s*bitmap-index \d+;", re.MULTILINE)
ONES = (1 << 64) - 1


class DumpError(ValueError):
    """The text is not a whole dump of metadata."""


@frozen
class MetadataDump:
    """One dump. `size`: of the replicated device, bytes. `identifiers`: current:bitmap:newer:older, as `get-gi` prints
    them (v09: of the peer that was asked about). `unclean`: the activity log was not applied."""

    identifiers: str
    size: int
    extents: Extents
    unclean: bool


def parse_metadata_dump(text: str, peer: int = 0) -> MetadataDump:
    """Read a dump. `peer`: the other node's number (v09 only), which does not matter where only one peer has a bitmap.
    DumpError if it is cut short, or the peer has no bitmap in it."""
    version = re.search(r'^version "(v\d+)";', text, re.MULTILINE)
    size = re.search(r"^la-size-sect (\d+);", text, re.MULTILINE)
    per_bit = re.search(r"^bm-byte-per-bit (\d+);", text, re.MULTILINE)
    total = re.search(r"^# bits-set (\d+);", text, re.MULTILINE)
    if version is None or size is None or total is None:
        raise DumpError(f"this is no whole dump of metadata; it ends with {text[-80:]!r}")
    scale, odd = divmod(int(per_bit[1]) if per_bit else BLOCK_BYTES, BLOCK_BYTES)
    if odd or not scale:
        raise DumpError(f"a bit stands for {per_bit[1] if per_bit else '?'} bytes, which is no whole number of blocks")
    device = int(size[1]) * SECTOR_BYTES
    unclean = "unclean_meta_data_dump" in text
    if version[1] == "v09":
        slot, identifiers = _peer_slot_and_identifiers(text, peer)
        name, last = rf"bitmap\[{slot}\]", f"bitmap[{slot + 1}]" not in text
    else:
        identifiers, name, last = _v08_identifiers(text), "bm", True
    bits = Extents.from_sorted_runs(_runs_of_set_bits(_section_body(text, name)))
    # Of v09 only the last bitmap's bits are counted. A counter of 32 bits runs over at 16 TiB.
    if last and (bits.block_count - int(total[1])) % (1 << 32):
        raise DumpError(f"{bits.block_count} bits were read where the dump counts {total[1]}")
    blocks = Extents.from_sorted_runs((first * scale, count * scale) for first, count in bits.runs)
    return MetadataDump(identifiers, device, blocks & Extents.whole_device(device), unclean)


def _section_body(text: str, name: str) -> str:
    found = re.search(rf"^{name} \{{(.*?)^\}}", text, re.MULTILINE | re.DOTALL)
    if found is None:
        raise DumpError(f"the dump has no {name.replace(chr(92), '')}")
    return found[1]


def _v08_identifiers(text: str) -> str:
    words = re.findall(r"0x([0-9A-Fa-f]{16});", _section_body(text, "uuid"))
    return ":".join(words[:4])


def _peer_slot_and_identifiers(text: str, peer: int) -> tuple[int, str]:
    """The slot of a peer's bitmap, and the identifiers as `get-gi` would print them for it."""
    kept = WITH_BITMAP.findall(text)
    if len(kept) == 1:  # who made the pair chose the nodes' numbers
        peer = int(kept[0])
    section = _section_body(text, rf"peer\[{peer}\]")
    index = re.search(r"bitmap-index (-?\d+);", section)
    bitmap = re.search(r"bitmap-uuid 0x([0-9A-Fa-f]{16});", section)
    current = re.search(r"^current-uuid 0x([0-9A-Fa-f]{16});", text, re.MULTILINE)
    if index is None or bitmap is None or current is None:
        raise DumpError(f"the dump does not say what peer {peer} has")
    if int(index[1]) < 0:
        raise DumpError(f"peer {peer} has no bitmap in this metadata")
    history = re.findall(r"0x([0-9A-Fa-f]{16});", _section_body(text, "history-uuids"))
    return int(index[1]), ":".join((current[1], bitmap[1], *history[:2]))


def _runs_of_set_bits(section: str) -> Iterator[BlockRun]:
    """Runs of set bits."""
    at = 0
    begin: int | None = None
    for found in WORDS.finditer(section):
        if found[2] is None:
            continue
        word, count = int(found[2], 16), int(found[1] or 1)
        if word in (0, ONES):
            if word == 0 and begin is not None:
                yield begin, at - begin
                begin = None
            elif word and begin is None:
                begin = at
            at += 64 * count
            continue
        for _ in range(count):
            for bit in range(64):
                if word >> bit & 1:
                    begin = at + bit if begin is None else begin
                elif begin is not None:
                    yield begin, at + bit - begin
                    begin = None
            at += 64
    if begin is not None:
        yield begin, at - begin
