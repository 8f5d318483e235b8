"""Tells people of clusters that are not watched: a file with a mistake, or a supervision that broke off.

Such a cluster has no supervisor that could send an alert. The alert goes through the cluster's own [supervise.alerts]
if that section can be read, and else through the one that most of the other clusters have.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Any

import anyio
from anyio.abc import TaskGroup
from attrs import define, field, frozen

from orchestrator.config import Config
from orchestrator.config.load import parse_config_leniently
from orchestrator.config.supervise import AlertsSection
from orchestrator.errors import ConfigError
from orchestrator.supervisor.listeners.metrics import SnapshotBoard
from states.model.problem import Problem, ProblemKind, Severity
from states.model.remedy import Advice

NOT_WATCHED = ProblemKind("not-watched", Severity.CRITICAL)
FINAL_DELIVERY_SECONDS = 10.0
"""For which a supervisor that has to end tries to deliver its alerts."""


@frozen
class UnwatchedCluster:
    """A cluster that is not watched. `config`: as far as it can be read, None if it cannot."""

    alarm: Problem
    config: Config | None


def unwatched_with_alarm(
    name: str, why: str, advice: Advice, config: Config | None, severity: Severity = Severity.CRITICAL
) -> UnwatchedCluster:
    """The record of a cluster that is not watched, with its alarm."""
    alarm = Problem(
        NOT_WATCHED,
        name,
        f"{name} is not watched, so nothing is repaired or taken over there",
        why,
        advice,
        severity=severity,
    )
    return UnwatchedCluster(alarm, config)


def config_if_alerts_usable(path: Path) -> Config | None:
    """A file with mistakes, if its cluster's name and its alerts have none."""
    try:
        found = parse_config_leniently(path)
    except ConfigError:
        return None
    unusable = any(
        one.key in ("cluster", "supervise") or one.key.startswith(("cluster.", "supervise.alerts"))
        for one in found.mistakes
    )
    return None if unusable or not found.config.cluster.name else found.config


@define(eq=False)
class _RunningAlertSender:
    section: AlertsSection
    alerts: Any
    scope: anyio.CancelScope = field(factory=anyio.CancelScope)


@define(eq=False)
class UnwatchedReporter:
    """The clusters of this process that are not watched, by their files. `journal`: where a cluster's journal is."""

    board: SnapshotBoard
    journal: Callable[[Config], Path]
    clock: Callable[[], float]
    log: Any
    by_file: dict[Path, UnwatchedCluster] = field(factory=dict)
    _senders: dict[Path, _RunningAlertSender] = field(factory=dict)
    _known: set[Path] = field(factory=set)

    def publish_alarms(self, configs: Iterable[Config], group: TaskGroup) -> None:
        """Bring the page, the metrics, the log and the alerts in line with `by_file`. `configs`: those that are in
        force."""
        now = {one.alarm.about: one.alarm for one in self.by_file.values()}
        if now != self.board.unwatched:
            for name, alarm in now.items():
                if self.board.unwatched.get(name) != alarm:
                    self.log.error("not_watched", cluster=name, seen=alarm.evidence, remedy=alarm.remedy)
            self.board.set_unwatched_alarms(now)
        self._route_alarms_to_senders([config for config in configs if config.supervise.alerts.has_channel], group)

    def _route_alarms_to_senders(self, configs: list[Config], group: TaskGroup) -> None:
        shared = Counter(config.supervise.alerts for config in configs)
        usual = max(configs, key=lambda config: shared[config.supervise.alerts], default=None)
        alarms: dict[Path, list[Problem]] = {}
        for one in self.by_file.values():
            config = one.config if one.config is not None and one.config.supervise.alerts.has_channel else usual
            if config is not None:
                alarms.setdefault(self._ensure_sender_running(config, group), []).append(one.alarm)
        for config in configs:
            memory = self._alert_state_path(config)
            # an earlier process has alerts to clear
            if memory in self._senders or (memory not in self._known and memory.exists()):
                self._ensure_sender_running(config, group)
            self._known.add(memory)
        for memory, sender in self._senders.items():
            sender.alerts.set_current_alarms(tuple(alarms.get(memory, ())))

    def _alert_state_path(self, config: Config) -> Path:
        return self.journal(config).with_suffix(".unwatched.json")

    def _ensure_sender_running(self, config: Config, group: TaskGroup) -> Path:
        """Have a sender with this configuration's channels. Returns its key."""
        from orchestrator.supervisor.listeners.create import create_alert_listener

        memory, section = self._alert_state_path(config), config.supervise.alerts
        old = self._senders.get(memory)
        if old is None or old.section != section:
            if old is not None:
                old.scope.cancel()
            self._senders[memory] = _RunningAlertSender(
                section, create_alert_listener(config, self.clock, self.log, memory)
            )
            group.start_soon(self._run_sender, self._senders[memory])
        return memory

    async def _run_sender(self, sender: _RunningAlertSender) -> None:
        with sender.scope:
            await sender.alerts.run()

    async def wait_until_delivered(self) -> None:
        """Wait until the alerts are delivered, but no longer than FINAL_DELIVERY_SECONDS."""
        with anyio.move_on_after(FINAL_DELIVERY_SECONDS):
            for sender in self._senders.values():
                await sender.alerts.wait_until_delivered()
