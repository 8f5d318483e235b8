"""`drbdsetup events2` lines: parsed, and folded into a side. Formats: drbd-utils 9.22 on 8.4 and 9 (captures of both).

Unknown keys are ignored. Unknown words, and those that are cut off, become UNKNOWN: newer tools say more. A side's
identifiers are forgotten when something happens that may have changed them; connecting and staying as it was does not.
"""

from __future__ import annotations

from attrs import field, frozen

from states.model.facts import PeerLink, Side, merge_volume_sides
from states.model.fast_evolve import evolve
from states.model.per_volume_facts import map_volumes
from states.model.state_enums import ConnectionState, DiskState, ReplicationState, Role


@frozen
class DrbdEvent:
    """One line. `action`: exists, create, change, destroy, call, response; `kind`: resource, connection, ...; `at`: the
    node's own time stamp, "" without --timestamps."""

    action: str
    kind: str
    words: tuple[tuple[str, str], ...]
    at: str = ""
    _values: dict[str, str] = field(init=False, eq=False, repr=False)

    @_values.default
    def _index_words(self) -> dict[str, str]:
        return dict(self.words)

    def get(self, key: str) -> str | None:
        """The value of one word of the line."""
        return self._values.get(key)

    @property
    def resource(self) -> str:
        """The resource the line is about."""
        return self.get("name") or ""


ACTIONS = frozenset({"exists", "create", "change", "destroy", "call", "response", "rename"})


def parse_events2_line(line: str) -> DrbdEvent | None:
    """One line as an event; None for `exists -`, blank lines, and anything that is not an event."""
    words = line.split()
    at = ""
    if words and words[0][:1].isdecimal() and "T" in words[0]:
        at, words = words[0], words[1:]
    if len(words) < 2 or words[0] not in ACTIONS or words[1] == "-":
        return None
    cut = [word.partition(":") for word in words[2:]]
    pairs = tuple([(key, value) for key, sign, value in cut if sign])
    return DrbdEvent(words[0], words[1], pairs, at)


def _without_connection(side: Side) -> Side:
    """A side without a connection object, as a clean disconnect leaves it on DRBD 8.4."""
    return evolve(
        side,
        connection=ConnectionState.MISSING,
        replication=ReplicationState.OFF,
        peer_role=Role.UNKNOWN,
        peer_disk=DiskState.UNKNOWN,
    )


def as_unconfigured(side: Side) -> Side:
    """A side whose resource the kernel does not know."""
    return evolve(
        _without_connection(side),
        configured=False,
        role=Role.SECONDARY,
        disk=DiskState.DISKLESS,
        suspended=False,
        running=(),
        links=(),
        peer="",
    )


def _without_disk(side: Side) -> Side:
    return evolve(side, disk=DiskState.DISKLESS)


def apply_drbd_event(event: DrbdEvent, side: Side) -> Side:
    """The side after this event. Helper calls and paths change nothing."""
    peer = event.get("conn-name")
    if (
        peer is not None
        and event.action in ("change", "create", "exists", "destroy")
        and (side.links or side.tie is not None)
    ):
        side = map_volumes(side, lambda one: _apply_to_peer_link(event, one, peer))
        if side.tie is not None and side.tie.peer == peer:
            return side
    if side.volumes:
        return merge_volume_sides(
            tuple([apply_drbd_event(event, one) if _is_about_volume(event, one) else one for one in side.volumes])
        )
    if event.action in ("call", "response", "rename") or (
        side.peer and event.get("conn-name") not in (None, side.peer)
    ):
        return side
    ended = event.action == "destroy"
    after = (
        _DESTROY_HANDLERS.get(event.kind, _ignore_destroy_event)(side)
        if ended
        else _READERS.get(event.kind, _ignore_event)(event, side)
    )
    return _forget_identifiers(after) if may_have_new_identifiers(side, after) else after


def _forget_identifiers(side: Side) -> Side:
    """A new current identifier is in what is said to each peer."""
    return evolve(side, identifiers=None, links=tuple([evolve(link, identifiers=None) for link in side.links]))


def _is_about_volume(event: DrbdEvent, side: Side) -> bool:
    """It is about this volume, or about what all volumes share."""
    return event.get("volume") in (None, str(side.volume))


def _apply_to_peer_link(event: DrbdEvent, side: Side, peer: str) -> Side:
    """The side with what an event says of its connection to one of several peers."""
    if side.tie is not None and side.tie.peer == peer:
        return evolve(side, tie=_link_after_event(event, side.tie))
    links = tuple([_link_after_event(event, link) if link.peer == peer else link for link in side.links])
    after = evolve(side, links=links)
    if peer == side.peer or not may_have_new_identifiers(side.towards([peer]), after.towards([peer])):
        return after
    return _forget_identifiers(after)


def _link_after_event(event: DrbdEvent, link: PeerLink) -> PeerLink:
    """The connection after an event that is about it."""
    if event.kind == "connection" and event.action == "destroy":
        return evolve(link, connection=ConnectionState.MISSING)
    if event.kind not in ("connection", "peer-device") or event.action == "destroy":
        return link
    now = _READERS[event.kind](
        event,
        Side(
            "",
            connection=link.connection,
            peer_role=link.peer_role,
            replication=link.replication,
            peer_disk=link.peer_disk,
            out_of_sync=link.out_of_sync,
        ),
    )
    return evolve(
        link,
        connection=now.connection,
        peer_role=now.peer_role,
        replication=now.replication,
        peer_disk=now.peer_disk,
        out_of_sync=now.out_of_sync,
    )


NOT_RESYNCING = frozenset({ReplicationState.OFF, ReplicationState.ESTABLISHED, ReplicationState.UNKNOWN})


def may_have_new_identifiers(before: Side, after: Side) -> bool:
    """True if the event may have changed identifiers: a disk state, a resync, the loss of a peer, a promotion
    without a peer."""
    if before.disk is not after.disk and before.disk is not DiskState.UNKNOWN:
        return True
    if before.peer_disk is not after.peer_disk and before.peer_disk is not DiskState.UNKNOWN:
        return True
    if before.role is not after.role and not after.connected:
        return True
    if before.connected and not after.connected:
        return True
    return before.replication is not after.replication and not (
        before.replication in NOT_RESYNCING and after.replication in NOT_RESYNCING
    )


def _apply_resource_event(event: DrbdEvent, side: Side) -> Side:
    role = event.get("role")
    suspended = event.get("suspended")
    return evolve(
        side,
        configured=True,
        role=Role.parse_or_unknown(role) if role is not None else side.role,
        suspended=suspended != "no" if suspended is not None else side.suspended,
    )


def _apply_device_event(event: DrbdEvent, side: Side) -> Side:
    disk, size, quorum = event.get("disk"), event.get("size"), event.get("quorum")
    return evolve(
        side,
        configured=True,
        disk=DiskState.parse_or_unknown(disk) if disk is not None else side.disk,
        size=int(size) if size and size.isdecimal() else side.size,
        quorum=quorum != "no" if quorum is not None else side.quorum,
    )


def _apply_connection_event(event: DrbdEvent, side: Side) -> Side:
    state, role = event.get("connection"), event.get("role")
    return evolve(
        side,
        connection=ConnectionState.parse_or_unknown(state) if state is not None else side.connection,
        peer_role=Role.parse_or_unknown(role) if role is not None else side.peer_role,
    )


def _apply_peer_device_event(event: DrbdEvent, side: Side) -> Side:
    replication, disk, dirty = event.get("replication"), event.get("peer-disk"), event.get("out-of-sync")
    return evolve(
        side,
        replication=ReplicationState.parse_or_unknown(replication) if replication is not None else side.replication,
        peer_disk=DiskState.parse_or_unknown(disk) if disk is not None else side.peer_disk,
        out_of_sync=int(dirty) if dirty and dirty.isdecimal() else side.out_of_sync,
    )


def _ignore_destroy_event(side: Side) -> Side:
    return side


def _ignore_event(_: DrbdEvent, side: Side) -> Side:
    return side


_DESTROY_HANDLERS = {"resource": as_unconfigured, "connection": _without_connection, "device": _without_disk}
_READERS = {
    "resource": _apply_resource_event,
    "device": _apply_device_event,
    "connection": _apply_connection_event,
    "peer-device": _apply_peer_device_event,
}


def parse_events2_snapshot(text: str, side: Side, name: str, tie: str = "") -> Side:
    """A side from `events2 --now` output. No `exists resource` line: the kernel does not know the resource. Of several
    peers the first one with a disk is taken; `Side.towards` chooses another. `tie`: the peer that has no disk and only
    votes."""
    events = [
        event for event in map(parse_events2_line, text.splitlines()) if event is not None and event.resource == name
    ]
    events = [event for event in events if _is_about_volume(event, side)]
    if tie and tie != side.node:
        link = _peer_link_from_events([event for event in events if event.get("conn-name") == tie], side, tie)
        return evolve(
            _side_from_events_of_all_peers([event for event in events if event.get("conn-name") != tie], side), tie=link
        )
    return _side_from_events_of_all_peers(events, side)


def _side_from_events_of_all_peers(events: list[DrbdEvent], side: Side) -> Side:
    peers = dict.fromkeys(event.get("conn-name") for event in events if event.kind == "connection")
    if len(peers) < 2:
        return _apply_events_in_order(events, as_unconfigured(side))
    links = tuple(
        sorted((_peer_link_from_events(events, side, peer or "") for peer in peers), key=lambda link: link.number)
    )
    own = _apply_events_in_order([event for event in events if event.get("conn-name") is None], as_unconfigured(side))
    return evolve(own, links=links).towards([next((link.peer for link in links if not link.client), links[0].peer)])


def _apply_events_in_order(events: list[DrbdEvent], side: Side) -> Side:
    for event in events:
        side = _READERS.get(event.kind, _ignore_event)(event, side)
    return side


def _peer_link_from_events(events: list[DrbdEvent], side: Side, peer: str) -> PeerLink:
    about = [event for event in events if event.get("conn-name") == peer]
    seen = _apply_events_in_order(about, as_unconfigured(side))
    number = next((event.get("peer-node-id") or "" for event in about), "")
    return PeerLink(
        peer,
        int(number) if number.isdecimal() else -1,
        seen.connection,
        seen.replication,
        seen.peer_role,
        seen.peer_disk,
        seen.out_of_sync,
        any(event.get("peer-client") == "yes" for event in about),
    )
