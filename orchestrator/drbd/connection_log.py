"""Reads from the kernel's log what has happened to a connection, and why DRBD gave it up."""

from __future__ import annotations

import re
from enum import Enum

from attrs import evolve

from states.model.connection_log import ConnectionLog, DisconnectReason
from states.model.state_enums import ConnectionEnding

# Finds the reason why DRBD gave up a connection, in the kernel's own words.
#
# The texts are those of Linux 6.1's DRBD 8.4.11 and of DRBD 9.2/9.3, from captures `wrong_*` and the split-brain
# runs.


STAMP = re.compile(r"^(?:<\d+>)?\[ *(\d+\.\d+)\] ?(.*)$")

REASONS: tuple[tuple[re.Pattern[str], str], ...] = tuple(
    (re.compile(pattern), setting)
    for pattern, setting in (
        # the kernel's line                                                           setting ("\1": named by the line)
        (r"incompatible ([a-z0-9-]+) settings", r"\1"),
        (r"Different ([a-z-]+) settings\. me=\"(.*)\" peer=\"(.*)\"", r"\1"),
        (r"expected AuthChallenge packet, received: .*", "shared-secret"),
        (r"Authentication of peer failed.*", "shared-secret"),
        (r"peer did not ask for authentication|expect(?:ed)? AuthResponse packet.*", "shared-secret"),
        (r"before-resync-(?:target|source) handler returned \d+, dropping connection", ""),
        (r"(?:bind before (?:listen|connect)|sock_create_kern|listen|accept) failed, err = -?\d+", ""),
        (r"Can only connect to data with current UUID=\w+", ""),
        (r"The peer's device size is too small!.*", "disk size"),
        (r"Unrelated data, aborting!", ""),
        (r"Split-Brain detected but unresolved, dropping connection!", ""),
        (r"I shall become SyncTarget, but I am primary!", ""),
        (r"I shall become SyncSource, but I am inconsistent!", ""),
        (r"To resolve this both sides have to support at least protocol \d+", "protocol version"),
        (r"The peer's disk size is too small!.*", "disk size"),
        (r"incompatible DRBD dialects.*", "protocol version"),
        (r"Considerable difference in lower level device sizes.*", "disk size"),
    )
)
MARK = "orchestrate: drbd "
"""A line that `orchestrate` writes into the kernel log before it connects. Only later lines are about that
attempt."""
CONNECTED_LINE = re.compile(
    r"(?:conn|connection|repl)\( ?\w+ ?-> ?(?:Connected|Established|SyncSource|SyncTarget|WFBitMapS|WFBitMapT) ?\)"
)


def last_disconnect_reason(text: str) -> DisconnectReason | None:
    """The newest reason in these kernel lines, or None if a connection was made after it, or there is none."""
    found: DisconnectReason | None = None
    for line in text.splitlines():
        stamp = STAMP.match(line)
        if stamp is None:
            continue
        uptime, words = float(stamp[1]), stamp[2]
        if CONNECTED_LINE.search(words) or words.startswith(MARK):
            found = None
        for pattern, setting in REASONS:
            match = pattern.search(words)
            if match is not None and not (found and found.setting == "shared-secret" and setting == "shared-secret"):
                found = DisconnectReason(match[0], match.expand(setting), uptime)
                break
    return found


# Reads what happened to a resource's connection from one node's kernel log. Pure.
#
# The lines are those of Linux 6.1's DRBD 8.4.11 and of DRBD 9.2 and 9.3 (captures). `handshake_log` reads whole
# comparisons, `kernel_log` the reason for which DRBD gave up.


UUID_COMPARE_LINE = re.compile(r"uuid_compare\(\)=(\S+) by rule[ =](\S+)")
CONNECTION_CHANGE = re.compile(r"(?<!Failed: )conn\( (\w+) -> (\w+) \)(?:.*\[([a-z-]+)\])?")
PREFIX = re.compile(r"^(?:block )?drbd[^:]*: ")
ABORTED = re.compile(r"Aborting (?:cluster-wide|remote) state change")
ATTACHING = "disk( Diskless -> Attaching )"
TRYING = frozenset({"Unconnected", "WFConnection", "Connecting", "StandAlone"})
HANDSHAKE_STATES = frozenset({"WFReportParams"})
BROKEN = frozenset({"NetworkFailure", "BrokenPipe", "Timeout", "ProtocolError"})
ENDED = frozenset({"Disconnecting", "TearDown", *BROKEN, *TRYING})
"""States in `conn( A -> B )` that end a connection. All others, except GREETING, are a working connection."""


def parse_connection_log(text: str) -> ConnectionLog | None:
    """What happened so far; None if no line is about the connection."""
    seen, aborted, reason = ConnectionLog(), 0, False
    for line in text.splitlines():
        stamp = STAMP.match(line)
        if stamp is None:
            continue
        at, words = float(stamp[1]), stamp[2]
        if answer := UUID_COMPARE_LINE.search(words):
            seen = evolve(
                seen, answer=answer[1], rule=answer[2], handshake_at=at, outcome="", attempts=seen.attempts + 1
            )
        elif any(outcome.value in words for outcome in LoggedHandshakeOutcome):
            seen = evolve(seen, outcome=PREFIX.sub("", words))
        aborted += ABORTED.search(words) is not None
        reason = reason or any(pattern.search(words) for pattern, _ in REASONS)
        if ATTACHING in words:
            seen = evolve(seen, saw_parting=False)
        move = CONNECTION_CHANGE.search(words)
        if move is None:
            continue
        seen = _apply_connection_change(seen, move, at, reason=reason)
        if move[2] in TRYING:
            reason = False
        if _is_connected_state(move[2]):
            aborted = 0
    seen = evolve(seen, attempts=max(seen.attempts, aborted))
    return None if seen == ConnectionLog() else seen


def _is_connected_state(state: str) -> bool:
    """True if both sides have agreed on the connection."""
    return state not in ENDED and state not in HANDSHAKE_STATES


def _apply_connection_change(seen: ConnectionLog, move: re.Match[str], at: float, *, reason: bool) -> ConnectionLog:
    """The log after one more `conn( A -> B )`. DRBD 9 adds the reason in brackets."""
    before, after, why = move.groups()
    if before == "StandAlone":  # somebody told it to connect
        return evolve(seen, attempts=0, ended=ConnectionEnding.UNKNOWN, ended_at=None)
    if _is_connected_state(after):
        return evolve(seen, attempts=0, ended=ConnectionEnding.UNKNOWN, ended_at=None, parted_at=None)
    if _is_connected_state(before) and after not in TRYING:
        seen = evolve(seen, parted_at=at, saw_parting=True)
    ended = _how_connection_ended(before, after, why, reason=reason)
    return seen if ended is None else evolve(seen, ended=ended, ended_at=at)


def _how_connection_ended(before: str, after: str, why: str | None, *, reason: bool) -> ConnectionEnding | None:
    """How it ended, if this move is the end of a connection or of an attempt."""
    if after == "TearDown":
        return ConnectionEnding.BY_PEER
    if after in BROKEN:
        return ConnectionEnding.LOST if _is_connected_state(before) else ConnectionEnding.DROPPED
    if after != "Disconnecting" or before in BROKEN:
        return None
    gave_up = reason or before in HANDSHAKE_STATES or why == "connect-failed"
    return ConnectionEnding.GAVE_UP if gave_up else ConnectionEnding.BY_HAND


class LoggedHandshakeOutcome(Enum):
    """What the kernel did after the comparison, by the line that says so."""

    UNRELATED = "Unrelated data, aborting!"
    UNRESOLVED = "unresolved, dropping connection!"
    BY_POLICY = "automatically solved."
    BY_FLAG = "manually solved."
    REVERSED = "Resync direction reversed by --discard-my-data"
    NOT_TARGET = "I shall become SyncTarget, but I am primary!"
    NOT_SOURCE = "I shall become SyncSource, but I am inconsistent!"
    TOO_OLD = "To resolve this both sides have to support"
    DRY_RUN = "dry-run connect:"
