"""Identifiers, times, flags and settings in the words of a sentence."""

from __future__ import annotations

from collections.abc import Iterable

from states.machines.resource_pair import crashed_as_primary
from states.model.connection_settings import MUST_MATCH_DEFAULTS, differing_settings
from states.model.disk_activation import DISK_ACTIVATED
from states.model.facts import NodeFacts
from states.model.generation_identifiers import JUST_CREATED, Identifiers, MetadataFlag, same_generation
from states.model.resource_on_node import ResourceOnNode

FLAG_WORDS: dict[MetadataFlag, str] = {
    MetadataFlag.FULL_SYNC: "every block is marked to be copied",
    MetadataFlag.PEER_OUTDATED: "it knows its peer to be outdated",
    MetadataFlag.CRASHED_PRIMARY: "it was Primary when it crashed",
    MetadataFlag.AL_DISABLED: "its activity log was switched off",
    MetadataFlag.LOST_QUORUM: "it was Primary when it lost quorum",
    MetadataFlag.PEER_FENCING: "its peer was to be fenced",
}
"""Flags that say something unusual when they are set."""


AWAITED_EVENT_TEXTS = {
    "answers": "the steps that are under way have ended",
    "claim_ends": "that command has ended",
    "copied": "everything is copied",
    DISK_ACTIVATED: "LVM has activated the disk",
    "evacuated": "nothing uses the data",
    "moves_again": "the copying goes on",
    "settled": "both nodes show the same",
    "stack_stops": "nothing uses the data",
    "tie_breaker_found": "the tie-breaker is connected",
}
AWAITED_LAYER_EVENT_TEXTS = {
    "answers": "answers",
    "started": "has started",
    "stopped": "has stopped",
    "claim_ends": "is made",
}


def describe_awaited_event(event: str, layer: str = "") -> str:
    """What a run waits for, as the end of "wait until". `event`: of a row that the world takes."""
    if layer:
        return f"{layer} {AWAITED_LAYER_EVENT_TEXTS.get(event, event)}"
    return AWAITED_EVENT_TEXTS.get(
        event, "everything is copied" if event.startswith("synced") else "both sides are connected"
    )


def measured_out_of_sync_kib(side: ResourceOnNode) -> int | None:
    """KiB out of sync that somebody has counted. A plan expects 0 of a side it has yet to attach, and knows no size of
    it."""
    return None if side.out_of_sync == 0 and side.volume.size is None else side.out_of_sync


def format_time_ago(node: NodeFacts, at: float | None) -> str:
    """How long before the look that was, by the node's own clock."""
    if at is None:
        return "at an unknown time"
    seconds = max(0.0, node.uptime - at)
    for limit, step, unit in ((120, 1, "s"), (7200, 60, "min"), (172800, 3600, "h")):
        if seconds < limit:
            return f"{seconds / step:.0f} {unit} ago"
    return f"{seconds / 86400:.0f} days ago"


def join_with_and(names: Iterable[str]) -> str:
    """Names in a sentence."""
    return " and ".join(names)


def format_identifier(value: int) -> str:
    """An identifier as `get-gi` prints it, without its Primary bit."""
    if value & ~1 == JUST_CREATED:
        return "just created"
    return f"{value & ~1:016X}" if value else "none"


def describe_unusual_flags(side: ResourceOnNode) -> str:
    """The unusual flags of a side, "" if there are none."""
    if side.identifiers is None:
        return ""
    found = side.identifiers.flags
    said = [words for flag, words in FLAG_WORDS.items() if flag in found]
    if MetadataFlag.UNCLEAN_PRIMARY in found and side.attached and crashed_as_primary(side):
        said.append(FLAG_WORDS[MetadataFlag.CRASHED_PRIMARY])
    if MetadataFlag.PRIMARY in found and not side.attached:
        said.append("it was Primary when DRBD last ran there: it crashed, or its power went")
    if MetadataFlag.CONSISTENT not in found and not side.identifiers.just_created:
        said.append("its data is not consistent")
    elif MetadataFlag.WAS_UP_TO_DATE not in found and not side.identifiers.just_created:
        said.append("it was not up to date")
    return ", ".join(said)


def describe_identifier_relation(one: tuple[str, Identifiers], other: tuple[str, Identifiers]) -> str:
    """Two sides' identifiers, in words: which are equal, and what that means."""
    (here, mine), (there, theirs) = one, other
    if same_generation(mine.current, theirs.current):
        return f"both hold the same data generation {format_identifier(mine.current)}"
    if mine.bitmap and same_generation(mine.bitmap, theirs.bitmap):
        return (
            f"both went on from {format_identifier(mine.bitmap)}, each on its own: {here} to "
            f"{format_identifier(mine.current)}, {there} to {format_identifier(theirs.current)}"
        )
    for (newer, new), (older, old) in (((here, mine), (there, theirs)), ((there, theirs), (here, mine))):
        if same_generation(new.bitmap, old.current):
            return (
                f"{newer} went on from exactly what {older} holds ({format_identifier(old.current)}), to "
                f"{format_identifier(new.current)}"
            )
        if any(each and same_generation(each, old.current) for each in new.history):
            return (
                f"{newer} held what {older} holds ({format_identifier(old.current)}) long ago, and is at "
                f"{format_identifier(new.current)}"
            )
    shared = [each for each in mine.history if each and any(same_generation(each, old) for old in theirs.history)]
    if shared:
        return (
            f"the last they shared is {format_identifier(shared[0])}, in the history of both; since then each went on "
            "by itself"
        )
    return (
        f"they have no identifier in common: {here} is at {format_identifier(mine.current)}, {there} at "
        f"{format_identifier(theirs.current)}"
    )


def effective_settings_and_source(side: ResourceOnNode) -> tuple[dict[str, str], str]:
    """Settings a side would use, and where they were read: the live connection, else the node's resource file, else
    nowhere."""
    if side.running:
        return dict(side.running), "running"
    if side.filed:
        return dict(side.filed), "its resource file"
    return {}, ""


def describe_differing_settings(one: ResourceOnNode, other: ResourceOnNode) -> tuple[str, ...]:
    """Settings that differ between the two sides, each with both values. Secrets are not shown."""
    (mine, here), (theirs, there) = effective_settings_and_source(one), effective_settings_and_source(other)
    if not here or not there:
        return ()
    return tuple(
        f"{name}: {one.node} has {value or 'none'} ({here}), {other.node} has {another or 'none'} ({there})"
        for name, value, another in differing_settings(tuple(mine.items()), tuple(theirs.items()))
        if name in MUST_MATCH_DEFAULTS
    )
