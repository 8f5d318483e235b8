"""Who agrees to lose what: what a command line comes to, beside what is on record and what is split as well."""

from __future__ import annotations

import sys

import pytest
from attrs import evolve

from fixtures.situations import HERE, load
from orchestrator.subjects.splitbrain.discard_consent import OperatorChoice, decide_consents
from orchestrator.subjects.splitbrain.print_plan import print_split_brain_assessment
from states.model.facts import OperationClaimFact
from states.model.goal import Goal, ReadySteps, RunLedger
from states.planning.decide import decide
from states.subjects.splitbrain.assessment import SplitBrainAssessment, assess_split_brain
from states.subjects.splitbrain.rules import refuse_late_victim_withdrawal

SITUATION = load(HERE / "recover-two-split")
FACTS, GOAL = SITUATION.facts, evolve(SITUATION.goal, consents=())
VICTIM = "linux-nas02"
NAMED = "linux-nas01"


def assessed(goal: Goal = GOAL) -> tuple[SplitBrainAssessment, ...]:
    return tuple(assess_split_brain(goal, FACTS, one.name) for one in goal.resources)


def said(found: tuple[SplitBrainAssessment, ...]) -> OperatorChoice:
    return OperatorChoice("anna", VICTIM, told={one.resource: one.token for one in found})


def test_under_a_stack_all_that_are_split_are_recovered_together(capsys: pytest.CaptureFixture[str]) -> None:
    found = assessed()
    consents = decide_consents(GOAL, FACTS, found, said(found), one=False)
    assert isinstance(decide(evolve(GOAL, consents=consents), FACTS, RunLedger()), ReadySteps)
    print_split_brain_assessment(found[0], sys.stdout, {side.node: "" for side in found[0].sides})
    assert f"type: orchestrate recover-splitbrain --all --victim {VICTIM}" in " ".join(capsys.readouterr().out.split())


def test_without_one_each_is_a_case_of_its_own() -> None:
    goal = evolve(GOAL, stack=None)
    found = assessed(goal)
    (consent,) = decide_consents(goal, FACTS, found[:1], said(found), one=True)
    assert (consent.resource, consent.victim) == ("r0", VICTIM)


def test_whoever_was_named_is_taken_back_until_a_discard_is_claimed() -> None:
    situation = load(HERE / "recover-other-victim-on-record")
    wanted, node = situation.goal.resources[0], situation.facts.node(NAMED)
    assert refuse_late_victim_withdrawal(situation.facts, wanted) is None
    (record,) = node.recoveries
    claim = OperationClaimFact(
        f"run-001-discard-changes-r0-{record.consent.identifiers_token}", "discard-changes", "r0", None, running=False
    )
    refused = refuse_late_victim_withdrawal(situation.facts.with_node(evolve(node, claims=(claim,))), wanted)
    assert refused is not None
    assert "has begun" in refused[0]
