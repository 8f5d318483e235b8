"""Steps that only write down on a node what is known about its copy, so that no later command needs this one's journal."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import permutations

from states.facts import ClusterFacts, Side
from states.goal import Do, Run, Step, Steps, Wanted
from states.identifiers import SERVED_ALONE, same
from states.machines.quorum import lacks_quorum, outvotes
from states.records import is_marked_old, is_older, parting
from states.rules.invariants import judge
from states.rules.repair import NOTE, unnoted
from states.vocabulary import DiskState, Role
from states.volumes import by_volume, numbers_of


def records(run: Run) -> Steps | None:
    """What the nodes have not written down yet, of all resources; None if there is nothing."""
    found = (records_of(run, wanted) for wanted in run.goal.resources if wanted.name not in run.goal.leave)
    steps = tuple(step for one in found if one is not None for step in one.steps)
    return Steps(steps) if steps else None


def records_of(run: Run, wanted: Wanted) -> Steps | None:
    """The same for one resource. A run tries each record once. With more than two copies, DRBD's quorum keeps an old one from serving."""
    facts, ledger = run.facts, run.ledger
    nodes = [facts.node(name) for name in wanted.nodes]
    if wanted.links or ledger.in_flight or run.goal.consents or any(node.record(wanted.name) for node in nodes):
        return None
    strange = {node.name for node in nodes if not node.reachable or node.user or node.hostname not in ("", node.name)}
    steps: dict[str, Step] = {}
    for step in _missing(run, wanted):
        tried = ledger.began(step.key) is not None
        if step.node not in strange and not tried and judge(facts, step, wanted, run.goal, ledger=ledger) is None:
            steps.setdefault(step.node, step)
    return Steps(tuple(steps.values())) if steps else None


def _missing(run: Run, wanted: Wanted) -> Iterator[Step]:
    facts = run.facts
    views = by_volume(facts, wanted.name)
    for number, view in zip(numbers_of(facts, wanted.name) if len(views) > 1 else (None,), views, strict=True):
        for side, peer in permutations(view.sides(wanted.name, wanted.nodes)):
            if unnoted(side):
                yield Step(Do.NOTE_USE, side.node, wanted.name, because=NOTE.because, event=NOTE.event, volume=number)
            about = wanted.of_volume(number) if number is not None else wanted
            others = [one.node(side.node).side(wanted.name) for one in views if one is not view]
            markable = _may_be_marked(side, peer) and not any(map(_may_have_own_changes, others))  # the step marks all volumes
            if markable and (_left_behind(run, side, peer) or _seen_newer(run, about, side, peer)):
                yield Step(Do.OUTDATE, side.node, wanted.name, because=f"{peer.node} has newer data", event="outdate",
                           expect=str(side.identifiers or ""))
            if _alone_unrecorded(facts, side, peer):
                yield Step(Do.NOTE_ALONE, side.node, wanted.name, because=f"it serves while {peer.node} is off", event="note_alone")


def _may_have_own_changes(side: Side) -> bool:
    """DRBD keeps a bitmap identifier for as long as the peer lacks writes of this volume."""
    return side.identifiers is None or side.identifiers.bitmap != 0


def _may_be_marked(side: Side, peer: Side) -> bool:
    """It claims to have good data, and nothing uses that."""
    if outvotes(side) and peer.role is Role.PRIMARY:  # that one may be about to lose its quorum. If it keeps it, DRBD marks this side
        return False
    if side.configured is None or side.connected or side.role is Role.PRIMARY or is_marked_old(side):
        return False
    if side.attached:
        return side.disk in (DiskState.UP_TO_DATE, DiskState.CONSISTENT)
    return side.identifiers is not None and not (side.holders or side.grown or side.elsewhere or side.trying)


def _left_behind(run: Run, side: Side, peer: Side) -> bool:
    """A service goes on without this side. DRBD 9's identifiers would show that only after the next write."""
    goal = run.goal
    alone = peer.role is Role.PRIMARY and peer.trying and not peer.connected and not lacks_quorum(peer)
    watched = goal.unasked and goal.stack is not None and goal.stack.profile == "service"
    return watched and alone and side.disk is DiskState.UP_TO_DATE and side.trying


def _seen_newer(run: Run, wanted: Wanted, side: Side, peer: Side) -> bool:
    """The other node shows newer data now, or did when it was last seen. A journal that is merely old proves nothing."""
    own = side.identifiers
    if own is None:
        return False
    if run.facts.node(peer.node).reachable:  # a run that can connect the two makes the record needless
        stuck = not run.goal.unasked or (side.trying and peer.trying)
        return stuck and peer.identifiers is not None and not is_marked_old(peer) and is_older(own, peer.identifiers)
    known = {node: found for label, node, found in run.ledger.newest if label == wanted.label}
    theirs = known.get(peer.node)
    if theirs is not None and theirs.current == SERVED_ALONE:  # what it wrote then has not come here: this side would have no such past
        return own.bitmap == 0 and side.node in known and same(known[side.node].current, own.current)
    return theirs is not None and is_older(own, theirs)


def _alone_unrecorded(facts: ClusterFacts, side: Side, peer: Side) -> bool:
    """It is Primary while the other node is known to be off, and its record is missing or of an earlier time."""
    serves = side.role is Role.PRIMARY and side.disk is DiskState.UP_TO_DATE and not side.connected and not side.suspended
    if not serves or peer.node not in facts.off or side.identifiers is None:
        return False
    return side.alone_since is None or not same(side.alone_since, parting(side.identifiers))
