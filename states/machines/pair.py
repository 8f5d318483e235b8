"""Both sides of one resource at once, and what is asked about them. The tables' `when` columns are written in these words."""

from __future__ import annotations

from attrs import define, field, frozen

from states import handshake
from states.facts import ClusterFacts, Generation, Settings, Side
from states.goal import Ledger, Wanted
from states.handshake import Prediction, Terms, Verdict
from states.identifiers import Flag, same
from states.links import between
from states.machines.quorum import lacks_quorum, unconfirmed
from states.vocabulary import AfterSplit, DiskState, Metadata, ReplicationState, Resource, Role
from states.volumes import by_volume, numbers_of

AT_REST = frozenset({ReplicationState.ESTABLISHED, ReplicationState.VERIFY_S, ReplicationState.VERIFY_T})
SPLIT = frozenset({Verdict.SPLIT_BRAIN, Verdict.SPLIT_AUTO})


@frozen
class Pair:
    """Two sides, what is wanted of them, what this run has done, and what DRBD would decide if they met."""

    sides: tuple[Side, Side]
    wanted: Wanted
    ledger: Ledger
    _meeting: _Meeting = field(eq=False, repr=False)  # it follows from the facts that the sides are of

    @classmethod
    def of(cls, facts: ClusterFacts, wanted: Wanted, ledger: Ledger) -> Pair:
        """Read a resource out of the facts of its two nodes: of several links or volumes, the one that is worst."""
        if wanted.links:
            from states.machines.resource import link_severity

            return min((cls.of(between(facts, link), link, ledger) for link in wanted.links), key=link_severity)
        views = by_volume(facts, wanted.name)
        if len(views) > 1:
            from states.machines.resource import severity

            numbers = numbers_of(facts, wanted.name)
            return min((cls.of(view, wanted.of_volume(number), ledger) for number, view in zip(numbers, views, strict=True)), key=severity)
        known = facts.pairs.get(wanted.name)
        if known is None or known.wanted is not wanted:
            one, other = facts.sides(wanted.name, wanted.nodes)
            generations = frozenset(facts.node(name).generation for name in wanted.nodes)
            known = facts.pairs[wanted.name] = _Meeting(generations, wanted, (one, other))
        return cls(known.sides, wanted, ledger, known)

    @property
    def prediction(self) -> Prediction:
        """What DRBD would decide if the two met now."""
        return self._meeting.prediction

    @property
    def classified(self) -> dict[bool, Resource]:
        """The state of this pair, by whether its resync has stalled, once it was worked out (`states.machines.resource.classify`)."""
        return self._meeting.classified

    @property
    def primaries(self) -> tuple[Side, ...]:
        """Sides that are Primary."""
        return tuple(side for side in self.sides if side.role is Role.PRIMARY)

    @property
    def unseen(self) -> bool:
        """A side could not be seen."""
        one, other = self.sides
        return one.configured is None or other.configured is None

    @property
    def met(self) -> bool:
        """Both sides say they are connected."""
        one, other = self.sides
        return one.connected and other.connected

    @property
    def shares_a_disk(self) -> bool:
        """One side has lost its disk, and reads and writes through the other one, which has all the data."""
        disks = {side.disk for side in self.sides}
        return self.met and disks == {DiskState.UP_TO_DATE, DiskState.DISKLESS}

    @property
    def at_rest(self) -> bool:
        """Connected, UpToDate on both, and nothing is being copied."""
        one, other = self.sides
        well = one.disk is DiskState.UP_TO_DATE is other.disk
        return well and self.met and one.replication in AT_REST and other.replication in AT_REST


@define(eq=False)
class _Meeting:
    """The two sides of a resource, and once somebody asks, what their handshake would end in. One turn asks many times about the same
    facts, and of a pair that is connected nobody asks it at all."""

    generations: frozenset[Generation]
    wanted: Wanted
    sides: tuple[Side, Side]
    classified: dict[bool, Resource] = field(factory=dict)
    _prediction: Prediction | None = None

    @property
    def prediction(self) -> Prediction:
        """See Pair."""
        if self._prediction is None:
            self._prediction = meet(*self.sides, self.wanted, set(self.generations))
        return self._prediction


def meet(one: Side, other: Side, wanted: Wanted, generations: set[Generation]) -> Prediction:
    """What DRBD would decide if these two sides connected now, under the configured terms. Unread is UNKNOWN."""
    first, second = contender(one), contender(other)
    if first is None or second is None:
        return _unknown("identifiers were not read on " + " and ".join(s.node for s in (one, other) if s.identifiers is None))
    if len(generations) != 1 or Generation.UNKNOWN in generations:
        if Generation.UNKNOWN in generations:
            return _unknown("a node's version of DRBD could not be read")
        return _unknown(f"the nodes run different versions of DRBD, {' and '.join(sorted(one.value for one in generations))}")
    return handshake.predict(first, second, terms(wanted, generations.pop()))


def _unknown(why: str) -> Prediction:
    return Prediction(Verdict.UNKNOWN, ("", ""), why, discards=None)


def terms(wanted: Wanted, generation: Generation) -> Terms:
    """The configured terms of a handshake."""
    return terms_of(wanted.net, generation)


def terms_of(settings: Settings, generation: Generation) -> Terms:
    """The terms of a handshake that these settings are. Raises ValueError for a generation that is not known."""
    said = dict(settings)
    zero, one, two = (AfterSplit.read(said.get(f"after-sb-{n}pri", "disconnect")) for n in range(3))
    return Terms(
        handshake.Generation(generation.value), zero, one, two,
        allow_two_primaries=said.get("allow-two-primaries") == "yes", protocol=said.get("protocol", "C"),
        data_integrity_alg=said.get("data-integrity-alg", ""),
    )


def contender(side: Side) -> handshake.Side | None:
    """A side as the handshake will see it; None if its identifiers are unread."""
    if side.identifiers is None:
        return None
    if not side.attached:
        return handshake.Side.detached(side.identifiers, None, name=side.node)
    return handshake.Side(side.identifiers, side.role, side.disk, side.out_of_sync, name=side.node)


def crashed(side: Side) -> bool:
    """It went down as Primary and has not met its peer since: its activity log was, or will be, applied, and that marks whole 4 MiB
    extents as changed. DRBD 9 does not tell this of a side that is Primary again."""
    flags = side.identifiers.flags if side.identifiers is not None else frozenset()
    return (Flag.CRASHED_PRIMARY in flags or (Flag.UNCLEAN_PRIMARY in flags and side.role is not Role.PRIMARY)
            or (Flag.PRIMARY in flags and not side.attached))


EXTENT_KIB = 4096
"""What DRBD's activity log marks at a time."""


def only_activity_log(sides: tuple[Side, Side]) -> bool:
    """What is marked is no difference. A Secondary that lost its power marks whole extents. The Primary has run since they parted, and
    would have marked every write that the Secondary may lack."""
    primary, other = sides if sides[0].role is Role.PRIMARY else sides[::-1]
    stayed = primary.role is Role.PRIMARY and primary.link is not None and primary.link.parted_at is not None
    booted = other.role is Role.SECONDARY and (other.link is None or other.link.parted_at is None)
    return stayed and booted and not crashed(other) and primary.out_of_sync == 0 and (other.out_of_sync or 0) % EXTENT_KIB == 0


TOO_HIGH = " (too high after a crash)"
"""Stands behind an amount of changes wherever it is shown, where a crash has made it more than was written."""


def inflated(side: Side) -> str:
    """TOO_HIGH, or "" where the amount is as exact as DRBD counts."""
    return TOO_HIGH if side.out_of_sync and crashed(side) else ""


def side_missing_metadata(side: Side) -> bool:
    """No metadata on the device, and DRBD does not use it either."""
    return side.metadata is Metadata.MISSING and not side.attached


def no_device(side: Side) -> bool:
    """The backing device is not there: nothing that is done to the peer leads anywhere."""
    return bool(side.signature) and side.backing_size is None and side.metadata is Metadata.UNKNOWN and not side.attached


def blank_pair(pair: Pair) -> bool:
    """Neither side's data has ever been declared good."""
    return all(side.identifiers is not None and side.identifiers.just_created for side in pair.sides)


def identifiers_read(pair: Pair) -> bool:
    """Both sides' identifiers are known and nothing has happened since."""
    return all(side.identifiers is not None for side in pair.sides)


def older_primary(sides: tuple[Side, Side]) -> Side | None:
    """The side that stayed behind, if the other one went on from its data."""
    one, other = (side.identifiers for side in sides)
    if one is None or other is None:
        return None
    for index, (mine, theirs) in enumerate(((one, other), (other, one))):
        if any(number and same(mine.current, number) for number in (theirs.bitmap, *theirs.history)):
            return sides[index]
    return None


def steps_down(pair: Pair) -> Side | None:
    """The Primary that may become Secondary so that two sides connect which DRBD keeps apart: nothing uses it, and it has changed nothing
    that the other side lacks. Where both hold the same data: the one without quorum, else the later one in the file."""
    one, other = sorted(pair.sides, key=lacks_quorum)
    if one.connected or other.connected:  # it has not noticed yet that they parted
        return None
    old = older_primary(pair.sides)
    alike = one.identifiers is not None and other.identifiers is not None and same(one.identifiers.current, other.identifiers.current)
    fit = [side for side in ((old,) if old is not None else (other, one) if alike else ())
           if side.role is Role.PRIMARY and (side.out_of_sync == 0 or unconfirmed(side)) and not side.users and not side.ordinary
           and (lacks_quorum(side) or not side.suspended)]
    return fit[0] if fit else None


def identifiers_differ(pair: Pair) -> bool:
    """Both are known and name different data."""
    one, other = (side.identifiers for side in pair.sides)
    return one is not None and other is not None and not same(one.current, other.current)
