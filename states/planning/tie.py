"""The third node of a resource: it has no disk, and votes in DRBD's quorum.

It is joined before a side becomes Primary, and stopped last. The pair does not wait for a tie-breaker that cannot be seen; with it, a side
that has lost the other one may serve.
"""

from __future__ import annotations

from states.evolve import evolve
from states.facts import PeerLink, Side
from states.goal import Decision, Direction, Do, Kind, Look, Reached, Refused, Run, Step, Steps, Waiting, Wanted
from states.machines.quorum import has_majority, outvotes
from states.machines.recovery import BEFORE_THE_MEETING, case_of, stage
from states.machines.standing import successor
from states.planning.below import layer_steps, rules_of_layer
from states.rules.asked import REPAIR
from states.rules.config import UNFIT
from states.rules.invariants import judge
from states.rules.reach import other_name
from states.vocabulary import ConnectionState, Layer, Role

LAYERS = ("config", "module", "port")
"""What it needs of DRBD's layers. It may also start at boot: without data nothing can go wrong."""
FOUND = "tie_breaker_found"
IDLE = (ConnectionState.MISSING, ConnectionState.STAND_ALONE, ConnectionState.UNKNOWN, ConnectionState.DISCONNECTING)
_JOIN = "DRBD's quorum needs its vote when a node is lost"
_LAST = "no other node needs its vote any more"
_ALONE = "it has quorum and the other node cannot be seen, so the other node cannot write"


def with_tie_breaker(run: Run, wanted: Wanted, answer: Decision) -> Decision:
    """The decision about a pair, with what its tie-breaker needs."""
    goal, name = run.goal, wanted.tie_breaker
    if isinstance(answer, Refused) and answer.kind is Kind.UNREACHABLE:
        answer = _by_majority(run, wanted) or answer
    left = not name or (goal.unasked and run.facts.node(name).maintenance != "") or isinstance(answer, Look)
    if left or (isinstance(answer, Refused) and answer.kind is Kind.RULE):
        return answer
    case = case_of(run, wanted)
    if case is not None and stage(case) in BEFORE_THE_MEETING:
        return answer  # the victim is taken down, and DRBD would not let it in before it has the other side's data
    lacks = _lacks(run, wanted) if goal.direction is Direction.UP else _stops(run, wanted, answer)
    if not isinstance(lacks, Steps):
        return lacks if isinstance(answer, Reached) and not isinstance(lacks, Reached) else _warned(answer, lacks)
    unsent = tuple(step for step in lacks.steps if step.key not in run.ledger.in_flight)
    others = answer.steps if isinstance(answer, Steps) else ()
    steps = (*(step for step in others if step.do is not Do.PROMOTE), *unsent)  # its vote is there before it is needed
    return Steps(steps) if steps else Waiting("answers", "steps are being carried out", None, wanted.name)


def _warned(answer: Decision, lacks: Decision) -> Decision:
    """The pair has reached its goal, and something is to be said of its tie-breaker."""
    if isinstance(answer, Reached) and isinstance(lacks, Reached) and lacks.warnings:
        return Reached((*answer.warnings, *lacks.warnings))
    return answer


def _lacks(run: Run, wanted: Wanted) -> Decision:
    """What is to be done until it votes."""
    goal, facts, name = run.goal, run.facts, wanted.tie_breaker
    node = facts.node(name)
    if not node.reachable:
        seen = f"the tie-breaker {name} cannot be reached: {node.why}"
        if goal.unasked or goal.degraded or wanted.to:
            return Reached((f"{seen}. If another node is lost, {wanted.name} stops",))
        return Refused("unknown-is-not-down", f"up {wanted.name} on {name}", seen,
                       f"{wanted.name} works without it until another node is lost. Make {name} reachable, then run the same command again",
                       Kind.UNREACHABLE)
    if node.hostname not in ("", name):
        return other_name(node)
    own = node.side(wanted.name)
    if own.defined is not None and own.defined.rule in UNFIT:
        return Refused(own.defined.rule, f"up {wanted.name} on {name}", own.defined.seen, own.defined.remedy)
    if (new := successor(facts, wanted)) and facts.node(new).side(wanted.name).role is Role.PRIMARY:
        return Reached()  # DRBD lets the older Primary in only after it has stepped down
    steps = layer_steps(run, wanted, (name,), LAYERS)
    there = all(node.layer_for(layer, wanted.name).state is Layer.UP for layer in ("config", "module"))
    if there and (not own.configured or len(own.links) < len(wanted.nodes) or any(link.connection in IDLE for link in own.links)):
        steps += (Step(Do.TIE, name, wanted.name, because=_JOIN, event="tie"),)
    sides = [facts.node(one).side(wanted.name) for one in wanted.nodes if facts.node(one).reachable]
    steps += tuple(Step(Do.TIE, side.node, wanted.name, because=_JOIN, event="tie") for side in sides if there and _unbound(side, wanted))
    return _judged(run, wanted, steps) or _found(run, wanted, sides)


def _unbound(side: Side, wanted: Wanted) -> bool:
    """Its disk is up, and it does not look for the tie-breaker. With it comes the quorum. A Primary that serves alone would have
    none, and could not write any more: the other copy comes first."""
    if side.role is Role.PRIMARY and not side.connected and side.on_no_quorum != wanted.on_no_quorum:
        return False
    return side.attached and (side.tie is None or side.tie.connection in IDLE)


def _judged(run: Run, wanted: Wanted, steps: tuple[Step, ...]) -> Decision | None:
    """The steps; the first one's failure, or the rule that it would break; None without any."""
    for step in steps:
        failed = dict(run.ledger.failed).get(step.key)
        if failed is not None:
            return Refused("step-failed", step.words, failed, REPAIR, Kind.FAILED)
        rules = rules_of_layer(run.facts, step) if step.layer else ()
        violation = judge(run.facts, step, wanted, run.goal, rules, run.ledger)
        if violation is not None:
            return violation.refuses(step)
    return Steps(steps) if steps else None


def _found(run: Run, wanted: Wanted, sides: list[Side]) -> Decision:
    """Wait until each side with a disk is connected to it."""
    away = [side.node for side in sides if side.attached and (side.tie is None or side.tie.connection is not ConnectionState.CONNECTED)]
    if not away or run.ledger.in_flight:
        return Reached()
    why = f"{' and '.join(away)} and the tie-breaker {wanted.tie_breaker} look for each other"
    return Waiting(FOUND, why, wanted.connect_deadline, wanted.name, (*away, wanted.tie_breaker))


def _stops(run: Run, wanted: Wanted, answer: Decision) -> Decision:
    """Going down, it is the last one."""
    name, facts = wanted.tie_breaker, run.facts
    asked = name in run.goal.only if run.goal.only else isinstance(answer, Reached)
    own = facts.node(name).side(wanted.name)
    if not asked or not facts.node(name).reachable or not own.configured:
        return Reached()
    return _judged(run, wanted, (Step(Do.UNTIE, name, wanted.name, because=_LAST, event="untie"),)) or Reached()


def _by_majority(run: Run, wanted: Wanted) -> Decision | None:
    """One node cannot be seen. The other one may serve if DRBD's quorum is with it."""
    seen = [run.facts.node(name).side(wanted.name) for name in wanted.nodes if run.facts.node(name).reachable]
    if run.goal.direction is Direction.DOWN or not wanted.primaries or len(seen) != 1:
        return None
    return promote_by_majority(run, wanted, seen[0])


def promote_by_majority(run: Run, wanted: Wanted, side: Side) -> Decision | None:
    """Make this side Primary without the other one. None if DRBD's quorum is not with it."""
    service = run.goal.stack is not None and run.goal.stack.profile == "service" and run.goal.stack.on(wanted.name)
    if not (outvotes(side) if service else has_majority(side)):
        return None
    if side.role is Role.PRIMARY:  # nothing more can be done, and a supervisor has not failed
        return Reached((f"{wanted.name} is served by {side.node} alone",)) if run.goal.unasked else None
    if side.identifiers is None and not run.facts.node(side.node).fresh:
        return Look((side.node,), "the generation identifiers have to be read", urgent=True)
    expect = str(side.identifiers) if side.identifiers else ""
    step = Step(Do.PROMOTE_ALONE, side.node, wanted.name, because=_ALONE, event="take_over", expect=expect, replaces=True)
    if step.key in run.ledger.in_flight:
        return Waiting("answers", "steps are being carried out", None, wanted.name)
    return _judged(run, wanted, (step,))


# -- what a plan expects of it -----------------------------------------------------------------------------------------

def tied(side: Side, step: Step, wanted: Wanted) -> Side:
    """The side after a step of this module."""
    if step.do is Do.UNTIE:
        return evolve(side, configured=False, links=())
    link = ConnectionState.CONNECTING
    if step.node == wanted.tie_breaker:
        return evolve(side, configured=True, links=tuple([_link(name, link) for name in wanted.nodes]))
    return evolve(side, tie=_link(wanted.tie_breaker, link), on_no_quorum=wanted.on_no_quorum, in_force=None)


def found(side: Side) -> Side:
    """The side once it is connected to the others."""
    tie = None if side.tie is None else evolve(side.tie, connection=ConnectionState.CONNECTED)
    return evolve(side, tie=tie, links=tuple([evolve(link, connection=ConnectionState.CONNECTED) for link in side.links]))


def _link(peer: str, connection: ConnectionState) -> PeerLink:
    unknown = Side("")
    return PeerLink(peer, -1, connection, unknown.replication, unknown.peer_role, unknown.peer_disk, None)
