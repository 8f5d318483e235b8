"""Work that nests, on a few threads."""

import threading

import pytest

from orchestrator.subjects.versions.side_by_side import SideBySide


def test_names_are_worked_on_at_once_and_nested_work_waits_for_no_thread():
    threads, together, done = SideBySide(3), threading.Barrier(4, timeout=60), []

    def folder(name):
        together.wait()
        threads.for_each("12", lambda inner: done.append(name + inner))

    threads.for_each("abcd", folder)
    assert sorted(done) == [name + inner for name in "abcd" for inner in "12"]


def test_an_error_ends_the_work_after_that_which_has_begun():
    failing, done = threading.Event(), []

    def work(name):
        if name == "b":
            failing.set()
            raise OSError("full")
        assert failing.wait(60)
        done.append(name)

    with pytest.raises(OSError, match="full"):
        SideBySide(1).for_each("abc", work)
    assert done == ["a"]
