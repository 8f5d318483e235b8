"""decide(goal, facts, ledger): the next steps over the tables' rows, or why there are none. Pure, deterministic, total.

Order of questions: can every node be seen; may the layers below DRBD start; what can each side do alone; what can the
pair do. Whatever is found is judged by the invariants before it is handed out.
"""

from __future__ import annotations

from states.diagnosis import diagnose_without_evidence
from states.diagnosis.blocked_port import ONE_ATTEMPT_SECONDS, both_unmanaged_firewalls_block, refuse_if_firewalls_block
from states.diagnosis.stuck_refusals import (
    accepted_risk_warnings,
    refusal_for_stuck_state,
    wait_or_refuse_unknown_version,
)
from states.machines import backing_disk
from states.machines import resource as resources
from states.machines.quorum import is_primary_without_quorum
from states.machines.resource import (
    classify_pair,
    classify_single_side,
    must_move_primary_role,
    target_state_for_goal,
    worst_pair,
)
from states.machines.resource_pair import Pair, lacks_backing_device
from states.machines.split_brain_recovery import victims_to_keep_stopped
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
from states.model.resource_on_node import ResourceOnNode
from states.model.running_config import SERVICE_PART_KINDS
from states.model.state_enums import Direction, Layer, Resource, Role, TransitionTrigger
from states.model.state_table import OnNodes, Row, next_row_towards_goal
from states.model.step_kinds import Action
from states.planning.adjust_running_settings import (
    add_settings_adjustments,
    decide_resync_of_grown_area,
    record_missing_safeguard_steps,
)
from states.planning.decide_per_volume import decide_across_volumes
from states.planning.drbd_prerequisites import prerequisite_start_steps
from states.planning.drbd_upgrade import conversion_steps, decide_module_and_files, renewal_steps
from states.planning.drift_remarks import standing_remarks
from states.planning.existing_data import needs_metadata_by_hand, steps_to_keep_existing_data
from states.planning.growth import add_growth_steps
from states.planning.hand_over import decide_while_node_leaves
from states.planning.installation_steps import decide_installation
from states.planning.merge_decisions import ready_steps_of
from states.planning.node_record_steps import record_steps_for_resource
from states.planning.one_destructive_step import (
    CLAIM_DEADLINE_SECONDS,
    limit_destructive_steps_per_node,
    wait_for_running_steps,
)
from states.planning.service_failover import (
    fence_lost_service_node,
    restart_layers_without_peer,
    stop_layers_above_resource,
)
from states.planning.service_leftovers import (
    refuse_start_from_stale_config,
    service_record_steps,
    stop_unconfigured_parts,
)
from states.planning.sides_for_table_row import target_sides_for_row
from states.planning.split_brain_recovery import decide_recovery_step
from states.planning.stack_layers import decide_stack
from states.planning.start_without_peer import ask_if_peer_is_off, decide_without_peer
from states.planning.step_safety_gate import admit_steps, step_for_side
from states.planning.three_copies import decide_across_node_pairs
from states.planning.tie_breaker import add_tie_breaker_steps
from states.rules.backing_disk_repair import choose_disk_repair_row, is_disk_use_unrecorded
from states.rules.config_safety_rules import is_fixed_by_config_write, refuse_unsupported_definition
from states.rules.invariants import find_running_state_violation, find_step_violation
from states.rules.node_reachability import refuse_non_root_user, refuse_unreachable_node, refuse_wrong_machine
from states.rules.other_cluster_managers import find_resource_manager, refuse_foreign_managed_resource
from states.rules.rule_context_and_violation import advise_repair_on_node

SINGLE_SIDE_ROWS = tuple(row for row in resources.TABLE if row.on is OnNodes.EACH)
PAIR_ROWS = tuple(row for row in resources.TABLE if row.on is not OnNodes.EACH)
"""Rows a node takes by itself, and those of the pair."""


def decide(goal: Goal, facts: ClusterFacts, ledger: RunLedger) -> Decision:
    """What to do now. Steps of several resources are merged; a refusal of one is reported when no other can move.

    The stack goes on beside the resources, but nothing of it is prepared on the way to a refusal.
    """
    run = RunState(goal, facts, ledger)
    if any(key.action is Action.NOTE_USE for key in ledger.in_flight):
        return wait_for_answers()  # a refusal follows that record, and nothing is prepared on the way to a refusal
    if (upgrading := decide_module_and_files(run)) is not None:
        return upgrading
    notes = record_missing_safeguard_steps(run)
    if notes:
        return ReadySteps(notes)
    answers = [
        add_settings_adjustments(
            run, wanted, add_tie_breaker_steps(run, wanted, _decide_pair_or_three_copies(run, wanted))
        )
        for wanted in goal.resources
        if wanted.name not in goal.leave
    ]
    decision = _merge_with_stack_decision(run, answers)
    decision = (
        None if any(map(_is_permanent_refusal, (*answers, decision))) else stop_unconfigured_parts(run)
    ) or decision
    if (
        isinstance(decision, ReadySteps)
        and (refused := refuse_start_from_stale_config(run, decision.steps)) is not None
    ):
        return refused
    # a take-over does not wait
    starts = isinstance(decision, ReadySteps) and not goal.unasked and any(map(_starts_service_part, decision.steps))
    records = service_record_steps(run) if starts or isinstance(decision, GoalReached) else ()
    if isinstance(decision, GoalReached) and not records and not goal.unasked:
        return decide_installation(run) or GoalReached(
            (*decision.warnings, *(f"{one.words}; {one.advice}" for one in standing_remarks(goal, facts)))
        )
    return ReadySteps(records) if records else decision


def _starts_service_part(step: Step) -> bool:
    return step.do is Action.START_LAYER and step.layer.partition(" ")[0] in SERVICE_PART_KINDS


def _is_permanent_refusal(answer: Decision) -> bool:
    """A refusal that stays when the leftovers are gone. The old address is kept, for example, if the new one cannot be
    added."""
    return (
        isinstance(answer, Refused)
        and answer.rule != "stop-from-top"
        and (answer.kind is RefusalKind.RULE or answer.rule == "layer-failed")
    )


def _merge_with_stack_decision(run: RunState, answers: list[Decision]) -> Decision:
    """One decision from those about the resources and that about the stack."""
    goal, facts, ledger = run.goal, run.facts, run.ledger
    if goal.stack is not None:
        notes = tuple(step for step in ready_steps_of(answers) if step.do is Action.NOTE_USE)
        if notes:
            return ReadySteps(notes)
        refused = next(
            (answer for answer in answers if isinstance(answer, Refused) and answer.kind is not RefusalKind.FAILED),
            None,
        )
        if refused is not None and not ledger.in_flight:
            return (restart_layers_without_peer(run) if refused.kind is RefusalKind.UNREACHABLE else None) or refused
        above = _decide_stack_or_stop_victims(run)
        if isinstance(above, Refused) and above.kind is RefusalKind.RULE and not ledger.in_flight:
            return above
        answers = [*answers, above]
    steps = ready_steps_of(answers)
    if steps:
        allowed = limit_destructive_steps_per_node(steps, facts, ledger)
        return allowed if allowed.steps else wait_for_running_steps(steps, facts, ledger)
    stops = [answer for answer in answers if isinstance(answer, Waiting) and answer.event == "stack_stops"]
    noes = sorted(
        (answer for answer in answers if isinstance(answer, Refused)), key=lambda one: one.rule == "layer-needs-lower"
    )
    if noes and stops and not ledger.in_flight:  # what the resources wait for is what is refused
        return noes[0]
    look = next((answer for answer in answers if isinstance(answer, FreshFactsNeeded)), None)
    waits = [answer for answer in answers if isinstance(answer, Waiting)]
    if look is not None:
        return look
    if waits:
        return evolve(waits[0], beside=tuple(one for one in waits[1:] if one.event == waits[0].event))
    if noes:
        return noes[0]
    warnings = tuple(text for answer in answers if isinstance(answer, GoalReached) for text in answer.warnings)
    return GoalReached(warnings)


def _decide_stack_or_stop_victims(run: RunState) -> Decision:
    """The stack's own steps. While a split brain's victim stands still, nothing else of it moves."""
    victims = victims_to_keep_stopped(run)
    if not victims:
        return decide_stack(run)
    answers = [decide_stack(run.for_stopping_victim(victim)) for victim, stops in sorted(victims.items()) if stops]
    steps = ready_steps_of(answers)
    return (
        ReadySteps(steps)
        if steps
        else next((answer for answer in answers if not isinstance(answer, GoalReached)), GoalReached())
    )


def _decide_pair_or_three_copies(run: RunState, wanted: WantedResource) -> Decision:
    # for a command the engine asks, before it ends
    unrecorded = record_steps_for_resource(run, wanted) if run.goal.unasked else None
    if unrecorded is not None:
        return unrecorded
    answer = (
        decide_across_node_pairs(run, wanted, _decide_resource)
        if wanted.node_pair_links
        else _decide_resource(run, wanted)
    )
    return add_growth_steps(run, wanted, answer)


def _decide_resource(run: RunState, wanted: WantedResource) -> Decision:
    goal, facts, ledger = run.goal, run.facts, run.ledger
    unfit = (
        refuse_foreign_managed_resource(goal, facts, wanted)
        or decide_while_node_leaves(run, wanted)
        or ask_if_peer_is_off(run, wanted)
        or fence_lost_service_node(run, wanted)
        or refuse_unreachable_node(goal, facts, wanted)
        or refuse_non_root_user(goal, facts, wanted)
        or refuse_wrong_machine(facts, wanted)
        or refuse_unsupported_definition(goal, facts, wanted)
    )
    if unfit is not None:
        return unfit
    manager = find_resource_manager(facts, wanted.name)
    if manager is not None:
        wanted = evolve(wanted, primaries=0)  # its split brain is ended; its roles are the manager's
    running = [
        (name, claim)
        for name in wanted.nodes
        for claim in facts.node(name).claims
        if claim.running and claim.resource == wanted.name and not ledger.in_flight
    ]
    if running:
        name, claim = running[0]
        return Waiting(
            "claim_ends", f"{claim.step} is still running on {name}", CLAIM_DEADLINE_SECONDS, wanted.name, (name,)
        )
    stopping = stop_layers_above_resource(run, wanted) or decide_resync_of_grown_area(run, wanted)
    if stopping is not None:
        return stopping
    ours = manager is None or manager.fact.paused
    converting = conversion_steps(run, wanted)
    if converting and not goal.wants_drbd_9:  # the cause of whatever else is wrong there, such as an unreadable file
        return admit_steps(run, wanted, converting)
    moves = (
        prerequisite_start_steps(run, wanted, goal.participating_nodes(wanted.nodes, facts), wanted.layers)
        if goal.direction is Direction.UP and ours
        else ()
    )
    if moves and isinstance(admitted := admit_steps(run, wanted, moves), Refused):
        return admitted
    if upgrading := renewal_steps(run, wanted) or converting:
        unsent = _steps_not_in_flight(moves, ledger)
        return ReadySteps(unsent) if unsent else admit_steps(run, wanted, upgrading)
    recovering = decide_recovery_step(run, wanted, _steps_not_in_flight(moves, ledger))
    if recovering is not None:
        return recovering
    if goal.skipped_off_nodes(facts) & set(wanted.nodes) or (goal.only and goal.direction is Direction.DOWN):
        return decide_across_volumes(run, wanted, lambda part, one: decide_without_peer(part, one, moves))
    unread = tuple(name for name in wanted.nodes if facts.node(name).generation is DrbdGeneration.UNKNOWN)
    # going down, a kernel whose version cannot be read has nothing loaded
    blind = unread and goal.direction is Direction.UP
    answer = (
        wait_or_refuse_unknown_version(goal, wanted, unread, moves)
        if blind
        else decide_across_volumes(run, wanted, lambda part, one: _decide_pair(part, one, moves))
    )
    if (
        isinstance(answer, Refused)
        and answer.kind is RefusalKind.RULE
        and not ledger.in_flight
        and not is_fixed_by_config_write(answer, moves, facts, wanted)
    ):
        return _record_disk_use_then_refuse(run, wanted, answer)  # nothing is prepared on the way to a refusal
    if moves:
        steps = (*_steps_not_in_flight(moves, ledger), *(answer.steps if isinstance(answer, ReadySteps) else ()))
        # nothing is final yet
        return ReadySteps(steps) if steps else wait_for_answers(wanted.name)
    return answer


def _record_disk_use_then_refuse(run: RunState, wanted: WantedResource, answer: Refused) -> Decision:
    """The refusal; but that something uses a disk is written down on the node first, for afterwards nothing tells."""

    def record_disk_use(part: RunState, one: WantedResource) -> Decision:
        used = [
            (side, backing_disk.NOTE_USE)
            for side in part.facts.resource_sides(wanted.name, wanted.nodes)
            if is_disk_use_unrecorded(side)
        ]
        return _gate_steps_of_table_rows(part, one, used) if used else GoalReached()

    noted = decide_across_volumes(run, wanted, record_disk_use) if answer.rule == "no-lvm-under-drbd" else answer
    return answer if isinstance(noted, GoalReached) else noted


def _steps_not_in_flight(steps: tuple[Step, ...], ledger: RunLedger) -> tuple[Step, ...]:
    return tuple(step for step in steps if step.key not in ledger.in_flight)


# -- the pair ----------------------------------------------------------------------------------------------------------


def _decide_pair(run: RunState, wanted: WantedResource, moves: tuple[Step, ...]) -> Decision:
    goal, ledger = run.goal, run.ledger
    pair = worst_pair(run.facts, wanted, ledger)
    if goal.direction is Direction.UP and wanted.to and pair.has_one_diskless_side:
        return _move_primary_with_diskless_side(run, pair)
    state, target = classify_pair(pair), target_state_for_goal(goal, wanted)
    if _is_goal_state_reached(goal, pair, state, target):
        if ledger.in_flight:
            return wait_for_answers(wanted.name)
        return _confirm_goal_reached(goal, run.facts, pair)
    if goal.direction is Direction.UP:
        target = _target_keeping_primaries(pair, target)
        missing = next((side for side in pair.sides if lacks_backing_device(side)), None)
        if missing is not None:
            return Refused(
                "unknown-is-not-down",
                f"up {wanted.name}",
                f"its disk on {missing.node} cannot be used: {missing.volume.signature}",
                "write a disk that exists there as `disk` or `disks` in cluster.toml",
                RefusalKind.FAILED,
            )
        if preparing := steps_to_keep_existing_data(pair):
            # the owner needs the resource file for the `drbdadm create-md` that the refusal names
            first = any(step.layer == "config" for step in moves) and needs_metadata_by_hand(pair)
            return wait_for_answers(wanted.name) if first else admit_steps(run, wanted, preparing)
    alone = _single_side_transitions(pair, target, goal.direction)
    if alone:
        return _gate_steps_of_table_rows(run, wanted, alone)
    row = next_row_towards_goal(resources.TABLE, state, target, goal.direction, pair, PAIR_ROWS)
    if row is None or row.source is Resource.UNKNOWN:
        return _decide_when_no_row_applies(run, pair, state)
    if row.by is TransitionTrigger.AWAITED:
        return _wait_for_event_or_refuse(run, pair, row)
    again = _refuse_if_connect_was_rejected(run, pair, row)
    return again or _gate_steps_of_table_rows(run, wanted, target_sides_for_row(pair, row, ledger))


def _move_primary_with_diskless_side(run: RunState, pair: Pair) -> Decision:
    """Only the role moves: the disk that is lost waits for people, and clients do not wait for it."""
    row = next_row_towards_goal(resources.TABLE, Resource.DOWN, Resource.DOWN, Direction.UP, pair, PAIR_ROWS)
    if row is not None:
        return _gate_steps_of_table_rows(run, pair.wanted, target_sides_for_row(pair, row, run.ledger))
    if run.ledger.in_flight:
        return wait_for_answers(pair.wanted.name)
    return GoalReached(accepted_risk_warnings(pair))


def _target_keeping_primaries(pair: Pair, target: Resource) -> Resource:
    """`up` takes no role away: where more sides are Primary than is wanted, the way leads there."""
    return resources.HEALTHY[max(resources.HEALTHY.index(target), len(pair.primary_sides))]


def _is_goal_state_reached(goal: Goal, pair: Pair, state: Resource, target: Resource) -> bool:
    if goal.direction is Direction.DOWN:
        return not any(side.configured or side.configured is None for side in pair.sides)
    # `up` takes no role away
    return not must_move_primary_role(pair) and state in resources.HEALTHY[resources.HEALTHY.index(target) :]


def _confirm_goal_reached(goal: Goal, facts: ClusterFacts, pair: Pair) -> Decision:
    """Being there has to be seen: identifiers of both sides, and every layer."""
    wanted = pair.wanted
    if goal.direction is Direction.DOWN:
        return GoalReached()
    violation = find_running_state_violation(facts, wanted, goal)
    if violation is not None:
        return Refused(violation.rule, f"up {wanted.name}", violation.evidence, violation.advice)
    unread = tuple(side.node for side in pair.sides if side.identifiers is None)
    stale = tuple(name for name in unread if not facts.node(name).fresh)
    if stale:
        return FreshFactsNeeded(stale, "it has to be verified that both sides hold the same data")
    if unread:
        return Refused(
            "fresh-facts",
            f"up {wanted.name}",
            f"the generation identifiers of {unread[0]} cannot be read",
            f"to see why, on {unread[0]}: drbdadm get-gi {wanted.name}",
            RefusalKind.FAILED,
        )
    unseen = tuple(
        name for name in wanted.nodes if any(facts.node(name).layer(x).state is Layer.UNKNOWN for x in wanted.layers)
    )
    if unseen:
        fact = next(
            facts.node(unseen[0]).layer(x)
            for x in wanted.layers
            if facts.node(unseen[0]).layer(x).state is Layer.UNKNOWN
        )
        return Refused(
            "fresh-facts",
            f"up {wanted.name}",
            f"the state of {fact.name} on {unseen[0]} cannot be read: {fact.detail}",
            advise_repair_on_node(unseen[0]),
            RefusalKind.FAILED,
        )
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
    """The peer's step comes first: its data, or, where attaching is meeting (somebody typed `connect`), its
    metadata."""
    peer = next(one for one in pair.sides if one is not side)
    return _is_peer_diskless_primary(pair, side) or (
        side.trying and classify_single_side(peer) is Resource.UNCONFIGURED
    )


def _is_peer_diskless_primary(pair: Pair, side: ResourceOnNode) -> bool:
    """Connected to a Primary that has no disk either: that one's disk goes first, for what it wrote alone may be on no
    other."""
    peer = next(one for one in pair.sides if one is not side)
    return side.connected and side.role is not Role.PRIMARY and peer.role is Role.PRIMARY and not peer.attached


def _side_state_for_target(side: ResourceOnNode, target: Resource) -> Resource:
    """A configured side without a disk still has something to take down."""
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
    """Nothing is refused on identifiers that an event has made unknown: they have to be read again."""
    stale = tuple(
        name
        for name in wanted.nodes
        if facts.node(name).side(wanted.name).identifiers is None and not facts.node(name).fresh
    )
    return FreshFactsNeeded(stale, "the generation identifiers have to be read") if stale else None


# -- waiting and being stuck -------------------------------------------------------------------------------------------


def _wait_for_event_or_refuse(run: RunState, pair: Pair, row: Row) -> Decision:
    wanted = pair.wanted
    if run.ledger.in_flight:
        return wait_for_answers(wanted.name)
    # they would connect by themselves
    if row.source in (Resource.CONNECTING, Resource.DEGRADED) and not pair.is_connected:
        probe = Step.from_row(resources.row_of_event("connect"), pair.sides[0].node, wanted.name)
        violation = find_step_violation(run.facts, probe, wanted, run.goal)
        if violation is not None:
            return violation.to_refusal(evolve(probe, node=" and ".join(wanted.nodes)))
        if both_unmanaged_firewalls_block(run.facts, wanted):
            soon = min(ONE_ATTEMPT_SECONDS, wanted.connect_deadline)
            return refuse_if_firewalls_block(run, wanted) or Waiting(
                row.event, row.because, soon, wanted.name, wanted.nodes
            )
    deadline = wanted.connect_deadline if row.source in (Resource.CONNECTING, Resource.DEGRADED) else row.deadline
    return Waiting(row.event, row.because, deadline, wanted.name, wanted.nodes)


def _decide_when_no_row_applies(run: RunState, pair: Pair, state: Resource) -> Decision:
    if run.ledger.in_flight:
        return wait_for_answers(pair.wanted.name)
    stale = tuple(side.node for side in pair.sides if side.identifiers is None and not run.facts.node(side.node).fresh)
    if state is Resource.UNKNOWN and stale:
        return FreshFactsNeeded(stale, "the generation identifiers have to be read")
    return refusal_for_stuck_state(run.goal, run.facts, pair, state)


def _refuse_if_connect_was_rejected(run: RunState, pair: Pair, row: Row) -> Refused | None:
    """We asked the sides to connect in this run, and DRBD said no since: saying it again changes nothing."""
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
