"""The list of what the last copy has brought from the source. With it, the next copy knows which side has changed a file.

Each line is `TIME SIZE RIGHTS|PATH`, with rsync's escapes. The lines of release 0.6 have only the TIME, or not even that,
and do not say that the file has arrived.
"""

from __future__ import annotations

import os
import re
import stat
import time
from collections.abc import Collection, Iterator
from itertools import islice
from pathlib import Path
from typing import NamedTuple


class Copied(NamedTuple):
    """What the list has of one path. `stamp`: as in `stamp_of`, or only the time. `rights`: their digest."""

    stamp: bytes
    rights: bytes

    def is_like(self, stamp: bytes) -> bool:
        """Whether a file with this stamp is the one that was copied."""
        return self.stamp in (stamp, stamp.partition(b" ")[0])


def stamp_of(found: os.stat_result) -> bytes:
    """Return the time and the size of a file, as rsync lists them."""
    if stat.S_ISDIR(found.st_mode):
        return b"- 0"
    return b"%s %d" % (
        time.strftime("%Y/%m/%d-%H:%M:%S", time.gmtime(found.st_mtime_ns // 10**9)).encode(),
        found.st_size,
    )


def line_of(path: str, copied: Copied) -> bytes:
    """Return the line of the list."""
    escaped = re.sub(rb"[\x00-\x1f\\]", lambda one: b"\\#%03o" % one[0][0], os.fsencode(path))
    return b"%s|%s\n" % (b" ".join(filter(None, copied)), escaped)


def read_list(file: Path) -> Iterator[tuple[str, Copied]]:
    """Yield each path. A folder's ends with a slash."""
    with file.open("rb") if file.exists() else Path(os.devnull).open("rb") as lines:
        for head, _, name in (one[:-1].partition(b"|") for one in lines if one.endswith(b"\n")):
            words = head.split(b" ")
            path = os.fsdecode(re.sub(rb"\\#([0-7]{3})", lambda code: bytes([int(code[1], 8)]), name))
            if path != "./":
                yield path, Copied(b" ".join(words[:2]), b"".join(words[2:]))


def _folders_above(path: str) -> Iterator[int]:
    """Yield the hashes of their paths, the nearest first."""
    path = path.rstrip("/")
    while "/" in path:
        path = path.rpartition("/")[0]
        yield hash(f"{path}/")


def lost_by_source(file: Path, present: Iterator[str]) -> tuple[dict[str, Copied], Collection[str]]:
    """Return what the list has and the source has lost: first what is to be deleted, and then the files that are spared.

    If that is more than half of the files, the source is rather another disk, or is being cleared for good. The pair may
    then have the only copy, so nothing is deleted. Nor is anything below a folder that is empty there now, as the mount
    point of a disk that is away."""
    there: set[int] = set()
    filled: set[int] = set()
    for path in present:
        there.add(hash(path))
        filled.update(islice(_folders_above(path), 1))
    gone = {path: one for path, one in read_list(file) if hash(path) not in there}
    files = {hash(path) for path, _ in read_list(file) if not path.endswith("/")}
    if 2 * len(files - there) > len(files):
        spared = set(gone)
    else:
        spared = {path for path in gone if any(one in there and one not in filled for one in _folders_above(path))}
    return {path: one for path, one in gone.items() if path not in spared}, {
        one for one in spared if not one.endswith("/")
    }
