"""Why two sides are not (rightly) connected: the causes, and the table that tells which one it is.

RULES is read from the top; the first line that fits is the cause. What two sides' data are to each other comes first,
for that is where data is lost; then what the kernels said; then what keeps the two apart. UNKNOWN is never taken for
healthy.
"""

from __future__ import annotations

import re
from collections.abc import Callable
from enum import Enum
from functools import cached_property

from attrs import evolve, frozen

from states import handshake
from states.diagnosis.formatting import describe_differing_settings
from states.diagnosis.stall_symptoms import is_handshake_livelocked, is_inconsistent_without_resync, is_resync_paused
from states.handshake import ConnectRefusalReason, HandshakePrediction, HandshakeVerdict
from states.machines.resource_pair import (
    NO_RESYNC_STATES,
    Pair,
    are_both_sides_new,
    configured_handshake_settings,
    current_uuids_differ,
    lacks_backing_device,
    only_activity_log_is_dirty,
    side_with_older_data,
    to_handshake_side,
)
from states.model.connection_settings import MUST_MATCH_DEFAULTS
from states.model.copy_age import is_older_generation
from states.model.facts import ClusterFacts, DrbdGeneration, NodeFacts
from states.model.generation_identifiers import same_generation
from states.model.layer_names import layer_id
from states.model.quorum import is_primary_without_quorum
from states.model.resource_on_node import DefinitionFact, ResourceOnNode
from states.model.state_enums import (
    AfterSplitBrainPolicy,
    ConnectionEnding,
    ConnectionState,
    DiskContents,
    DiskState,
    Layer,
    MetadataState,
    ReplicationState,
    Role,
)
from states.rules.doubted_disk import why_doubted
from states.rules.node_reachability import refuse_wrong_machine

D = DiskState
NOT_REPLICATING = (ReplicationState.OFF, ReplicationState.UNKNOWN)
AUTH_SETTINGS = frozenset({"shared-secret", "cram-hmac-alg"})
PROTOCOL = "protocol version"
INCONSISTENT_SOURCE_LINE = "I shall become SyncSource, but I am inconsistent"
SPLIT_LINE = "Split-Brain detected but unresolved"
HISTORY_SPLIT_ANSWERS = frozenset({"-100", "split-brain-disconnect"})
"""What the kernel answers in a split brain via history (8.4, 9)."""


class Cause(Enum):
    """Kinds of diagnosis, in the field's words."""

    __hash__ = object.__hash__

    SPLIT_BRAIN = "split brain"  # from a common ancestor: changed blocks are counted on both sides
    SPLIT_BRAIN_HISTORY = "split brain via history"  # ... parted long ago: which blocks changed is not known
    DIVERGED = "diverged without split brain"  # one side is newer, and the older one is Primary
    WRONG_WAY = "resync the wrong way round"  # by its identifiers the side that is Outdated would be copied from
    UNRELATED = "unrelated data"
    SUSPECT = "connected, but not the same data"
    UNREACHABLE = "peer unreachable"  # not seen over SSH: says nothing about what it is doing
    FROZEN = "IO frozen"
    NO_DISK = "disk lost"  # DRBD runs without its backing disk
    WRONG_SECRET = "wrong secret"  # noqa: S105 - a kind, no secret
    SETTINGS = "incompatible settings"
    PROTOCOL = "protocol version mismatch"
    REFUSED = "refused by DRBD"  # for a reason that is none of the others: in the kernel's words
    HANDLER = "handler failed"  # a program that DRBD runs before a resync
    NO_MODULE = "no DRBD module"  # for the kernel that runs
    OTHER_NAME = "another host name"  # than cluster.toml has
    NO_DEVICE = "disk missing"  # the backing device does not exist
    DEFINITION = "definition cannot be used"  # drbdadm refuses its files, or the node lacks their address
    OTHER_DEVICE = "another DRBD device"  # DRBD has the disk, and cluster.toml names another minor or disk
    BACKING = "used behind DRBD's back"  # what its disk holds is not what DRBD thinks it holds
    NEW_OVER_DATA = "new metadata over data"
    NO_METADATA = "no metadata"
    OLD_METADATA = "metadata in doubt"  # it may not be about the data that is on the disk
    GROWN = "disk enlarged"  # while DRBD was down: its metadata is where the disk used to end
    PEER_DOWN = "peer down"
    DOWN = "down"
    LIVELOCK = "handshake livelock"
    NEVER_SYNCED = "first sync never done"
    NO_GOOD_SIDE = "both inconsistent"
    BY_HAND = "disconnected by an administrator"
    BEHIND = "merely behind"
    MARKED = "blocks known to differ"  # same identifiers, not connected, and `verify` or a crash left marks
    NOT_CONNECTED = "not connected"  # nothing is wrong: nobody has connected them
    PORT_BLOCKED = "port blocked"  # by a firewall of one of the nodes
    NETWORK = "network between"  # neither node's own firewall: a cable, a switch, another firewall
    STALLED = "resync stalled"
    RESYNCING = "resyncing"
    HEALTHY = "healthy"
    UNKNOWN = "unknown"


@frozen(slots=False)
class PairUnderDiagnosis:
    """A pair of sides, with the facts about their nodes that a diagnosis needs."""

    pair: Pair
    facts: ClusterFacts

    @property
    def sides(self) -> tuple[ResourceOnNode, ResourceOnNode]:
        """Both sides, in the configuration's order."""
        return self.pair.sides

    @property
    def nodes(self) -> tuple[NodeFacts, ...]:
        """Both sides' nodes."""
        return tuple(self.facts.node(name) for name in self.pair.wanted.nodes)

    @cached_property
    def unreachable_nodes(self) -> tuple[NodeFacts, ...]:
        """Nodes that could not be reached."""
        return tuple(node for node in self.nodes if not node.reachable)

    @property
    def service_on_diskless_primary(self) -> str:
        """The service that can leave a Primary that has lost its disk; "" if none runs there."""
        bare = (
            node
            for side, node in zip(self.sides, self.nodes, strict=True)
            if side.role is Role.PRIMARY and not side.attached
        )
        names = (layer_id(fact.name) for node in bare for fact in node.layers if fact.state is Layer.UP)
        return (
            next((one.subject for one in names if one.kind in ("units", "address")), "")
            if self.pair.has_one_diskless_side
            else ""
        )

    @cached_property
    def common_drbd_generation(self) -> DrbdGeneration:
        """The generation of DRBD that both nodes run; UNKNOWN if they differ."""
        found = {node.generation for node in self.nodes}
        return found.pop() if len(found) == 1 else DrbdGeneration.UNKNOWN

    @cached_property
    def handshake_without_policies(self) -> HandshakePrediction:
        """The handshake that DRBD would make if no policy chose a victim. It shows how the data of the two sides are
        related.

        Two Primaries are let in for the question, so that what it asks about is the data.
        """
        wanted = self.pair.wanted
        one, other = map(to_handshake_side, self.sides)
        if one is None or other is None or self.common_drbd_generation is DrbdGeneration.UNKNOWN:
            return self.pair.predicted_handshake  # which says what is not known
        never = AfterSplitBrainPolicy.DISCONNECT
        plain = evolve(
            configured_handshake_settings(wanted, self.common_drbd_generation),
            after_sb_0pri=never,
            after_sb_1pri=never,
            after_sb_2pri=never,
            allow_two_primaries=True,
        )
        return handshake.predict(one, other, plain)

    @cached_property
    def both_disconnected(self) -> bool:
        """Whether both sides were seen, and neither reports a connection."""
        return (
            not self.unreachable_nodes
            and not self.pair.has_unobserved_side
            and not any(side.connected for side in self.sides)
        )

    @property
    def both_connected(self) -> bool:
        """Whether both nodes are reachable, and both sides report a connection."""
        return self.pair.is_connected and not self.unreachable_nodes

    def sides_refusing_over_setting(self, *settings: str) -> tuple[ResourceOnNode, ...]:
        """Sides whose kernel gave up over one of these settings ("" where none is to blame)."""
        return tuple(
            side
            for side in self.sides
            if side.peer_device.trouble is not None and side.peer_device.trouble.setting in settings
        )

    @property
    def side_with_older_data(self) -> ResourceOnNode | None:
        """The side whose data is older, or None. An Outdated side with an UpToDate peer counts as older, whatever its
        identifiers say."""
        if (outdated := outdated_side_with_good_peer(self.sides)) is not None:
            return outdated
        source = self.handshake_without_policies.source
        if source is None and self.handshake_without_policies.refusal is ConnectRefusalReason.PRIMARY_IS_OLDER:
            return side_with_older_data(self.sides)
        return None if source is None else self.sides[1 - source]


def outdated_side_with_good_peer(sides: tuple[ResourceOnNode, ResourceOnNode]) -> ResourceOnNode | None:
    """The side that knows itself to be Outdated or Inconsistent, where the other one is UpToDate."""
    for old, good in (sides, sides[::-1]):
        mine = to_handshake_side(old)
        if mine is not None and mine.disk in (D.OUTDATED, D.INCONSISTENT) and good.disk is D.UP_TO_DATE:
            return None if _was_outdated_by_mistake(old, good) else old
    return None


def _was_outdated_by_mistake(old: ResourceOnNode, good: ResourceOnNode) -> bool:
    """Whether the Outdated side has all that the other one has, and more. DRBD rightly copies from it."""
    if old.disk is not D.OUTDATED or good.role is Role.PRIMARY or old.identifiers is None or good.identifiers is None:
        return False
    return is_older_generation(good.identifiers, old.identifiers)


# -- what the data say -------------------------------------------------------------------------------------------------


def _is_split_brain(case: PairUnderDiagnosis, *, history: bool) -> bool:
    """Whether the sides have a split brain, by their identifiers, or by the kernel's log if those are not known.
    `history`: asks for a split brain in which the changed blocks are not known."""
    if case.handshake_without_policies.verdict is HandshakeVerdict.SPLIT_BRAIN and not case.both_connected:
        return case.handshake_without_policies.uncounted is history
    if case.handshake_without_policies.verdict is not HandshakeVerdict.UNKNOWN or case.both_connected:
        return False
    said = [
        side
        for side in case.sides
        if side.peer_device.trouble is not None and SPLIT_LINE in side.peer_device.trouble.text
    ]
    uncounted = any(
        side.peer_device.log is not None and side.peer_device.log.answer in HISTORY_SPLIT_ANSWERS for side in said
    )
    return bool(said) and uncounted is history


def _is_connected_but_data_differs(case: PairUnderDiagnosis) -> bool:
    """Whether the pair reports that it is connected and in sync, although its current UUIDs or some blocks differ."""
    return (
        case.both_connected
        and case.pair.is_connected_and_in_sync
        and (
            current_uuids_differ(case.pair)
            or any((side.out_of_sync or 0) + side.peer_device.forgotten > 0 for side in case.sides)
        )
    )


def _has_unrelated_data(case: PairUnderDiagnosis) -> bool:
    if case.handshake_without_policies.verdict is HandshakeVerdict.UNKNOWN:
        return not case.both_connected and any(
            "Unrelated data" in side.peer_device.trouble.text
            for side in case.sides
            if side.peer_device.trouble is not None
        )
    return not case.both_connected and case.handshake_without_policies.verdict is HandshakeVerdict.UNRELATED


def _would_resync_from_outdated(case: PairUnderDiagnosis) -> bool:
    """Whether the identifiers make the Outdated side the source of a resync. DRBD refuses that, so the two sides meet
    and never connect."""
    old = outdated_side_with_good_peer(case.sides)
    if case.both_connected or old is None:
        return False
    if old.disk is D.INCONSISTENT:  # DRBD 9, after `invalidate` on the side that was ahead
        return old.peer_device.trouble is not None and INCONSISTENT_SOURCE_LINE in old.peer_device.trouble.text
    source = case.handshake_without_policies.source
    # the end of a resync: done over only from an UpToDate source
    unheard = any("missed-finish" in rule for rule in case.handshake_without_policies.rules)
    return (
        case.handshake_without_policies.refusal is ConnectRefusalReason.PRIMARY_IS_OLDER
        or unheard
        or (source is not None and case.sides[source] is old)
    )


def _primary_has_older_data(case: PairUnderDiagnosis) -> bool:
    """Whether a Primary has older data than its peer, as shown by the identifiers or by DRBD's own refusal."""
    if case.handshake_without_policies.verdict is HandshakeVerdict.UNKNOWN:
        return not case.both_connected and any(
            "but I am primary" in side.peer_device.trouble.text
            for side in case.sides
            if side.peer_device.trouble is not None
        )
    return not case.both_connected and case.handshake_without_policies.refusal is ConnectRefusalReason.PRIMARY_IS_OLDER


# -- one side alone ----------------------------------------------------------------------------------------------------


def is_drbd_down(side: ResourceOnNode) -> bool:
    """Whether the resource is down on this side: not configured, or Diskless and neither connected nor trying to
    connect."""
    return side.configured is False or (
        side.configured is True and side.disk is D.DISKLESS and not side.trying and not side.connected
    )


def has_lost_disk(side: ResourceOnNode) -> bool:
    """Whether DRBD runs on this side, but has lost its backing disk."""
    return side.configured is True and side.disk in (D.FAILED, D.DETACHING, D.DISKLESS) and not is_drbd_down(side)


def sides_disconnected_by_hand(case: PairUnderDiagnosis) -> tuple[ResourceOnNode, ...]:
    """Sides that somebody disconnected, as their kernel's log says."""
    return tuple(
        side
        for side in case.sides
        if side.attached
        and not side.trying
        and side.peer_device.log is not None
        and side.peer_device.log.ended is ConnectionEnding.BY_HAND
    )


def sides_not_trying_to_connect(case: PairUnderDiagnosis) -> tuple[ResourceOnNode, ...]:
    """Sides with their disk up that do not try to connect."""
    return tuple(side for side in case.sides if side.attached and not side.trying)


def is_disk_used_outside_drbd(side: ResourceOnNode) -> bool:
    """Whether something else uses, or has used, the backing disk while DRBD was not attached to it."""
    return side.volume.touched or bool(side.volume.holders and not side.attached)


def has_new_metadata_over_data(side: ResourceOnNode) -> bool:
    """Whether the side's metadata was just created on a disk that holds data."""
    return side.identifiers is not None and side.identifiers.just_created and side.volume.contents is DiskContents.DATA


def nodes_without_drbd_module(case: PairUnderDiagnosis) -> tuple[NodeFacts, ...]:
    """Nodes whose running kernel has no DRBD."""
    return tuple(node for node in case.nodes if node.layer("module").not_installed)


def unusable_definitions(case: PairUnderDiagnosis) -> list[tuple[str, DefinitionFact]]:
    """Nodes on which DRBD is down and cannot be started with the files that are there."""
    return [
        (side.node, side.defined)
        for side in case.sides
        if is_drbd_down(side) and side.defined is not None and side.defined.rule == "keep-definition"
    ]


def failed_handlers(sides: tuple[ResourceOnNode, ...]) -> list[tuple[str, ...]]:
    """Node, name and exit code of each handler because of which DRBD dropped the connection."""
    return [
        (side.node, *found.groups())
        for side in sides
        if side.peer_device.trouble is not None
        and (found := re.match(r"(\S+) handler returned (\d+)", side.peer_device.trouble.text))
    ]


# -- what keeps them apart ---------------------------------------------------------------------------------------------


def protocol_version_range(node: NodeFacts) -> tuple[int, int] | None:
    """The range of protocol versions a node's DRBD speaks, from the first line of its /proc/drbd."""
    found = re.search(r"\bproto:(\d+)-(\d+)", node.layer("module").detail)
    return (int(found[1]), int(found[2])) if found else None


def _has_no_common_protocol(case: PairUnderDiagnosis) -> bool:
    if (
        case.sides_refusing_over_setting(PROTOCOL)
        or case.handshake_without_policies.refusal is ConnectRefusalReason.TOO_OLD
    ):
        return True
    ranges = [found for node in case.nodes if (found := protocol_version_range(node)) is not None]
    return len(ranges) == 2 and (ranges[0][1] < ranges[1][0] or ranges[1][1] < ranges[0][0])


def _is_connection_refused(case: PairUnderDiagnosis) -> bool:
    """Whether DRBD has refused the connection, or would refuse it. RULES tests the specific reasons first."""
    return (
        any(side.peer_device.trouble is not None for side in case.sides)
        or case.handshake_without_policies.verdict is HandshakeVerdict.REFUSED
    )


def _both_trying_to_connect(case: PairUnderDiagnosis) -> bool:
    return case.both_disconnected and all(side.attached and side.trying for side in case.sides)


def nodes_with_blocked_port(case: PairUnderDiagnosis) -> tuple[NodeFacts, ...]:
    """Nodes whose own firewall was seen not to let the peer in."""
    return tuple(node for node in case.nodes if node.layer("port").state is Layer.DOWN)


def _is_resync_stalled(case: PairUnderDiagnosis) -> bool:
    """Whether a resync that is not paused has stalled. It has if this run or DRBD saw no progress for long enough, or
    if one side is Inconsistent while nothing is copied."""
    watched = case.pair.wanted.name in case.pair.ledger.stalled
    return not is_resync_paused(case.sides) and (
        watched or any(side.stalled for side in case.sides) or is_inconsistent_without_resync(case.sides)
    )


def _has_blocks_marked_different(case: PairUnderDiagnosis) -> bool:
    return (
        case.handshake_without_policies.verdict is HandshakeVerdict.IN_SYNC
        and any(side.out_of_sync for side in case.sides)
        and not only_activity_log_is_dirty(case.sides)
    )


def _is_one_side_behind(case: PairUnderDiagnosis) -> bool:
    return case.handshake_without_policies.verdict in (HandshakeVerdict.BITMAP_SYNC, HandshakeVerdict.FULL_SYNC)


def _are_both_inconsistent(case: PairUnderDiagnosis) -> bool:
    return all(side.disk is D.INCONSISTENT for side in case.sides)


def _is_healthy(case: PairUnderDiagnosis) -> bool:
    """Whether both sides were seen connected, UpToDate and in sync, with the same current UUID."""
    one, other = (side.identifiers for side in case.sides)
    return (
        case.both_connected
        and all(
            side.disk is D.UP_TO_DATE and side.replication in NO_RESYNC_STATES and side.out_of_sync == 0
            for side in case.sides
        )
        and one is not None
        and other is not None
        and same_generation(one.current, other.current)
    )


Rule = Callable[[PairUnderDiagnosis], bool]
RULES: tuple[tuple[Cause, Rule], ...] = (
    (Cause.SPLIT_BRAIN_HISTORY, lambda c: _is_split_brain(c, history=True)),
    (Cause.SPLIT_BRAIN, lambda c: _is_split_brain(c, history=False)),
    (Cause.WRONG_WAY, _would_resync_from_outdated),
    (Cause.DIVERGED, _primary_has_older_data),
    (Cause.UNRELATED, _has_unrelated_data),
    (Cause.UNREACHABLE, lambda c: bool(c.unreachable_nodes)),
    (Cause.OTHER_NAME, lambda c: not c.both_connected and refuse_wrong_machine(c.facts, c.pair.wanted) is not None),
    (Cause.NO_MODULE, lambda c: bool(nodes_without_drbd_module(c))),
    (Cause.NO_DEVICE, lambda c: any(lacks_backing_device(side) and is_drbd_down(side) for side in c.sides)),
    (Cause.DEFINITION, lambda c: bool(unusable_definitions(c))),
    (Cause.UNKNOWN, lambda c: c.pair.has_unobserved_side),
    (Cause.OTHER_DEVICE, lambda c: any(side.volume.elsewhere for side in c.sides)),
    (
        Cause.NO_DISK,
        lambda c: c.both_connected and all(map(has_lost_disk, c.sides)),
    ),  # without any disk there is no quorum, either
    (Cause.FROZEN, lambda c: any(side.suspended or is_primary_without_quorum(side) for side in c.sides)),
    (Cause.NEW_OVER_DATA, lambda c: any(map(has_new_metadata_over_data, c.sides))),
    (
        Cause.NO_METADATA,
        lambda c: any(side.volume.metadata is MetadataState.MISSING and not side.attached for side in c.sides),
    ),
    (Cause.BACKING, lambda c: any(map(is_disk_used_outside_drbd, c.sides))),
    (Cause.GROWN, lambda c: any(side.volume.grown or side.volume.old_end_unread for side in c.sides)),
    (Cause.OLD_METADATA, lambda c: any(why_doubted(c.pair, side) for side in c.sides)),
    (Cause.DOWN, lambda c: all(map(is_drbd_down, c.sides))),
    # They are connected.
    (Cause.NO_DISK, lambda c: any(map(has_lost_disk, c.sides))),
    (Cause.NEVER_SYNCED, lambda c: c.both_connected and _are_both_inconsistent(c) and are_both_sides_new(c.pair)),
    (Cause.NO_GOOD_SIDE, lambda c: c.both_connected and _are_both_inconsistent(c)),
    (Cause.SUSPECT, _is_connected_but_data_differs),
    (Cause.STALLED, lambda c: c.both_connected and _is_resync_stalled(c)),
    (
        Cause.RESYNCING,
        lambda c: (
            c.both_connected and any(side.replication not in (*NO_RESYNC_STATES, *NOT_REPLICATING) for side in c.sides)
        ),
    ),
    (Cause.HEALTHY, _is_healthy),
    # They are not.
    (Cause.WRONG_SECRET, lambda c: c.both_disconnected and bool(c.sides_refusing_over_setting(*AUTH_SETTINGS))),
    (
        Cause.SETTINGS,
        lambda c: (
            c.both_disconnected
            and bool(c.sides_refusing_over_setting(*(MUST_MATCH_DEFAULTS.keys() - AUTH_SETTINGS), "discard-my-data"))
        ),
    ),
    (Cause.PROTOCOL, lambda c: c.both_disconnected and _has_no_common_protocol(c)),
    (Cause.HANDLER, lambda c: c.both_disconnected and bool(failed_handlers(c.sides))),
    (Cause.REFUSED, lambda c: c.both_disconnected and _is_connection_refused(c)),
    (Cause.PEER_DOWN, lambda c: c.both_disconnected and any(map(is_drbd_down, c.sides))),
    (Cause.LIVELOCK, lambda c: c.both_disconnected and any(map(is_handshake_livelocked, c.sides))),
    (Cause.NEVER_SYNCED, lambda c: c.both_disconnected and are_both_sides_new(c.pair)),
    (Cause.NO_GOOD_SIDE, lambda c: c.both_disconnected and _are_both_inconsistent(c)),
    (
        Cause.SETTINGS,
        lambda c: (
            c.both_disconnected
            and all(side.running for side in c.sides)
            and bool(describe_differing_settings(*c.sides))
        ),
    ),
    (Cause.MARKED, lambda c: c.both_disconnected and _has_blocks_marked_different(c)),
    (Cause.BY_HAND, lambda c: c.both_disconnected and bool(sides_disconnected_by_hand(c))),
    (Cause.BEHIND, lambda c: c.both_disconnected and bool(sides_not_trying_to_connect(c)) and _is_one_side_behind(c)),
    (
        Cause.NOT_CONNECTED,
        lambda c: (
            c.both_disconnected
            and bool(sides_not_trying_to_connect(c))
            and c.handshake_without_policies.verdict is HandshakeVerdict.IN_SYNC
        ),
    ),
    (Cause.PORT_BLOCKED, lambda c: _both_trying_to_connect(c) and bool(nodes_with_blocked_port(c))),
    (Cause.NETWORK, _both_trying_to_connect),
)


def first_matching_cause(case: PairUnderDiagnosis) -> Cause:
    """The first line of RULES that fits; UNKNOWN where none does."""
    return next((cause for cause, fits in RULES if fits(case)), Cause.UNKNOWN)


def reasons_cause_is_unknown(case: PairUnderDiagnosis) -> tuple[str, ...]:
    """Return why the cause is UNKNOWN: what could not be read, or what does not fit together."""
    said = [f"{node.name} {case.facts.describe_silence(node.name)}: {node.why}" for node in case.unreachable_nodes]
    for side in case.sides:
        unread = [
            word
            for word, missing in (
                ("state of DRBD", side.configured is None),
                ("disk state", side.configured is True and side.disk is D.UNKNOWN),
                ("connection", side.configured is True and side.connection is ConnectionState.UNKNOWN),
                ("generation identifiers", side.configured is True and side.identifiers is None),
                ("number of blocks out of sync", side.configured is True and side.out_of_sync is None),
                ("metadata", side.configured is False and side.volume.metadata is MetadataState.UNKNOWN),
            )
            if missing
        ]
        if unread and side.node not in {node.name for node in case.unreachable_nodes}:
            said.append(f"on {side.node} the {' and the '.join(unread)} could not be read")
    if not said and len({side.connected for side in case.sides}) == 2:
        said.append("one node says that it is connected and the other one does not, so they were read during a change")
    if not said and case.handshake_without_policies.verdict is HandshakeVerdict.UNKNOWN:
        said.append(case.handshake_without_policies.why)
    return tuple(said) or ("the states of the two nodes do not fit together",)
