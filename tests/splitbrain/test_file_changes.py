"""What became of each file: the rule, the measured case, and histories made by chance."""

from __future__ import annotations

import io
import re
import time

import pytest
from hypothesis import example, given

from orchestrator.subjects.splitbrain.extents import Extents
from orchestrator.subjects.splitbrain.file_changes import (
    FileChangeKind,
    FileReport,
    NodeFileTree,
    classify_file_changes,
    count_unowned_blocks,
)
from orchestrator.subjects.splitbrain.file_tree import FileEntry
from orchestrator.subjects.splitbrain.print_file_report import print_file_table
from tests.splitbrain.history import Copy, apart, operations
from tests.support.captures import captured
from tests.support.strategies import STEADY

V, S = "victim", "survivor"


def seen(*ops: tuple[int, str, str, str], exact: bool = True) -> dict[str, tuple[FileChangeKind, str, str]]:
    """What is said of every file after these operations."""
    victim, survivor = apart(list(ops))
    found = classify_file_changes("", victim.side(), survivor.side(), exact=exact)
    return {one.path: (one.change, one.node, one.was) for one in found if one.file_type == "f"}


@pytest.mark.parametrize(
    ("ops", "expected"),
    [
        ((), {}),
        (((0, "write", "a", ""),), {"a": (FileChangeKind.CHANGED, V, "")}),
        (((1, "chmod", "a", ""),), {"a": (FileChangeKind.CHANGED, S, "")}),
        (((0, "write", "a", ""), (1, "chmod", "a", "")), {"a": (FileChangeKind.BOTH, "", "")}),
        (
            ((0, "create", "d", ""), (1, "create", "e", "")),
            {"d": (FileChangeKind.CREATED, V, ""), "e": (FileChangeKind.CREATED, S, "")},
        ),
        (((0, "delete", "x/a", ""),), {"x/a": (FileChangeKind.DELETED, V, "")}),
        (((0, "delete", "a", ""), (1, "write", "a", "")), {"a": (FileChangeKind.CREATED, S, "")}),
        (((0, "rename", "a", "y/d"),), {"y/d": (FileChangeKind.RENAMED, V, "a")}),
        (
            ((0, "chmod", "a", ""), (1, "rename", "a", "d")),
            {"a": (FileChangeKind.CREATED, V, ""), "d": (FileChangeKind.RENAMED, S, "a")},
        ),
        (
            ((0, "rename", "a", "d"), (1, "rename", "a", "e")),
            {"d": (FileChangeKind.CREATED, V, ""), "e": (FileChangeKind.RENAMED, S, "d")},
        ),
        (((0, "folder", "x", "z"),), {f"z/{name}": (FileChangeKind.RENAMED, V, f"x/{name}") for name in "abc"}),
        (
            ((1, "folder", "x", "z"), (1, "write", "z/a", "")),
            {
                "x/a": (FileChangeKind.DELETED, S, ""),
                "z/a": (FileChangeKind.CREATED, S, ""),
                **{f"z/{name}": (FileChangeKind.RENAMED, S, f"x/{name}") for name in "bc"},
            },
        ),
    ],
)
def test_the_rule(
    ops: tuple[tuple[int, str, str, str], ...], expected: dict[str, tuple[FileChangeKind, str, str]]
) -> None:
    assert seen(*ops) == expected


def test_without_every_changed_block_nothing_is_called_deleted() -> None:
    assert seen((0, "delete", "a", ""), exact=False) == {"a": (FileChangeKind.ONLY, S, "")}


def test_the_other_sides_blocks_are_not_looked_up() -> None:
    """Both sides gave their new file the same inode and the same block."""
    assert seen((0, "create", "d", ""), (1, "create", "y/d", "")) == {
        "d": (FileChangeKind.CREATED, V, ""),
        "y/d": (FileChangeKind.CREATED, S, ""),
    }


def test_a_file_without_a_block_of_its_own_is_not_called_deleted() -> None:
    """An empty file of ext4: no block could tell."""
    root = FileEntry("", "d", 2)
    found = classify_file_changes(
        "", NodeFileTree(V, [root, FileEntry("new", "f", 12)]), NodeFileTree(S, [root]), exact=True
    )
    assert [(one.path, one.change, one.node) for one in found] == [("new", FileChangeKind.ONLY, V)]
    assert FileReport(V, S, found).changes_to_save() == found


def test_a_change_of_the_inode_alone_is_seen_where_inodes_share_a_block() -> None:
    before, after = FileEntry("f", "f", 12, 5, 100, 100, "644"), FileEntry("f", "f", 12, 5, 100, 300, "600")
    found = classify_file_changes("", NodeFileTree(V, [after]), NodeFileTree(S, [before]), exact=True)
    assert [(one.change, one.node) for one in found] == [(FileChangeKind.DIFFERS, V)]


@pytest.mark.parametrize(("renamer", "times"), [(V, (300, 100)), (S, (100, 300))])
def test_who_renamed_a_file_is_told_by_its_inode_where_no_block_does(renamer: str, times: tuple[int, int]) -> None:
    """And what lies in a renamed folder goes with it."""

    def tree(name: str, folder: str, ctime: int) -> list[FileEntry]:
        return [
            FileEntry("", "d", 2),
            FileEntry(name, "f", 12, 5, 100, ctime, blocks=((50, 2),)),
            FileEntry(folder, "d", 13, 1, 100, ctime),
            FileEntry(f"{folder}/in", "f", 14, 5, 100, 100, blocks=((60, 1),)),
        ]

    names = (("b", "e"), ("a", "d")) if renamer == V else (("a", "d"), ("b", "e"))
    here, there = (tree(*pair, ctime) for pair, ctime in zip(names, times, strict=True))
    found = classify_file_changes("", NodeFileTree(V, here), NodeFileTree(S, there), exact=True)
    assert {(one.path, one.change, one.node, one.was) for one in found} == {
        (name, FileChangeKind.RENAMED, renamer, was) for name, was in (("b", "a"), ("e", "d"), ("e/in", "d/in"))
    }


def test_a_file_that_one_side_renamed_and_the_other_one_changed_is_saved() -> None:
    """On ext4 and XFS no block tells of the new name, and what the file had in it is on the victim alone."""
    renamed = FileEntry("new", "f", 12, 5, 100, 300, blocks=((50, 2),))
    changed = FileEntry("old", "f", 12, 6, 400, 400, blocks=((50, 2),))
    found = classify_file_changes(
        "", NodeFileTree(V, [renamed]), NodeFileTree(S, [changed], Extents(((50, 1),))), exact=True
    )
    assert [one.path for one in FileReport(V, S, found).changes_to_save()] == ["new"]


@pytest.mark.parametrize(
    ("mode", "owner", "saved"), [("600", "0:0", ["old"]), ("644", "7:7", ["old"]), ("644", "0:0", [])]
)
def test_a_mode_or_owner_is_saved_although_the_other_side_renamed_the_file_later(
    mode: str, owner: str, saved: list[str]
) -> None:
    """On ext4 and XFS no block tells which side has changed them."""
    mine = FileEntry("old", "f", 12, 5, 100, 200, mode, owner, blocks=((50, 2),))
    renamed = FileEntry("new", "f", 12, 5, 100, 300, "644", "0:0", blocks=((50, 2),))
    found = classify_file_changes("", NodeFileTree(V, [mine]), NodeFileTree(S, [renamed]), exact=True)
    assert [one.path for one in FileReport(V, S, found).changes_to_save()] == saved


def test_of_a_folder_that_was_renamed_the_names_are_enough() -> None:
    def tree(folder: str, *changed: str) -> list[FileEntry]:
        files = [
            FileEntry(
                f"{folder}/{name}",
                "f",
                20 + n,
                500 << 30,
                100,
                300 if name in changed else 100,
                "644",
                blocks=((1000 * n, 900),),
            )
            for n, name in enumerate(("huge", "acl", "written"), 1)
        ]
        return [FileEntry("", "d", 2), FileEntry(folder, "d", 13, 1, 100, 300 if changed else 100), *files]

    written = Extents.from_runs([(3010, 1)])
    report = FileReport(
        V,
        S,
        classify_file_changes(
            "", NodeFileTree(V, tree("new", "acl"), written), NodeFileTree(S, tree("old")), exact=True
        ),
    )
    assert {one.path for one in report.changes_to_save()} == {"new", "new/acl", "new/written"}
    assert report.bytes_to_save() == 2 * 900 * 4096
    named = {one["path"]: one["was"] for one in report.as_json()["changes"]}
    assert named["new/huge"] == "old/huge"


# -- the measured case -------------------------------------------------------------------------------------------------


def measured() -> tuple[NodeFileTree, NodeFileTree]:
    """The trees and own-side changed blocks of the measured GFS2 case. Which block of a file was hit was not kept: its
    first."""
    text = captured("split-files/gfs2-block-to-file.txt")
    lists = [f"4656 {part}" for part in text.split("4656 ")[1:3]]
    sides = []
    for node, listed, part in zip((V, S), lists, text.split("== ")[1:3], strict=True):
        marked = dict(re.findall(r"^(\S+)\tdata=(\d+)\tinode=1", part, re.MULTILINE))
        tree = {name: 9000 for name in marked if name.startswith(".probe")} | {".": 4643}
        tree |= {name: int(inode) for inode, name in re.findall(r"^(\d+) (\S+)$", listed, re.MULTILINE)}
        entries = [
            FileEntry(name, "d" if name in (".", "d") else "f", inode, own=inode, blocks=((inode * 1000, 500),))
            for name, inode in tree.items()
        ]
        blocks = [(tree[name], 1) for name in marked] + [
            (tree[name] * 1000, int(count)) for name, count in marked.items()
        ]
        sides.append(NodeFileTree(node, entries, Extents.from_runs(blocks)))
    return sides[0], sides[1]


def test_the_measured_case() -> None:
    """GFS2, both halves mounted, five files changed or made on each side, one on both, one deleted."""
    found = classify_file_changes("", *measured(), exact=True)
    assert {(one.path, one.change, one.node) for one in found} == {
        (".", FileChangeKind.BOTH, ""),
        ("both.dat", FileChangeKind.BOTH, ""),
        ("del.dat", FileChangeKind.DELETED, V),
        *((name, FileChangeKind.CHANGED, V) for name in ("base1.dat", "base2.dat")),
        *((name, FileChangeKind.CHANGED, S) for name in ("base3.dat", "base4.dat")),
        *((name, FileChangeKind.CREATED, V) for name in (".probe1", "n1_a", "n1_b", "n1_c")),
        *((name, FileChangeKind.CREATED, S) for name in (".probe2", "n2_a", "n2_b", "n2_c")),
    }


# -- by chance ---------------------------------------------------------------------------------------------------------


def touched(side: Copy, path: str) -> bool:
    """Whether this side wrote to the file of that name, or to its inode, or made it."""
    one = side.files.get(path)
    return one is not None and one.inode in side.written


@STEADY
@given(operations)
@example(
    [
        (1, "folder", "x", "z"),
        (0, "chmod", "x/a", "y/d"),
        (0, "folder", "x", "x"),
        (0, "write", "z/d", "y/d"),
        (1, "write", "d", "x/d"),
        (1, "create", "x/e", "x/e"),
        (1, "chmod", "x/a", "x/e"),
        (1, "chmod", "z/a", "x/b"),
        (0, "create", "y/b", "a"),
        (1, "create", "z/b", "x/d"),
    ]
)
def test_nothing_of_the_victims_is_forgotten(ops: list[tuple[int, str, str, str]]) -> None:
    victim, survivor = apart(ops)
    report = FileReport(V, S, classify_file_changes("", victim.side(), survivor.side(), exact=True))
    saved = {one.path for one in report.changes_to_save()}
    assert {path for path in victim.files if touched(victim, path)} <= saved


@STEADY
@given(operations)
def test_what_is_the_same_is_not_named_and_what_is_gone_is(ops: list[tuple[int, str, str, str]]) -> None:
    victim, survivor = apart(ops)
    found = {one.path: one for one in classify_file_changes("", victim.side(), survivor.side(), exact=True)}
    for path in victim.files.keys() & survivor.files.keys():
        if victim.files[path] == survivor.files[path] and not touched(victim, path) and not touched(survivor, path):
            assert path not in found
    for here, there in ((victim, survivor), (survivor, victim)):
        for path, one in here.files.items():
            if one.origin in there.deleted and not touched(here, path) and path not in there.files:
                assert (found[path].change, found[path].node) == (FileChangeKind.DELETED, there.node)


@STEADY
@given(operations)
def test_the_sides_may_be_swapped(ops: list[tuple[int, str, str, str]]) -> None:
    one, other = apart(ops)
    there = {
        (found.path, found.change, found.node, found.was)
        for found in classify_file_changes("", one.side(), other.side(), exact=True)
    }
    assert {
        (found.path, found.change, found.node, found.was)
        for found in classify_file_changes("", other.side(), one.side(), exact=True)
    } == there


def test_tens_of_thousands_of_files_take_a_moment() -> None:
    def tree() -> list[FileEntry]:
        return [
            FileEntry(f"d{n % 100}/file{n}", "f", inode := 10_000 + 3 * n, 5, 1, 1, own=inode, blocks=((inode + 1, 2),))
            for n in range(50_000)
        ]

    dirty = Extents.from_runs((10_000 + 300 * n, 1) for n in range(500))
    began = time.process_time()
    found = classify_file_changes("", NodeFileTree(V, tree(), dirty), NodeFileTree(S, tree()), exact=True)
    assert len(found) == 500
    assert count_unowned_blocks([tree()], Extents.from_runs([*dirty.runs, (5, 3)])) == 3
    assert time.process_time() - began < 10


def test_the_table_shows_every_class_and_what_is_missing() -> None:
    victim, survivor = apart(
        [
            (0, "write", "a", ""),
            (1, "delete", "b", ""),
            (0, "rename", "c", "x/d"),
            (0, "chmod", "x/a", ""),
            (1, "write", "x/a", ""),
        ]
    )
    victim.files["odd\nname"] = victim.files.pop("a")
    found = classify_file_changes("vg/lv", victim.side(), survivor.side(), exact=True)
    report = FileReport(V, S, found, ((V, 3),), approximate=True, unmapped=("vg/b hangs",), notes=("small",))
    shown = io.StringIO()
    print_file_table(report, shown)
    for words in (
        "odd\\nname",
        "x/d (there: c)",
        "changed on both",
        "renamed",
        "12 KiB",
        "may lack files",
        "vg/b hangs",
        "note: small",
    ):
        assert words in shown.getvalue(), shown.getvalue()
