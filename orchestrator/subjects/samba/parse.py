"""Reads the state of smbd from a look. Pure."""

from __future__ import annotations

from orchestrator.layers.state_reader_helpers import FAILED, STARTING, UP, StateAndDetail
from orchestrator.text.output_sections import OutputSections


def smbd_state(sections: OutputSections) -> StateAndDetail:
    """The state of smbd, with the number of its clients."""
    if sections.get("smbd-unclustered") is not None:
        return FAILED, "smbd was started without ctdb, so it shares no locks"
    if sections.get("smbd-hangs") is not None:
        return FAILED, "smbd takes a connection, and does not answer"
    if sections.get("smbd-deaf") is not None:
        return STARTING, "smbd runs, and does not listen on port 445"
    count = count_smb_sessions(sections)
    return UP, f"smbd runs, {'?' if count is None else count} open sessions"


def count_smb_sessions(sections: OutputSections) -> int | None:
    """How many clients smbd has: a count for IPv4, and one for IPv6."""
    counts = (sections.get("sessions") or "").split()
    return sum(map(int, counts)) if counts and all(map(str.isdecimal, counts)) else None
