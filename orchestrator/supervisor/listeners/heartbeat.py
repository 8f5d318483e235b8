"""The listener that asks for a URL at intervals, so that a monitor elsewhere notices when the requests stop."""

from __future__ import annotations

from typing import Any

import anyio

from orchestrator.backoff import backoff_seconds
from orchestrator.supervisor.listeners.alert_channels import HttpReceiver
from orchestrator.supervisor.listeners.alerts import ALERTS_NOT_DELIVERED, LIMIT, NotDeliveredError
from orchestrator.supervisor.listeners.protocols import WithoutCounts
from states.model.problem import Problem
from states.model.remedy import advise_edit
from states.watch.cluster_snapshot import ClusterSnapshot

RETRY_SECONDS = (5.0, 10.0, 30.0, 60.0)
FAILURES_UNTIL_ALARM = 3


class HeartbeatSender(WithoutCounts):
    """Sends the heartbeat of one cluster. `every`: seconds.

    It is silent until it gets a snapshot, which a standby never does. It is also silent while no node answers: such a
    supervisor watches nothing, and its heartbeat would hide that the one that leads has ended."""

    def __init__(self, url: str, every: float, log: Any) -> None:
        self._receiver = heartbeat_receiver(url)
        self._every = every
        self._log = log
        self._watching = anyio.Event()
        self._failures = 0
        self._why = ""

    @property
    def alarms(self) -> tuple[Problem, ...]:
        """See ListenerWithAlarms."""
        if self._failures < FAILURES_UNTIL_ALARM:
            return ()
        what, seen = "the heartbeat does not get out", f"{self._failures} attempts failed, the last: {self._why}"
        advice = advise_edit("correct [supervise.alerts] heartbeat")
        return (Problem(ALERTS_NOT_DELIVERED, "heartbeat", what, seen, advice),)

    def on_snapshot(self, snapshot: ClusterSnapshot) -> None:
        """See Listener."""
        if any(node.reachable for node in snapshot.facts.nodes):
            self._watching.set()
        elif self._watching.is_set():
            self._watching = anyio.Event()

    async def run(self) -> None:
        """See Listener."""
        while True:
            await self._watching.wait()
            began = anyio.current_time()
            try:
                await send_heartbeat(self._receiver)
            except NotDeliveredError as error:
                if str(error) != self._why:
                    self._log.warning("heartbeat_not_delivered", seen=str(error))
                pause = min(self._every, backoff_seconds(self._failures, RETRY_SECONDS))
                self._failures, self._why = self._failures + 1, str(error)
            else:
                if self._failures:
                    self._log.info("heartbeat_delivered_again", after_failures=self._failures)
                pause, self._failures, self._why = self._every, 0, ""
            await anyio.sleep_until(began + pause)


def heartbeat_receiver(url: str) -> HttpReceiver:
    """The far end of the heartbeat."""
    return HttpReceiver(url, "the monitor")


async def send_heartbeat(receiver: HttpReceiver) -> None:
    """Send one heartbeat. Raises NotDeliveredError."""
    try:
        with anyio.fail_after(LIMIT):
            await receiver.request("GET", b"", {})
    except TimeoutError as error:
        raise NotDeliveredError(f"no answer within {LIMIT:.0f} s") from error
