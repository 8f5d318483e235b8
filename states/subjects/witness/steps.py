"""The kinds of steps that ask the witness, and that change the round of a node."""

from __future__ import annotations

from attrs import frozen

from states.model.facts import ClusterFacts
from states.model.fast_evolve import evolve
from states.model.step_definition import ALL, ITSELF, NONE, StepKind
from states.model.step_effects import PlannedStep
from states.model.witness import GIVEN_ROUND, RoundOutcome
from states.subjects.fencing.steps import with_victim_off


@frozen
class Round:
    """`name`: of the round to join; else "". `wait_seconds`: how long this node waits for the loser once it has won."""

    name: str
    wait_seconds: int


def _after_winning(planned: PlannedStep) -> ClusterFacts:
    won = planned.with_node(witness=evolve(planned.node.witness, outcome=RoundOutcome.WON))
    return with_victim_off(evolve(planned, facts=won), was_running=planned.step.forced)


def _round_kind(word: str, timeout_seconds: float, *rules: str, plain_name: str, name_after: str = "") -> StepKind:
    """`name_after`: the node's round after the step, unless the step names one."""

    def effect(planned: PlannedStep) -> ClusterFacts:
        given = planned.step.arguments(Round)
        name = given.name or name_after
        outcome = RoundOutcome.WON if name == GIVEN_ROUND else RoundOutcome.OPEN
        return planned.with_node(
            witness=evolve(planned.node.witness, round=name, outcome=outcome, wait_seconds=float(given.wait_seconds))
        )

    return StepKind(
        word,
        timeout_seconds,
        NONE,
        ALL,
        only_records=True,
        takes=Round,
        rules=("round-needs-connection", *rules),
        effect=effect,
        plain_name=plain_name,
        journal_expect=lambda step: str(step.arguments(Round).wait_seconds),
    )


LEAVE_ROUND = _round_kind("leave-round", 30, plain_name="sign off at the witness")
OPEN_ROUND = _round_kind(
    "open-round", 60, "one-round", name_after="expected", plain_name="register the pair at the witness"
)
JOIN_ROUND = _round_kind("join-round", 30, "one-round", plain_name="rely on the witness")
GIVE_ROUND = _round_kind("give-round", 30, "one-round", name_after=GIVEN_ROUND, plain_name="go on without the witness")
# the winner waits
ASK_WITNESS = StepKind(
    "ask-witness",
    300,
    waits_for=ITSELF,
    hands_over=True,
    rules=(
        "guards-in-force",
        "take-over-needs-round",
        "fence-the-lost-only",
        "take-over-needs-ticket",
        "node-is-leaving",
    ),
    excludes_peer=True,
    effect=_after_winning,
    history_words=("had {node} win at the witness", "have {node} win at the witness"),
)
SHUT_OUT = StepKind(
    "note-peer-is-old", 30, NONE, ITSELF, only_records=True, rules=("shut-out-after-boot",), effect=with_victim_off
)
