"""Notices that a cluster.toml on the disk is no longer the one that the supervisor has read.

It is not read again unasked, because the supervisor would act on a file that somebody is still editing.
"""

from __future__ import annotations

from pathlib import Path

import anyio
from attrs import define

from orchestrator.config import Config, load
from orchestrator.config.on_node_paths import NODE_CONFIG
from orchestrator.errors import ConfigError
from orchestrator.supervisor.listeners.protocols import WithoutCounts
from states.model.problem import Problem, ProblemKind, Severity
from states.model.remedy import UP, Advice
from states.model.supervisor_status import reload_advice
from states.watch.cluster_snapshot import ClusterSnapshot

CONFIG_CHANGED = ProblemKind("config-changed", Severity.WARNING, only_leader_knows=True)
COMPARE_SECONDS = 5.0
"""Between two looks at the files."""


@define(eq=False)
class ConfigChangeAlarm(WithoutCounts):
    """A listener with the alarm `config-changed`. `config`: the one in force, as it was read."""

    config: Config
    alarms: tuple[Problem, ...] = ()
    _may_be_replaced: bool = False

    def on_snapshot(self, snapshot: ClusterSnapshot) -> None:
        """Pause the comparison on a node while a run holds a lease, because `up` replaces the file there and then
        restarts this supervisor."""
        self._may_be_replaced = self.config.path == NODE_CONFIG and any(holder for _, holder in snapshot.leases)

    async def run(self) -> None:
        """See SnapshotListener."""
        compared: tuple[int, ...] | None = None
        while True:
            await anyio.sleep(COMPARE_SECONDS)
            path, shared = self.config.path, self.config.cluster.shared
            now = (*file_change_stamp(path), *(file_change_stamp(path.parent / shared) if shared else ()))
            if now != compared and not self._may_be_replaced:
                compared, self.alarms = now, self._alarms_if_file_changed()

    def _alarms_if_file_changed(self) -> tuple[Problem, ...]:
        path = self.config.path
        try:
            if load(path) == self.config:
                return ()
            what, seen, advice = f"{path} has changed, and the supervisor still uses the old one", "", reload_advice()
        except ConfigError as error:
            what = f"{path} cannot be used any more. The supervisor uses the old one, but only until it is restarted"
            seen, advice = " ".join(str(error).split()), reload_advice(reason="correct the file")
        if path == NODE_CONFIG:
            advice = Advice("to give both nodes the same cluster.toml, where you have the right one", UP)
        return (Problem(CONFIG_CHANGED, self.config.cluster.name, what, seen, advice),)


def file_change_stamp(path: Path) -> tuple[int, ...]:
    """Return a stamp that changes whenever the file does; empty if there is no such file."""
    try:
        found = path.stat()
    except OSError:
        return ()
    return found.st_ino, found.st_size, found.st_ctime_ns
