"""A split whose start DRBD no longer knows is recovered by a copy of the whole disk."""

import pytest

from fixtures.rules import step_violation
from fixtures.situations import HERE, NAMES, load
from states.model.goal import Step
from states.planning.expected_effects import facts_after_step
from states.planning.plan import build_plan
from states.subjects.splitbrain.assessment import assess_split_brain
from states.subjects.splitbrain.steps import DISCARD_COPY
from tests.splitbrain.simulated import on_stage

ONE, OTHER = NAMES
STARTS = ["split-brain-via-history", "unrelated"]


@pytest.mark.parametrize("victim", NAMES)
@pytest.mark.parametrize("start", STARTS)
def test_either_side_can_be_the_victim_and_is_saved_first(start, victim, tmp_path):
    async def story(scene, _):
        kept = scene.pair("r0").halves[1 - NAMES.index(victim)].cells
        assert (await scene.plan("r0")).harmless is None
        ran = await scene.recover("r0", victim)
        assert ran.code == 0, ran.text
        assert ([half.cells for half in scene.pair("r0").halves], scene.records()) == ([kept, kept], [])
        return [key for key in ran.sent if key.startswith(("save", "discard"))]

    assert on_stage(load(HERE / start), tmp_path, story) == [f"save-changes:r0:{victim}", f"discard-copy:r0:{victim}"]


def before_the_discard(name):
    case = load(HERE / name)
    facts = case.facts
    for item in build_plan(case.goal, facts).items:
        if item.key.startswith(("discard", "attach")):
            break
        facts = facts_after_step(facts, item.step, case.wanted("r0"))
    return case, facts


def test_a_victim_that_is_not_saved_keeps_its_metadata():
    case, facts = before_the_discard("recover-unrelated")
    found = step_violation(facts, Step(DISCARD_COPY, OTHER, "r0"), case.wanted("r0"), case.goal)
    assert found.rule == "save-before-discard"


def test_a_disk_that_is_too_small_for_the_copy_cannot_be_the_victim():
    case = load(HERE / "unrelated")
    facts = case.facts
    for name, kib in ((ONE, 2048), (OTHER, 1024)):
        node = facts.node(name)
        facts = facts.with_node(node.with_side("r0", node.side("r0").changed(size=kib - 64, backing_size=kib)))
    large, small = assess_split_brain(case.goal, facts, "r0").choices
    assert (large.refusal, "make that disk larger" in str(small.refusal)) == (None, True)
