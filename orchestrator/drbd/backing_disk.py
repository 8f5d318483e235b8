"""Reads the disk section of a look: what a backing disk holds, and what uses it. Pure. The script on the node is
`look_disk.sh`."""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import suppress
from functools import lru_cache
from typing import Any

from states.model.generation_identifiers import Identifiers
from states.model.state_enums import DiskContents, DiskRecord, MetadataState

FOR_PEER = re.compile(r"^for (\S+) [0-9A-F]{16}:([0-9A-F]{16}):", re.MULTILINE)
RECORD_BY_WORD = {one.value: one for one in DiskRecord} | {"trusted": DiskRecord.EQUAL}
"""A person writes "trusted" to vouch for a disk."""


@lru_cache(256)  # an idle disk reads the same in every look
def parse_backing_disk_facts(text: str, peer: int = 0, path: str = "the device") -> dict[str, Any]:
    """Parse the disk section of a look into the fields of a side. `peer`: the line of identifiers that counts, if there
    are several."""
    holders = tuple(line.split(" ", 1)[1] for line in text.splitlines() if line.startswith("holder "))
    sectors = re.search(r"^sectors (\d+)", text, re.MULTILINE)
    sector_bytes = re.search(r"^sector-bytes (\d+)", text, re.MULTILINE)
    blocks = re.search(r"^block-bytes(.*)", text, re.MULTILINE)
    users = tuple(line.split(" ", 1)[1] for line in text.splitlines() if line.startswith("user "))
    drbd = re.search(r"^drbd (.+)", text, re.MULTILINE)
    ordinary = re.search(r"^one node (.+)", text, re.MULTILINE)
    alone = re.search(r"^alone since ([0-9A-F]{16})$", text, re.MULTILINE)
    foreign = re.search(r"^metadata of (8\.4|9)$", text, re.MULTILINE)
    head, record, samples, old_end = (
        said[1] if (said := re.search(rf"^{word} (.+)$", text, re.MULTILINE)) else ""
        for word in ("head", "record", "samples", "old end unread")
    )
    found: dict[str, Any] = {
        "metadata_of": foreign[1] if foreign else "",
        "holders": holders,
        "users": users,
        "touched": "\ntouched" in text,
        "mounted_behind": "\nmounted behind" in text,
        "backing_size": int(sectors[1]) // 2 if sectors else None,
        "sector_bytes": int(sector_bytes[1]) if sector_bytes else None,
        "block_bytes": min(map(int, re.findall(r"[1-9]\d*", blocks[1])), default=None) if blocks else None,
        "elsewhere": drbd[1] if drbd else "",
        "grown": "\nmetadata moved" in text,
        "blank_head": head == "blank" if head else None,
        "has_signature": head == "signed" if head else None,
        "record": RECORD_BY_WORD.get(record, DiskRecord.NO_DOUBT),
        "samples": samples,
        "old_end_unread": bool(old_end),
        "let_go": "\nlet go" in text,
        "ordinary": ordinary[1] if ordinary else "",
        "alone_since": int(alone[1], 16) if alone else None,
    }
    if "\nlvm is activating" in text:
        return {**found, "activating": True, "signature": f"LVM is still activating {path}"}
    if "\nnodevice" in text:
        return {**found, "signature": f"{path} does not exist"}
    if old_end:
        return {**found, "signature": f"it was enlarged, and its old end cannot be read: {old_end}"}
    lines = tuple(_parse_generation_identifiers(text))
    if lines:
        identifiers = lines[min(peer, len(lines) - 1)]
        bitmaps = tuple((name, int(number, 16)) for name, number in FOR_PEER.findall(text))
        found |= {"identifiers": identifiers, "metadata": MetadataState.VALID, "bitmaps": bitmaps}
        return found | _classify_disk_contents(text) if identifiers.just_created else found
    if "\nmetadata there" in text:  # somebody has the disk, so that its identifiers cannot be read
        return {**found, "metadata": MetadataState.VALID}
    if "\nmetadata missing" not in text:
        return found
    held = _classify_disk_contents(text)
    ended = re.search(r"^ended (\d+)", text, re.MULTILINE)
    if ended is not None and held.get("contents") is DiskContents.DATA:
        held["signature"] += f", and it is smaller than when DRBD last had it, with {int(ended[1]) // 1024} KiB"
    return {**found, "metadata": MetadataState.MISSING, **held}


def _parse_generation_identifiers(text: str) -> Iterator[Identifiers]:
    for line in text.splitlines():
        with suppress(ValueError):  # any other line
            yield Identifiers.parse(line.removeprefix("gi "))


def _classify_disk_contents(text: str) -> dict[str, Any]:
    kind = re.search(r"\b(?:TYPE|PTTYPE)=(\S+)", text)
    if kind is not None:
        return {"contents": DiskContents.DATA, "signature": f"it carries a signature of type {kind[1]}"}
    if "\nzeros all" in text:
        return {"contents": DiskContents.ZEROS}
    zeros = re.search(r"^zeros (.*)$", text, re.MULTILINE)
    if zeros is None:
        return {}
    if zeros[1] == "sampled":
        return {"contents": DiskContents.BLANK}
    if zeros[1] == "not readable":
        return {"contents": DiskContents.UNKNOWN, "signature": "its contents could not be read"}
    where = zeros[1].removeprefix("not").strip() or "somewhere"
    return {"contents": DiskContents.DATA, "signature": f"it does not read as zeros ({where})"}
