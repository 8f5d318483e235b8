"""The machine of one recovery from split brain: stages, the table between them, and whose turn it is.

The stage is read off fresh facts, the consent, and the records on both nodes, each time anew: who was killed half-way goes on
from what is seen. Once the two sides talk again, the resource's own machine takes over.
"""

from __future__ import annotations

from collections.abc import Callable

from attrs import frozen

from states.consent import NOTHING_CHANGED, Consent, Record
from states.facts import ClusterFacts, ManagerFact, Side
from states.goal import Direction, Do, Goal, Run, Wanted
from states.identifiers import Flag, Identifiers, same
from states.links import between, link_of
from states.machines.pair import SPLIT, Pair, crashed, identifiers_differ
from states.machines.resource import BOOT
from states.machines.standing import stack_stands_on
from states.table import On, Row
from states.vocabulary import By, DiskState, Recovery, ReplicationState, Role
from states.volumes import by_volume

R = Recovery


@frozen
class Case:
    """One split resource, with what was agreed about it."""

    pair: Pair
    consent: Consent
    facts: ClusterFacts
    goal: Goal

    @property
    def sides(self) -> tuple[Side, ...]:
        """Both sides, each with all of its volumes."""
        return self.facts.sides(self.pair.wanted.name, self.pair.wanted.nodes)

    @property
    def victim(self) -> Side:
        """The side whose changes may go."""
        return next(side for side in self.sides if side.node == self.consent.victim)

    @property
    def survivor(self) -> Side:
        """The side whose data stays."""
        return next(side for side in self.sides if side.node != self.consent.victim)

    @property
    def volumes(self) -> tuple[Pair, ...]:
        """The pair of each volume; only `pair` where the resource has one."""
        return pairs(self.facts, self.pair)

    @property
    def split(self) -> bool:
        """They are apart, and DRBD would call it split brain if they met."""
        return split(self.volumes)

    @property
    def losers(self) -> bool:
        """If they met as they are now, one of them would lose something."""
        return any(one.prediction.losers for one in self.volumes)

    @property
    def holds(self) -> bool:
        """The consent is about what is seen now; where nobody gave it, there must still be nothing to lose."""
        if self.consent.by == NOTHING_CHANGED and not (all(map(unchanged, self.victim.each)) or self.begun):
            return False
        return self.consent.holds(shown(self.facts, self.pair.wanted))

    @property
    def kept(self) -> bool:
        """Both nodes have the consent on their disks."""
        return all(record is not None and record.consent.agrees(self.consent) for record in self.records)

    @property
    def records(self) -> tuple[Record | None, ...]:
        """What each node has of this resource's recovery."""
        return tuple(self.facts.node(side.node).record(self.pair.wanted.name) for side in self.pair.sides)

    @property
    def archive(self) -> str:
        """Where the archive is that this run has verified; "" before. What an earlier run saved is compared with the disk again:
        a side that was promoted since has the same identifiers (8.4 rotates none there) and may hold more. Where it is being
        overwritten already there is nothing left to compare with, and nothing of its own that came since."""
        return dict(self.pair.ledger.archives).get(self.pair.wanted.name, "") or (self.on_record if self.begun else "")

    @property
    def on_record(self) -> str:
        """The place that both nodes have on record, verified by whichever run wrote it down; "" where they do not agree."""
        places = {record.saved if record is not None else "" for record in self.records}
        return places.pop() if len(places) == 1 else ""

    @property
    def filed(self) -> bool:
        """Both nodes know where it is."""
        return all(record is not None and record.saved == self.archive for record in self.records)

    @property
    def needs_archive(self) -> bool:
        """The victim may have something to lose. One that had changed nothing has nothing, also where a copy over it was broken off."""
        if self.consent.by == NOTHING_CHANGED and self.begun:
            return False
        return not (all(map(unchanged, self.victim.each)) and counted(self.volumes))

    @property
    def managers(self) -> tuple[tuple[str, ManagerFact], ...]:
        """The other programs that manage the resource, each with its node. One that does not run cannot interfere before
        it has read what the running one was told."""
        return tuple((side.node, fact) for side in self.pair.sides for fact in self.facts.node(side.node).managers
                     if fact.resource == self.pair.wanted.name and fact.runs)

    @property
    def standing(self) -> str:
        """What of the stack still runs on the victim, in words."""
        return stack_stands_on(self.goal.for_victim(self.consent.victim), self.facts, self.pair.wanted)

    @property
    def armed(self) -> bool:
        """A discard under this consent was carried out on the victim, and its kernel is still trying."""
        return flagged_once(self.facts, self.consent) and self.victim.trying

    @property
    def begun(self) -> bool:
        """... and copying had begun when it was broken off. DRBD 9 keeps the identifiers of the split until a copy is whole."""
        known = [one.identifiers for one in self.victim.each if one.identifiers is not None]
        return flagged_once(self.facts, self.consent) and any(Flag.CONSISTENT not in ids.flags for ids in known)


def flagged_once(facts: ClusterFacts, consent: Consent) -> bool:
    """The victim keeps the claim of a discard under this consent that was carried out."""
    claims = facts.node(consent.victim).claims
    return any(one.step == Do.DISCARD.value and one.code == 0 and one.op_id.endswith(consent.token) for one in claims)


def unchanged(side: Side) -> bool:
    """Its own kernel counts no changed block since the parting, and no crash has blurred the count."""
    return side.attached and side.out_of_sync == 0 and side.identifiers is not None and not crashed(side)


def pairs(facts: ClusterFacts, pair: Pair) -> tuple[Pair, ...]:
    """The pair of each volume: DRBD's handshake is about one. Only `pair` itself where the resource has one."""
    views = by_volume(facts, pair.wanted.name)
    return (pair,) if len(views) == 1 else tuple(Pair.of(view, pair.wanted, pair.ledger) for view in views)


def split(volumes: tuple[Pair, ...]) -> bool:
    """The two sides are apart, and DRBD would call it split brain if they met: one such volume takes the connection of
    all."""
    return not volumes[0].met and any(one.prediction.verdict in SPLIT for one in volumes)


def shown(facts: ClusterFacts, wanted: Wanted) -> tuple[tuple[str, Identifiers | None], ...]:
    """The identifiers of both sides, as a consent names them."""
    return tuple(one for side in facts.sides(wanted.name, wanted.nodes) for one in side.shown)


def common_ancestor(pair: Pair) -> bool:
    """The two parted from one and the same generation, and their bitmaps count from there."""
    one, other = (side.identifiers for side in pair.sides)
    return one is not None and other is not None and bool(one.bitmap & ~1) and same(one.bitmap, other.bitmap)


def counted(volumes: tuple[Pair, ...]) -> bool:
    """Every volume's bitmaps count from the parting. Of several volumes DRBD 9 gives new identifiers only to those that
    were written."""
    return all(common_ancestor(one) or (len(volumes) > 1 and _one_has_both(one)) for one in volumes)


def _one_has_both(pair: Pair) -> bool:
    """A side still has the identifiers that the two had together."""
    one, other = (side.identifiers for side in pair.sides)
    if one is None or other is None:
        return False
    alike = (one.current, other.current), (one.current, other.bitmap), (one.bitmap, other.current)
    return any(same(*numbers) for numbers in alike)


def nothing_to_lose(pair: Pair, goal: Goal, facts: ClusterFacts) -> str | None:
    """The victim that no human has to name (the zero-change rule), or None: a side that provably changed nothing beside an
    UpToDate one. Of two such sides the one that does not serve, else the first in the file."""
    volumes = pairs(facts, pair)
    if not (split(volumes) and counted(volumes)):
        return None
    fit = [side for at, side in enumerate(pair.sides)
           if all(_changed_nothing(one.sides[at], one.sides[1 - at]) for one in volumes)]
    unused = [side for side in fit if not stack_stands_on(goal.for_victim(side.node), facts, pair.wanted)]  # an umount writes
    idle = [side for side in unused if side.role is not Role.PRIMARY]
    return next((side.node for side in (*idle, *unused)), None)


def _changed_nothing(side: Side, peer: Side) -> bool:
    """... and its peer has all of the data."""
    whole = peer.disk is DiskState.UP_TO_DATE and not peer.touched and not peer.suspended
    return unchanged(side) and not side.touched and whole


# -- which stage it is ---------------------------------------------------------------------------------------------------

def same_data(pair: Pair) -> bool:
    """Both sides of a volume are connected and hold the same."""
    return pair.at_rest and not identifiers_differ(pair) and all(side.out_of_sync == 0 for side in pair.sides)


def _talks(case: Case) -> bool:
    return case.pair.met


def _to_give_back(case: Case) -> bool:
    """The manager was paused by a recovery, and will find what it left: two sides that talk, with good data or on the
    way to it."""
    copied = (ReplicationState.SYNC_TARGET, ReplicationState.PAUSED_SYNC_T)
    volumes = [one for side in case.pair.sides for one in side.each]
    whole = all(one.disk is DiskState.UP_TO_DATE or one.replication in copied for one in volumes)
    return case.pair.met and whole and any(fact.ours for _, fact in case.managers)


def _managed(case: Case) -> bool:
    """A manager is not paused yet, or only one node has on record that we have done that."""
    facts = [fact for _, fact in case.managers]
    records = {fact.ours for fact in facts}
    return not all(fact.paused for fact in facts) or len(records) > 1


def _same_data(case: Case) -> bool:
    return all(map(same_data, case.volumes))


def _forgotten(case: Case) -> bool:
    return _same_data(case) and not any(case.records)


def _blind(case: Case) -> bool:
    return case.pair.unseen or any(identifiers is None for _, identifiers in shown(case.facts, case.pair.wanted))


def _survivor_lacks_its_disk(case: Case) -> bool:
    return case.survivor.configured is not None and not case.survivor.attached


def _no_split(case: Case) -> bool:
    return not case.split


def _void(case: Case) -> bool:
    return not case.holds


def _fenced(case: Case) -> bool:
    return not case.facts.node(case.consent.victim).reachable


def _waits_for_the_survivor(case: Case) -> bool:
    """Flagged and trying since its archive was verified: its kernel drops the flag if anybody promotes it."""
    known = case.archive or (case.on_record and not case.losers)  # were the flag gone, nothing may be lost
    return case.armed and bool(known or not case.needs_archive)


def _ready(case: Case) -> bool:
    return (_filed(case) or not case.needs_archive) and case.victim.attached and case.victim.role is Role.SECONDARY


def _filed(case: Case) -> bool:
    return bool(case.archive) and case.filed


STAGES: tuple[tuple[Recovery, Callable[[Case], bool]], ...] = (
    # stage                 fits when
    (R.VICTIM_FENCED,    _fenced),
    (R.MET,              _to_give_back),
    (R.RESTORED,         _forgotten),
    (R.VERIFIED,         _same_data),
    (R.RESYNCING,        _talks),
    (R.SUSPECTED,        _blind),
    (R.REFUSED,          _no_split),
    (R.SUSPECTED,        _survivor_lacks_its_disk),
    (R.CONFIRMED,        _void),
    (R.ASSESSED,         lambda case: not case.kept),
    (R.MANAGED,          _managed),
    (R.CONSENTED,        lambda case: bool(case.standing)),
    (R.VICTIM_EVACUATED, lambda case: case.victim.role is Role.PRIMARY),
    (R.DISCARDING,       _waits_for_the_survivor),
    (R.PREDICTED,        _ready),
    (R.SAVED,            lambda case: bool(case.archive)),
    (R.VICTIM_DEMOTED,   lambda _: True),
)


def stage(case: Case) -> Recovery:
    """The first line of STAGES that fits."""
    return next(found for found, fits in STAGES if fits(case))


# -- what leads on -----------------------------------------------------------------------------------------------------

def _loaded(case: Case) -> bool:
    """Its kernel still has the resource: the disk is read when nothing else can write to it."""
    return case.victim.configured is True


def _not_loaded(case: Case) -> bool:
    return case.victim.configured is False


def _not_filed(case: Case) -> bool:
    return not case.filed


def _silent(case: Case) -> bool:
    return case.survivor.attached and not case.survivor.trying


def _both_try(case: Case) -> bool:
    return case.survivor.trying


US, AWAITED, FEARED, UP = By.US, By.AWAITED, By.FEARED, Direction.UP
LOSE = ("no-discard-without-consent", "one-victim", "victim-is-idle", "never-discard-the-only-good", "save-before-discard", "discards-the-victim-only")
_KEPT = "both nodes record the choice first, so that another machine can continue the recovery"
_GOOD = "the side that stays needs its disk; this connects nothing"
_ALONE = "Pacemaker must not start, stop or monitor the resource during the recovery"
_BACK = "both sides are connected, so Pacemaker can manage the resource again"
_IDLE = "nothing may write to the data that will be saved and discarded"
_DOWN = "a side that is down cannot connect by itself, and its disk can be read"
_SAVE = "the victim's changes are saved and verified before they are discarded"
_TELL = "both nodes know where the archive is"
_GOES = "DRBD was predicted to discard the victim's changes, and no others"
_OPEN = "the victim waits for the other side to connect"
_DONE = "both sides hold the same data, so the record is not needed any more"

PLANNED: tuple[Row, ...] = (
    #   event          from                 to                   by       step               on           when         rules
    Row("raise",       R.SUSPECTED,         R.ASSESSED,          US,      Do.ATTACH,         On.SURVIVOR, _survivor_lacks_its_disk, (), BOOT, None, _GOOD, UP),
    Row("agree",       R.ASSESSED,          R.CONSENTED,         US,      Do.RECORD_CONSENT, On.EACH,     None,        ("no-discard-without-consent",), (), None, _KEPT, UP),
    Row("pause",       R.MANAGED,           R.CONSENTED,         US,      Do.PAUSE_MANAGER,  On.EACH,     None,        (), (), None, _ALONE, UP),
    Row("evacuated",   R.CONSENTED,         R.VICTIM_EVACUATED,  AWAITED, None,              On.NOBODY,   None,        (), (), None, _IDLE),
    Row("demote",      R.VICTIM_EVACUATED,  R.VICTIM_DEMOTED,    US,      Do.DEMOTE,         On.VICTIM,   None,        ("stop-from-top",), (), None, _IDLE, UP),
    Row("take_down",   R.VICTIM_DEMOTED,    R.VICTIM_DEMOTED,    US,      Do.TAKE_DOWN,      On.VICTIM,   _loaded,     ("stop-from-top",), (), None, _DOWN, UP),
    Row("save",        R.VICTIM_DEMOTED,    R.SAVED,             US,      Do.SAVE,           On.VICTIM,   _not_loaded, ("victim-is-idle",), (), None, _SAVE, UP),
    Row("file",        R.SAVED,             R.SAVED,             US,      Do.RECORD_ARCHIVE, On.EACH,     _not_filed,  (), (), None, _TELL, UP),
    Row("attach",      R.SAVED,             R.PREDICTED,         US,      Do.ATTACH,         On.VICTIM,   _filed,      (), BOOT, None, _GOES, UP),
    Row("discard",     R.PREDICTED,         R.DISCARDING,        US,      Do.DISCARD,        On.VICTIM,   None,        LOSE, (), None, _GOES, UP),
    Row("open",        R.DISCARDING,        R.DISCARDING,        US,      Do.CONNECT,        On.SURVIVOR, _silent,     ("look-before-connect",), (), None, _OPEN, UP),
    Row("solved",      R.DISCARDING,        R.RESYNCING,         AWAITED, None,              On.NOBODY,   _both_try,   (), (), 60, "DRBD decides to copy to the victim"),
    Row("resume",      R.MET,               R.RESYNCING,         US,      Do.RESUME_MANAGER, On.EACH,     None,        (), (), None, _BACK, UP),
    Row("copied",      R.RESYNCING,         R.VERIFIED,          AWAITED, None,              On.NOBODY,   None,        (), (), None, "every block that differs is copied"),
    Row("forget",      R.VERIFIED,          R.RESTORED,          US,      Do.FORGET,         On.EACH,     None,        (), (), None, _DONE, UP),
)

ANY = tuple(R)
FEARS: tuple[tuple[str, tuple[Recovery, ...], tuple[Recovery, ...]], ...] = (
    # event          from                                                             to
    ("lost_sight",   ANY,                                                             (R.SUSPECTED,)),
    ("seen",         (R.SUSPECTED, R.VICTIM_FENCED),                                  ANY),
    ("void",         ANY,                                                             (R.CONFIRMED,)),
    ("no_split",     ANY,                                                             (R.REFUSED,)),
    ("agreed",       (R.CONFIRMED, R.REFUSED),                                        (R.ASSESSED,)),
    ("fenced",       ANY,                                                             (R.VICTIM_FENCED,)),
    ("stood_idle",   (R.ASSESSED, R.MANAGED, R.CONSENTED, R.VICTIM_EVACUATED),        (R.VICTIM_EVACUATED, R.VICTIM_DEMOTED, R.PREDICTED, R.SAVED)),
    ("managed",      (R.ASSESSED, R.CONSENTED, R.VICTIM_EVACUATED, R.VICTIM_DEMOTED, R.SAVED, R.PREDICTED, R.DISCARDING), (R.MANAGED,)),
    ("met",          (R.DISCARDING, R.PREDICTED, R.RESYNCING, R.REFUSED),             (R.MET,)),
    ("resumed",      (R.MET,),                                                        (R.VERIFIED, R.RESTORED)),
    ("unconsumed",   (R.DISCARDING,),                                                 (R.PREDICTED, R.SAVED, R.VICTIM_DEMOTED)),
    ("copied_unseen", (R.DISCARDING, R.PREDICTED),                                    (R.RESYNCING, R.VERIFIED, R.RESTORED)),
    ("link_lost",    (R.RESYNCING, R.VERIFIED, R.RESTORED),                           (R.REFUSED,)),
)

TABLE: tuple[Row, ...] = PLANNED + tuple(
    Row(f"{event}_{source.name.lower()}_{target.name.lower()}", source, target, FEARED)
    for event, sources, targets in FEARS for source in sources for target in targets if source is not target
)


# -- the goal's cases --------------------------------------------------------------------------------------------------

def case_of(run: Run, wanted: Wanted) -> Case | None:
    """The recovery this run has of that resource, if it was told of one."""
    consent = next((one for one in run.goal.consents if one.resource == wanted.name), None)
    if consent is None:
        return None
    facts = between(run.facts, link_of(wanted, consent)) if wanted.links else run.facts
    return Case(Pair.of(facts, link_of(wanted, consent), run.ledger), consent, facts, run.goal)


def standing_still(run: Run) -> dict[str, bool]:
    """Nodes whose stack is not started while their changes may go; True where it is to be stopped now: the nodes know of it."""
    found: dict[str, bool] = {}
    for wanted in run.goal.resources if run.goal.consents else ():
        case = case_of(run, wanted)
        now = stage(case) if case is not None else R.RESTORED
        if case is not None and now in BEFORE_THE_MEETING:
            found[case.consent.victim] = found.get(case.consent.victim, False) or now in KNOWN_TO_THE_NODES
    return found


KNOWN_TO_THE_NODES = frozenset({R.MANAGED, R.CONSENTED, R.VICTIM_EVACUATED, R.VICTIM_DEMOTED, R.SAVED, R.PREDICTED, R.DISCARDING})
BEFORE_THE_MEETING = KNOWN_TO_THE_NODES | {R.ASSESSED, R.VICTIM_FENCED, R.SUSPECTED}
