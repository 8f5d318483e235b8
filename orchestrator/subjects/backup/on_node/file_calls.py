"""What a caller can ask of a node about single files in the backups."""

from __future__ import annotations

import json
import os
import resource
import sys
import time
from pathlib import Path
from typing import Any

from orchestrator.subjects.backup.on_node.calls import answer, read_request
from orchestrator.subjects.backup.on_node.comparison import BackupComparison
from orchestrator.subjects.backup.on_node.fetch import FIRST_RESTIC_THAT_GOES_ON
from orchestrator.subjects.backup.on_node.file_job import STAGING_FOLDER, FileRestore
from orchestrator.subjects.backup.on_node.files import STATE_FOLDER, read_word, run_tool
from orchestrator.subjects.backup.on_node.job import start_job
from orchestrator.subjects.backup.on_node.lookup import (
    PathInBackup,
    find_names,
    folded,
    folders_along,
    spelling_on_mount,
    status_of,
)
from orchestrator.subjects.backup.on_node.restic import Restic
from orchestrator.subjects.placing.on_node import opened

DEEPEST_FOLDER = 2048
"""A path in a backup has at most 4,095 bytes."""


def plan_restore(request: dict[str, Any]) -> dict[str, Any]:
    """Compare the path `typed` with the newest of `backups` that has it. The key `outcome` of the answer is "missing",
    "exists" (only with `must_be_gone`), "blocked" or "planned". `job` is a part of the request for FileRestore."""
    restic, similar, began = Restic(request), list[str](), time.time_ns()
    for backup in reversed(request["backups"]):
        snapshot = backup["ids"][request["mount_name"]]
        source = PathInBackup(restic, snapshot, request["typed"])
        if source.exists:
            break
        similar += source.similar_paths()
    else:
        return {"outcome": "missing", "similar": list(dict.fromkeys(similar))}
    with opened(request["mount"], os.O_RDONLY | os.O_DIRECTORY) as top:
        to = request["to"]
        target = spelling_on_mount(top, to or source.names, [()] * len(to) if to else source.levels)
        if target and folded(target[0]) in request["hidden"]:
            return {"outcome": "blocked", "path": target[0], "why": "this leads out of the clients' files"}
        with folders_along(top, target[:-1]) as folders:
            exists = not target or (len(folders) == len(target) and status_of(folders[-1], target[-1]) is not None)
        if exists and request["must_be_gone"]:
            return {"outcome": "exists"}
        job = {"backup": backup, "snapshot": snapshot, "source": source.names, "target": target, "is_copy": bool(to)}
        job.update(
            with_old_rights=request["with_old_rights"],
            planned_at=began,
            has_batches=restic.version() >= FIRST_RESTIC_THAT_GOES_ON,
        )
        compared = BackupComparison({**request, **job}, top)
        try:
            compared.run(restic)
        except (NotADirectoryError, FileNotFoundError) as error:
            return {"outcome": "blocked", "path": error.filename.lstrip("/"), "why": error.strerror}
    changes: dict[str, Any] = {"counts": compared.changes.counts, "listed": compared.changes.listed}
    changes["written_bytes"] = compared.fetched_bytes
    return {"outcome": "planned", "job": job, "changes": changes, "free_bytes": _free_bytes(request["mount"])}


def _free_bytes(mount: str) -> int:
    """With the room of the files that a power cut has left, because the job deletes them first."""
    room, left = os.statvfs(mount), Path(mount, STATE_FOLDER, STAGING_FOLDER)
    return room.f_bavail * room.f_frsize + (
        int(run_tool("du", "-sk", str(left)).split()[0]) << 10 if left.exists() else 0
    )


def restore_result(request: dict[str, Any]) -> Any:
    """What the last FileRestore has changed; None if it was interrupted."""
    return json.loads(read_word(Path(request["job_folder"], "result")) or "null")


def main(job_file: str = "") -> None:
    """Run the job whose request is in that file, or else the call on stdin."""
    request = read_request(job_file)
    sys.setrecursionlimit(4 * DEEPEST_FOLDER)
    most_open = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most_open, most_open))  # each folder on the way stays open
    answer(request, (find_names, plan_restore, start_job, restore_result), FileRestore if job_file else None)
