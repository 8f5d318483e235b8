"""The program that searches a node's audit log for a command."""

from __future__ import annotations

import sys
from itertools import islice
from typing import Any

from attrs import asdict

from orchestrator.abilities.audit import places
from orchestrator.abilities.audit.log import Search, log_parts
from orchestrator.abilities.versions.answers import answer


def search(most: int, **wanted: Any) -> dict[str, object]:
    """Return the newest events that match, and when the log begins."""
    events = islice(Search(**wanted).events_in(places.LOG_DIR), most)
    found = [{**asdict(one), "action": one.action.value} for one in events]
    return {"events": found, "since": next((int(one.stem) for one in log_parts(places.LOG_DIR)), None)}


if __name__ == "__main__":
    sys.exit(answer(search, sys.argv[2]))
