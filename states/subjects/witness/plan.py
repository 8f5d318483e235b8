"""Keeps both nodes in one open round at the witness, or gives the round to the Primary while that cannot be."""

from __future__ import annotations

from states.model.facts import ClusterFacts, NodeFacts
from states.model.goal import Goal, Step
from states.model.state_enums import DiskState, Role
from states.model.state_table import choose_row
from states.model.witness import winners_wait_seconds
from states.subjects.witness.steps import JOIN_ROUND, Round
from states.subjects.witness.table import PRIMARY, TABLE, Rounds


def next_round_step(goal: Goal, facts: ClusterFacts, resource: str) -> Step | None:
    """Return the next step that keeps up the pair's round at the witness, if any. The pair has one round for all its
    services. Its steps go by the name of the first resource."""
    wanted = next((one for one in goal.resources if one.needs_ticket), None)
    if wanted is None or wanted.name != resource:
        return None
    first, second = sorted(map(facts.node, wanted.nodes), key=lambda one: one.side(resource).role is not Role.PRIMARY)
    if first.side(resource).role is not Role.PRIMARY or first.leaving or second.leaving:
        return None
    row = choose_row(TABLE, classify_rounds(goal, first, second), _can_decide(goal, first, second))
    if row is None:
        return None
    node, peer = (first, second) if row.on is PRIMARY else (second, first)
    wait = wait_for_loser_seconds(goal, peer)
    words = {"node": node.name, "other": peer.name, "wait": str(wait)}
    name = peer.witness.round if row.step is JOIN_ROUND else ""
    return Step.from_row(row, node.name, resource, words=words, args=Round(name, wait))


def classify_rounds(goal: Goal, primary: NodeFacts, standby: NodeFacts) -> Rounds:
    """The state of the pair's round, by what both nodes have recorded."""
    own, theirs = primary.witness, standby.witness
    same = own.has_open_round and theirs.round == own.round
    if same and not theirs.has_open_round:
        return Rounds.OVER
    if own.answers and theirs.answers and own.has_open_round and (same or not theirs.round):
        if not same or theirs.wait_seconds != wait_for_loser_seconds(goal, primary):
            return Rounds.OFFERED
        return Rounds.OPEN if own.wait_seconds == wait_for_loser_seconds(goal, standby) else Rounds.WRONG_WAIT
    return Rounds.USED if theirs.round else Rounds.WON if own.has_won else Rounds.NO_ROUND


def _can_decide(goal: Goal, primary: NodeFacts, standby: NodeFacts) -> bool:
    volumes = (one for wanted in goal.resources if wanted.needs_ticket for one in primary.side(wanted.name).each)
    return (
        primary.witness.answers
        and standby.witness.answers
        and all(one.disk is one.peer_disk is DiskState.UP_TO_DATE for one in volumes)
    )


def wait_for_loser_seconds(goal: Goal, loser: NodeFacts) -> int:
    """Return how long the winner has to wait for `loser`, by the timeouts that the loser's DRBD and watchdog run
    with."""
    running = (loser.side(one.name).in_force for one in goal.resources if one.needs_ticket)
    notice = max((one.notice_seconds for one in running if one is not None), default=0.0)
    return winners_wait_seconds(notice, loser.witness.guard)
