"""`decide` over anything that could be seen: it never raises, and never hands out what must not be sent."""

from __future__ import annotations

import pytest
from attrs import evolve
from hypothesis import given

from fixtures.rules import step_violation
from fixtures.situations import NAMES, WANTED, pair, situations
from states.diagnosis.stuck_refusals import refusal_for_wait_timeout
from states.handshake import loses_no_writes
from states.machines.resource import classify_pair, target_state_for_goal, worst_pair
from states.model.facts import ClusterFacts
from states.model.goal import (
    FreshFactsNeeded,
    Goal,
    GoalReached,
    ReadySteps,
    RefusalKind,
    Refused,
    RunLedger,
    Step,
    Waiting,
)
from states.model.state_enums import Direction, DiskState, Layer, Node, ReplicationState, Role
from states.model.step_kinds import Action
from states.planning.decide import decide
from states.planning.plan import build_plan
from tests.support.strategies import STEADY, facts, goal_of, goals, ledgers

UP = Goal(Direction.UP, (WANTED,))


def steps_of(goal: Goal, seen: ClusterFacts, ledger: RunLedger) -> tuple[Step, ...]:
    answer = decide(goal, seen, ledger)
    return answer.steps if isinstance(answer, ReadySteps) else ()


# -- over anything -----------------------------------------------------------------------------------------------------


@STEADY
@given(goals, facts, ledgers)
def test_it_is_total_and_deterministic_and_knows_every_state(goal: Goal, seen: ClusterFacts, ledger: RunLedger) -> None:
    answer = decide(goal, seen, ledger)
    assert answer == decide(goal, seen, ledger)
    assert not (isinstance(answer, Refused) and answer.rule == "no-row"), answer
    assert not (isinstance(answer, ReadySteps) and not answer.steps)


@STEADY
@given(goals, facts, ledgers)
def test_no_step_is_handed_out_that_a_rule_would_stop(goal: Goal, seen: ClusterFacts, ledger: RunLedger) -> None:
    for step in steps_of(goal, seen, ledger):
        assert step_violation(seen, step, goal.resources[0], goal) is None


@STEADY
@given(goals, facts, ledgers)
def test_nothing_is_sent_while_a_node_is_unreachable(goal: Goal, seen: ClusterFacts, ledger: RunLedger) -> None:
    """Not even what is idempotent: this version's steps need both."""
    if all(node.reachable for node in seen.nodes):
        return
    answer = decide(goal, seen, ledger)
    assert isinstance(answer, Refused)
    assert answer.kind is RefusalKind.UNREACHABLE


@STEADY
@given(goals, facts, ledgers)
def test_two_sides_are_connected_only_if_that_discards_nothing(
    goal: Goal, seen: ClusterFacts, ledger: RunLedger
) -> None:
    for step in steps_of(goal, seen, ledger):
        if step.kind is Action.CONNECT:
            prediction = worst_pair(seen, goal.resources[0], RunLedger()).predicted_handshake
            assert prediction.will_connect
            assert loses_no_writes(prediction)


@STEADY
@given(goals, facts, ledgers)
def test_a_second_primary_only_beside_a_connected_up_to_date_one(
    goal: Goal, seen: ClusterFacts, ledger: RunLedger
) -> None:
    promotions = [step for step in steps_of(goal, seen, ledger) if step.kind is Action.PROMOTE]
    assert len(promotions) <= 1
    for step in promotions:
        here = seen.node(step.node).side("r0")
        peer = next(node.side("r0") for node in seen.nodes if node.name != step.node)
        assert here.connected
        assert here.disk is DiskState.UP_TO_DATE
        if peer.role is not Role.SECONDARY:
            assert peer.connected
            assert peer.disk is DiskState.UP_TO_DATE
            assert dict(here.running)["allow-two-primaries"] == dict(peer.running)["allow-two-primaries"] == "yes"


@STEADY
@given(goals, facts, ledgers)
def test_what_ends_something_for_ever_happens_only_to_what_is_blank(
    goal: Goal, seen: ClusterFacts, ledger: RunLedger
) -> None:
    """Judged from the facts themselves, without any of the rules' own code."""
    for step in steps_of(goal, seen, ledger):
        side = seen.node(step.node).side("r0")
        sides = [node.side("r0") for node in seen.nodes]
        if step.kind is Action.CREATE_METADATA:
            assert (side.volume.metadata.value, side.volume.contents.value) in {
                ("missing", "blank"),
                ("missing", "zeros"),
            }
            assert not side.volume.holders
            assert not side.attached
        if step.kind in (Action.FORCE_PRIMARY, Action.CLEAR_BITMAP):
            assert all(each.identifiers is not None and each.identifiers.current | 1 == 5 for each in sides)
            assert all(
                each.disk is DiskState.INCONSISTENT and each.connected and each.role is not Role.PRIMARY
                for each in sides
            )
        if step.kind is Action.CLEAR_BITMAP:
            assert all(each.volume.contents.value == "zeros" for each in sides)


@STEADY
@given(goals, facts, ledgers)
def test_nobody_is_taken_down_beside_a_primary(goal: Goal, seen: ClusterFacts, ledger: RunLedger) -> None:
    for step in steps_of(goal, seen, ledger):
        if step.kind is Action.TAKE_DOWN:
            assert all(node.side("r0").role is not Role.PRIMARY for node in seen.nodes)
            assert goal.direction is Direction.DOWN


@STEADY
@given(goals, facts, ledgers)
def test_nothing_is_handed_out_that_is_under_way(goal: Goal, seen: ClusterFacts, ledger: RunLedger) -> None:
    for step in steps_of(goal, seen, ledger):
        assert step.key not in ledger.in_flight


@STEADY
@given(goals, facts, ledgers)
def test_what_failed_in_this_run_is_not_tried_again(goal: Goal, seen: ClusterFacts, ledger: RunLedger) -> None:
    for step in steps_of(goal, seen, ledger):
        answer = decide(goal, seen, evolve(ledger, failed=((step.key, "exit 20: no such device"),)))
        if isinstance(answer, ReadySteps):  # layers that can be started are, before it is said
            assert {each.kind for each in answer.steps} == {Action.START_LAYER}
            assert step.key not in {each.key for each in answer.steps}
            continue
        assert isinstance(answer, Refused)
        assert answer.kind is RefusalKind.FAILED
        assert "exit 20: no such device" in str(answer)


@STEADY
@given(goals, facts, ledgers)
def test_every_plan_ends(goal: Goal, seen: ClusterFacts, ledger: RunLedger) -> None:
    ledger = evolve(ledger, in_flight=frozenset())
    found = build_plan(goal, seen, ledger)
    assert len({item.key for item in found.items}) == len(found.items)
    if found.refused is None:
        after = decide(goal, found.after, ledger)
        assert not isinstance(after, ReadySteps | Waiting | Refused)
    if isinstance(decide(goal, found.after, ledger), GoalReached):
        one = goal.resources[0]
        state = classify_pair(worst_pair(found.after, one, ledger))
        assert goal.direction is Direction.DOWN or state.value in {
            target_state_for_goal(goal, one).value,
            "DualPrimary",
        }


# -- single situations -------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("primaries", [1, 2])
def test_a_healthy_pair_is_left_alone(primaries: int) -> None:
    answer = decide(goal_of(evolve(WANTED, primaries=primaries)), pair(), RunLedger())
    assert isinstance(answer, GoalReached)


def test_a_choice_that_was_made_is_kept() -> None:
    ready = next(each for each in situations() if each.name == "inconsistent")
    for name in NAMES:
        (step,) = steps_of(ready.goal, ready.facts, RunLedger(chosen=(("r0", name),)))
        assert (step.kind, step.node) == (Action.FORCE_PRIMARY, name)


def test_a_resource_that_can_move_moves_though_another_is_refused() -> None:
    down = pair("down")
    held = [
        evolve(node, sides=(*node.sides, ("r1", node.side("r0").changed(holders=("dm-0",), touched=True))))
        for node in down.nodes
    ]
    other = evolve(WANTED, name="r1")
    ready = ClusterFacts(tuple(evolve(node, layers=pair().nodes[0].layers) for node in held))
    answer = decide(Goal(Direction.UP, (other, WANTED)), ready, RunLedger())
    assert isinstance(answer, ReadySteps)
    assert {step.resource for step in answer.steps} == {"r0"}


def test_a_layer_that_cannot_be_seen_is_not_up() -> None:
    seen = pair()
    lost = next(fact for fact in seen.nodes[1].layers if fact.name == "port")
    answer = decide(UP, seen.with_node(seen.nodes[1].with_layer(evolve(lost, state=Layer.UNKNOWN))), RunLedger())
    assert isinstance(answer, Refused)
    assert answer.rule == "fresh-facts"
    assert NAMES[1] in answer.evidence


def test_copying_is_waited_for_without_a_deadline() -> None:
    syncing = next(each for each in situations() if each.name == "syncing")
    answer = decide(syncing.goal, syncing.facts, syncing.ledger)
    assert isinstance(answer, Waiting)
    assert answer.deadline is None


@pytest.mark.parametrize("way", Direction)
def test_an_unreachable_node_is_named_with_the_reason(way: Direction) -> None:
    seen = pair()
    away = evolve(seen.nodes[1], state=Node.UNREACHABLE, why="connection refused", sides=(), layers=())
    answer = decide(goal_of(WANTED, way), seen.with_node(away), RunLedger())
    assert isinstance(answer, Refused)
    assert NAMES[1] in answer.evidence
    assert "connection refused" in answer.evidence


def test_a_wait_that_is_overdue_names_both_sides_and_the_firewall() -> None:
    connecting = next(each for each in situations() if each.name == "connecting")
    waiting = decide(connecting.goal, connecting.facts, RunLedger())
    assert isinstance(waiting, Waiting)
    seen = worst_pair(connecting.facts, WANTED, RunLedger())
    late = refusal_for_wait_timeout(waiting, connecting.facts, seen, classify_pair(seen), 60.0)
    assert late.kind is RefusalKind.DEADLINE
    assert all(f"{name} is Connecting" in late.evidence and f"firewall of {name}" in late.evidence for name in NAMES)


def test_a_suspect_pair_that_does_not_settle_is_refused_by_its_own_rule() -> None:
    suspect = next(each for each in situations() if each.name == "suspect-out-of-sync")
    waiting = decide(suspect.goal, suspect.facts, RunLedger())
    assert isinstance(waiting, Waiting)
    seen = worst_pair(suspect.facts, WANTED, RunLedger())
    late = refusal_for_wait_timeout(waiting, suspect.facts, seen, classify_pair(seen), 5.0)
    assert (late.rule, late.kind) == ("suspect-is-not-healthy", RefusalKind.RULE)
    assert "40 KiB" in late.evidence


def test_verifying_is_still_at_rest() -> None:
    seen = pair()
    for node in seen.nodes:
        seen = seen.with_node(node.with_side("r0", node.side("r0").changed(replication=ReplicationState.VERIFY_S)))
    assert isinstance(decide(UP, seen, RunLedger()), GoalReached)


def test_no_second_primary_where_the_nodes_do_not_agree_who_is_primary() -> None:
    """Somebody has made the second side Primary since it was looked at; the first one's kernel says so."""
    one = goal_of(evolve(WANTED, primaries=1))
    seen = pair()
    for name, peer_role in zip(NAMES, (Role.PRIMARY, Role.SECONDARY), strict=True):
        side = seen.node(name).side("r0").changed(role=Role.SECONDARY, peer_role=peer_role)
        seen = seen.with_node(seen.node(name).with_side("r0", side))
    answer = decide(one, seen, RunLedger())
    assert isinstance(answer, FreshFactsNeeded)
    assert answer.nodes == NAMES
