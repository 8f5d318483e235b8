"""Creates the listeners of one cluster, as its cluster.toml says."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from typing import TYPE_CHECKING, Any

from orchestrator.config import Config
from orchestrator.supervisor.tell.listener import Listener
from orchestrator.supervisor.tell.log import Log
from orchestrator.supervisor.tell.resyncs import Resyncs

if TYPE_CHECKING:
    from orchestrator.supervisor.tell.alerts import Alerts
    from orchestrator.supervisor.tell.metrics import Board


def tellers(config: Config, board: Board | None, clock: Callable[[], float], log: Any, memory: Path | None = None) -> tuple[Listener, ...]:
    """The listeners of one cluster. `board`: the process's, None where nobody may ask for metrics; `log`: a structlog logger
    (`orchestrator.logs.Told`); `memory`: the file in which standing alarms outlive a restart; `clock`: seconds since the epoch.
    """
    name, section = config.cluster.name, config.supervise.alerts
    told: list[Listener] = [Log(name, log, config.path.absolute()), Resyncs()]
    if board is not None:  # what is not asked for costs no memory
        from orchestrator.supervisor.tell.metrics import Metrics

        told.append(Metrics(board, config))
    if section.command or section.webhook or section.mail_to:
        told.append(alerts_of(config, clock, log, memory))
    return tuple(told)


def alerts_of(config: Config, clock: Callable[[], float], log: Any, memory: Path | None) -> Alerts:
    """The listener that sends alerts through the channels of [supervise.alerts]."""
    from orchestrator.supervisor.tell.alerts import Alerts
    from orchestrator.supervisor.tell.channels import channels

    bound = log.bind(cluster=config.cluster.name)
    return Alerts(channels(config, clock, bound), clock, bound, config.supervise.alerts.repeat, memory)
