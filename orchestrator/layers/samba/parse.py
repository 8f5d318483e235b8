"""Reads the state of smbd and ctdb from a look. Pure."""

from __future__ import annotations

import re

from orchestrator.layers.state_reader_helpers import STARTING, TIMED_OUT_CODE, UP, StateAndDetail
from orchestrator.text.output_sections import OutputSections


def smbd_state(sections: OutputSections) -> StateAndDetail:
    """The state of smbd, with the number of its clients."""
    if sections.get("smbd-deaf") is not None:
        return STARTING, "smbd runs, and does not listen on port 445"
    count = count_smb_sessions(sections)
    return UP, f"smbd runs, {'?' if count is None else count} open sessions"


def count_smb_sessions(sections: OutputSections) -> int | None:
    """How many clients smbd has: a count for IPv4, and one for IPv6."""
    counts = (sections.get("sessions") or "").split()
    return sum(map(int, counts)) if counts and all(map(str.isdecimal, counts)) else None


def ctdb_state(sections: OutputSections) -> StateAndDetail:
    """The state of ctdb, from `ctdb nodestatus`. 0: this node is healthy. It may take a minute until ctdb answers."""
    text = sections.get("ctdb") or ""
    mine = re.search(r"pnn:\d+ \S+\s+(\S.*?)\s*\(THIS NODE\)", text)
    if mine is not None:
        return (UP, "OK") if mine[1] == "OK" else (STARTING, mine[1])
    if "\ncode 0" in f"\n{text}":
        return UP, "OK"
    if TIMED_OUT_CODE.search(text):
        return STARTING, "ctdb does not answer"
    return STARTING, (text.strip().splitlines() or ["it says nothing"])[0]
