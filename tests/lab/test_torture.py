"""A short run of `make torture`."""

from __future__ import annotations

import os
import sys
import threading

import pytest

from fixtures.lab import LabError, kernel
from fixtures.torture.rounds import Round, play

pytestmark = [pytest.mark.long_run, pytest.mark.timeout(7200)]


def assert_nothing_is_found(plan, tmp_path):
    if os.geteuid() != 0:
        pytest.skip("the clients need root to enter the lab's network")
    folder = tmp_path / "round"
    try:
        outcome = play(plan, folder, (sys.executable, "-m", "orchestrator"), threading.Event(), print)
    except LabError as error:
        if os.environ.get("CI") or (folder / "story.txt").exists():
            raise
        pytest.skip(f"the lab cannot run here: {error}")
    assert (outcome.passed, outcome.findings) == (plan.events, ()), (folder / "story.txt").read_text()
    assert outcome.writes > plan.events
    assert outcome.statuses > plan.events


@pytest.mark.parametrize(
    "plan",
    [
        Round("service", 1, 4, ("umount", "address-deleted", "older-node-is-back-first", "move")),
        Round("gfs2", 2, 3, ("power-cut", "drbdadm-by-hand", "smbd-killed")),
    ],
    ids=lambda plan: f"{plan.kind}-{plan.events}",
)
def test_a_few_events_leave_nothing_to_find(plan, tmp_path):
    assert_nothing_is_found(plan, tmp_path)


@pytest.mark.release_kernel
def test_where_both_serve_the_kernel_of_the_release_leaves_nothing_to_find(tmp_path):
    assert_nothing_is_found(Round("gfs2-on-nodes", 1, 10, (), kernel.RELEASE), tmp_path)
