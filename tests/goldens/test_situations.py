"""Every situation: the plan is the one people have read, and a run interrupted anywhere in it ends in the same
place."""

from __future__ import annotations

import tomllib
from collections.abc import Iterator

import pytest
from attrs import evolve

from fixtures.situations import HERE, Situation, read_facts, situations
from fixtures.situations.outputs import outputs_text
from fixtures.situations.write import diagnoses_text, facts_text, plan_text
from states.model.facts import ClusterFacts
from states.model.goal import Decision, FreshFactsNeeded, GoalReached, Refused, Waiting
from states.model.step_kinds import Action
from states.planning.decide import decide
from states.planning.expected_effects import facts_after_event, facts_after_step
from states.planning.plan import Plan, PlanItem, build_plan
from states.subjects.splitbrain.steps import RECORD_ARCHIVE, SAVE
from tests.support.golden_plans import planned

ALL = situations()


@pytest.mark.parametrize("situation", ALL, ids=[each.name for each in ALL])
def test_situation(situation: Situation) -> None:
    """Its plan and the facts after it are those that were read; what the plan says of itself holds; a run that dies
    goes on."""
    found = planned(situation)
    assert plan_text(situation, found) == (HERE / situation.name / "plan.txt").read_text()
    after = facts_text(found.after, situation.goal.stack)
    assert after == (HERE / situation.name / "after.toml").read_text()
    assert read_facts(tomllib.loads(after)) == found.after, "after.toml leaves something out"
    check_needs(found)
    check_the_end(situation, found)
    check_interruptions(situation, found)


def test_the_diagnoses_are_those_that_were_read() -> None:
    assert (HERE / "diagnoses.txt").read_text() == diagnoses_text(ALL)


def test_the_outputs_are_those_that_were_read() -> None:
    assert outputs_text(ALL).split("\n\n") == (HERE / "outputs.txt").read_text().split("\n\n")


def expect(facts: ClusterFacts, item: PlanItem, situation: Situation) -> ClusterFacts:
    """The facts after one item of a plan."""
    wanted = None if item.resource in ("", "stack") else situation.wanted(item.resource)
    if item.step is not None:
        return facts_after_step(facts, item.step, wanted, situation.goal.stack)
    assert item.waiting is not None
    return facts_after_event(facts, item.waiting, wanted)


LONG = 60
"""More items than these: two of everything. Some of its interruptions are enough, each is of a kind that a shorter plan
shows."""


def stops_before_demotion(item: PlanItem, earlier: tuple[PlanItem, ...]) -> list[str]:
    """DRBD demotes no device that is in use, although a plan does not list the stops among the needs."""
    if item.step is None or item.step.kind is not Action.DEMOTE:
        return []
    return [one.key for one in earlier if one.node == item.node and one.step.kind is Action.STOP_LAYER]


def interruptions(items: tuple[PlanItem, ...]) -> Iterator[frozenset[str]]:
    """What may be done when a run dies: each beginning of the plan, each item with no more than it needs, and all that
    goes on while one item hangs."""
    before: dict[str, frozenset[str]] = {}
    for at, item in enumerate(items):
        needs = [*item.needs, *stops_before_demotion(item, items[:at])]
        before[item.key] = frozenset({item.key}).union(*(before[need] for need in needs))
    if len(items) > LONG:
        yield from list(before.values())[::5]
        return
    beginnings = (frozenset(item.key for item in items[:count]) for count in range(len(items)))
    hanging = (frozenset(each.key for each in items if item.key not in before[each.key]) for item in items)
    yield from {*beginnings, *before.values(), *hanging}


def ends(situation: Situation, items: tuple[PlanItem, ...]) -> dict[ClusterFacts, frozenset[str]]:
    """What a run may leave behind when it dies, and the most it had done to get there."""
    found: dict[ClusterFacts, frozenset[str]] = {}
    for done in interruptions(items):
        facts = situation.facts
        for item in items:
            facts = expect(facts, item, situation) if item.key in done else facts
        found[facts] = max(found.get(facts, done), done, key=lambda keys: (len(keys), sorted(keys)))
    return found


def bare(facts: ClusterFacts) -> ClusterFacts:
    """Without the words: a layer that was never stopped is as Up as one that was started again."""
    return ClusterFacts(
        tuple(
            evolve(node, layers=tuple(evolve(fact, detail="", version="") for fact in node.layers))
            for node in facts.nodes
        )
    )


def end_of(decision: Decision) -> tuple[object, ...]:
    """Where a plan ended, without the words."""
    return (type(decision), decision.rule, decision.kind) if isinstance(decision, Refused) else (type(decision),)


ANEW = (SAVE, Action.TAKE_DOWN, Action.ATTACH, RECORD_ARCHIVE)
"""What is done again where an archive of an earlier run is compared with its disk."""


def check_interruptions(situation: Situation, whole: Plan) -> None:
    """Whatever part of the plan was carried out, a new run with an empty journal gets where the first one was going."""
    end = end_of(decide(situation.goal, whole.after, situation.ledger))
    fresh = evolve(situation.ledger, archives=())  # what another run verified is compared anew
    for facts, done in ends(situation, whole.items).items():
        rest = build_plan(situation.goal, facts, fresh)
        assert end_of(decide(situation.goal, rest.after, fresh)) == end, f"after {sorted(done)}"
        assert bare(rest.after) == bare(whole.after), f"after {sorted(done)}"
        again = {item.key for item in rest.items if item.step is not None} & done
        if any(
            key.startswith(SAVE.value) for key in again
        ):  # it is compared with the disk anew, and for that the side goes down
            again = {key for key in again if not key.startswith(tuple(do.value for do in ANEW))}
        assert not again, f"done twice: {again}"


def check_needs(found: Plan) -> None:
    """Each item has a key of its own, by which later ones name it; what it needs comes before it."""
    before: set[str] = set()
    for item in found.items:
        assert set(item.needs) <= before, item.key
        assert item.key not in before, f"{item.key} comes twice"
        before.add(item.key)


def check_the_end(situation: Situation, found: Plan) -> None:
    """There is nothing left to do after a plan."""
    again = build_plan(situation.goal, found.after, situation.ledger)
    assert again.items == ()
    assert again.after == found.after
    answer = decide(situation.goal, found.after, situation.ledger)
    doubted = (
        isinstance(answer, Waiting) and answer.event == "settled"
    )  # a plan refuses at once, a run looks again for 5 s
    assert isinstance(answer, GoalReached | Refused | FreshFactsNeeded) or doubted
