"""The machine of one DRBD resource: how facts are classified, and what may happen from each state.

STATE_CONDITIONS is read from the top, the first line that fits is the state. TABLE is the program: `plan` walks it, the
engine takes its rows, the diagram in docs/ is drawn from it. Facts: drbd.conf(5), drbdsetup(8), captures of 8.4 and 9.
"""

from __future__ import annotations

from collections.abc import Callable

from states.handshake import HandshakeVerdict
from states.machines.resource_pair import (
    SPLIT_BRAIN_VERDICTS,
    Pair,
    are_both_identifiers_known,
    are_both_sides_new,
    current_uuids_differ,
    is_missing_metadata,
    primary_safe_to_demote,
)
from states.model import profiles
from states.model.copy_age import is_resync_source
from states.model.facts import ClusterFacts
from states.model.goal import Goal, RunLedger, WantedResource
from states.model.per_volume_facts import facts_per_volume, volume_numbers
from states.model.quorum import has_quorum_without_peer, is_primary_without_quorum
from states.model.resource_on_node import ResourceOnNode
from states.model.resync_estimate import estimate_resync
from states.model.state_enums import (
    Direction,
    DiskState,
    MetadataState,
    ReplicationState,
    Resource,
    Role,
    TransitionTrigger,
)
from states.model.state_table import OnNodes, Row
from states.model.step_kinds import Action
from states.model.three_copies_as_pairs import facts_narrowed_to_node_pair

S = Resource
RESYNC_VERDICTS = (HandshakeVerdict.BITMAP_SYNC, HandshakeVerdict.FULL_SYNC, HandshakeVerdict.REVERTED)


# -- how far one side has come alone --------------------------------------------------------------------------------


def classify_single_side(side: ResourceOnNode) -> Resource:
    """Classify one side by its own facts alone. The result decides which rows a node takes alone (OnNodes.EACH)."""
    volume, attached = side.volume, side.attached
    if volume.holders and not attached and volume.configured is not None:
        return S.DOWN  # somebody else has the device: the rules of `attach` say so
    if volume.configured is None or (volume.metadata is MetadataState.UNKNOWN and not attached):
        return S.UNKNOWN
    if not attached:
        return S.UNCONFIGURED if is_missing_metadata(side) else S.DOWN
    if not side.trying:
        return S.ATTACHED
    return S.SECONDARY if side.connected else S.CONNECTING


# -- what the pair is --------------------------------------------------------------------------------------------------


def _make_any_side_state_test(state: Resource) -> Callable[[Pair], bool]:
    return lambda pair: state in _single_side_states(pair)


def _single_side_states(pair: Pair) -> list[Resource]:
    """Return the state of each side alone. The result is cached, because several lines of STATE_CONDITIONS need it."""
    known = pair.side_state_cache
    if not known:
        known += map(classify_single_side, pair.sides)
    return known


def _has_primary_without_peer(pair: Pair) -> bool:
    return bool(pair.primary_sides) and not pair.is_connected


def _drbd_dropped_connection(pair: Pair) -> bool:
    """Whether DRBD itself dropped the connection: a side no longer tries to connect, and a kernel log says why."""
    silent = any(side.attached and not side.trying for side in pair.sides)
    return silent and any(side.peer_device.trouble is not None for side in pair.sides)


def _make_handshake_verdict_test(*verdicts: HandshakeVerdict) -> Callable[[Pair], bool]:
    return lambda pair: not pair.is_connected and pair.predicted_handshake.verdict in verdicts


def _is_io_frozen(pair: Pair) -> bool:
    """Whether IO waits or is refused for lack of quorum, and no other side serves."""
    stopped = [side for side in pair.sides if side.suspended or is_primary_without_quorum(side)]
    return bool(stopped) and not any(side.role is Role.PRIMARY and has_quorum_without_peer(side) for side in pair.sides)


def _is_apart_with_unread_uuids(pair: Pair) -> bool:
    """Whether the sides are attached and disconnected, and their identifiers are not known. The state may then be
    anything, split brain included."""
    return not pair.is_connected and all(side.attached for side in pair.sides) and not are_both_identifiers_known(pair)


def _is_handshake_in_progress(pair: Pair) -> bool:
    """Whether the handshake of a connected pair has not yet decided what will be copied."""
    return any(side.replication in (ReplicationState.OFF, ReplicationState.UNKNOWN) for side in pair.sides)


def _awaits_initial_sync(pair: Pair) -> bool:
    return all(side.disk is DiskState.INCONSISTENT for side in pair.sides) and all(
        side.replication is ReplicationState.ESTABLISHED for side in pair.sides
    )


def _has_out_of_sync_blocks(side: ResourceOnNode) -> bool:
    """Whether blocks may differ from the other side's. The new part of a device that has grown does not count, because
    it holds no data yet."""
    kib = (side.out_of_sync or 0) + side.peer_device.forgotten
    return kib > 0 and not (side.volume.growth is not None and side.volume.growth.explains_out_of_sync(kib))


def _is_up_to_date_but_differs(pair: Pair) -> bool:
    return pair.is_connected_and_in_sync and (
        current_uuids_differ(pair) or any(map(_has_out_of_sync_blocks, pair.sides))
    )


# fmt: off
STATE_CONDITIONS: tuple[tuple[Resource, Callable[[Pair], bool]], ...] = (
    # state           fits when
    (S.DEGRADED,     lambda pair: pair.has_unobserved_side and bool(pair.primary_sides)),
    (S.UNKNOWN,      lambda pair: pair.has_unobserved_side or _make_any_side_state_test(S.UNKNOWN)(pair)),
    (S.FROZEN,       _is_io_frozen),
    (S.SPLIT_BRAIN,  lambda pair: _make_handshake_verdict_test(*SPLIT_BRAIN_VERDICTS)(pair) and all(side.attached for side in pair.sides)),
    (S.DIVERGED,     lambda pair: _make_handshake_verdict_test(HandshakeVerdict.REFUSED)(pair) and all(side.attached for side in pair.sides)),
    (S.UNRELATED,    lambda pair: _make_handshake_verdict_test(HandshakeVerdict.UNRELATED)(pair) and all(side.attached for side in pair.sides)),
    (S.UNKNOWN,      _is_apart_with_unread_uuids),
    (S.STAND_ALONE,  _drbd_dropped_connection),
    (S.DEGRADED,     _has_primary_without_peer),
    (S.UNCONFIGURED, _make_any_side_state_test(S.UNCONFIGURED)),
    (S.DOWN,         _make_any_side_state_test(S.DOWN)),
    (S.ATTACHED,     _make_any_side_state_test(S.ATTACHED)),
    (S.CONNECTING,   lambda pair: not pair.is_connected or _is_handshake_in_progress(pair)),
    (S.INCONSISTENT, _awaits_initial_sync),
    (S.SUSPECT,      _is_up_to_date_but_differs),
    (S.DUAL_PRIMARY, lambda pair: pair.is_connected_and_in_sync and len(pair.primary_sides) == 2),
    (S.PRIMARY,      lambda pair: pair.is_connected_and_in_sync and len(pair.primary_sides) == 1),
    (S.SECONDARY,    lambda pair: pair.is_connected_and_in_sync),
    (S.SYNC_STALLED, lambda pair: pair.wanted.name in pair.ledger.stalled or any(side.stalled for side in pair.sides)),
    (S.SYNCING,      lambda _: True),
)
# fmt: on


def classify_pair(pair: Pair) -> Resource:
    """The state of a resource: the first line of STATE_CONDITIONS that fits."""
    stalled = pair.wanted.name in pair.ledger.stalled
    if stalled not in pair.state_cache:
        pair.state_cache[stalled] = next(state for state, fits in STATE_CONDITIONS if fits(pair))
    return pair.state_cache[stalled]


WORST_FIRST = (
    S.UNKNOWN,
    S.FROZEN,
    S.SPLIT_BRAIN,
    S.DIVERGED,
    S.UNRELATED,
    S.STAND_ALONE,
    S.DEGRADED,
    S.UNCONFIGURED,
    S.DOWN,
    S.ATTACHED,
    S.CONNECTING,
    S.SUSPECT,
    S.SYNC_STALLED,
    S.SYNCING,
    S.INCONSISTENT,
    S.SECONDARY,
    S.PRIMARY,
    S.DUAL_PRIMARY,
)
"""The state of a resource with several volumes is the first that one of them has. What copies goes before what is to be
copied first."""


def worst_pair(facts: ClusterFacts, wanted: WantedResource, ledger: RunLedger) -> Pair:
    """Return the two sides of a resource. With several links or volumes, return the pair in the worst state."""
    if wanted.node_pair_links:
        links = (worst_pair(facts_narrowed_to_node_pair(facts, link), link, ledger) for link in wanted.node_pair_links)
        return min(links, key=node_pair_severity_rank)
    views = facts_per_volume(facts, wanted.name)
    if len(views) == 1:
        return Pair.of_one_volume(facts, wanted, ledger)
    numbered = zip(volume_numbers(facts, wanted.name), views, strict=True)
    pairs = (Pair.of_one_volume(view, wanted.for_volume(number), ledger) for number, view in numbered)
    return min(pairs, key=state_severity_rank)


def state_severity_rank(pair: Pair) -> int:
    """Return the key that sorts the volumes of a resource, the worst first."""
    return WORST_FIRST.index(classify_pair(pair))


def node_pair_severity_rank(pair: Pair) -> int:
    """Return the key that sorts the links of a resource, the worst first. Among healthy links, those with a Primary
    come first, because they show that the resource is served."""
    state = classify_pair(pair)
    if state is S.UNKNOWN and pair.has_unobserved_side:  # the link from the lost node to a Primary says more
        return WORST_FIRST.index(S.DEGRADED) + 1
    return len(WORST_FIRST) - HEALTHY.index(state) if state in HEALTHY else WORST_FIRST.index(state)


# -- which row, where a state has several ------------------------------------------------------------------------------


def _has_no_primary(pair: Pair) -> bool:
    """Whether no side is Primary. Only then may a side go down, because a disconnect between two Primaries rotates the
    identifiers (8.4)."""
    return not pair.primary_sides


def _has_one_primary(pair: Pair) -> bool:
    return len(pair.primary_sides) == 1


def _has_two_primaries(pair: Pair) -> bool:
    return len(pair.primary_sides) == 2


def _has_any_primary(pair: Pair) -> bool:
    return bool(pair.primary_sides)


def _may_demote_older_primary(pair: Pair) -> bool:
    return primary_safe_to_demote(pair) is not None


def _must_yield_to_quorum_side(pair: Pair) -> bool:
    """Whether an unused Primary may not write, and the other side has quorum."""
    return _may_demote_older_primary(pair) and any(map(has_quorum_without_peer, pair.sides))


def _needs_connect_for_quorum(pair: Pair) -> bool:
    """Whether a Primary lacks quorum, and a side does not try to connect. Connecting the other copy gives quorum
    back."""
    return any(map(is_primary_without_quorum, pair.sides)) and _has_standalone_side(pair)


def _is_reconnecting_for_quorum(pair: Pair) -> bool:
    """Whether a Primary lacks quorum, and both sides try to connect. False if a side has quorum without its peer,
    because it could take over, and the operator is told instead."""
    attached = all(side.attached for side in pair.sides)
    return (
        any(map(is_primary_without_quorum, pair.sides))
        and attached
        and _are_both_connecting(pair)
        and not any(map(has_quorum_without_peer, pair.sides))
    )


def _quorum_side_needs_promotion(pair: Pair) -> bool:
    return pair.wanted.primaries > 0 and not pair.primary_sides and any(map(has_quorum_without_peer, pair.sides))


def _are_both_connecting(pair: Pair) -> bool:
    """Whether both sides try to connect. No step can help then."""
    return all(side.trying for side in pair.sides)


def _has_standalone_side(pair: Pair) -> bool:
    """Whether both disks are attached, and a side does not try to connect."""
    return all(side.attached for side in pair.sides) and not _are_both_connecting(pair)


def _will_resync_on_connect(pair: Pair) -> bool:
    return pair.predicted_handshake.verdict in RESYNC_VERDICTS


def _has_only_new_disks(pair: Pair) -> bool:
    return are_both_sides_new(pair)


def _needs_no_resync(pair: Pair) -> bool:
    return not _has_only_new_disks(pair) and not _will_resync_on_connect(pair)


def must_move_primary_role(pair: Pair) -> bool:
    """Whether the Primary role has to move to another node."""
    return bool(pair.wanted.to) and any(side.node != pair.wanted.to for side in pair.primary_sides)


def _must_demote_with_diskless_side(pair: Pair) -> bool:
    return pair.has_one_diskless_side and must_move_primary_role(pair)


def _must_promote_with_diskless_side(pair: Pair) -> bool:
    return pair.has_one_diskless_side and bool(pair.wanted.to) and not pair.primary_sides


def _source_needs_promotion(pair: Pair) -> bool:
    """Whether the source of a resync is to be promoted now, so that clients do not wait for the second copy. With three
    copies, the first node of each link is the chosen one."""
    wanted = pair.wanted
    chosen = wanted.nodes[0] if wanted.is_link else wanted.to
    sources = [side.node for side in pair.sides if is_resync_source(side) and side.volume.quorum]
    return wanted.primaries > 0 and not pair.primary_sides and len(sources) == 1 and chosen in ("", *sources)


def _serves_during_long_resync(pair: Pair) -> bool:
    """Whether a side is Primary during a resync that will take long. `down` lets a short resync end, because that
    leaves two good copies."""
    return bool(pair.primary_sides) and estimate_resync(pair.sides).is_long


def _skips_initial_sync(pair: Pair) -> bool:
    return pair.wanted.skip_initial_sync


def _needs_initial_sync(pair: Pair) -> bool:
    return not pair.wanted.skip_initial_sync


def _reconnects_without_resync(pair: Pair) -> bool:
    return _are_both_connecting(pair) and _needs_no_resync(pair)


def _reconnects_with_resync(pair: Pair) -> bool:
    return _are_both_connecting(pair) and _will_resync_on_connect(pair)


US, AWAITED, FEARED = TransitionTrigger.US, TransitionTrigger.AWAITED, TransitionTrigger.FEARED
UP, DOWN = Direction.UP, Direction.DOWN
BASE, ATTACH_LAYERS, PORT = ("config", "module"), ("config", "module", "boot"), ("port",)
# a resource has those of its own stack
LOCKS = tuple(name for profile in profiles.STACKS.values() for name in profile.before_promote)

_TAKE = "the disk is blank, and becomes one side of the resource"
_READ = "the age of its copy can be read before anything connects"
_MEET = "both sides were compared, and connecting discards nothing"
_BOTH_NEW = "both sides are new"
_SAME = "both sides hold the same data"
_BEHIND = "one side is older and catches up"
_FIRST = "both sides are new, so one is declared good and copied to the other"
_ZERO = "both disks are all zeros, so there is nothing to copy"
_OLDER = "its data is older, nothing uses it, and DRBD does not copy to a Primary"
_YIELD = "it has no quorum and nothing uses it, and the other side has quorum"
_REGAIN = "both sides were compared, and the Primary has quorum again once they are connected"
_TAKE_OVER = "it has quorum, so the other side cannot write"
_COPY = "blocks are copied until none is out of sync"
_SOURCE = "it has all the data, and serves while the other side catches up"
_GATE = "both sides are connected and UpToDate, and two Primaries are wanted and allowed"
_MOVE = "the other node is to serve, and both sides hold the same data"
_MOVE_OFF = "the other node is to serve, and both use the only disk that is left"
_LINK = "neither side may be Primary when the connection ends"

# fmt: off
PLANNED: tuple[Row, ...] = (
    #   event               from            to              by       step                on            when       rules  layers  s
    Row("create_metadata",     S.UNCONFIGURED, S.DOWN,         US,      Action.CREATE_METADATA, OnNodes.EACH,      None, (), BASE, None, _TAKE, UP),
    Row("attach",              S.DOWN,         S.ATTACHED,     US,      Action.ATTACH,          OnNodes.EACH,      None, (), ATTACH_LAYERS, None, _READ, UP),
    Row("connect",             S.ATTACHED,     S.CONNECTING,   US,      Action.CONNECT,         OnNodes.LACKING,   None, (), PORT, None, _MEET, UP),
    Row("reconnect",           S.STAND_ALONE,  S.CONNECTING,   US,      Action.CONNECT,         OnNodes.LACKING,   None, (), PORT, None, _MEET, UP),
    Row("rejoin",              S.DEGRADED,     S.CONNECTING,   US,      Action.CONNECT,         OnNodes.LACKING,   _has_standalone_side, (), PORT, None, _MEET, UP),
    Row("take_over",           S.CONNECTING,   S.DEGRADED,     US,      Action.PROMOTE_ALONE,   OnNodes.MAJORITY,  _quorum_side_needs_promotion, (), (), None, _TAKE_OVER, UP),
    Row("peer_found_blank",    S.CONNECTING,   S.INCONSISTENT, AWAITED, None,                   OnNodes.NOBODY,    _has_only_new_disks, (), (), 60, _BOTH_NEW),
    Row("peer_found_same",     S.CONNECTING,   S.SECONDARY,    AWAITED, None,                   OnNodes.NOBODY,    _needs_no_resync, (), (), 60, _SAME),
    Row("peer_found_behind",   S.CONNECTING,   S.SYNCING,      AWAITED, None,                   OnNodes.NOBODY,    _will_resync_on_connect, (), (), 60, _BEHIND),
    Row("peer_back",           S.DEGRADED,     S.PRIMARY,      AWAITED, None,                   OnNodes.NOBODY,    _reconnects_without_resync, (), (), 60, _SAME),
    Row("peer_back_behind",    S.DEGRADED,     S.SYNCING,      AWAITED, None,                   OnNodes.NOBODY,    _reconnects_with_resync, (), (), 60, _BEHIND),
    Row("first_sync",          S.INCONSISTENT, S.SYNCING,      US,      Action.FORCE_PRIMARY,   OnNodes.ONE,       _needs_initial_sync, (), (), None, _FIRST, UP),
    Row("skip_first_sync",     S.INCONSISTENT, S.SECONDARY,    US,      Action.CLEAR_BITMAP,    OnNodes.ONE,       _skips_initial_sync, (), (), None, _ZERO, UP),
    Row("synced",              S.SYNCING,      S.SECONDARY,    AWAITED, None,                   OnNodes.NOBODY,    _has_no_primary, (), (), None, _COPY),
    Row("synced_serving",      S.SYNCING,      S.PRIMARY,      AWAITED, None,                   OnNodes.NOBODY,    _has_one_primary, (), (), None, _COPY),
    Row("synced_dual",         S.SYNCING,      S.DUAL_PRIMARY, AWAITED, None,                   OnNodes.NOBODY,    _has_two_primaries, (), (), None, _COPY),
    Row("moves_again",         S.SYNC_STALLED, S.SYNCING,      AWAITED, None,                   OnNodes.NOBODY,    None, (), (), 60, "the copying has stopped"),
    Row("settled",             S.SUSPECT,      S.SECONDARY,    AWAITED, None,                   OnNodes.NOBODY,    None, (), (), 5, "the two looks were not simultaneous"),
    Row("promote",             S.SECONDARY,    S.PRIMARY,      US,      Action.PROMOTE,         OnNodes.ONE,       None, (), LOCKS, None, "both sides are UpToDate", UP),
    Row("promote_source",      S.SYNCING,      S.SYNCING,      US,      Action.PROMOTE,         OnNodes.SOURCE,    _source_needs_promotion, (), LOCKS, None, _SOURCE, UP),
    Row("promote_stalled",     S.SYNC_STALLED, S.SYNC_STALLED, US,      Action.PROMOTE,         OnNodes.SOURCE,    _source_needs_promotion, (), LOCKS, None, _SOURCE, UP),
    Row("promote_peer",        S.PRIMARY,      S.DUAL_PRIMARY, US,      Action.PROMOTE,         OnNodes.OTHER,     None, (), LOCKS, None, _GATE, UP),
    Row("step_down",           S.DIVERGED,     S.STAND_ALONE,  US,      Action.DEMOTE,          OnNodes.OLDER,     _may_demote_older_primary, (), (), None, _OLDER, UP),
    Row("yield",               S.FROZEN,       S.CONNECTING,   US,      Action.DEMOTE,          OnNodes.OLDER,     _must_yield_to_quorum_side, (), (), None, _YIELD, UP),
    Row("regain_quorum",       S.FROZEN,       S.CONNECTING,   US,      Action.CONNECT,         OnNodes.LACKING,   _needs_connect_for_quorum, (), PORT, None, _REGAIN, UP),
    Row("peer_back_quorum",    S.FROZEN,       S.CONNECTING,   AWAITED, None,                   OnNodes.NOBODY,    _is_reconnecting_for_quorum, (), (), 60, _REGAIN, UP),
    Row("hand_over",           S.PRIMARY,      S.SECONDARY,    US,      Action.DEMOTE,          OnNodes.PRIMARIES, must_move_primary_role, (), (), None, _MOVE, UP),
    Row("hand_over_one_disk",  S.DOWN,         S.DOWN,         US,      Action.DEMOTE,          OnNodes.PRIMARIES, _must_demote_with_diskless_side, (), (), None, _MOVE_OFF, UP),
    Row("promote_on_one_disk", S.DOWN,         S.DOWN,         US,      Action.PROMOTE,         OnNodes.ONE,       _must_promote_with_diskless_side, (), LOCKS, None, _MOVE_OFF, UP),
    # going down: both become Secondary before either disconnects
    Row("demote_dual",         S.DUAL_PRIMARY, S.SECONDARY,    US,      Action.DEMOTE,          OnNodes.PRIMARIES, None, (), (), None, _LINK, DOWN),
    Row("demote",              S.PRIMARY,      S.SECONDARY,    US,      Action.DEMOTE,          OnNodes.PRIMARIES, None, (), (), None, _LINK, DOWN),
    Row("demote_syncing",      S.SYNCING,      S.SYNCING,      US,      Action.DEMOTE,          OnNodes.PRIMARIES, _serves_during_long_resync, (), (), None, _LINK, DOWN),
    *(
        Row(f"demote_{state.name.lower()}", state, state,   US,      Action.DEMOTE,          OnNodes.PRIMARIES, _has_any_primary,  (),    (),   None, _LINK, DOWN)
        for state in (S.DEGRADED, S.SPLIT_BRAIN, S.DIVERGED, S.UNRELATED, S.STAND_ALONE, S.SUSPECT, S.DOWN, S.UNCONFIGURED, S.INCONSISTENT)
    ),
    *(
        Row(f"take_down_{state.name.lower()}", state, S.DOWN, US,    Action.TAKE_DOWN,       OnNodes.EACH,      _has_no_primary,   (),    (),   None, "neither side is Primary", DOWN)
        for state in (S.SECONDARY, S.CONNECTING, S.ATTACHED, S.STAND_ALONE, S.SPLIT_BRAIN, S.DIVERGED, S.UNRELATED, S.UNCONFIGURED, S.INCONSISTENT)
    ),
)
# fmt: on

# fmt: off
VERIFY = Row("verify", S.PRIMARY, S.PRIMARY, US, Action.VERIFY, OnNodes.ONE, because="every block of both sides is read and compared")
# fmt: on
"""No plan takes this row, only `orchestrate verify`."""


def row_of_event(event: str) -> Row:
    """The planned row with that event."""
    return next(row for row in PLANNED if row.event == event)


RESYNC_STATES = (S.SYNCING, S.SYNC_STALLED)
RESYNC_EVENTS = frozenset(row.event for row in PLANNED if row.source in RESYNC_STATES and row.by is AWAITED)
DISKS_UP = (S.DOWN, S.ATTACHED, S.CONNECTING, S.DEGRADED, S.STAND_ALONE)
SERVING = (S.PRIMARY, S.DUAL_PRIMARY)
HEALTHY = (S.SECONDARY, *SERVING)
CONFLICTING_DATA_STATES = (S.SPLIT_BRAIN, S.DIVERGED, S.UNRELATED)
UNCERTAIN_STATES = frozenset({S.UNKNOWN, S.SUSPECT})
"""What only a look can settle: one side may tell of blocks out of sync before the other one tells that it has lost its
disk."""
SEEN = tuple(state for state in S if state is not S.UNKNOWN)

# fmt: off
UNPLANNED_TRANSITIONS: tuple[tuple[str, tuple[Resource, ...], tuple[Resource, ...]], ...] = (
    # event (each pair of states becomes a row)   from                                  to
    ("link_lost",            (*SERVING, S.SYNCING, S.DOWN), (S.DEGRADED,)),
    ("link_lost_idle",       (S.SECONDARY, S.SYNCING, S.INCONSISTENT), (S.CONNECTING,)),
    ("another_is_new",       (S.SYNCING,), (S.INCONSISTENT,)),  # of several volumes
    ("has_grown",            (S.PRIMARY,), (S.SYNCING,)),  # the new part is copied
    ("another_link_is_down", (S.DEGRADED,), (S.DOWN, S.ATTACHED)),  # of several links
    ("stalled",              (S.SYNCING,), (S.SYNC_STALLED,)),
    ("met_unseen",           (S.ATTACHED, S.STAND_ALONE), (S.INCONSISTENT, S.SECONDARY, S.PRIMARY, S.SYNCING)),
    ("copied_unseen",        (S.INCONSISTENT, S.CONNECTING), (S.PRIMARY,)),
    ("served_unseen",        (S.CONNECTING, S.DEGRADED), (S.DUAL_PRIMARY,)),
    ("one_steps_down",       (S.DUAL_PRIMARY,), (S.PRIMARY,)),
    ("fell_silent",          (S.CONNECTING, S.DEGRADED), (S.STAND_ALONE,)),
    ("taken_down",           (S.STAND_ALONE, *CONFLICTING_DATA_STATES), (S.DEGRADED, S.STAND_ALONE)),
    ("parted",               (*DISKS_UP, *HEALTHY), CONFLICTING_DATA_STATES),
    ("doubted",              (*HEALTHY, S.SYNCING, S.CONNECTING, S.DEGRADED), (S.SUSPECT,)),
    ("cleared",              (S.SUSPECT,), SERVING),
    ("frozen",               (*SERVING, S.DEGRADED, S.DOWN), (S.FROZEN,)),
    ("thawed",               (S.FROZEN,), (*SERVING, S.DEGRADED, S.CONNECTING, S.SYNCING)),
    ("disk_lost",            (*HEALTHY, S.SYNCING), (S.DOWN,)),
    ("disk_back",            (S.DOWN,), (*HEALTHY, S.SYNCING, S.INCONSISTENT)),
    ("mended",               CONFLICTING_DATA_STATES, (S.CONNECTING, S.ATTACHED, S.SYNCING)),
    ("lost_sight",           SEEN, (S.UNKNOWN,)),
    ("seen",                 (S.UNKNOWN,), SEEN),
)
# fmt: on

TABLE: tuple[Row, ...] = PLANNED + tuple(
    Row(f"{event}_{source.name.lower()}_{target.name.lower()}", source, target, FEARED)
    for event, sources, targets in UNPLANNED_TRANSITIONS
    for source in sources
    for target in targets
    if source is not target
)


def target_state_for_goal(goal: Goal, wanted: WantedResource) -> Resource:
    """Where a run is to take this resource."""
    if goal.direction is Direction.DOWN:
        return S.DOWN
    return S.DUAL_PRIMARY if wanted.primaries == 2 else S.PRIMARY if wanted.primaries == 1 else S.SECONDARY


def standalone_sides(pair: Pair) -> tuple[ResourceOnNode, ...]:
    """Sides that do not try to connect."""
    return tuple(side for side in pair.sides if side.attached and not side.trying)
