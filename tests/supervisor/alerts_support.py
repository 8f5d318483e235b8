"""The set-up that `test_alerts.py` shares with other tests."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from io import StringIO
from pathlib import Path
from unittest.mock import patch

import anyio
import trio
from attrs import evolve
from trio.testing import MockClock

from orchestrator.logs import BackgroundLogWriter, LogFormat
from orchestrator.supervisor.listeners.alerts import AlertChannel, AlertListener, AlertMessage, NotDeliveredError, Send
from states.model.problem import Problem
from states.watch.cluster_snapshot import ClusterSnapshot
from tests.supervisor.pictures import START

Heard = list[tuple[float, str, str]]
"""When, which alarm, which phase."""


def clock() -> float:
    """Seconds since the epoch on the virtual clock, which begins with START."""
    return START + trio.current_time()


class Endpoint:
    """A way out of this machine: remembers what it was given, when it lets itself be told anything."""

    def __init__(self, works: Callable[[float], bool] = lambda _: True) -> None:
        self.messages: list[AlertMessage] = []
        self.tries: list[AlertMessage] = []
        self._works = works

    async def take(self, message: AlertMessage) -> None:
        self.tries.append(message)
        if not self._works(trio.current_time()):
            raise NotDeliveredError("it is closed today")
        self.messages.append(message)

    @property
    def heard(self) -> Heard:
        return [
            (round(one.at - START, 3), one.alarm.code, one.phase.value)
            for message in self.messages
            for one in message.alerts
        ]


def scene(
    ways: dict[str, Send],
    steps: Sequence[tuple[float, ClusterSnapshot]],
    until: float,
    repeat: float = 0.0,
    memory: Path | None = None,
) -> AlertListener:
    """Show pictures at their times, and wait until `until`."""

    async def main() -> AlertListener:
        with BackgroundLogWriter(StringIO(), LogFormat.JSON) as told:
            channels = tuple(AlertChannel(name, "nas", send, clock, told.log) for name, send in ways.items())
            listener = AlertListener(channels, clock, told.log, repeat, memory)
            async with anyio.create_task_group() as group:
                group.start_soon(listener.run)
                for at, one in steps:
                    await trio.sleep(at - trio.current_time())
                    listener.on_snapshot(one)
                await trio.sleep(until - trio.current_time())
                group.cancel_scope.cancel()
            return listener

    async def without_thread(work):  # the clock would jump ahead while a thread runs
        return work()

    with patch("anyio.to_thread.run_sync", without_thread):
        return trio.run(main, clock=MockClock(autojump_threshold=0))


def having(calm: ClusterSnapshot, *alarms: Problem) -> ClusterSnapshot:
    return evolve(calm, alarms=alarms)
