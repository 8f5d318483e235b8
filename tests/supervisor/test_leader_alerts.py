"""Each alert is sent once, whenever the lead changes. Every `sleep` is on the virtual clock."""

from __future__ import annotations

from types import SimpleNamespace
from unittest.mock import Mock

import anyio
import pytest
import trio
from trio.testing import MockClock

from orchestrator.supervisor.listeners import alerts as alerts_module
from orchestrator.supervisor.listeners.alerts import AlertChannel, AlertListener
from orchestrator.supervisor.listeners.leader_alerts import HAND_OVER_SECONDS, LeaderAlerts, SharedAlertState
from orchestrator.transport import CommandExited
from states.health.problem_kinds import NODE_OFF
from states.model.problem import Problem
from states.watch.alert_schedule import STARTUP_GRACE_SECONDS

OFF = Problem(NODE_OFF, "a", "a is off", "its agent says so", "switch it on")
NODES = ("a", "b")
SEND_SECONDS, COMMAND_SECONDS = 1.5, 0.2


class Pair:
    """The list on two nodes, and a receiver that has a message before its sender knows."""

    def __init__(self, folder):
        self.folder, self.lists, self.received = folder, {}, []

    async def run(self, command):
        await anyio.sleep(COMMAND_SECONDS)
        if command.argv[0] != "cat":
            self.lists[command.host] = command.stdin
        return CommandExited(0, self.lists.get(command.host, b""), b"")

    async def send(self, message):
        self.received += [(one.phase.value, trio.current_time()) for one in message.alerts]
        await anyio.sleep(SEND_SECONDS)

    def supervisor(self, name, *, replaces_leader=False):
        file, log = self.folder / name, Mock()

        def create():
            channel = AlertChannel("command", "nas", self.send, trio.current_time, log)
            return AlertListener((channel,), trio.current_time, log, 0.0, file)

        return LeaderAlerts(SharedAlertState(self, NODES, file, log), create, replaces_leader)

    @property
    def phases(self):
        return [phase for phase, _ in self.received]


def snapshot(*alarms, followed=NODES):
    nodes = [SimpleNamespace(name=name, reachable=True) for name in NODES]
    return SimpleNamespace(alarms=alarms, followed=followed, facts=SimpleNamespace(nodes=nodes))


@pytest.fixture
def play(tmp_path, monkeypatch):
    async def at_once(function):  # the virtual clock would jump while a thread works
        function()

    monkeypatch.setattr(alerts_module.to_thread, "run_sync", at_once)

    def run(act):
        async def main():
            async with anyio.create_task_group() as group:
                await act(pair, group)
                group.cancel_scope.cancel()

        pair = Pair(tmp_path)
        trio.run(main, clock=MockClock(autojump_threshold=0))
        return pair

    return run


@pytest.mark.parametrize("noticed_after", [0.0, 2.0])
@pytest.mark.parametrize("lock_taken_at", [tenths / 10 for tenths in range(5, 200, 7)])
def test_whenever_the_lead_changes_the_start_and_the_end_are_sent_once(play, lock_taken_at, noticed_after):
    async def act(pair, group):
        old, new = pair.supervisor("old"), pair.supervisor("new", replaces_leader=True)
        leading, now = [old], [snapshot()]

        async def show():
            for seconds, shown in ((2, snapshot(OFF)), (8, snapshot())):
                await anyio.sleep(seconds)
                now[0] = shown
                for one in leading:
                    one.on_snapshot(shown)

        group.start_soon(show)
        async with anyio.create_task_group() as first:
            first.start_soon(old.run)
            old.on_snapshot(now[0])
            await anyio.sleep(lock_taken_at)
            leading.append(new)
            group.start_soon(new.run)
            new.on_snapshot(now[0])
            await anyio.sleep(noticed_after)
            leading.remove(old)
            await old.hand_over()
            first.cancel_scope.cancel()
        await anyio.sleep(200)

    pair = play(act)
    assert pair.phases == ["raised", "cleared"]
    # If the cause ends during the hand-over, neither leader sees it end, and the new one waits as after a start.
    ends_in_between = 9 < lock_taken_at + noticed_after <= 10
    assert pair.received[-1][1] < 30 + STARTUP_GRACE_SECONDS * ends_in_between


def test_a_supervisor_that_does_not_get_the_lock_sends_nothing_of_the_leaders_queue(play):
    async def act(pair, group):
        leader, booted = pair.supervisor("leader"), pair.supervisor("booted")
        group.start_soon(leader.run)
        leader.on_snapshot(snapshot(OFF))
        await anyio.sleep(SEND_SECONDS / 2)
        async with anyio.create_task_group() as refused:
            refused.start_soon(booted.run)
            await anyio.sleep(5)
            await booted.hand_over()
            refused.cancel_scope.cancel()
        await anyio.sleep(200)

    assert play(act).phases == ["raised"]


@pytest.mark.parametrize(
    "followed", [pytest.param(NODES, id="the old leader has died"), pytest.param((), id="no node gives the lock")]
)
def test_alerts_are_sent_after_all_if_nobody_hands_over(play, followed):
    async def act(pair, group):
        new = pair.supervisor("new", replaces_leader=bool(followed))
        group.start_soon(new.run)
        new.on_snapshot(snapshot(OFF, followed=followed))
        await anyio.sleep(HAND_OVER_SECONDS + 2)

    assert play(act).phases == ["raised"]


def test_a_new_leader_waits_for_the_list_of_busy_nodes(play):
    async def act(pair, group):
        old, new = pair.supervisor("old"), pair.supervisor("new")
        old.on_snapshot(snapshot(OFF))
        with anyio.move_on_after(10):
            await old.run()

        async def run_late(command):
            await anyio.sleep_until(18)
            return await pair.run(command)

        new.shared.transport = SimpleNamespace(run=run_late)
        group.start_soon(new.run)
        new.on_snapshot(snapshot(OFF))
        await anyio.sleep(100)

    assert play(act).phases == ["raised"]
