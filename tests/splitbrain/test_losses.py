"""A choice of the victim says how many files it loses, and holds only for what was shown."""

from attrs import evolve

from fixtures.situations import HERE, load
from orchestrator.subjects.splitbrain.file_changes import FileChange, FileChangeKind, FileReport
from orchestrator.subjects.splitbrain.file_tree import FileEntry
from orchestrator.subjects.splitbrain.losses import loss_of
from states.subjects.splitbrain.assessment import assess_split_brain

OF_ANNA = FileEntry("a", "f", 12, 100, 5, 5, "644", "1000:0")
OF_BOB = evolve(OF_ANNA, owner="1001:0", ctime=9)


def report(*changes):
    return FileReport("a", "b", changes, user_names={"1000": "anna", "1001": "bob"})


def test_each_choice_counts_the_files_of_each_owner():
    found = report(
        FileChange("", "files/new", FileChangeKind.CREATED, "a", "", OF_ANNA),
        FileChange("", "files/both", FileChangeKind.BOTH, "", "", OF_ANNA, OF_BOB),
        FileChange("", "files/gone", FileChangeKind.DELETED, "b", "", OF_BOB),
        FileChange("", "files/folder", FileChangeKind.CREATED, "a", "", evolve(OF_ANNA, kind="d")),
        FileChange("", ".orchestrate/users", FileChangeKind.CREATED, "a", "", OF_ANNA),
    )
    assert loss_of(found, "a").words.startswith("2 files lose changes (2 of anna)")
    assert loss_of(found, "b").words == "1 file loses changes (1 of bob). 1 file that it has deleted will be back"


def test_without_a_count_no_file_is_said_to_be_changed_on_both():
    (change,) = (
        report(FileChange("", "f", FileChangeKind.BOTH, "", "", OF_ANNA, OF_BOB)).without_claims_of_both().changes
    )
    assert (change.change, change.node) == (FileChangeKind.DIFFERS, "b")


def assessed(**changes):
    case = load(HERE / "split-brain-both-wrote")
    facts = case.facts
    for node in facts.nodes if changes else ():
        facts = facts.with_node(node.with_side("r0", node.side("r0").changed(**changes)))
    return assess_split_brain(case.goal, facts, "r0")


def test_a_token_does_not_cover_gigabytes_that_were_written_later():
    shown, victim = assessed().token_with_amounts, assessed().sides[0].node
    assert assessed(out_of_sync=10 << 10).growth_since(shown, victim) == ""
    assert "has changed 2.0 GiB now" in assessed(out_of_sync=2 << 20).growth_since(shown, victim)


def test_a_primary_is_never_said_to_have_nothing_to_lose():
    assert [one.loses for one in assessed(out_of_sync=0).choices] == [None, None]
