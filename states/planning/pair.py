"""The next steps of one resource on two nodes, by the table of `states.machines.resource`: what each side can do
alone, and then what the pair can do."""

from __future__ import annotations

from collections.abc import Callable, Iterable

from states.diagnosis import diagnose_without_evidence
from states.diagnosis.blocked_port import ONE_ATTEMPT_SECONDS, both_unmanaged_firewalls_block, refuse_if_firewalls_block
from states.diagnosis.cause_explanations import missing_disk_advice
from states.diagnosis.stuck_refusals import (
    accepted_risk_warnings,
    refusal_for_stuck_state,
    wait_or_refuse_unknown_version,
)
from states.machines import resource as resources
from states.machines.degraded import BESIDE_OUTDATED
from states.machines.resource import (
    classify_pair,
    classify_single_side,
    must_move_primary_role,
    standalone_sides,
    target_state_for_goal,
    worst_pair,
)
from states.machines.resource_pair import Pair, are_both_sides_new, lacks_backing_device, primary_safe_to_demote
from states.model.copy_age import has_outdated_peer_in_sight, is_resync_source, last_primary_nodes
from states.model.facts import ClusterFacts, DrbdGeneration
from states.model.fast_evolve import evolve
from states.model.goal import (
    Decision,
    FreshFactsNeeded,
    Goal,
    GoalReached,
    ReadySteps,
    RefusalKind,
    Refused,
    RunLedger,
    RunState,
    Step,
    Waiting,
    WantedResource,
    wait_for_answers,
)
from states.model.layer_names import plain_name
from states.model.quorum import has_quorum_without_peer, is_primary_without_quorum
from states.model.resource_on_node import ResourceOnNode
from states.model.state_enums import Direction, Layer, Resource, Role, TransitionTrigger
from states.model.state_table import OnNodes, Row, next_row_towards_goal
from states.model.step_kinds import Action, SampledArea, Samples
from states.planning.during_resync import must_promotion_await_resync, wait_for_late_disks
from states.planning.merge_decisions import decide_across_volumes
from states.planning.start_without_peer import decide_without_peer
from states.planning.step_safety_gate import admit_steps, step_for_side
from states.rules.backing_disk_repair import choose_disk_record_row, choose_disk_repair_row
from states.rules.config_safety_rules import is_fixed_by_config_write
from states.rules.doubted_disk import choose_doubt_row, why_doubted
from states.rules.invariants import find_running_state_violation, find_step_violation
from states.rules.rule_context_and_violation import advise_repair_on_node
from states.subjects.growth.plan import prepare_disks

# The steps that end the doubt about a disk's metadata. The reasons for it are in `states.rules.doubted_disk`.


def step_to_end_doubt(pair: Pair) -> Step | None:
    """Return the next step that ends the doubt about a disk. None if no disk is in doubt, or if only a person can end
    the doubt."""
    if (chosen := choose_doubt_row(pair)) is None:
        return None
    row, side, peer = chosen
    words = {"doubted": side.node, "why": why_doubted(pair, side)}
    if row.step is Action.TAKE_SAMPLES:
        kib = min((one.volume.size if one.attached else 0) or one.volume.backing_size or 0 for one in pair.sides)
        return step_for_side(row, peer, pair.wanted, words=words, args=SampledArea(kib * 31 // 32))
    args = Samples(peer.volume.samples) if row.step is Action.COMPARE_SAMPLES else None
    return step_for_side(row, side, pair.wanted, words=words, args=args)


SIDES: dict[OnNodes, Callable[[Pair], Iterable[ResourceOnNode | None]]] = {
    OnNodes.ONE: lambda pair: [_side_to_promote_first(pair)],
    OnNodes.LACKING: standalone_sides,
    OnNodes.PRIMARIES: lambda pair: pair.primary_sides,
    OnNodes.OTHER: lambda pair: [side for side in pair.sides if side.role is not Role.PRIMARY],
    OnNodes.OLDER: lambda pair: [primary_safe_to_demote(pair)],
    OnNodes.SOURCE: lambda pair: filter(is_resync_source, pair.sides),
    OnNodes.MAJORITY: lambda pair: [next(filter(has_quorum_without_peer, pair.sides), None)],
}


def target_sides_for_row(pair: Pair, row: Row) -> list[tuple[ResourceOnNode, Row]]:
    """Each side that gets the row's step, with the row."""
    return [(side, row) for side in SIDES[row.on](pair) if side is not None]


def _side_to_promote_first(pair: Pair) -> ResourceOnNode:
    """The node that forces or promotes first: the one with the data of a new pair, else what was chosen before, else
    the last Primary, else the first in the configuration."""
    named = pair.wanted.data_on if pair.wanted.volume is None and are_both_sides_new(pair) else ""
    last = () if pair.wanted.to or pair.wanted.prefers_first else last_primary_nodes(pair.sides)
    name = named or dict(pair.ledger.chosen).get(pair.wanted.name, (*last, pair.wanted.nodes[0])[0])
    return next((side for side in pair.sides if side.node == name), pair.sides[0])


SINGLE_SIDE_ROWS = tuple(row for row in resources.TABLE if row.on is OnNodes.EACH)
PAIR_ROWS = tuple(row for row in resources.TABLE if row.on is not OnNodes.EACH)
"""Rows a node takes by itself, and those of the pair."""
ROWS_THAT_AWAIT_RESYNC = tuple(row for row in PAIR_ROWS if row.on is not OnNodes.SOURCE)


def decide_sides(run: RunState, wanted: WantedResource, moves: tuple[Step, ...]) -> Decision:
    """Decide the next steps for the two sides of a resource. `moves`: the steps that start DRBD's own layers. They are
    sent beside those of the sides."""
    goal, facts, ledger = run.goal, run.facts, run.ledger
    if not moves and (late := wait_for_late_disks(run, wanted)) is not None:
        return late
    if goal.skipped_off_nodes(facts) & set(wanted.nodes) or (goal.only and goal.direction is Direction.DOWN):
        return decide_across_volumes(run, wanted, lambda part, one: decide_without_peer(part, one, moves))
    unread = tuple(name for name in wanted.nodes if facts.node(name).generation is DrbdGeneration.UNKNOWN)
    # going down, a kernel whose version cannot be read has nothing loaded
    blind = unread and goal.direction is Direction.UP
    answer = (
        wait_or_refuse_unknown_version(goal, wanted, unread, moves)
        if blind
        else decide_across_volumes(run, wanted, lambda part, one: _decide_pair(part, one, moves, run.facts))
    )
    if (
        isinstance(answer, Refused)
        and answer.kind is RefusalKind.RULE
        and not ledger.in_flight
        and not is_fixed_by_config_write(answer, moves, facts, wanted)
    ):
        return _record_disk_use_then_refuse(run, wanted, answer)  # nothing is prepared on the way to a refusal
    if moves:
        steps = (*steps_not_in_flight(moves, ledger), *(answer.steps if isinstance(answer, ReadySteps) else ()))
        # nothing is final yet
        return ReadySteps(steps) if steps else wait_for_answers(wanted.name)
    return answer


def _record_disk_use_then_refuse(run: RunState, wanted: WantedResource, answer: Refused) -> Decision:
    """Return the refusal, but first have the node record that something uses its disk, because nothing shows that
    afterwards."""

    def record_disk_use(part: RunState, one: WantedResource) -> Decision:
        used = [
            (side, row)
            for side in part.facts.resource_sides(wanted.name, wanted.nodes)
            if (row := choose_disk_record_row(side))
        ]
        return _gate_steps_of_table_rows(part, one, used) if used else GoalReached()

    noted = decide_across_volumes(run, wanted, record_disk_use) if answer.rule == "no-lvm-under-drbd" else answer
    return answer if isinstance(noted, GoalReached) else noted


def steps_not_in_flight(steps: tuple[Step, ...], ledger: RunLedger) -> tuple[Step, ...]:
    """Return the steps that are not under way."""
    return tuple(step for step in steps if step.key not in ledger.in_flight)


# -- the pair ----------------------------------------------------------------------------------------------------------


def _decide_pair(run: RunState, wanted: WantedResource, moves: tuple[Step, ...], whole: ClusterFacts) -> Decision:
    """Decide the next steps of the pair for one volume. `run` has the facts of one volume, and `whole` those of all."""
    goal, ledger = run.goal, run.ledger
    pair = worst_pair(run.facts, wanted, ledger)
    busy = wait_for_answers(wanted.name) if ledger.in_flight else None  # nothing is final while steps are under way
    if goal.direction is Direction.UP and wanted.to and pair.has_one_diskless_side:
        return _move_primary_with_diskless_side(run, pair) or busy or GoalReached(accepted_risk_warnings(pair))
    if goal.direction is Direction.UP and (doubt := step_to_end_doubt(pair)) is not None:
        return admit_steps(run, wanted, [doubt])
    state, target = classify_pair(pair), target_state_for_goal(goal, wanted)
    if _is_goal_state_reached(goal, pair, state, target):
        return busy or _confirm_goal_reached(goal, run.facts, pair)
    if goal.direction is Direction.UP:
        target = _target_keeping_primaries(pair, target)
        missing = next((side for side in pair.sides if lacks_backing_device(side)), None)
        if missing is not None:
            return Refused(
                "unknown-is-not-down",
                f"up {wanted.name}",
                f"its disk on {missing.node} cannot be used: {missing.volume.signature}",
                missing_disk_advice(missing),
                RefusalKind.FAILED,
            )
        if (preparing := prepare_disks(run, pair, moves)) is not None:
            return preparing
    alone = _single_side_transitions(pair, target, goal.direction)
    if alone:
        return _gate_steps_of_table_rows(run, wanted, alone)
    awaits = state in resources.RESYNC_STATES and must_promotion_await_resync(evolve(run, facts=whole), wanted)
    rows = ROWS_THAT_AWAIT_RESYNC if awaits else PAIR_ROWS
    row = next_row_towards_goal(resources.TABLE, state, target, goal.direction, pair, rows)
    if row is None or row.source is Resource.UNKNOWN:
        return busy or _decide_when_no_row_applies(run, pair, state)
    if row.by is TransitionTrigger.AWAITED:
        return busy or _wait_for_event_or_refuse(run, pair, row)
    again = _refuse_if_connect_was_rejected(run, pair, row)
    return again or _gate_steps_of_table_rows(run, wanted, target_sides_for_row(pair, row))


def _move_primary_with_diskless_side(run: RunState, pair: Pair) -> Decision | None:
    """Move only the Primary role. The lost disk needs a person, and clients must not wait for that."""
    row = next_row_towards_goal(resources.TABLE, Resource.DOWN, Resource.DOWN, Direction.UP, pair, PAIR_ROWS)
    return None if row is None else _gate_steps_of_table_rows(run, pair.wanted, target_sides_for_row(pair, row))


def _target_keeping_primaries(pair: Pair, target: Resource) -> Resource:
    """Return the target state, raised to the number of sides that are Primary already, because `up` takes no role
    away."""
    return resources.HEALTHY[max(resources.HEALTHY.index(target), len(pair.primary_sides))]


def _is_goal_state_reached(goal: Goal, pair: Pair, state: Resource, target: Resource) -> bool:
    if goal.direction is Direction.DOWN:
        return not any(side.configured or side.configured is None for side in pair.sides)
    # `up` takes no role away
    return not must_move_primary_role(pair) and state in resources.HEALTHY[resources.HEALTHY.index(target) :]


def _confirm_goal_reached(goal: Goal, facts: ClusterFacts, pair: Pair) -> Decision:
    """Confirm that the goal is reached. On the way up, the identifiers of both sides and every layer have to be
    seen."""
    wanted = pair.wanted
    if goal.direction is Direction.DOWN:
        return GoalReached()
    violation = find_running_state_violation(facts, wanted, goal)
    if violation is not None:
        return Refused(violation.rule, f"up {wanted.name}", violation.evidence, violation.advice)
    unread = tuple(side.node for side in pair.sides if side.identifiers is None)
    stale = tuple(name for name in unread if not facts.node(name).fresh)
    if stale:
        return FreshFactsNeeded(stale, "it has to be verified that both nodes hold the same data")
    if unread:
        return Refused(
            "fresh-facts",
            f"up {wanted.name}",
            f"the generation identifiers of {unread[0]} cannot be read",
            f"to see why, on {unread[0]}: drbdadm get-gi {wanted.name}",
            RefusalKind.FAILED,
        )
    for name, fact in ((name, facts.node(name).layer(layer)) for name in wanted.nodes for layer in wanted.layers):
        if fact.state is Layer.UNKNOWN:
            seen = f"the state of {plain_name(fact.name, name)} cannot be read: {fact.detail}"
            return Refused("fresh-facts", f"up {wanted.name}", seen, advise_repair_on_node(name), RefusalKind.FAILED)
    return GoalReached(accepted_risk_warnings(pair))


def _single_side_transitions(pair: Pair, target: Resource, way: Direction) -> list[tuple[ResourceOnNode, Row]]:
    """Rows that a node takes by itself, by its own side's state."""
    found: list[tuple[ResourceOnNode, Row]] = []
    if any(side.suspended and not (way is Direction.UP and is_primary_without_quorum(side)) for side in pair.sides):
        return found
    if way is Direction.UP:
        mends = [(side, row) for side in pair.sides if (row := choose_disk_repair_row(pair, side)) is not None]
        if mends:
            return mends
    for side in pair.sides:
        if target is Resource.DOWN and not side.configured:
            continue
        row = next_row_towards_goal(
            resources.TABLE, _side_state_for_target(side, target), target, way, pair, SINGLE_SIDE_ROWS
        )
        if (
            row is not None
            and row.step is not None
            and not (row.step is Action.ATTACH and _must_attach_after_peer(pair, side))
        ):
            found.append((side, row))
    return found


def _must_attach_after_peer(pair: Pair, side: ResourceOnNode) -> bool:
    """Whether this side has to wait with attaching its disk. A Primary without a disk attaches first. If this side is
    connecting already (somebody typed `connect`), the peer gets its metadata first."""
    peer = next(one for one in pair.sides if one is not side)
    # what a Primary without a disk wrote alone may be on no other disk than its own
    diskless_primary = (
        side.connected and side.role is not Role.PRIMARY and peer.role is Role.PRIMARY and not peer.attached
    )
    return diskless_primary or (side.trying and classify_single_side(peer) is Resource.UNCONFIGURED)


def _side_state_for_target(side: ResourceOnNode, target: Resource) -> Resource:
    """Return the state from which a side moves towards the target. A configured side without a disk still has something
    to take down."""
    state = classify_single_side(side)
    if target is Resource.DOWN and side.configured and state in (Resource.DOWN, Resource.UNCONFIGURED):
        return Resource.ATTACHED
    return state


def _gate_steps_of_table_rows(
    run: RunState, wanted: WantedResource, rows: list[tuple[ResourceOnNode, Row]]
) -> Decision:
    """Take the rows through the gate. Facts that may only be old are read again, instead of refusing or promoting."""
    answer = admit_steps(run, wanted, [step_for_side(row, side, wanted) for side, row in rows])
    by_rule = isinstance(answer, Refused) and answer.kind is RefusalKind.RULE
    if (by_rule or isinstance(answer, ReadySteps)) and any(_would_promote_beside_primary(wanted, *one) for one in rows):
        return FreshFactsNeeded(wanted.nodes, "the nodes do not agree which of them is Primary")
    return (_reread_if_identifiers_stale(run.facts, wanted) if by_rule else None) or answer


def _would_promote_beside_primary(wanted: WantedResource, side: ResourceOnNode, row: Row) -> bool:
    return row.step is Action.PROMOTE and wanted.primaries < 2 and side.connected and side.peer_role is Role.PRIMARY


def _reread_if_identifiers_stale(facts: ClusterFacts, wanted: WantedResource) -> FreshFactsNeeded | None:
    """Ask for a new look at the nodes whose identifiers an event has made unknown. Nothing is refused before they are
    read again."""
    stale = tuple(
        name
        for name in wanted.nodes
        if facts.node(name).side(wanted.name).identifiers is None and not facts.node(name).fresh
    )
    return FreshFactsNeeded(stale, "it has to be known which copy is newer") if stale else None


# -- waiting and being stuck -------------------------------------------------------------------------------------------


def _wait_for_event_or_refuse(run: RunState, pair: Pair, row: Row) -> Decision:
    wanted = pair.wanted
    # they would connect by themselves
    if row.source in (Resource.CONNECTING, Resource.DEGRADED) and not pair.is_connected:
        probe = Step.from_row(resources.row_of_event("connect"), pair.sides[0].node, wanted.name)
        violation = find_step_violation(run.facts, probe, wanted, run.goal)
        if violation is not None:
            return violation.to_refusal(evolve(probe, node=" and ".join(wanted.nodes)))
        if row.source is BESIDE_OUTDATED.source and (serving := _serve_beside_outdated_peer(run, pair)):
            return serving
        if both_unmanaged_firewalls_block(run.facts, wanted):
            soon = min(ONE_ATTEMPT_SECONDS, wanted.connect_deadline)
            return refuse_if_firewalls_block(run, wanted) or Waiting(
                row.event, row.because, soon, wanted.name, wanted.nodes
            )
    deadline = wanted.connect_deadline if row.source in (Resource.CONNECTING, Resource.DEGRADED) else row.deadline
    return Waiting(row.event, row.because, deadline, wanted.name, wanted.nodes)


def _serve_beside_outdated_peer(run: RunState, pair: Pair) -> ReadySteps | None:
    """Promote the newer side once both have tried to connect in vain, so that clients need not wait for a cable."""
    wanted, facts = pair.wanted, run.facts
    sides = facts.resource_sides(wanted.name, wanted.nodes)
    newer = next((side for side in sides if has_outdated_peer_in_sight(facts, wanted, side.node)), None)
    if newer is None or pair.primary_sides or run.goal.direction is Direction.DOWN or wanted.to not in ("", newer.node):
        return None
    is_still_trying = wanted.name in run.ledger.planned_connects or any(
        (key.action, key.resource) == (Action.CONNECT, wanted.name)
        and facts.node(key.node).uptime - sent < ONE_ATTEMPT_SECONDS
        for key, sent in run.ledger.sent
    )
    if is_still_trying:
        return None
    answer = admit_steps(run, wanted, [step_for_side(BESIDE_OUTDATED, newer, wanted)])
    return answer if isinstance(answer, ReadySteps) else None


def _decide_when_no_row_applies(run: RunState, pair: Pair, state: Resource) -> Decision:
    look = _reread_if_identifiers_stale(run.facts, pair.wanted) if state is Resource.UNKNOWN else None
    return look or refusal_for_stuck_state(run.goal, run.facts, pair, state)


def _refuse_if_connect_was_rejected(run: RunState, pair: Pair, row: Row) -> Refused | None:
    """Refuse to connect again if DRBD has rejected a connection that this run asked for. A second attempt would change
    nothing."""
    if row.step is not Action.CONNECT:
        return None
    for side in pair.sides:
        sent = run.ledger.uptime_when_sent(
            Step(Action.CONNECT, side.node, pair.wanted.name, peer=pair.wanted.peer_of(side.node)).key
        )
        trouble = side.peer_device.trouble
        if sent is not None and trouble is not None:
            values = "; ".join(
                f"{one.node} has {dict(one.running).get(trouble.setting, 'an unknown value')}" for one in pair.sides
            )
            shown = trouble.setting not in ("", "shared-secret") and any(one.running for one in pair.sides)
            setting = f" (setting {trouble.setting}: {values})" if shown else ""
            secret = " (the shared-secret differs)" if trouble.setting == "shared-secret" else ""
            seen = f"the kernel of {side.node} reports: {trouble.text}{setting}{secret}"
            same = "write the same value into DRBD's configuration on both nodes; then run the same command again"
            remedy = same if trouble.setting else diagnose_without_evidence(pair, run.facts)[2]
            return Refused("connect-refused", f"connect {pair.wanted.name}", seen, remedy, RefusalKind.FAILED)
    return None
