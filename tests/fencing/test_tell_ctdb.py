"""ctdb hears of a lost node only when the lock manager has lost it, and it is off."""

import subprocess

import pytest

from tests.fencing.fence_script_support import BAD, GOOD, VICTIM, fence, joined, until

__all__ = ["fence"]


def listening_ctdb(fence, then=""):
    """Returns the file that gets each event, with the record that the victim is off."""
    heard = fence.root / "heard"
    fence.program(
        "ctdb-event",
        f'#!/bin/sh\necho "$1 $(cat {fence.run}/off.{VICTIM})" >{heard}.new\nmv {heard}.new {heard}\n{then}\n',
    )
    return heard


def has_left_nothing(handler):
    """True if all that it has started in the background has ended."""
    return subprocess.run(["pgrep", "-r", "R,S,D", "-s", str(handler.pid)], capture_output=True).returncode == 1


@pytest.mark.parametrize("drbd_was_first", [False, True])
def test_ctdb_is_told_after_the_fence(fence, drbd_was_first):
    fence.agent(GOOD)
    joined(fence, 1)
    heard = listening_ctdb(fence)
    if drbd_was_first:
        handler = fence.drbd()
        assert handler.wait(20) == 7
        until(has_left_nothing, handler)
        assert not heard.exists()  # the dead leader may still have the cluster lock
    assert fence.dlm().wait(20) == 0
    until(heard.exists)
    assert (heard.read_text(), fence.calls()) == (f"fenced {fence.off_at()}\n", 1)


def test_ctdb_is_not_told_if_the_fence_fails(fence):
    fence.agent(BAD)
    heard = listening_ctdb(fence)
    handler = fence.dlm()
    assert handler.wait(20) == 1
    until(has_left_nothing, handler)
    assert not heard.exists()


def test_the_lock_manager_does_not_wait_for_ctdb(fence):
    fence.agent(GOOD)
    heard = listening_ctdb(fence, "exec sleep 600")
    assert fence.dlm().wait(20) == 0
    until(heard.exists)


def test_a_failure_to_tell_ctdb_is_logged_and_the_fence_counts(fence):
    fence.agent(GOOD)
    listening_ctdb(fence, "exit 1")
    assert fence.dlm().wait(20) == 0
    until(lambda: f"ctdb was not told that {VICTIM} is off" in fence.told())
