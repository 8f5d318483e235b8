"""Creates the listeners of one cluster, as its cluster.toml says."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

from orchestrator.config import Config
from orchestrator.supervisor.listeners.log import LogListener
from orchestrator.supervisor.listeners.protocols import SnapshotListener
from orchestrator.supervisor.listeners.resync_stall_alarms import ResyncStallAlarms

if TYPE_CHECKING:
    from orchestrator.supervisor.listeners.alerts import AlertListener
    from orchestrator.supervisor.listeners.metrics import SnapshotBoard

WrapAlerts = Callable[[Callable[[], "AlertListener"]], SnapshotListener]
"""Makes a listener that creates the sender of alerts when its time has come."""


def create_listeners(
    config: Config,
    board: SnapshotBoard | None,
    clock: Callable[[], float],
    log: Any,
    memory: Path | None = None,
    as_leader: WrapAlerts | None = None,
) -> tuple[SnapshotListener, ...]:
    """The listeners of one cluster. `board`: the process's, None where nobody may ask for metrics; `log`: a structlog
    logger (`orchestrator.logs.BackgroundLogWriter`); `memory`: the file in which standing alarms outlive a restart;
    `clock`: seconds since the epoch; `as_leader`: for a pair with several supervisors.
    """
    name, section = config.cluster.name, config.supervise.alerts
    told: list[SnapshotListener] = [LogListener(name, log, config.path.absolute()), ResyncStallAlarms()]
    if board is not None:  # what is not asked for costs no memory
        from orchestrator.supervisor.listeners.metrics import MetricsListener

        told.append(MetricsListener(board, config))
    if section.has_channel:
        create = partial(create_alert_listener, config, clock, log, memory)
        told.append(create() if as_leader is None else as_leader(create))
    if section.heartbeat:
        from orchestrator.supervisor.listeners.heartbeat import HeartbeatSender

        told.append(HeartbeatSender(section.heartbeat, section.heartbeat_every, log.bind(cluster=name)))
    return tuple(told)


def create_alert_listener(config: Config, clock: Callable[[], float], log: Any, memory: Path | None) -> AlertListener:
    """The listener that sends alerts through the channels of [supervise.alerts]."""
    from orchestrator.supervisor.listeners.alert_channels import create_channels
    from orchestrator.supervisor.listeners.alerts import AlertListener

    bound = log.bind(cluster=config.cluster.name)
    return AlertListener(create_channels(config, clock, bound), clock, bound, config.supervise.alerts.repeat, memory)
