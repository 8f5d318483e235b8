"""A short run of `make torture`."""

from __future__ import annotations

import os
import sys
import threading

import pytest

from fixtures.lab import LabError
from fixtures.torture.rounds import Round, play


@pytest.mark.long_run
@pytest.mark.timeout(2400)
@pytest.mark.parametrize(
    "plan",
    [
        Round("service", 1, 1, ("power-cut",)),  # of the node that serves
        pytest.param(
            Round("service", 1, 4, ("umount", "address-deleted", "older-node-is-back-first", "move")),
            marks=pytest.mark.long,
        ),
        pytest.param(Round("gfs2", 2, 3, ("power-cut", "drbdadm-by-hand", "smbd-killed")), marks=pytest.mark.long),
    ],
    ids=lambda plan: f"{plan.kind}-{plan.events}",
)
def test_a_few_events_leave_nothing_to_find(plan, tmp_path):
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
