"""What a caller can ask of a node. The answer goes to stdout as JSON."""

from __future__ import annotations

import fcntl
import json
import os
import sys
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from orchestrator.subjects.backup.on_node.backup_job import Backup
from orchestrator.subjects.backup.on_node.failure import JobError, describe_failure
from orchestrator.subjects.backup.on_node.files import (
    CTDB_DATABASES,
    DATABASES,
    NOT_RESTORED_FILE,
    PAIR_FILE,
    PATH,
    RESTORED_FILE,
    RESTORING_FILE,
    folder_in_memory,
    own_entries,
    pack,
    read_word,
    replace_file,
    run_tool,
    server_folder,
)
from orchestrator.subjects.backup.on_node.job import NodeJob, keep_record, run_job, start_job, stop_job
from orchestrator.subjects.backup.on_node.restic import Restic, complete_backups, fetch_settings
from orchestrator.subjects.backup.on_node.restore_job import Restore


def prepare_backup(request: dict[str, Any]) -> dict[str, Any]:
    """Return the pair's mark and ctdb's databases. This runs on a node that serves.

    The mark lies on the replicated disk. So an empty pair has another one, and cannot add the newest backup."""
    folder = server_folder(request["mount"])
    if (folder / RESTORING_FILE).exists():
        raise JobError("snapshot", "a restore has not ended. To go on with it: orchestrate up")
    with _one_at_a_time(request):
        if not read_word(folder / PAIR_FILE):
            replace_file(folder / PAIR_FILE, os.urandom(8).hex().encode(), 0o644)
    return {"pair": read_word(folder / PAIR_FILE), "files": export_from_ctdb() if request["with_ctdb"] else {}}


def open_for_backup(request: dict[str, Any]) -> None:
    """Open or create the repository, and check its owner, before any client has to wait for a snapshot."""
    restic = Restic(request)
    with _one_at_a_time(request):  # two `restic init` at once leave a key that does not fit the repository
        restic.open(may_create=request["may_create"], is_new_disk=request["is_new_disk"])
    restic.require_owner(request["pair"])


@contextmanager
def _one_at_a_time(request: dict[str, Any]) -> Iterator[None]:
    lock_file = Path(f"{request['job_folder']}.preparing")
    lock_file.parent.mkdir(exist_ok=True)
    with lock_file.open("a") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield


def export_from_ctdb() -> dict[str, str]:
    """Return ctdb's databases in the format of a plain Samba, so that either layout can take them."""
    number, files = run_tool("ctdb", "pnn").strip(), {}
    with folder_in_memory() as folder:
        for name in DATABASES:
            plain = folder / Path(name).name
            if (CTDB_DATABASES / f"{plain.name}.{number}").exists():
                run_tool("ltdbtool", "convert", "-o0", f"{CTDB_DATABASES / plain.name}.{number}", str(plain))
                files[f"identity/{name}"] = pack(plain.read_bytes())
    if f"identity/{DATABASES[-2]}" not in files:
        raise OSError(f"ctdb's databases are not in {CTDB_DATABASES}")
    return files


def try_repository(request: dict[str, Any]) -> None:
    """Fail unless the request's secrets open the repository."""
    Restic(request).open()


def list_backups(request: dict[str, Any]) -> list[dict[str, Any]]:
    """Return the complete backups in the repository, oldest first."""
    restic = Restic(request)
    restic.open()
    return complete_backups(restic.snapshots())


def read_settings(request: dict[str, Any]) -> dict[str, Any]:
    """The cluster.toml of a backup with the files that it names, and the file system that had the users."""
    with folder_in_memory() as folder:
        manifest = fetch_settings(Restic(request), request["backup"], folder)
        paths = (one for one in (folder / "config").rglob("*") if one.is_file() and not one.is_symlink())
        files = {str(one.relative_to(folder / "config")): pack(one.read_bytes()) for one in paths}
    return {"first": manifest["first"], "place": manifest.get("place", ""), "files": files}


def inspect_mount(request: dict[str, Any]) -> dict[str, Any]:
    """Describe a mounted file system with the fields of `states.subjects.backup.restore.RestoreTarget`."""
    folder, room = server_folder(request["mount"]), os.statvfs(request["mount"])
    files = (not one.is_dir() or any(walk[2] for walk in os.walk(one)) for one in own_entries(folder.parent))
    return {
        "name": request["name"],
        "total_bytes": room.f_blocks * room.f_frsize,
        "is_used": "\nuser:" in read_word(folder / "users/accounts") or any(files),
        "restoring": read_word(folder / RESTORING_FILE),
        "restored": read_word(folder / RESTORED_FILE),
        "left_out": json.loads(read_word(folder / NOT_RESTORED_FILE) or "[]"),
    }


CALLS: tuple[Callable[[dict[str, Any]], Any], ...] = (
    start_job,
    stop_job,
    keep_record,
    prepare_backup,
    open_for_backup,
    try_repository,
    list_backups,
    read_settings,
    inspect_mount,
)


def main(job_file: str = "") -> None:
    """Run the job whose request is in that file, or else the call on stdin."""
    request = read_request(job_file)
    answer(request, CALLS, (Restore if request["kind"] == "restore" else Backup) if job_file else None)


def read_request(job_file: str) -> dict[str, Any]:
    """Without a file, the request is on stdin."""
    request: dict[str, Any] = json.loads(Path(job_file).read_text() if job_file else sys.stdin.read())
    return request


def answer(
    request: dict[str, Any], calls: Iterable[Callable[[dict[str, Any]], Any]], job: type[NodeJob] | None
) -> None:
    """Run the job if there is one. Otherwise run the one of `calls` that the request names, and print its answer."""
    os.umask(0o022)
    os.environ["PATH"] = PATH
    if job is not None:
        run_job(request, job)
        return
    try:
        found = {"result": next(one for one in calls if one.__name__ == request["call"])(request)}
    except (JobError, OSError) as error:
        found = {"failure": describe_failure(request, error, "start")}
    json.dump(found, sys.stdout)
