"""A split brain of several volumes: shown, saved and discarded as a whole, wherever a run was killed."""

from collections.abc import Iterator

from attrs import evolve

from fixtures.situations import HERE, NAMES, load
from orchestrator.subjects.splitbrain.assess import assessment_as_json, identifiers_from_json
from states.model.consent import Consent, RecoveryRecord
from states.model.facts import ClusterFacts, DrbdGeneration
from states.model.generation_identifiers import Identifiers
from states.model.goal import Goal
from states.model.resource_on_node import join_volumes
from states.model.step_kinds import Action
from states.planning.expected_effects import facts_after_event, facts_after_step
from states.planning.plan import PlanItem, build_plan
from states.subjects.splitbrain.assessment import SplitBrainAssessment, assess_split_brain, build_consent
from states.subjects.splitbrain.steps import SAVE

ONE, OTHER = NAMES
CASE = load(HERE / "split-brain-both-wrote")
WANTED = CASE.goal.resources[0]
EQUAL = Identifiers.parse("5E63847D7439D615:0000000000000000:55E48254612098C0:0000000000000000:1:1:1:0:0:0:0")


def two_volumes(second: dict[str, object] | None = None) -> ClusterFacts:
    """Both sides wrote to both volumes. `second`: what is otherwise on volume 1."""
    nodes = []
    for node in CASE.facts.nodes:
        first = node.side("r0")
        assert first.identifiers is not None
        moved = evolve(first.identifiers, current=first.identifiers.current + 16, bitmap=first.identifiers.bitmap + 16)
        more = first.changed(**{"number": 1, "identifiers": moved, "out_of_sync": 12, "size": 2048, **(second or {})})
        nodes.append(node.with_side("r0", join_volumes((first, more))))
    return ClusterFacts(tuple(nodes))


def agreed(facts: ClusterFacts, victim: str = OTHER) -> Goal:
    consent = build_consent(CASE.goal, facts, "r0", victim, "an operator")
    assert consent is not None
    return evolve(CASE.goal, consents=(consent,))


def seen(facts: ClusterFacts) -> SplitBrainAssessment:
    return assess_split_brain(CASE.goal, facts, "r0")


def keys(items: tuple[PlanItem, ...]) -> list[str]:
    return [item.key for item in items]


def test_each_volume_is_shown_and_the_choice_is_about_all() -> None:
    found = seen(two_volumes())
    assert found.split
    assert found.harmless is None
    for side in found.sides:
        assert [(one.number, one.changed) for one in side.volumes] == [(0, side.changed - 12), (1, 12)]
    assert [choice.loses for choice in found.choices] == [side.changed for side in found.sides]
    assert [choice.refusal for choice in found.choices] == [None, None]


def test_a_consent_ends_when_any_volume_has_changed() -> None:
    facts = two_volumes()
    goal = agreed(facts)
    (consent,) = goal.consents
    assert [name for name, _ in consent.shown] == [f"{node}/{number}" for node in NAMES for number in (0, 1)]
    assert (consent.victim, consent.survivor) == (OTHER, ONE)
    assert RecoveryRecord.parse("r0", RecoveryRecord(consent, "here:/archive").to_line()).consent.is_same_decision(
        consent
    )
    side = facts.node(ONE).side("r0")
    other = side.each[1].changed(identifiers=evolve(side.each[1].identifiers, current=0xAA))
    later = facts.with_node(facts.node(ONE).with_side("r0", join_volumes((side.each[0], other))))
    refused = build_plan(goal, later).refused
    assert refused is not None
    assert refused.rule == "no-discard-without-consent"
    assert seen(later).token != seen(facts).token


def test_the_victim_is_down_when_it_is_saved_and_all_is_saved_before_the_discard() -> None:
    facts = two_volumes()
    found = build_plan(agreed(facts), facts)
    assert found.refused is None
    on_victim = [
        key
        for key in keys(found.items)
        if key.endswith(f":r0:{OTHER}") and not key.startswith(("record", "forget", "promote"))
    ]
    assert on_victim == [
        f"{do}:r0:{OTHER}"
        for do in ("demote", "take-down", "save-changes", "attach:volume-0", "attach:volume-1", "discard-changes")
    ]


def counted(facts: ClusterFacts, node: str, *counts: int) -> ClusterFacts:
    """The same with so many KiB marked on each volume that is attached."""
    side = facts.node(node).side("r0")
    volumes = tuple(
        one.changed(out_of_sync=count) if one.attached else one for one, count in zip(side.each, counts, strict=True)
    )
    return facts.with_node(facts.node(node).with_side("r0", join_volumes(volumes)))


def moments(goal: Goal, facts: ClusterFacts) -> Iterator[tuple[tuple[str, ...], ClusterFacts]]:
    """What was done, and the facts then, after each line of the plan."""
    done: tuple[str, ...] = ()
    for item in build_plan(goal, facts).items:
        if item.step is not None and item.step.kind is not SAVE:
            facts = facts_after_step(facts, item.step, WANTED)
            if item.step.kind is Action.ATTACH:  # a disk that comes back has its marks
                facts = counted(facts, OTHER, 80, 12)
        elif item.waiting is not None:
            facts = facts_after_event(facts, item.waiting, WANTED)
        done = (*done, item.key)
        yield done, facts


def test_killed_at_any_moment_the_same_command_goes_on() -> None:
    """Each new run compares the archive with the disks again, and discards nothing before that."""
    facts = two_volumes()
    goal = agreed(facts)
    discard, save = (f"{do}:r0:{OTHER}" for do in ("discard-changes", "save-changes"))
    tried = 0
    for done, now in moments(goal, facts):
        rest = build_plan(goal, now)
        assert rest.refused is None, (done[-1], rest.refused)
        assert keys(rest.items).count(discard) == (discard not in done), done[-1]
        if discard in keys(rest.items):
            assert save in keys(rest.items)[: keys(rest.items).index(discard)], done[-1]
        tried += 1
    assert tried > 10


def test_a_volume_that_nobody_wrote_is_left_out_of_the_verdict() -> None:
    """DRBD 9 gives it no new identifiers: it is not split, and neither side loses anything there."""
    facts = two_volumes({"identifiers": EQUAL, "out_of_sync": 0})
    found = seen(ClusterFacts(tuple(evolve(node, generation=DrbdGeneration.V9) for node in facts.nodes)))
    assert (found.split, found.ancestor, found.harmless) == (True, True, None)
    assert [choice.refusal for choice in found.choices] == [None, None]


def test_nobody_has_to_choose_only_if_a_side_changed_no_volume() -> None:
    assert seen(counted(two_volumes(), OTHER, 0, 0)).harmless == OTHER
    assert seen(counted(two_volumes(), OTHER, 0, 4)).harmless is None
    assert seen(counted(two_volumes(), OTHER, 4, 0)).harmless is None


def test_the_journal_tells_what_was_shown_of_each_volume() -> None:
    """A report that an interrupted run did not write is written later from there."""
    found = seen(two_volumes())
    assert Consent("r0", OTHER, identifiers_from_json(assessment_as_json(found))).identifiers_token == found.token


def test_a_record_of_one_volume_is_read_as_before() -> None:
    ids = {node: CASE.facts.node(node).side("r0").identifiers for node in NAMES}
    consent = Consent("r0", OTHER, tuple((node, one) for node, one in ids.items() if one is not None), "anna")
    assert len(RecoveryRecord(consent).to_line().split()) == 5
    assert consent.survivor == ONE
