"""The rules that guard a discard stand alone: whatever the machine that plans the recovery gets wrong, they refuse."""

import ast
from pathlib import Path

import pytest
from attrs import evolve

from fixtures.search.crash import play
from fixtures.situations import HERE, NAMES, load
from fixtures.situations.simulated import make
from states.model.facts import ClusterFacts, DrbdGeneration
from states.model.generation_identifiers import Identifiers, MetadataFlag
from states.model.goal import Refused
from states.model.state_enums import DiskState, Role
from states.planning.decide import decide
from states.subjects.splitbrain import rules as recovery_rules
from states.subjects.splitbrain import table as split_brain_recovery
from states.subjects.splitbrain.assessment import assess_split_brain

ONE, OTHER = NAMES


def first_refusal(name):
    """Follow the plan's steps until a rule refuses one; the steps that it let through."""
    from states.planning.plan import build_plan

    case = load(HERE / name)
    found = build_plan(case.goal, case.facts, case.ledger)
    return found.refused, [item.step.kind.value for item in found.items if item.step is not None]


def test_a_planner_that_takes_every_side_for_unchanged_is_refused(monkeypatch):
    monkeypatch.setattr(split_brain_recovery, "has_no_changed_blocks", lambda *_: True)
    monkeypatch.setattr(split_brain_recovery, "has_common_ancestor", lambda *_: True)
    refused, sent = first_refusal("recover-both-wrote")
    assert isinstance(refused, Refused)
    assert refused.rule == "save-before-discard"
    assert "are not saved" in refused.evidence
    assert "save-changes" not in sent
    assert "discard-changes" not in sent


@pytest.mark.parametrize("name", ["recover-both-wrote", "recover-victim-crashed"])
def test_in_the_simulated_world_nothing_is_lost_by_such_a_planner(name, monkeypatch, tmp_path):
    monkeypatch.setattr(split_brain_recovery, "has_no_changed_blocks", lambda *_: True)
    monkeypatch.setattr(split_brain_recovery, "has_common_ancestor", lambda *_: True)
    case = load(HERE / name)
    ran = play(case, make(case), None, tmp_path)
    assert ran.harms == ()
    discarded, saved = (any(key.startswith(step) for key in ran.sent) for step in ("discard-changes", "save-changes"))
    assert saved or (ran.end.code == 3 and not discarded)


def test_a_planner_that_believes_in_an_earlier_discard_connects_nothing(monkeypatch):
    """With the victim taken for flagged and waiting, the machine asks the survivor to connect."""
    case = load(HERE / "recover-both-wrote")
    victim = case.facts.node(OTHER)
    waits = victim.side("r0").changed(role=Role.SECONDARY, connection=type(victim.side("r0").connection)("Connecting"))
    record = recovery_rules.Consent("r0", OTHER, case.goal.consents[0].shown, "an operator")
    nodes = tuple(evolve(node, recoveries=(split_brain_recovery.RecoveryRecord(record),)) for node in case.facts.nodes)
    facts = ClusterFacts(nodes)
    facts = facts.with_node(facts.node(OTHER).with_side("r0", waits))
    monkeypatch.setattr(split_brain_recovery, "was_discard_step_run", lambda *_: True)
    monkeypatch.setattr(split_brain_recovery, "has_no_changed_blocks", lambda *_: True)
    answer = decide(evolve(case.goal, consents=(record,)), facts, case.ledger)
    assert isinstance(answer, Refused)
    assert answer.rule == "look-before-connect"


def test_the_rules_import_nothing_from_the_planner():
    tree = ast.parse(Path(recovery_rules.__file__).read_text())
    modules = {node.module for node in ast.walk(tree) if isinstance(node, ast.ImportFrom)}
    names = {
        alias.name for node in ast.walk(tree) if isinstance(node, ast.ImportFrom | ast.Import) for alias in node.names
    }
    assert not modules & {
        "states.subjects.splitbrain.table",
        "states.subjects.splitbrain.plan",
        "states.subjects.splitbrain.assessment",
    }
    assert "recovery" not in names


# -- DRBD 9 marks every running Primary as 8.4 marks one that crashed --------------------------------------------------

# flags as recorded on 9.2.18
RUNNING_9 = "{}:AD70FACD89AF3BA6:EEB9DBC2BDF44AB2:0000000000000004:1:1:1:1:0:0:0:0:0:0:0:1"


def on_nine(changed):
    """Both Primaries of a DRBD 9 pair went on alone; `changed`: KiB that the second one has changed."""
    case = load(HERE / "recover-both-wrote")
    nodes = []
    for node, current, marked in zip(case.facts.nodes, ("1" * 16, "2" * 15 + "1"), (100, changed), strict=True):
        side = node.side("r0").changed(identifiers=Identifiers.parse(RUNNING_9.format(current)), out_of_sync=marked)
        nodes.append(evolve(node.with_side("r0", side), generation=DrbdGeneration.V9, version="9.2.18"))
    return evolve(case.goal, consents=()), ClusterFacts(tuple(nodes))


def test_a_running_primary_of_drbd_9_can_be_seen_to_have_changed_nothing():
    found = assess_split_brain(*on_nine(0), "r0")
    assert found.harmless == OTHER
    assert not any(side.inflated for side in found.sides)
    assert found.choices[1].refusal is None


def test_one_that_wrote_is_no_victim_without_a_word():
    assert assess_split_brain(*on_nine(4), "r0").harmless is None


def test_a_side_of_drbd_9_that_crashed_as_primary_is_told_from_a_running_one():
    goal, facts = on_nine(4096)
    back = facts.node(OTHER).side("r0").changed(role=Role.SECONDARY, disk=DiskState.UP_TO_DATE)
    assert MetadataFlag.UNCLEAN_PRIMARY in back.identifiers.flags
    found = assess_split_brain(goal, facts.with_node(facts.node(OTHER).with_side("r0", back)), "r0")
    assert [side.inflated for side in found.sides] == [False, True]
