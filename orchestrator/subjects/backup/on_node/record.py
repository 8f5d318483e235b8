"""This node's copy of `states.subjects.backup.record.BackupRecord`."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

from orchestrator.subjects.backup.on_node.failure import JobError
from orchestrator.subjects.backup.on_node.files import read_word, remove, replace_file

FORMAT = 1


def stored_record(request: dict[str, Any]) -> dict[str, int]:
    """The format and the serial of this node's record; nothing if it has none, or a damaged one."""
    try:
        found = json.loads(read_word(Path(request["record_file"])))
        return {key: int(found[key]) for key in ("format", "serial")}
    except (ValueError, KeyError, TypeError):
        return {}


def keep_record(request: dict[str, Any]) -> None:
    """Store the request's record on this node. The times of the last successes also go into the folder that every look
    reads."""
    record, path = request["record"], Path(request["record_file"])
    found = stored_record(request).get("format", FORMAT)
    if found > FORMAT:
        raise JobError("start", f"{path} has format {found}, and this release knows format {FORMAT}")
    replace_file(path, f"{json.dumps(record)}\n".encode())
    for work, name in (("backup", "backup"), ("trial", "trial-restore")):
        if record[work]:
            replace_file(Path(request["last_folder"], name), f"{record[work]['at']:.0f}\n".encode(), 0o644)
        else:
            remove(Path(request["last_folder"], name))
