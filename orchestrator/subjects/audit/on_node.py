"""The program that searches a node's audit log for a command."""

from __future__ import annotations

import sys
from typing import Any

from attrs import asdict

from orchestrator.subjects.audit import log
from orchestrator.subjects.audit.events import FileAction
from orchestrator.subjects.audit.log import Search, log_parts
from orchestrator.subjects.versions.answers import answer


def search(most: int, only_paths: list[str] | None = None, **wanted: Any) -> dict[str, object]:
    """Return the newest events that match, and when the log begins. A deletion whose client may turn out to be another
    one than the wanted one does not count towards `most`."""
    asked, paths, found = Search(**wanted), set(only_paths or ()), []
    for one in (one for one in asked.events_in(log.LOG_DIR) if not paths or one.path in paths):
        found.append({**asdict(one), "action": one.action.value})
        most -= not (asked.who and one.action is FileAction.DELETED_AT_CLOSE)
        if not most:
            break
    return {"events": found, "since": next((int(one.stem) for one in log_parts(log.LOG_DIR)), None)}


if __name__ == "__main__":
    sys.exit(answer(search, sys.argv[2]))
