"""What the table of files shows is what differs."""

import io

import pytest
from attrs import evolve

from orchestrator.subjects.splitbrain.file_changes import FileChange, FileChangeKind, FileReport
from orchestrator.subjects.splitbrain.file_tree import FileEntry
from orchestrator.subjects.splitbrain.print_file_report import print_file_table

HERE = FileEntry("docs/a", "f", 12, 100, 1_766_367_473_000_000_000, 1_766_367_473_000_000_000, "644", "0:0")


@pytest.mark.parametrize(
    ("changed", "words"),
    [
        ({"mode": "600"}, ("mode 600", "mode 644")),
        ({"owner": "1000:0"}, ("anna, 100 bytes", "UID 0, 100 bytes")),
        ({"owner": "0:1000"}, ("group 1000", "group 0")),
        ({"ctime": HERE.ctime + 10**10}, ("last changed 2025-12-22 01:38:03", "last changed 2025-12-22 01:37:53")),
    ],
)
def test_both_sides_are_told_apart(changed, words):
    out = io.StringIO()
    one = FileChange("", "docs/a", FileChangeKind.DIFFERS, "nas02", "", evolve(HERE, **changed), HERE)
    print_file_table(FileReport("nas02", "nas01", (one,), user_names={"1000": "anna"}), out)
    assert [word in out.getvalue() for word in words] == [True, True], out.getvalue()


def test_what_is_the_same_is_not_repeated():
    out = io.StringIO()
    print_file_table(
        FileReport(
            "nas02", "nas01", (FileChange("", "docs/a", FileChangeKind.BOTH, "", "", evolve(HERE, size=7), HERE),)
        ),
        out,
    )
    assert "mode" not in out.getvalue().replace("owner, times, mode", "")


def test_the_records_of_the_pair_are_summed_up_beside_the_users_files():
    out, names = io.StringIO(), ("offer", ".orchestrate/a.tdb")
    changes = tuple(FileChange("", name, FileChangeKind.BOTH, "", "", evolve(HERE, size=7), HERE) for name in names)
    print_file_table(FileReport("nas02", "nas01", changes), out)
    assert [word in out.getvalue() for word in ("offer", "own records", "a.tdb")] == [True, True, False]


def test_a_folder_is_listed_only_if_more_than_its_contents_differ():
    out, folder = io.StringIO(), evolve(HERE, kind="d")
    changes = (
        FileChange("", "lost+found", FileChangeKind.BOTH, "", "", evolve(folder, mtime=1), folder),
        FileChange("", "locked", FileChangeKind.BOTH, "", "", evolve(folder, mode="700"), folder),
    )
    print_file_table(FileReport("nas02", "nas01", changes), out)
    assert [word in out.getvalue() for word in ("lost+found", "locked/")] == [False, True]


def test_no_node_is_called_the_victim():
    """The table is shown before the choice."""
    out = io.StringIO()
    print_file_table(FileReport("nas02", "nas01", (FileChange("", "a", FileChangeKind.BOTH, "", "", HERE, HERE),)), out)
    assert [word in out.getvalue() for word in ("on nas02", "victim", "survivor")] == [True, False, False]
