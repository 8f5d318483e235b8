"""A gap in a node's heartbeats, by that node's own clock."""

from __future__ import annotations

import pytest

from orchestrator.node.follow.follower_messages import Heartbeat
from orchestrator.supervisor.observe.stalls import StallDetector


@pytest.mark.parametrize(
    ("uptime", "load", "new_follower", "expected"),
    [
        pytest.param(107, 0.5, False, [(1000.5, 1007)], id="it stood still"),
        pytest.param(101, 0.5, False, [], id="the network was slow"),
        pytest.param(107, 9.0, False, [], id="it is overloaded"),
        pytest.param(107, 0.5, True, [], id="no follower ran"),
    ],
)
def test_a_heartbeat_that_comes_after_seven_seconds(uptime, load, new_follower, expected):
    stalls = StallDetector()
    stalls.add(Heartbeat("a", 100, (load, 0, 0), None), every=1, cores=2, at=1000)
    if new_follower:
        stalls.forget("a")
    stalls.add(Heartbeat("a", uptime, (load, 0, 0), None), every=1, cores=2, at=1007)
    assert [(one.at, one.until) for one in stalls.found] == expected
