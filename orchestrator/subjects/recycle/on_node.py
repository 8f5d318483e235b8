"""The program that searches a node's recycle bin for a command, and takes files out of it."""

from __future__ import annotations

import os
import sys

from orchestrator.subjects.placing.finish import finish_writing
from orchestrator.subjects.recycle.bin import (
    files_in,
    last_deleted,
    open_bin,
    put_back,
    remove_from_bin,
)
from orchestrator.subjects.recycle.former_folders import FormerFolders
from orchestrator.subjects.versions.answers import answer
from orchestrator.subjects.versions.covers import is_within, spelling_of
from orchestrator.subjects.versions.node_tools import run

MOST_LISTED = 10


def take_out(
    mount: str, source: list[str], target: list[str] | None, since: float, name: str = ""
) -> dict[str, object]:
    """Describe what was deleted at `source` after `since`. With `target`, move it there, and describe what has moved.
    `name`: of the mount, unless the rights of deleted folders do not matter. Raises NodeError and OSError."""
    former = FormerFolders(name, mount) if name and target is not None else None
    with open_bin(mount) as top:
        files = [] if top is None else last_deleted(top, source, since)
        if top is not None and not files and (spelled := spelling_of(top, source)):
            files = last_deleted(top, spelled, since)
        if top is not None and target is not None:
            below = {one: one.former_names[len(source) :] for one in files}
            places = {one: one.former_names if target == source else (*target, *below[one]) for one in files}
            files = [one for one in files if put_back(mount, top, one, places[one], since, former)]
    if target is not None:
        finish_writing(mount, [target])
    return {
        "count": len(files),
        "size": sum(one.size for one in files),
        "deleted_at": max((one.at for one in files), default=0),
        "is_file": any(len(one.former_names) == len(source) for one in files),
        "listed": ["/".join(one.former_names) for one in files[:MOST_LISTED]],
        "closed": len(former.closed) if former else 0,
    }


def empty(mount: str, source: list[str], removes: bool) -> dict[str, object]:
    """Count each state that the bin has of this path, or of a file below it. With `removes`, delete them for good.
    Raises NodeError and OSError."""
    with open_bin(mount) as top:
        files = (
            [] if top is None else [one for one in files_in(top, (), below=True) if is_within(one.former_names, source)]
        )
        if top is not None and removes:
            for one in files:
                remove_from_bin(top, one.names)
            os.utime(top)  # so that the keepers count again
            run("sync", "-f", mount)
    return {"count": len(files), "size": sum(one.size for one in files)}


if __name__ == "__main__":
    sys.exit(answer(empty if sys.argv[1] == "empty" else take_out, sys.argv[2]))
