"""decide(goal, facts, ledger): the next steps over the tables' rows, or why there are none. Pure, deterministic, total.

Order of questions: can every node be seen; may the layers below DRBD start; what can each side do alone; what can the
pair do. Whatever is found is judged by the invariants before it is handed out.
"""

from __future__ import annotations

from states.diagnosis import in_short
from states.diagnosis.blocked_port import ONE_ATTEMPT_SECONDS, blocked_by_owner, refuse_blocked
from states.diagnosis.stuck import explain, version_unread, warnings
from states.evolve import evolve
from states.facts import ClusterFacts, Generation, Side
from states.goal import (
    OF_A_VOLUME,
    Decision,
    Direction,
    Do,
    Goal,
    Kind,
    Ledger,
    Look,
    Reached,
    Refused,
    Run,
    Step,
    Steps,
    Waiting,
    Wanted,
)
from states.in_force import KINDS
from states.machines import resource as resources
from states.machines.pair import Pair, no_device
from states.machines.quorum import lacks_quorum
from states.machines.recovery import standing_still
from states.machines.resource import classify, goal_state, handed_over, side_state
from states.planning.alone import decide_alone
from states.planning.below import layer_steps, rules_of_layer
from states.planning.each_volume import decide_each
from states.planning.in_force import copy_growth, guard_notes, with_settings
from states.planning.leftovers import record_services, stop_leftovers, undoes
from states.planning.links import decide_links
from states.planning.one_at_a_time import CLAIM_DEADLINE, one_destructive_a_node, others_end
from states.planning.records import records_of
from states.planning.recover import decide_recovery
from states.planning.remarks import dropped_resources
from states.planning.service import in_place, stops_above, take_over
from states.planning.stack import decide_stack
from states.planning.tie import with_tie_breaker
from states.planning.whose import sides_of
from states.rules.asked import repair_node, repair_there
from states.rules.config import mended, undescribed
from states.rules.invariants import judge, standing
from states.rules.managers import managed, manager_of
from states.rules.reach import not_root, unseen, wrong_node
from states.rules.repair import NOTE, repair, unnoted
from states.table import On, Row, towards
from states.vocabulary import By, Layer, Resource, Role

ALONE = tuple(row for row in resources.TABLE if row.on is On.EACH)
TOGETHER = tuple(row for row in resources.TABLE if row.on is not On.EACH)
"""Rows a node takes by itself, and those of the pair."""


def decide(goal: Goal, facts: ClusterFacts, ledger: Ledger) -> Decision:
    """What to do now. Steps of several resources are merged; a refusal of one is reported when no other can move.

    The stack goes on beside the resources, but nothing of it is prepared on the way to a refusal.
    """
    run = Run(goal, facts, ledger)
    notes = guard_notes(run)
    if notes:
        return Steps(notes)
    answers = [with_settings(run, wanted, with_tie_breaker(run, wanted, _decide_copies(run, wanted)))
               for wanted in goal.resources if wanted.name not in goal.leave]
    decision = _with_stack(run, answers)
    decision = (None if any(map(_is_final, (*answers, decision))) else stop_leftovers(run)) or decision
    if isinstance(decision, Steps) and (refused := undoes(run, decision.steps)) is not None:
        return refused
    starts = isinstance(decision, Steps) and not goal.unasked and any(map(_starts_a_part, decision.steps))  # a take-over does not wait
    records = record_services(run) if starts or isinstance(decision, Reached) else ()
    if isinstance(decision, Reached) and not records and not goal.unasked:
        return Reached((*decision.warnings, *(f"{one.words}; {one.advice}" for one in dropped_resources(goal, facts))))
    return Steps(records) if records else decision


def _starts_a_part(step: Step) -> bool:
    return step.do is Do.START_LAYER and step.layer.partition(" ")[0] in KINDS


def _is_final(answer: Decision) -> bool:
    """A refusal that stays when the leftovers are gone. The old address is kept, for example, if the new one cannot be added."""
    return isinstance(answer, Refused) and answer.rule != "stop-from-top" and (answer.kind is Kind.RULE or answer.rule == "layer-failed")


def _with_stack(run: Run, answers: list[Decision]) -> Decision:
    """One decision from those about the resources and that about the stack."""
    goal, facts, ledger = run.goal, run.facts, run.ledger
    if goal.stack is not None:
        notes = tuple(step for answer in answers if isinstance(answer, Steps) for step in answer.steps if step.do is Do.NOTE_USE)
        if notes:
            return Steps(notes)
        refused = next((answer for answer in answers if isinstance(answer, Refused) and answer.kind is not Kind.FAILED), None)
        if refused is not None and not ledger.in_flight:
            return (in_place(run) if refused.kind is Kind.UNREACHABLE else None) or refused
        above = _stack(run)
        if isinstance(above, Refused) and above.kind is Kind.RULE and not ledger.in_flight:
            return above
        answers = [*answers, above]
    steps = tuple(step for answer in answers if isinstance(answer, Steps) for step in answer.steps)
    if steps:
        allowed = one_destructive_a_node(steps, facts, ledger)
        return allowed if allowed.steps else others_end(steps, facts, ledger)
    stops = [answer for answer in answers if isinstance(answer, Waiting) and answer.event == "stack_stops"]
    noes = sorted((answer for answer in answers if isinstance(answer, Refused)), key=lambda one: one.rule == "layer-needs-lower")
    if noes and stops and not ledger.in_flight:  # what the resources wait for is what is refused
        return noes[0]
    look = next((answer for answer in answers if isinstance(answer, Look)), None)
    waits = [answer for answer in answers if isinstance(answer, Waiting)]
    if look is not None:
        return look
    if waits:
        return evolve(waits[0], beside=tuple(one for one in waits[1:] if one.event == waits[0].event))
    if noes:
        return noes[0]
    warnings = tuple(text for answer in answers if isinstance(answer, Reached) for text in answer.warnings)
    return Reached(warnings)


def _stack(run: Run) -> Decision:
    """The stack's own steps. While a split brain's victim stands still, nothing else of it moves."""
    victims = standing_still(run)
    if not victims:
        return decide_stack(run)
    answers = [decide_stack(run.for_victim(victim)) for victim, stops in sorted(victims.items()) if stops]
    steps = tuple(step for answer in answers if isinstance(answer, Steps) for step in answer.steps)
    return Steps(steps) if steps else next((answer for answer in answers if not isinstance(answer, Reached)), Reached())


def _decide_copies(run: Run, wanted: Wanted) -> Decision:
    unrecorded = records_of(run, wanted) if run.goal.unasked else None  # for a command the engine asks, before it ends
    if unrecorded is not None:
        return unrecorded
    return decide_links(run, wanted, _decide_resource) if wanted.links else _decide_resource(run, wanted)


def _decide_resource(run: Run, wanted: Wanted) -> Decision:
    goal, facts, ledger = run.goal, run.facts, run.ledger
    unfit = (managed(goal, facts, wanted) or take_over(run, wanted) or unseen(goal, facts, wanted) or not_root(goal, facts, wanted)
             or wrong_node(facts, wanted) or undescribed(goal, facts, wanted))
    if unfit is not None:
        return unfit
    manager = manager_of(facts, wanted.name)
    if manager is not None:
        wanted = evolve(wanted, primaries=0)  # its split brain is ended; its roles are the manager's
    running = [(name, claim) for name in wanted.nodes for claim in facts.node(name).claims
               if claim.running and claim.resource == wanted.name and not ledger.in_flight]
    if running:
        name, claim = running[0]
        return Waiting("claim_ends", f"{claim.step} is still running on {name}", CLAIM_DEADLINE, wanted.name, (name,))
    stopping = stops_above(run, wanted) or copy_growth(run, wanted)
    if stopping is not None:
        return stopping
    ours = manager is None or manager.fact.paused
    moves = layer_steps(run, wanted, goal.acting(wanted.nodes, facts), wanted.layers) if goal.direction is Direction.UP and ours else ()
    for step in moves:
        failed = _failed(facts, ledger, step)
        if failed is not None:
            return failed
        violation = judge(facts, step, wanted, goal, rules_of_layer(facts, step))
        if violation is not None:
            return violation.refuses(step)
    recovering = decide_recovery(run, wanted, _unsent(moves, ledger))
    if recovering is not None:
        return recovering
    if goal.gone(facts) & set(wanted.nodes) or (goal.only and goal.direction is Direction.DOWN):
        return decide_each(run, wanted, lambda part, one: decide_alone(part, one, moves))
    unread = tuple(name for name in wanted.nodes if facts.node(name).generation is Generation.UNKNOWN)
    blind = unread and goal.direction is Direction.UP  # going down, a kernel whose version cannot be read has nothing loaded
    answer = (version_unread(goal, wanted, unread, moves) if blind
              else decide_each(run, wanted, lambda part, one: _decide_pair(part, one, moves)))
    if isinstance(answer, Refused) and answer.kind is Kind.RULE and not ledger.in_flight and not mended(answer, moves, facts, wanted):
        return _written_down(run, wanted, answer)  # nothing is prepared on the way to a refusal
    if moves:
        steps = (*_unsent(moves, ledger), *(answer.steps if isinstance(answer, Steps) else ()))
        return Steps(steps) if steps else Waiting("answers", "steps are being carried out", None, wanted.name)  # nothing is final yet
    return answer


def _written_down(run: Run, wanted: Wanted, answer: Refused) -> Decision:
    """The refusal; but that something uses a disk is written down on the node first, for afterwards nothing tells."""
    def note(part: Run, one: Wanted) -> Decision:
        used = [(side, NOTE) for side in part.facts.sides(wanted.name, wanted.nodes) if unnoted(side)]
        return _send(part, one, used) if used else Reached()

    noted = decide_each(run, wanted, note) if answer.rule == "no-lvm-under-drbd" else answer
    return answer if isinstance(noted, Reached) else noted


def _unsent(steps: tuple[Step, ...], ledger: Ledger) -> tuple[Step, ...]:
    return tuple(step for step in steps if step.key not in ledger.in_flight)


# -- the pair ----------------------------------------------------------------------------------------------------------

def _decide_pair(run: Run, wanted: Wanted, moves: tuple[Step, ...]) -> Decision:
    goal, ledger = run.goal, run.ledger
    pair = Pair.of(run.facts, wanted, ledger)
    if goal.direction is Direction.UP and wanted.to and pair.shares_a_disk:
        return _move_on_one_disk(run, pair)
    state, target = classify(pair), goal_state(goal, wanted)
    if _is_reached(goal, pair, state, target):
        if ledger.in_flight:
            return Waiting("answers", "steps are being carried out", None, wanted.name)
        return _reached(goal, run.facts, pair)
    if goal.direction is Direction.UP:
        target = _aim(pair, target)
        missing = next((side for side in pair.sides if no_device(side)), None)
        if missing is not None:
            return Refused("unknown-is-not-down", f"up {wanted.name}", f"its disk on {missing.node} cannot be used: {missing.signature}",
                           "write a disk that exists there as `disk` or `disks` in cluster.toml", Kind.FAILED)
    alone = _alone(pair, target, goal.direction)
    if alone:
        return _send(run, wanted, alone)
    row = towards(resources.TABLE, state, target, goal.direction, pair, TOGETHER)
    if row is None or row.source is Resource.UNKNOWN:
        return _no_way(run, pair, state)
    if row.by is By.AWAITED:
        return _wait(run, pair, row)
    again = _sent_and_refused(run, pair, row)
    return again or _send(run, wanted, sides_of(pair, row, ledger))


def _move_on_one_disk(run: Run, pair: Pair) -> Decision:
    """Only the role moves: the disk that is lost waits for people, and clients do not wait for it."""
    row = towards(resources.TABLE, Resource.DOWN, Resource.DOWN, Direction.UP, pair, TOGETHER)
    if row is not None:
        return _send(run, pair.wanted, sides_of(pair, row, run.ledger))
    if run.ledger.in_flight:
        return Waiting("answers", "steps are being carried out", None, pair.wanted.name)
    return Reached(warnings(pair))


def _aim(pair: Pair, target: Resource) -> Resource:
    """`up` takes no role away: where more sides are Primary than is wanted, the way leads there."""
    return resources.HEALTHY[max(resources.HEALTHY.index(target), len(pair.primaries))]


def _is_reached(goal: Goal, pair: Pair, state: Resource, target: Resource) -> bool:
    if goal.direction is Direction.DOWN:
        return not any(side.configured or side.configured is None for side in pair.sides)
    return not handed_over(pair) and state in resources.HEALTHY[resources.HEALTHY.index(target):]  # `up` takes no role away


def _reached(goal: Goal, facts: ClusterFacts, pair: Pair) -> Decision:
    """Being there has to be seen: identifiers of both sides, and every layer."""
    wanted = pair.wanted
    if goal.direction is Direction.DOWN:
        return Reached()
    violation = standing(facts, wanted, goal)
    if violation is not None:
        return Refused(violation.rule, f"up {wanted.name}", violation.evidence, violation.advice)
    unread = tuple(side.node for side in pair.sides if side.identifiers is None)
    stale = tuple(name for name in unread if not facts.node(name).fresh)
    if stale:
        return Look(stale, "it has to be verified that both sides hold the same data")
    if unread:
        return Refused("fresh-facts", f"up {wanted.name}", f"the generation identifiers of {unread[0]} cannot be read",
                       f"to see why, on {unread[0]}: drbdadm get-gi {wanted.name}", Kind.FAILED)
    unseen = tuple(name for name in wanted.nodes if any(facts.node(name).layer(x).state is Layer.UNKNOWN for x in wanted.layers))
    if unseen:
        fact = next(facts.node(unseen[0]).layer(x) for x in wanted.layers if facts.node(unseen[0]).layer(x).state is Layer.UNKNOWN)
        return Refused("fresh-facts", f"up {wanted.name}", f"the state of {fact.name} on {unseen[0]} cannot be read: {fact.detail}",
                       repair_node(unseen[0]), Kind.FAILED)
    return Reached(warnings(pair))


def _alone(pair: Pair, target: Resource, way: Direction) -> list[tuple[Side, Row]]:
    """Rows that a node takes by itself, by its own side's state."""
    found: list[tuple[Side, Row]] = []
    if any(side.suspended and not (way is Direction.UP and lacks_quorum(side)) for side in pair.sides):
        return found
    if way is Direction.UP:
        mends = [(side, row) for side in pair.sides if (row := repair(pair, side)) is not None]
        if mends:
            return mends
    for side in pair.sides:
        if target is Resource.DOWN and not side.configured:
            continue
        row = towards(resources.TABLE, _side_view(side, target), target, way, pair, ALONE)
        if row is not None and row.step is not None and not (row.step is Do.ATTACH and _after_its_peer(pair, side)):
            found.append((side, row))
    return found


def _after_its_peer(pair: Pair, side: Side) -> bool:
    """The peer's step comes first: its data, or, where attaching is meeting (somebody typed `connect`), its metadata."""
    peer = next(one for one in pair.sides if one is not side)
    return _behind_its_primary(pair, side) or (side.trying and side_state(peer) is Resource.UNCONFIGURED)


def _behind_its_primary(pair: Pair, side: Side) -> bool:
    """Connected to a Primary that has no disk either: that one's disk goes first, for what it wrote alone may be on no other."""
    peer = next(one for one in pair.sides if one is not side)
    return side.connected and side.role is not Role.PRIMARY and peer.role is Role.PRIMARY and not peer.attached


def _side_view(side: Side, target: Resource) -> Resource:
    """A configured side without a disk still has something to take down."""
    state = side_state(side)
    if target is Resource.DOWN and side.configured and state in (Resource.DOWN, Resource.UNCONFIGURED):
        return Resource.ATTACHED
    return state


def _send(run: Run, wanted: Wanted, rows: list[tuple[Side, Row]]) -> Decision:
    """Judge the rows' steps and hand out those that may go now."""
    facts, ledger = run.facts, run.ledger
    ready: list[Step] = []
    together = any(row.on is On.LACKING for _, row in rows)  # no side is armed before all can be
    for side, row in rows:
        if row.step is None:
            continue
        step = Step(row.step, side.node, wanted.name, because=row.because, event=row.event,
                    expect=str(side.identifiers) if side.identifiers else "", replaces=side.configured is True,
                    volume=wanted.volume if row.step in OF_A_VOLUME else None,
                    peer=wanted.peer_of(side.node) if row.step is Do.CONNECT else "")
        if any(key.endswith(f":{step.resource}:{step.node}") for key in ledger.in_flight):
            continue  # one after the other on a side: what is under way changes what this one stands on
        failed = _failed(facts, ledger, step)
        if failed is not None:
            return failed
        if step.do is Do.PROMOTE and wanted.primaries < 2 and side.connected and side.peer_role is Role.PRIMARY:
            return Look(wanted.nodes, "the nodes do not agree which of them is Primary")
        violation = judge(facts, step, wanted, run.goal, row.rules)
        if violation is not None:
            return _look_first(facts, wanted) or violation.refuses(step)
        if run.goal.direction is Direction.UP and _lacks_layer(facts, wanted, row, wanted.nodes if together else (side.node,)):
            continue
        ready.append(step)
    if ready:
        return Steps(tuple(ready))
    return Waiting("answers", "steps are being carried out", None, wanted.name) if ledger.in_flight else _layers_lack(facts, wanted, rows)


def _look_first(facts: ClusterFacts, wanted: Wanted) -> Look | None:
    """Nothing is refused on identifiers that an event has made unknown: they have to be read again."""
    stale = tuple(name for name in wanted.nodes if facts.node(name).side(wanted.name).identifiers is None and not facts.node(name).fresh)
    return Look(stale, "the generation identifiers have to be read") if stale else None


def _lacks_layer(facts: ClusterFacts, wanted: Wanted, row: Row, nodes: tuple[str, ...]) -> bool:
    names = [name for name in row.layers if name in wanted.layers]
    return any(facts.node(node).layer_for(name, wanted.name).state is not Layer.UP for node in nodes for name in names)


def _layers_lack(facts: ClusterFacts, wanted: Wanted, rows: list[tuple[Side, Row]]) -> Refused:
    """A layer that the steps need is not Up, and nothing of ours would start it."""
    names = [name for _, row in rows for name in row.layers if name in wanted.layers]
    lacking = [(node, facts.node(node).layer_for(name, wanted.name)) for node in wanted.nodes for name in names]
    node, fact = next((node, fact) for node, fact in lacking if fact.state is not Layer.UP)
    return Refused("layer-needs-lower", f"{rows[0][1].event} {wanted.name}", f"{fact.name} on {node} is {fact.state.value}: {fact.detail}",
                   repair_node(node), Kind.FAILED)


# -- waiting and being stuck -------------------------------------------------------------------------------------------

def _wait(run: Run, pair: Pair, row: Row) -> Decision:
    wanted = pair.wanted
    if run.ledger.in_flight:
        return Waiting("answers", "steps are being carried out", None, wanted.name)
    if row.source in (Resource.CONNECTING, Resource.DEGRADED) and not pair.met:  # they would connect by themselves
        probe = Step(Do.CONNECT, pair.sides[0].node, wanted.name, because=row.because, event=row.event)
        violation = judge(run.facts, probe, wanted, run.goal)
        if violation is not None:
            return violation.refuses(evolve(probe, node=" and ".join(wanted.nodes)))
        if blocked_by_owner(run.facts, wanted):
            soon = min(ONE_ATTEMPT_SECONDS, wanted.connect_deadline)
            return refuse_blocked(run, wanted) or Waiting(row.event, row.because, soon, wanted.name, wanted.nodes)
    deadline = wanted.connect_deadline if row.source in (Resource.CONNECTING, Resource.DEGRADED) else row.deadline
    return Waiting(row.event, row.because, deadline, wanted.name, wanted.nodes)


def _no_way(run: Run, pair: Pair, state: Resource) -> Decision:
    if run.ledger.in_flight:
        return Waiting("answers", "steps are being carried out", None, pair.wanted.name)
    stale = tuple(side.node for side in pair.sides if side.identifiers is None and not run.facts.node(side.node).fresh)
    if state is Resource.UNKNOWN and stale:
        return Look(stale, "the generation identifiers have to be read")
    return explain(run.goal, run.facts, pair, state)


def _sent_and_refused(run: Run, pair: Pair, row: Row) -> Refused | None:
    """We asked the sides to connect in this run, and DRBD said no since: saying it again changes nothing."""
    if row.step is not Do.CONNECT:
        return None
    for side in pair.sides:
        sent = run.ledger.began(Step(Do.CONNECT, side.node, pair.wanted.name, peer=pair.wanted.peer_of(side.node)).key)
        trouble = side.trouble
        if sent is not None and trouble is not None:
            values = "; ".join(f"{one.node} has {dict(one.running).get(trouble.setting, 'an unknown value')}" for one in pair.sides)
            shown = trouble.setting not in ("", "shared-secret") and any(one.running for one in pair.sides)
            setting = f" (setting {trouble.setting}: {values})" if shown else ""
            secret = " (the shared-secret differs)" if trouble.setting == "shared-secret" else ""
            seen = f"the kernel of {side.node} reports: {trouble.text}{setting}{secret}"
            same = "write the same value into DRBD's configuration on both nodes; then run the same command again"
            remedy = same if trouble.setting else in_short(pair, run.facts)[2]
            return Refused("connect-refused", f"connect {pair.wanted.name}", seen, remedy, Kind.FAILED)
    return None


def _failed(facts: ClusterFacts, ledger: Ledger, step: Step) -> Refused | None:
    """The step was sent in this run and failed, and what was seen since says that it is still needed."""
    seen = dict(ledger.failed).get(step.key)
    if seen is None:
        return None
    what = step.words
    return Refused("step-failed", what, seen, repair_there(facts.node(step.node)), Kind.FAILED)
