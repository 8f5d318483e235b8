"""Reads which supervisor watches a node. Pure. The script on the node is `look_watcher.sh` beside this file."""

from __future__ import annotations

from pathlib import Path

from states.model.supervisor_status import LOCK_EXPIRES_SECONDS, SupervisorIdentity

SCRIPT = Path(__file__).with_name("look_watcher.sh").read_text("utf-8")


def parse_supervisor_lock(text: str) -> SupervisorIdentity | None:
    """The supervisor of the section `watcher`. None if there is none, or if its lock has run out."""
    words = text.split()
    if len(words) < 3:
        return None
    holder, age, digest, *who = words
    if age.isascii() and age.isdecimal() and int(age[:12]) > LOCK_EXPIRES_SECONDS:
        return None
    return SupervisorIdentity(holder, who[1] if len(who) > 1 else "", "" if digest == "-" else digest)
