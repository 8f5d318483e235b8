"""What a repeated `move-in` does with each file. test_old_nas.py has the same with real rsync."""

import pytest

from orchestrator.subjects.move_in.on_node.merge import choose_action
from orchestrator.subjects.move_in.on_node.old_server import Entry
from orchestrator.subjects.move_in.on_node.source_list import Copied, line_of, lost_by_source, read_list

FIRST = ("a", "b", "c/", "c/d", "c/e")
EARLIER, COPIED, LATER, LATEST = (b"2030/05/1%d-08:00:00 7" % day for day in range(4))


@pytest.fixture
def lost(tmp_path):
    def run(listed, present):
        (tmp_path / "list").write_bytes(b"".join(line_of(one, Copied(COPIED, b"rights")) for one in listed))
        gone, spared = lost_by_source(tmp_path / "list", iter(present))
        return sorted(gone), sorted(spared)

    return run


def test_what_the_source_has_lost_is_deleted(lost):
    assert lost(FIRST, ("a", "b")) == (["c/", "c/d", "c/e"], [])


@pytest.mark.parametrize("present", [["a"], [f"other{number}" for number in range(9)]])
def test_a_source_that_has_lost_most_files_deletes_none(lost, present):
    assert lost(FIRST, present) == ([], [one for one in FIRST if one not in ("c/", *present)])


def test_a_folder_that_has_become_empty_keeps_its_files_while_others_lose_theirs(lost):
    staying = ("a", "b", "c/", "c/d", "c/disk/", "x", "y", "z")
    listed = (*staying, "c/e", "c/disk/f", "c/disk/g/", "c/disk/g/h")
    assert lost(listed, staying) == (["c/e"], ["c/disk/f", "c/disk/g/h"])


@pytest.mark.parametrize(
    ("there", "here", "action"),
    [
        (COPIED, COPIED, "same"),
        (LATER, COPIED, "replaced"),
        (COPIED, LATER, "changed_here"),
        (LATER, LATEST, "conflict"),
        (LATEST, LATER, "conflict"),
        (EARLIER, COPIED, "conflict"),
        (COPIED, None, "deleted_here"),
        (LATER, None, "new"),
    ],
)
def test_no_side_loses_a_change(there, here, action):
    assert choose_action(Entry("a", there, 0o644, 0, 0, is_link=False), Copied(COPIED, b"rights"), here) == action


def test_the_list_of_release_0_6_is_read_but_proves_no_arrival(tmp_path):
    (tmp_path / "list").write_bytes(
        b"2030/05/11-08:00:00|./\n2030/05/11-08:00:00|two\\#012lines\n|newer\n2030/05/11-08"
    )
    listed, entry = dict(read_list(tmp_path / "list")), Entry("a", LATER, 0o644, 0, 0, is_link=False)
    assert list(listed) == ["two\nlines", "newer"]
    assert choose_action(entry, listed["two\nlines"], COPIED) == "replaced"
    assert choose_action(entry._replace(stamp=COPIED), listed["two\nlines"], None) == "new"
    assert choose_action(entry, listed["newer"], LATEST) == "conflict"
