"""The machine of one DRBD resource: how facts are classified, and what may happen from each state.

CLASSES is read from the top, the first line that fits is the state. TABLE is the program: `plan` walks it, the engine
takes its rows, the diagram in docs/ is drawn from it. Facts: drbd.conf(5), drbdsetup(8), captures of 8.4 and 9.
"""

from __future__ import annotations

from collections.abc import Callable

from states import stacks
from states.facts import Side
from states.goal import Direction, Do, Goal, Wanted
from states.handshake import Verdict
from states.machines.pair import (
    SPLIT,
    Pair,
    blank_pair,
    identifiers_differ,
    identifiers_read,
    side_missing_metadata,
    steps_down,
)
from states.machines.quorum import has_majority, lacks_quorum
from states.table import On, Row
from states.vocabulary import By, DiskState, Metadata, ReplicationState, Resource, Role

S = Resource
COPIES = (Verdict.BITMAP_SYNC, Verdict.FULL_SYNC, Verdict.REVERTED)


# -- how far one side has come alone --------------------------------------------------------------------------------

def side_state(side: Side) -> Resource:
    """What one side is, looking at nothing but itself: decides the rows a node takes alone (On.EACH)."""
    if side.holders and not side.attached and side.configured is not None:
        return S.DOWN  # somebody else has the device: the rules of `attach` say so
    if side.configured is None or (side.metadata is Metadata.UNKNOWN and not side.attached):
        return S.UNKNOWN
    if side_missing_metadata(side):
        return S.UNCONFIGURED
    if not side.attached:
        return S.DOWN
    if not side.trying:
        return S.ATTACHED
    return S.SECONDARY if side.connected else S.CONNECTING


# -- what the pair is --------------------------------------------------------------------------------------------------

def _some_side(state: Resource) -> Callable[[Pair], bool]:
    return lambda pair: side_state(pair.sides[0]) is state or side_state(pair.sides[1]) is state


def _served_alone(pair: Pair) -> bool:
    return bool(pair.primaries) and not pair.met


def _gave_up(pair: Pair) -> bool:
    """DRBD itself dropped the connection: a side no longer tries, and a kernel log says why."""
    silent = any(side.attached and not side.trying for side in pair.sides)
    return silent and any(side.trouble is not None for side in pair.sides)


def _apart(*verdicts: Verdict) -> Callable[[Pair], bool]:
    return lambda pair: not pair.met and pair.prediction.verdict in verdicts


def _frozen(pair: Pair) -> bool:
    """IO waits, or is refused for want of quorum, and no other side serves."""
    stopped = [side for side in pair.sides if side.suspended or lacks_quorum(side)]
    return bool(stopped) and not any(side.role is Role.PRIMARY and has_majority(side) for side in pair.sides)


def _undecided(pair: Pair) -> bool:
    """Apart, disks up, and the identifiers are not known: it may be anything, split brain included."""
    return not pair.met and all(side.attached for side in pair.sides) and not identifiers_read(pair)


def _negotiating(pair: Pair) -> bool:
    """Connected, and the handshake has not said yet what will be copied."""
    return any(side.replication in (ReplicationState.OFF, ReplicationState.UNKNOWN) for side in pair.sides)


def _just_made(pair: Pair) -> bool:
    return all(side.disk is DiskState.INCONSISTENT for side in pair.sides) and all(
        side.replication is ReplicationState.ESTABLISHED for side in pair.sides
    )


def _marked(side: Side) -> bool:
    """Blocks may differ from the other side's. The new part of a device that has grown holds no data yet."""
    kib = (side.out_of_sync or 0) + side.forgotten
    return kib > 0 and not (side.growth is not None and side.growth.explains(kib))


def _suspect(pair: Pair) -> bool:
    return pair.at_rest and (identifiers_differ(pair) or any(map(_marked, pair.sides)))


CLASSES: tuple[tuple[Resource, Callable[[Pair], bool]], ...] = (
    # state           fits when
    (S.DEGRADED,      lambda pair: pair.unseen and bool(pair.primaries)),
    (S.UNKNOWN,       lambda pair: pair.unseen or _some_side(S.UNKNOWN)(pair)),
    (S.FROZEN,        _frozen),
    (S.SPLIT_BRAIN,   lambda pair: _apart(*SPLIT)(pair) and all(side.attached for side in pair.sides)),
    (S.DIVERGED,      lambda pair: _apart(Verdict.REFUSED)(pair) and all(side.attached for side in pair.sides)),
    (S.UNRELATED,     lambda pair: _apart(Verdict.UNRELATED)(pair) and all(side.attached for side in pair.sides)),
    (S.UNKNOWN,       _undecided),
    (S.STAND_ALONE,   _gave_up),
    (S.DEGRADED,      _served_alone),
    (S.UNCONFIGURED,  _some_side(S.UNCONFIGURED)),
    (S.DOWN,          _some_side(S.DOWN)),
    (S.ATTACHED,      _some_side(S.ATTACHED)),
    (S.CONNECTING,    lambda pair: not pair.met or _negotiating(pair)),
    (S.INCONSISTENT,  _just_made),
    (S.SUSPECT,       _suspect),
    (S.DUAL_PRIMARY,  lambda pair: pair.at_rest and len(pair.primaries) == 2),
    (S.PRIMARY,       lambda pair: pair.at_rest and len(pair.primaries) == 1),
    (S.SECONDARY,     lambda pair: pair.at_rest),
    (S.SYNC_STALLED,  lambda pair: pair.wanted.name in pair.ledger.stalled or any(side.stalled for side in pair.sides)),
    (S.SYNCING,       lambda _: True),
)


def classify(pair: Pair) -> Resource:
    """The state of a resource: the first line of CLASSES that fits."""
    stalled = pair.wanted.name in pair.ledger.stalled
    if stalled not in pair.classified:
        pair.classified[stalled] = next(state for state, fits in CLASSES if fits(pair))
    return pair.classified[stalled]


WORST_FIRST = (
    S.UNKNOWN, S.FROZEN, S.SPLIT_BRAIN, S.DIVERGED, S.UNRELATED, S.STAND_ALONE, S.DEGRADED, S.UNCONFIGURED, S.DOWN, S.ATTACHED, S.CONNECTING,
    S.SUSPECT, S.SYNC_STALLED, S.SYNCING, S.INCONSISTENT, S.SECONDARY, S.PRIMARY, S.DUAL_PRIMARY,
)
"""The state of a resource with several volumes is the first that one of them has. What copies goes before what is to be copied first."""


def severity(pair: Pair) -> int:
    """Sorts the volumes of a resource, the worst first."""
    return WORST_FIRST.index(classify(pair))


def link_severity(pair: Pair) -> int:
    """The same for links. Of healthy ones, those with a Primary come first: the resource is served."""
    state = classify(pair)
    if state is S.UNKNOWN and pair.unseen:  # the link from the lost node to a Primary says more
        return WORST_FIRST.index(S.DEGRADED) + 1
    return len(WORST_FIRST) - HEALTHY.index(state) if state in HEALTHY else WORST_FIRST.index(state)


# -- which row, where a state has several ------------------------------------------------------------------------------

def _nobody(pair: Pair) -> bool:
    """Nobody is Primary. Only then may a side go: between two Primaries a disconnect rotates the identifiers (8.4)."""
    return not pair.primaries


def _one(pair: Pair) -> bool:
    return len(pair.primaries) == 1


def _both(pair: Pair) -> bool:
    return len(pair.primaries) == 2


def _serving(pair: Pair) -> bool:
    return bool(pair.primaries)


def _older_is_unused(pair: Pair) -> bool:
    return steps_down(pair) is not None


def _yields(pair: Pair) -> bool:
    """A Primary that may not write, and that nothing uses, beside a side that may."""
    return _older_is_unused(pair) and any(map(has_majority, pair.sides))


def _regains(pair: Pair) -> bool:
    """A Primary may not write for want of quorum, and the other copy, once connected, gives it back."""
    return any(map(lacks_quorum, pair.sides)) and _silent(pair)


def _regaining(pair: Pair) -> bool:
    """The same, and they try to connect. Where the other side could take over, people are told."""
    attached = all(side.attached for side in pair.sides)
    return any(map(lacks_quorum, pair.sides)) and attached and _waits(pair) and not any(map(has_majority, pair.sides))


def _majority_is_idle(pair: Pair) -> bool:
    return pair.wanted.primaries > 0 and not pair.primaries and any(map(has_majority, pair.sides))


def _waits(pair: Pair) -> bool:
    """Both sides try to connect: only the world can help."""
    return all(side.trying for side in pair.sides)


def _silent(pair: Pair) -> bool:
    """Both disks are up and a side does not try to connect."""
    return all(side.attached for side in pair.sides) and not _waits(pair)


def _will_sync(pair: Pair) -> bool:
    return pair.prediction.verdict in COPIES


def _blank(pair: Pair) -> bool:
    return blank_pair(pair)


def _same(pair: Pair) -> bool:
    return not _blank(pair) and not _will_sync(pair)


def handed_over(pair: Pair) -> bool:
    """Another node than the Primary has to be the Primary."""
    return bool(pair.wanted.to) and any(side.node != pair.wanted.to for side in pair.primaries)


def _leaves_a_shared_disk(pair: Pair) -> bool:
    return pair.shares_a_disk and handed_over(pair)


def _takes_a_shared_disk(pair: Pair) -> bool:
    return pair.shares_a_disk and bool(pair.wanted.to) and not pair.primaries


def _skip(pair: Pair) -> bool:
    return pair.wanted.skip_initial_sync


def _not_skip(pair: Pair) -> bool:
    return not pair.wanted.skip_initial_sync


def _back_same(pair: Pair) -> bool:
    return _waits(pair) and _same(pair)


def _back_behind(pair: Pair) -> bool:
    return _waits(pair) and _will_sync(pair)


US, AWAITED, FEARED = By.US, By.AWAITED, By.FEARED
UP, DOWN = Direction.UP, Direction.DOWN
BASE, BOOT, PORT = ("config", "module"), ("config", "module", "boot"), ("port",)
NEW = ("no-create-md",)
ALONE = ("no-lvm-under-drbd", "backing-touched", "no-auto-discard", "look-before-connect")
MEET = ("look-before-connect", "backing-touched", "no-auto-discard", "same-settings")
FORCE = ("no-force-primary",)
ZEROS = ("no-force-primary", "skip-only-zeros")
LOCKS = tuple(name for profile in stacks.LOCKS.values() for name in profile)  # a resource has those of its own stack
GOOD = ("promote-up-to-date",)
DUAL = ("dual-primary-gate", "unknown-is-not-down")

_TAKE = "the disk is blank, and becomes one side of the resource"
_READ = "its generation identifiers and changed blocks can be read before anything connects"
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
_GATE = "both sides are connected and UpToDate, and two Primaries are wanted and allowed"
_MOVE = "the other node is to serve, and both sides hold the same data"
_MOVE_OFF = "the other node is to serve, and both use the only disk that is left"
_LINK = "neither side may be Primary when the connection ends"

PLANNED: tuple[Row, ...] = (
    #   event               from            to              by       step                on            when       rules  layers  s
    Row("create_metadata",  S.UNCONFIGURED, S.DOWN,         US,      Do.CREATE_METADATA, On.EACH,      None,      NEW,   BASE, None, _TAKE, UP),
    Row("attach",           S.DOWN,         S.ATTACHED,     US,      Do.ATTACH,          On.EACH,      None,      ALONE, BOOT, None, _READ, UP),
    Row("connect",          S.ATTACHED,     S.CONNECTING,   US,      Do.CONNECT,         On.LACKING,   None,      MEET,  PORT, None, _MEET, UP),
    Row("reconnect",        S.STAND_ALONE,  S.CONNECTING,   US,      Do.CONNECT,         On.LACKING,   None,      MEET,  PORT, None, _MEET, UP),
    Row("rejoin",           S.DEGRADED,     S.CONNECTING,   US,      Do.CONNECT,         On.LACKING,   _silent,   MEET,  PORT, None, _MEET, UP),
    Row("take_over",        S.CONNECTING,   S.DEGRADED,     US,      Do.PROMOTE_ALONE,   On.MAJORITY,  _majority_is_idle, ("alone-needs-fenced-peer",), (), None, _TAKE_OVER, UP),
    Row("peer_found_blank", S.CONNECTING,   S.INCONSISTENT, AWAITED, None,               On.NOBODY,    _blank,    MEET,  (),   60,   _BOTH_NEW),
    Row("peer_found_same",  S.CONNECTING,   S.SECONDARY,    AWAITED, None,               On.NOBODY,    _same,     MEET,  (),   60,   _SAME),
    Row("peer_found_behind", S.CONNECTING,  S.SYNCING,      AWAITED, None,               On.NOBODY,    _will_sync, MEET, (),   60,   _BEHIND),
    Row("peer_back",        S.DEGRADED,     S.PRIMARY,      AWAITED, None,               On.NOBODY,    _back_same, MEET, (),   60,   _SAME),
    Row("peer_back_behind", S.DEGRADED,     S.SYNCING,      AWAITED, None,               On.NOBODY,    _back_behind, MEET, (), 60,   _BEHIND),
    Row("first_sync",       S.INCONSISTENT, S.SYNCING,      US,      Do.FORCE_PRIMARY,   On.ONE,       _not_skip, FORCE, (),   None, _FIRST, UP),
    Row("skip_first_sync",  S.INCONSISTENT, S.SECONDARY,    US,      Do.CLEAR_BITMAP,    On.ONE,       _skip,     ZEROS, (),   None, _ZERO, UP),
    Row("synced",           S.SYNCING,      S.SECONDARY,    AWAITED, None,               On.NOBODY,    _nobody,   (),    (),   None, _COPY),
    Row("synced_serving",   S.SYNCING,      S.PRIMARY,      AWAITED, None,               On.NOBODY,    _one,      (),    (),   None, _COPY),
    Row("synced_dual",      S.SYNCING,      S.DUAL_PRIMARY, AWAITED, None,               On.NOBODY,    _both,     (),    (),   None, _COPY),
    Row("moves_again",      S.SYNC_STALLED, S.SYNCING,      AWAITED, None,               On.NOBODY,    None,      (),    (),   60,   "the copying has stopped"),
    Row("settled",          S.SUSPECT,      S.SECONDARY,    AWAITED, None,               On.NOBODY,    None,      (),    (),   5,    "the two looks were not simultaneous"),
    Row("promote",          S.SECONDARY,    S.PRIMARY,      US,      Do.PROMOTE,         On.ONE,       None,      GOOD,  LOCKS, None, "both sides are UpToDate", UP),
    Row("promote_peer",     S.PRIMARY,      S.DUAL_PRIMARY, US,      Do.PROMOTE,         On.OTHER,     None,      DUAL,  LOCKS, None, _GATE, UP),
    Row("step_down",        S.DIVERGED,     S.STAND_ALONE,  US,      Do.DEMOTE,          On.OLDER,     _older_is_unused, ("only-older-steps-down",), (), None, _OLDER, UP),
    Row("yield",            S.FROZEN,       S.CONNECTING,   US,      Do.DEMOTE,          On.OLDER,     _yields,   ("only-older-steps-down",), (), None, _YIELD, UP),
    Row("regain_quorum",    S.FROZEN,       S.CONNECTING,   US,      Do.CONNECT,         On.LACKING,   _regains,  MEET,  PORT, None, _REGAIN, UP),
    Row("peer_back_quorum", S.FROZEN,       S.CONNECTING,   AWAITED, None,               On.NOBODY,    _regaining, MEET, (),   60,   _REGAIN, UP),
    Row("hand_over",        S.PRIMARY,      S.SECONDARY,    US,      Do.DEMOTE,          On.PRIMARIES, handed_over, (),  (),   None, _MOVE, UP),
    Row("hand_over_one_disk", S.DOWN,       S.DOWN,         US,      Do.DEMOTE,          On.PRIMARIES, _leaves_a_shared_disk, (), (), None, _MOVE_OFF, UP),
    Row("promote_on_one_disk", S.DOWN,      S.DOWN,         US,      Do.PROMOTE,         On.ONE,       _takes_a_shared_disk, GOOD, LOCKS, None, _MOVE_OFF, UP),
    # going down: both become Secondary before either disconnects
    Row("demote_dual",      S.DUAL_PRIMARY, S.SECONDARY,    US,      Do.DEMOTE,          On.PRIMARIES, None,      (),    (),   None, _LINK, DOWN),
    Row("demote",           S.PRIMARY,      S.SECONDARY,    US,      Do.DEMOTE,          On.PRIMARIES, None,      (),    (),   None, _LINK, DOWN),
    *(
        Row(f"demote_{state.name.lower()}", state, state,   US,      Do.DEMOTE,          On.PRIMARIES, _serving,  (),    (),   None, _LINK, DOWN)
        for state in (S.DEGRADED, S.SPLIT_BRAIN, S.DIVERGED, S.UNRELATED, S.STAND_ALONE, S.SUSPECT, S.DOWN, S.UNCONFIGURED, S.INCONSISTENT)
    ),
    *(
        Row(f"take_down_{state.name.lower()}", state, S.DOWN, US,    Do.TAKE_DOWN,       On.EACH,      _nobody,   (),    (),   None, "neither side is Primary", DOWN)
        for state in (S.SECONDARY, S.CONNECTING, S.ATTACHED, S.STAND_ALONE, S.SPLIT_BRAIN, S.DIVERGED, S.UNRELATED, S.UNCONFIGURED, S.INCONSISTENT)
    ),
)

DISKS_UP = (S.DOWN, S.ATTACHED, S.CONNECTING, S.DEGRADED, S.STAND_ALONE)
SERVING = (S.PRIMARY, S.DUAL_PRIMARY)
HEALTHY = (S.SECONDARY, *SERVING)
PARTED = (S.SPLIT_BRAIN, S.DIVERGED, S.UNRELATED)
OPEN = frozenset({S.UNKNOWN, S.SUSPECT})
"""What only a look can settle: one side may tell of blocks out of sync before the other one tells that it has lost its disk."""
SEEN = tuple(state for state in S if state is not S.UNKNOWN)

FEARS: tuple[tuple[str, tuple[Resource, ...], tuple[Resource, ...]], ...] = (
    # event (each pair of states becomes a row)   from                                  to
    ("link_lost",                                 (*SERVING, S.SYNCING),                (S.DEGRADED,)),
    ("link_lost_idle",                            (S.SECONDARY, S.SYNCING, S.INCONSISTENT), (S.CONNECTING,)),
    ("another_is_new",                            (S.SYNCING,),                         (S.INCONSISTENT,)),  # of several volumes
    ("another_link_is_down",                      (S.DEGRADED,),                        (S.DOWN, S.ATTACHED)),  # of several links
    ("stalled",                                   (S.SYNCING,),                         (S.SYNC_STALLED,)),
    ("met_unseen",                                (S.ATTACHED, S.STAND_ALONE),          (S.INCONSISTENT, S.SECONDARY, S.PRIMARY, S.SYNCING)),
    ("copied_unseen",                             (S.INCONSISTENT, S.CONNECTING),       (S.PRIMARY,)),
    ("served_unseen",                             (S.CONNECTING, S.DEGRADED),           (S.DUAL_PRIMARY,)),
    ("one_steps_down",                            (S.DUAL_PRIMARY,),                    (S.PRIMARY,)),
    ("fell_silent",                               (S.CONNECTING, S.DEGRADED),           (S.STAND_ALONE,)),
    ("taken_down",                                (S.STAND_ALONE, *PARTED),             (S.DEGRADED, S.STAND_ALONE)),
    ("parted",                                    (*DISKS_UP, *HEALTHY),                PARTED),
    ("doubted",                                   (*HEALTHY, S.SYNCING, S.CONNECTING, S.DEGRADED), (S.SUSPECT,)),
    ("cleared",                                   (S.SUSPECT,),                         SERVING),
    ("frozen",                                    (*SERVING, S.DEGRADED),               (S.FROZEN,)),
    ("thawed",                                    (S.FROZEN,),                          (*SERVING, S.DEGRADED, S.CONNECTING, S.SYNCING)),
    ("disk_lost",                                 (*HEALTHY, S.SYNCING),                (S.DOWN,)),
    ("disk_back",                                 (S.DOWN,),                            (*HEALTHY, S.SYNCING, S.INCONSISTENT)),
    ("mended",                                    PARTED,                               (S.CONNECTING, S.ATTACHED, S.SYNCING)),
    ("lost_sight",                                SEEN,                                 (S.UNKNOWN,)),
    ("seen",                                      (S.UNKNOWN,),                         SEEN),
)

TABLE: tuple[Row, ...] = PLANNED + tuple(
    Row(f"{event}_{source.name.lower()}_{target.name.lower()}", source, target, FEARED)
    for event, sources, targets in FEARS for source in sources for target in targets if source is not target
)


def goal_state(goal: Goal, wanted: Wanted) -> Resource:
    """Where a run is to take this resource."""
    if goal.direction is Direction.DOWN:
        return S.DOWN
    return S.DUAL_PRIMARY if wanted.primaries == 2 else S.PRIMARY if wanted.primaries == 1 else S.SECONDARY


def silent_sides(pair: Pair) -> tuple[Side, ...]:
    """Sides that do not try to connect."""
    return tuple(side for side in pair.sides if side.attached and not side.trying)
