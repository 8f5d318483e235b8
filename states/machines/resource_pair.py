"""Both sides of one resource at once, and what is asked about them. The tables' `when` columns are written in these
words."""

from __future__ import annotations

from functools import cached_property

from attrs import define, field, frozen

from states import handshake
from states.handshake import HandshakePrediction, HandshakeSettings, HandshakeVerdict
from states.model.facts import ClusterFacts, DrbdGeneration
from states.model.generation_identifiers import MetadataFlag, same_generation
from states.model.goal import RunLedger, WantedResource
from states.model.quorum import is_primary_without_quorum, writes_failed_without_quorum
from states.model.resource_on_node import ResourceOnNode, Settings
from states.model.state_enums import AfterSplitBrainPolicy, DiskState, MetadataState, ReplicationState, Resource, Role

NO_RESYNC_STATES = frozenset({ReplicationState.ESTABLISHED, ReplicationState.VERIFY_S, ReplicationState.VERIFY_T})
SPLIT_BRAIN_VERDICTS = frozenset({HandshakeVerdict.SPLIT_BRAIN, HandshakeVerdict.SPLIT_AUTO})


@frozen
class Pair:
    """Two sides, what is wanted of them, what this run has done, and what DRBD would decide if they met."""

    sides: tuple[ResourceOnNode, ResourceOnNode]
    wanted: WantedResource
    ledger: RunLedger
    _meeting: _HandshakeCache = field(eq=False, repr=False)  # it follows from the facts that the sides are of

    @classmethod
    def of_one_volume(cls, facts: ClusterFacts, wanted: WantedResource, ledger: RunLedger) -> Pair:
        """The pair in facts that have two copies of one volume. For any resource: `resource.worst_pair`."""
        known = facts.pairs.get(wanted.name)
        if known is None or known.wanted is not wanted:
            one, other = facts.resource_sides(wanted.name, wanted.nodes)
            generations = frozenset(facts.node(name).generation for name in wanted.nodes)
            known = facts.pairs[wanted.name] = _HandshakeCache(generations, wanted, (one, other))
        return cls(known.sides, wanted, ledger, known)

    @property
    def predicted_handshake(self) -> HandshakePrediction:
        """What DRBD would decide if the two met now."""
        return self._meeting.predicted_handshake

    @property
    def state_cache(self) -> dict[bool, Resource]:
        """The state of this pair, by whether its resync has stalled, once it was worked out
        (`states.machines.resource.classify_pair`)."""
        return self._meeting.classified

    @property
    def side_state_cache(self) -> list[Resource]:
        """The same for each side alone."""
        return self._meeting.sides_classified

    @property
    def primary_sides(self) -> tuple[ResourceOnNode, ...]:
        """Sides that are Primary."""
        return tuple(side for side in self.sides if side.role is Role.PRIMARY)

    @property
    def has_unobserved_side(self) -> bool:
        """A side could not be seen."""
        one, other = self.sides
        return one.configured is None or other.configured is None

    @property
    def is_connected(self) -> bool:
        """Both sides say they are connected."""
        one, other = self.sides
        return one.connected and other.connected

    @property
    def has_one_diskless_side(self) -> bool:
        """One side has lost its disk, and reads and writes through the other one, which has all the data."""
        disks = {side.disk for side in self.sides}
        return self.is_connected and disks == {DiskState.UP_TO_DATE, DiskState.DISKLESS}

    @property
    def is_connected_and_in_sync(self) -> bool:
        """Connected, UpToDate on both, and nothing is being copied."""
        one, other = self.sides
        well = one.disk is DiskState.UP_TO_DATE is other.disk
        return (
            well and self.is_connected and one.replication in NO_RESYNC_STATES and other.replication in NO_RESYNC_STATES
        )


@define(eq=False)
class _HandshakeCache:
    """The two sides of a resource, and once somebody asks, what their handshake would end in. One turn asks many times
    about the same facts, and of a pair that is connected nobody asks it at all."""

    generations: frozenset[DrbdGeneration]
    wanted: WantedResource
    sides: tuple[ResourceOnNode, ResourceOnNode]
    classified: dict[bool, Resource] = field(factory=dict)
    sides_classified: list[Resource] = field(factory=list)

    @cached_property
    def predicted_handshake(self) -> HandshakePrediction:
        """See Pair."""
        return predict_pair_handshake(*self.sides, self.wanted, set(self.generations))


def predict_pair_handshake(
    one: ResourceOnNode, other: ResourceOnNode, wanted: WantedResource, generations: set[DrbdGeneration]
) -> HandshakePrediction:
    """What DRBD would decide if these two sides connected now, under the configured terms. Unread is UNKNOWN."""
    first, second = to_handshake_side(one), to_handshake_side(other)
    if first is None or second is None:
        return _unknown_prediction(
            "identifiers were not read on " + " and ".join(s.node for s in (one, other) if s.identifiers is None)
        )
    if DrbdGeneration.UNKNOWN in generations:
        return _unknown_prediction("a node's version of DRBD could not be read")
    each = [
        handshake.predict(first, second, configured_handshake_settings(wanted, generation))
        for generation in sorted(generations, key=lambda one: one.value)
    ]
    upgrading = wanted.upgrades and wanted.primaries < 2 and generations == {DrbdGeneration.V84, DrbdGeneration.V9}
    if len(each) == 1 or (upgrading and _agree_on_harmless_outcome(*each)):
        return each[0]
    return _unknown_prediction(
        f"the nodes run different versions of DRBD, {' and '.join(sorted(one.value for one in generations))}"
    )


def _agree_on_harmless_outcome(old: HandshakePrediction, new: HandshakePrediction) -> bool:
    """During an upgrade, each kernel judges the meeting by its own rules."""
    harmless = (HandshakeVerdict.IN_SYNC, HandshakeVerdict.BITMAP_SYNC, HandshakeVerdict.FULL_SYNC)
    return (old.verdict, old.source) == (new.verdict, new.source) and old.verdict in harmless


def _unknown_prediction(why: str) -> HandshakePrediction:
    return HandshakePrediction(HandshakeVerdict.UNKNOWN, ("", ""), why, discards=None)


def configured_handshake_settings(wanted: WantedResource, generation: DrbdGeneration) -> HandshakeSettings:
    """The configured terms of a handshake."""
    return parse_handshake_settings(wanted.net, generation)


def parse_handshake_settings(settings: Settings, generation: DrbdGeneration) -> HandshakeSettings:
    """The terms of a handshake that these settings are. Raises ValueError for a generation that is not known."""
    said = dict(settings)
    zero, one, two = (
        AfterSplitBrainPolicy.parse_or_unknown(said.get(f"after-sb-{n}pri", "disconnect")) for n in range(3)
    )
    return HandshakeSettings(
        handshake.HandshakeDrbdVersion(generation.value),
        zero,
        one,
        two,
        allow_two_primaries=said.get("allow-two-primaries") == "yes",
        protocol=said.get("protocol", "C"),
        data_integrity_alg=said.get("data-integrity-alg", ""),
    )


def to_handshake_side(side: ResourceOnNode) -> handshake.HandshakeSide | None:
    """A side as the handshake will see it; None if its identifiers are unread."""
    if side.identifiers is None:
        return None
    if not side.attached:
        return handshake.HandshakeSide.detached(side.identifiers, None, name=side.node)
    return handshake.HandshakeSide(side.identifiers, side.role, side.disk, side.out_of_sync, name=side.node)


def crashed_as_primary(side: ResourceOnNode) -> bool:
    """It went down as Primary and has not met its peer since: its activity log was, or will be, applied, and that marks
    whole 4 MiB extents as changed. DRBD 9 does not tell this of a side that is Primary again."""
    flags = side.identifiers.flags if side.identifiers is not None else frozenset()
    return (
        MetadataFlag.CRASHED_PRIMARY in flags
        or (MetadataFlag.UNCLEAN_PRIMARY in flags and side.role is not Role.PRIMARY)
        or (MetadataFlag.PRIMARY in flags and not side.attached)
    )


EXTENT_KIB = 4096
"""What DRBD's activity log marks at a time."""


def only_activity_log_is_dirty(sides: tuple[ResourceOnNode, ResourceOnNode]) -> bool:
    """What is marked is no difference. A Secondary that lost its power marks whole extents. The Primary has run since
    they parted, and would have marked every write that the Secondary may lack."""
    primary, other = sides if sides[0].role is Role.PRIMARY else sides[::-1]
    stayed = (
        primary.role is Role.PRIMARY
        and primary.peer_device.log is not None
        and primary.peer_device.log.parted_at is not None
    )
    booted = other.role is Role.SECONDARY and (other.peer_device.log is None or other.peer_device.log.parted_at is None)
    return (
        stayed
        and booted
        and not crashed_as_primary(other)
        and primary.out_of_sync == 0
        and (other.out_of_sync or 0) % EXTENT_KIB == 0
    )


CRASH_OVERCOUNT_NOTE = " (too high after a crash)"
"""Stands behind an amount of changes wherever it is shown, where a crash has made it more than was written."""


def crash_overcount_note(side: ResourceOnNode) -> str:
    """CRASH_OVERCOUNT_NOTE, or "" where the amount is as exact as DRBD counts."""
    return CRASH_OVERCOUNT_NOTE if side.out_of_sync and crashed_as_primary(side) else ""


def is_missing_metadata(side: ResourceOnNode) -> bool:
    """No metadata on the device, and DRBD does not use it either."""
    return side.volume.metadata is MetadataState.MISSING and not side.attached


def lacks_backing_device(side: ResourceOnNode) -> bool:
    """The backing device is not there: nothing that is done to the peer leads anywhere."""
    return (
        bool(side.volume.signature)
        and side.volume.backing_size is None
        and side.volume.metadata is MetadataState.UNKNOWN
        and not side.attached
    )


def are_both_sides_new(pair: Pair) -> bool:
    """Neither side's data has ever been declared good."""
    return all(side.identifiers is not None and side.identifiers.just_created for side in pair.sides)


def are_both_identifiers_known(pair: Pair) -> bool:
    """Both sides' identifiers are known and nothing has happened since."""
    return all(side.identifiers is not None for side in pair.sides)


def side_with_older_data(sides: tuple[ResourceOnNode, ResourceOnNode]) -> ResourceOnNode | None:
    """The side that stayed behind, if the other one went on from its data."""
    one, other = (side.identifiers for side in sides)
    if one is None or other is None:
        return None
    for index, (mine, theirs) in enumerate(((one, other), (other, one))):
        if any(number and same_generation(mine.current, number) for number in (theirs.bitmap, *theirs.history)):
            return sides[index]
    return None


def primary_safe_to_demote(pair: Pair) -> ResourceOnNode | None:
    """The Primary that may become Secondary so that two sides connect which DRBD keeps apart: nothing uses it, and it
    has changed nothing that the other side lacks. Where both hold the same data: the one without quorum, else the later
    one in the file."""
    one, other = sorted(pair.sides, key=is_primary_without_quorum)
    if one.connected or other.connected:  # it has not noticed yet that they parted
        return None
    old = side_with_older_data(pair.sides)
    alike = (
        one.identifiers is not None
        and other.identifiers is not None
        and same_generation(one.identifiers.current, other.identifiers.current)
    )
    fit = [
        side
        for side in ((old,) if old is not None else (other, one) if alike else ())
        if side.role is Role.PRIMARY
        and (side.out_of_sync == 0 or writes_failed_without_quorum(side))
        and not side.users
        and not side.volume.ordinary
        and (is_primary_without_quorum(side) or not side.suspended)
    ]
    return fit[0] if fit else None


def current_uuids_differ(pair: Pair) -> bool:
    """Both are known and name different data."""
    one, other = (side.identifiers for side in pair.sides)
    return one is not None and other is not None and not same_generation(one.current, other.current)
