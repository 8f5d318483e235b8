"""When the heartbeat is sent, on a virtual clock. tests/cli/test_send_test_alert.py sends one over HTTP."""

from __future__ import annotations

from unittest.mock import Mock

import pytest
import trio
from trio.testing import MockClock

from orchestrator.supervisor.listeners.alert_channels import HttpReceiver
from orchestrator.supervisor.listeners.alerts import NotDeliveredError
from orchestrator.supervisor.listeners.create import create_listeners
from orchestrator.supervisor.observe.observer import unreachable_node_facts
from states.model.facts import ClusterFacts
from tests.supervisor.pictures import SPLIT, START, cluster, snapshot
from tests.support.stack_cluster import away, facts_of


@pytest.fixture
def config(tmp_path):
    return cluster(tmp_path, '[supervise.alerts]\nheartbeat = "http://127.0.0.1/ping"\nheartbeat_every = 100')


def beats(config, monkeypatch, scene, fails=lambda: False):
    """The times of all requests while `scene` plays with the listener."""
    times = []

    async def request(*_):
        times.append(trio.current_time())
        if fails():
            raise NotDeliveredError("the monitor answered 503")

    async def main():
        listener = create_listeners(config, None, lambda: START, Mock())[-1]
        async with trio.open_nursery() as nursery:
            nursery.start_soon(listener.run)
            await scene(listener)
            nursery.cancel_scope.cancel()

    monkeypatch.setattr(HttpReceiver, "request", request)
    trio.run(main, clock=MockClock(autojump_threshold=0))
    return times


def test_it_beats_only_while_this_supervisor_watches_a_node(config, monkeypatch):
    dark = ClusterFacts(tuple(unreachable_node_facts(name, "no route") for name in config.node_names))

    async def scene(listener):
        await trio.sleep(500)  # a standby gets no picture
        for seen in (
            snapshot(config),
            snapshot(config, away(facts_of(config)), alarms=(SPLIT,)),
            snapshot(config, dark),
        ):
            listener.on_snapshot(seen)
            await trio.sleep(175)
        listener.on_snapshot(snapshot(config))
        await trio.sleep(1)

    assert beats(config, monkeypatch, scene) == [500, 600, 700, 800, 1025]


def test_a_failure_is_tried_again_soon_and_raises_an_alarm_until_it_ends(config, monkeypatch):
    async def scene(listener):
        listener.on_snapshot(snapshot(config))
        await trio.sleep(10)
        assert listener.alarms == ()
        await trio.sleep(10)
        ((key, seen),) = [(one.key, one.evidence) for one in listener.alarms]
        assert (key, seen) == (
            "alerts-not-delivered:heartbeat",
            "3 attempts failed, the last: the monitor answered 503",
        )
        await trio.sleep(130)
        assert listener.alarms == ()

    assert beats(config, monkeypatch, scene, lambda: trio.current_time() < 30) == [0, 5, 15, 45, 145]
