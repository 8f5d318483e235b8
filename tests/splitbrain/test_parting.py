"""Without DRBD's bitmaps, the two trees tell which files each side may have changed alone."""

from attrs import evolve

from orchestrator.subjects.splitbrain.compare_files import blocks_changed_since_parting
from orchestrator.subjects.splitbrain.extents import Extents
from orchestrator.subjects.splitbrain.file_changes import FileReport, NodeFileTree, classify_file_changes
from orchestrator.subjects.splitbrain.file_tree import FileEntry, FileTree


def file(path, number, ctime):
    return FileEntry(path, "f", number, 100, ctime, ctime, "644", "0:0", blocks=((number, 1),))


COMMON = file("common", 1, 50)


def saved(victim, survivor):
    trees = FileTree(victim), FileTree(survivor)
    blocks = blocks_changed_since_parting(*trees)
    sides = [NodeFileTree(node, tree, own, own) for node, tree, own in zip("vs", trees, blocks, strict=True)]
    return {one.path for one in FileReport("v", "s", classify_file_changes("", *sides, exact=True)).changes_to_save()}


def test_a_new_file_is_saved_although_the_survivor_has_one_in_the_same_blocks():
    assert saved([COMMON, file("mine", 7, 60)], [COMMON, file("theirs", 7, 70)]) == {"mine"}


def test_an_old_file_that_only_the_survivor_has_changed_or_deleted_is_not_saved():
    old, gone = file("old", 2, 10), file("gone", 3, 20)
    assert saved([COMMON, old, gone], [COMMON, evolve(old, mtime=70, ctime=70)]) == set()


def test_a_file_that_both_have_changed_is_saved_although_the_survivor_was_later():
    assert saved([COMMON, file("both", 2, 60)], [COMMON, file("both", 2, 70)]) == {"both"}


def test_all_files_of_an_unrelated_disk_are_saved():
    assert saved([file("a", 1, 10), file("b", 2, 20)], [file("a", 1, 90), file("c", 3, 91)]) == {"a", "b"}


def test_a_common_file_from_the_future_hides_nothing():
    common = [COMMON, file("wrong clock", 9, 10**6)]
    assert saved([*common, file("mine", 7, 60)], [*common, file("theirs", 7, 70)]) == {"mine"}


def test_equal_trees_have_no_changes():
    assert blocks_changed_since_parting(FileTree([COMMON]), FileTree([COMMON])) == (Extents(), Extents())
