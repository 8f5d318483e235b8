"""The program that searches a node's recycle bin for a command, and takes files out of it."""

from __future__ import annotations

import sys

from orchestrator.subjects.recycle.bin import last_deleted, open_bin, put_back
from orchestrator.subjects.versions.answers import answer
from orchestrator.subjects.versions.covers import spelling_of
from orchestrator.subjects.versions.node_tools import run

MOST_LISTED = 10


def take_out(mount: str, source: list[str], target: list[str] | None, since: float) -> dict[str, object]:
    """Describe what was deleted at `source` after `since`. With `target`, move it there, and describe what has moved.
    Raises NodeError and OSError."""
    with open_bin(mount) as top:
        files = [] if top is None else last_deleted(top, source, since)
        if top is not None and not files and (spelled := spelling_of(top, source)):
            files = last_deleted(top, spelled, since)
        if top is not None and target is not None:
            below = {one: one.former_names[len(source) :] for one in files}
            places = {one: one.former_names if target == source else (*target, *below[one]) for one in files}
            files = [one for one in files if put_back(mount, top, one, places[one], since)]
    if target is not None:
        run("sync", "-f", mount)
    return {
        "count": len(files),
        "size": sum(one.size for one in files),
        "deleted_at": max((one.at for one in files), default=0),
        "is_file": any(len(one.names) == len(source) for one in files),
        "listed": ["/".join(one.former_names) for one in files[:MOST_LISTED]],
    }


if __name__ == "__main__":
    sys.exit(answer(take_out, sys.argv[2]))
