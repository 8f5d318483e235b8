"""The list of what earlier copies have found at the source. Runs on a node, in the folder that takes the copy.

rsync's own --delete would also delete what clients have made on the pair. So only files of this list go when the source
has lost them. Each copy appends a line `TIME|NAME` for each name, with rsync's escapes. A file that was
newer on the pair has no TIME, so it is never deleted.
"""

from __future__ import annotations

import errno
import os
import re
import stat
import time
from collections.abc import Iterator
from contextlib import ExitStack, suppress
from itertools import islice
from pathlib import Path
from typing import IO

from orchestrator.subjects.contents.on_node.walk import open_path


def path_of(line: bytes) -> str:
    """Return the path in a line of the list."""
    escaped = _name_of(line)[:-1]
    return os.fsdecode(re.sub(rb"\\#([0-7]{3})", lambda code: bytes([int(code[1], 8)]), escaped))


def _name_of(line: bytes) -> bytes:
    return line.partition(b"|")[2]


def delete_what_is_gone(file: IO[bytes], earlier: int, listed: Path) -> dict[str, int]:
    """Delete what only the first `earlier` bytes of the list have, unless it was changed here. Then drop those bytes.

    If that is more than half of the files, the source is rather another disk, or is being cleared for good. The pair may
    then have the only copy, so nothing is deleted. Nor is anything below a folder that is empty there now, as the mount
    point of a disk that is away. Returns how many files were `deleted`, and how many `spared`."""
    fresh = listed.with_name(f"{listed.name}.new")
    file.seek(earlier)
    present = set()
    filled: set[int] = set()
    with open(os.open(fresh, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600), "wb") as kept:  # noqa: PTH123 - Path.open takes no mode for a new file
        for line in file:
            present.add(hash(_name_of(line)))
            filled.update(islice(_folders_above(line), 1))
            kept.write(line)
    file.seek(0)
    gone, earlier_files = set(), set()
    while file.tell() < earlier:
        line = file.readline()
        name = _name_of(line)
        if not name.endswith(b"\n"):
            continue
        if not name.endswith(b"/\n"):
            earlier_files.add(hash(name))
        if hash(name) not in present:
            gone.add(line)
    if 2 * len(earlier_files - present) > len(earlier_files):
        spared = gone
    else:
        spared = {line for line in gone if any(one in present and one not in filled for one in _folders_above(line))}
    deleted = sum(map(_delete_if_unchanged, sorted(gone - spared, key=path_of, reverse=True)))
    fresh.replace(listed)
    return {"deleted": deleted, "spared": len({_name_of(line) for line in spared if not line.endswith(b"/\n")})}


def _folders_above(line: bytes) -> Iterator[int]:
    """Yield the hashes of their names, the nearest first."""
    name = _name_of(line).rstrip(b"/\n")
    while b"/" in name:
        name = name.rpartition(b"/")[0]
        yield hash(name + b"/\n")


def _delete_if_unchanged(line: bytes) -> bool:
    """Returns whether that was a file, and is deleted. A folder goes only if it is empty."""
    *above, name = path_of(line).rstrip("/").split("/")
    with suppress(FileNotFoundError, NotADirectoryError), ExitStack() as stack:
        folder = open_path(".", above)[0]
        stack.callback(os.close, folder)
        found = os.stat(name, dir_fd=folder, follow_symlinks=False)
        if not stat.S_ISDIR(found.st_mode):
            is_unchanged = line.startswith(time.strftime("%Y/%m/%d-%H:%M:%S|", time.gmtime(found.st_mtime)).encode())
            if is_unchanged:
                os.unlink(name, dir_fd=folder)
            return is_unchanged
        try:
            os.rmdir(name, dir_fd=folder)
        except OSError as error:
            if error.errno != errno.ENOTEMPTY:
                raise
    return False
