"""What a repeated `move-in` deletes. test_old_nas.py has the same with real rsync."""

import os
from pathlib import Path

import pytest

from orchestrator.subjects.move_in.source_list import delete_what_is_gone

FIRST = ("a", "b", "c/", "c/d", "c/e")


def lines(names):
    return b"".join(b"1970/01/01-00:00:09|%s\n" % name.encode() for name in ("./", *names))


@pytest.fixture
def copy(tmp_path, monkeypatch):
    """Plays rsync for a source with these names. One that is interrupted only adds to the list."""
    listed = tmp_path / "list"
    listed.touch()
    (tmp_path / "share").mkdir()
    monkeypatch.chdir(tmp_path / "share")

    def run(*names, is_interrupted=False):
        for name in names:
            Path(name).mkdir(exist_ok=True) if name.endswith("/") else Path(name).touch()
            os.utime(name, (9, 9))
        earlier = listed.stat().st_size
        with listed.open("ab+") as file:
            file.write(lines(names))
            return None if is_interrupted else delete_what_is_gone(file, earlier, listed)

    run(*FIRST)
    return run


def left():
    return sorted(str(one) for one in Path().rglob("*"))


def test_what_the_source_has_lost_is_deleted(copy):
    assert (copy("a", "b"), left()) == ({"deleted": 2, "spared": 0}, ["a", "b"])


def test_a_file_that_was_changed_or_made_here_stays(copy):
    Path("c/d").write_text("changed")
    Path("new").touch()
    assert (copy("a", "b"), left()) == ({"deleted": 1, "spared": 0}, ["a", "b", "c", "c/d", "new"])


@pytest.mark.parametrize("interruptions", [0, 3])
def test_a_source_that_has_lost_most_files_deletes_none(copy, interruptions):
    for _ in range(interruptions):
        copy("a", is_interrupted=True)
    assert (copy("a"), left()) == ({"deleted": 0, "spared": 3}, ["a", "b", "c", "c/d", "c/e"])


def test_a_larger_disk_in_the_same_place_never_deletes_the_files_of_the_first(copy):
    other = [f"other{number}" for number in range(9)]
    assert [copy(*other), copy(*other)] == [{"deleted": 0, "spared": 4}, {"deleted": 0, "spared": 0}]
    assert left() == ["a", "b", "c", "c/d", "c/e", *other]


def test_a_folder_that_has_become_empty_keeps_its_files_while_others_lose_theirs(copy):
    staying = ("a", "b", "c/", "c/d", "c/disk/", "x", "y", "z")
    copy(*staying, "c/e", "c/disk/f", "c/disk/g/", "c/disk/g/h")
    assert [copy(*staying), copy(*staying)] == [{"deleted": 1, "spared": 2}, {"deleted": 0, "spared": 0}]
    assert [one for one in left() if "/" in one] == ["c/d", "c/disk", "c/disk/f", "c/disk/g", "c/disk/g/h"]
