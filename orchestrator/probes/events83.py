"""`drbdsetup MINOR events` of DRBD 8.3: one line for each change of state; there is no events2 before 8.4.6.

Format: `drbdsetup.c` of 8.3.16 (`1 ST 0 { cs:Connected ro:Primary/Secondary ds:UpToDate/UpToDate r--- }`). It names
minors, not resources, and says nothing of what is out of sync: where a number is wanted, /proc/drbd is read.
"""

from __future__ import annotations

import re

from attrs import frozen

from orchestrator.probes.proc_drbd import parse_connection_state
from states.model.facts import Side
from states.model.fast_evolve import evolve
from states.model.state_enums import DiskState, Role

LINE = re.compile(r"([0-9]+) ([A-Z]{2}|\?\?) ([0-9]+) ?(.*)")
STATE = re.compile(r"\{ cs:(\w+) (?:ro|st):(\w+)/(\w+) ds:(\w+)/(\w+) ([rs])\S* \}")


@frozen
class Drbd83Event:
    """A line. `kind`: ST a state, SP progress in percent, UH a helper that the kernel calls (such as
    `split-brain`), or another."""

    kind: str
    minor: int
    words: str

    @property
    def is_split_brain(self) -> bool:
        """True if the kernel reports a split brain."""
        return self.kind == "UH" and self.words in ("initial-split-brain", "split-brain")


def parse_drbd83_event(line: str) -> Drbd83Event | None:
    """Parse one line; None if it is no event."""
    found = LINE.fullmatch(line.rstrip("\n"))
    return Drbd83Event(found[2], int(found[3]), found[4]) if found is not None and len(found[3]) < 8 else None


def apply_drbd83_event(event: Drbd83Event, side: Side) -> Side:
    """The side after a line about its minor. Every change of state may have changed the identifiers."""
    found = STATE.fullmatch(event.words) if event.kind == "ST" else None
    if found is None:
        return side
    connection, replication = parse_connection_state(found[1])
    return evolve(
        side,
        configured=True,
        role=Role.parse_or_unknown(found[2]),
        peer_role=Role.parse_or_unknown(found[3]),
        disk=DiskState.parse_or_unknown(found[4]),
        peer_disk=DiskState.parse_or_unknown(found[5]),
        suspended=found[6] == "s",
        connection=connection,
        replication=replication,
        identifiers=None,
    )
