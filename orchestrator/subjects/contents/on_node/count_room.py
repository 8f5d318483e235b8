"""Adds up the room that files take, by folder and by owner."""

from __future__ import annotations

import heapq
import os
import stat
from collections import defaultdict
from typing import Any

from orchestrator.subjects.contents.on_node.walk import Walk, open_path

LARGEST = 10


def run(top: str, hidden: list[str], names: list[str], parents: list[list[str]]) -> dict[str, Any] | None:
    """Count below `names`; None if that is no folder. Each of `parents`, and each folder directly in one, gets a sum of
    [bytes, files]. A file counts with its blocks, and once however many links it has."""
    try:
        descriptor, start = open_path(top, names)
    except (FileNotFoundError, NotADirectoryError):
        return None
    os.close(descriptor)
    wanted = {start, *map(tuple, parents)}
    depths = sorted({len(one) for one in wanted})
    walk, linked, largest = Walk(top, hidden), set(), list[tuple[int, str, int]]()
    folders: dict[tuple[str, ...], list[int]] = defaultdict(lambda: [0, 0], {start: [0, 0]})
    owners: dict[int, list[int]] = defaultdict(lambda: [0, 0])
    last, sums = None, []
    for folder, name, found in walk.below(start):
        if folder is not last:
            above = [depth for depth in depths if folder.names[:depth] in wanted and depth <= len(folder.names)]
            keys = {folder.names[: depth + more] for depth in above for more in (0, 1)}
            last, sums = folder, [folders[key] for key in keys]
        is_file, size = not stat.S_ISDIR(found.st_mode), found.st_blocks * 512
        if is_file and found.st_nlink > 1:
            if found.st_ino in linked:
                continue
            linked.add(found.st_ino)
        for one in (*sums, owners[found.st_uid]):
            one[0] += size
            one[1] += is_file
        if is_file and size and (len(largest) < LARGEST or size > largest[0][0]):
            heapq.heappush(largest, (size, "/".join((*folder.names, name)), found.st_uid))
            if len(largest) > LARGEST:
                heapq.heappop(largest)
    room = os.statvfs(top)
    return {
        "start": "/".join(start),
        "folders": {"/".join(key): one for key, one in folders.items()},
        "owners": owners,
        "largest": sorted(largest, reverse=True),
        "unread": walk.unread,
        "size_bytes": room.f_blocks * room.f_frsize,
        "free_bytes": room.f_bavail * room.f_frsize,
    }
