"""The listener that logs every move with its reason, every alarm, and what the supervisor does."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import anyio

from orchestrator.advice_output import add_config_flag_to_commands
from states.machines.state_tracker import TABLES
from states.model.problem import Problem, Severity
from states.watch.alert_schedule import alarm_text_for_comparison
from states.watch.cluster_snapshot import ClusterSnapshot, StateTransition

_LEVEL = {Severity.NOTICE: "info", Severity.WARNING: "warning", Severity.CRITICAL: "error"}


class LogListener:
    """A listener that logs state changes, alarms and the supervisor's work. `log`: a structlog logger, such as
    `orchestrator.logs.BackgroundLogWriter` has. `file`: the cluster.toml that commands name."""

    def __init__(self, cluster: str, log: Any, file: Path | None = None) -> None:
        self._file = file
        self._log = log.bind(cluster=cluster)
        self._last: StateTransition | None = None
        self._alarms: dict[str, Problem] = {}
        self._doing = ""
        self._maintenance: frozenset[str] = frozenset()

    def on_snapshot(self, snapshot: ClusterSnapshot) -> None:
        """See SnapshotListener."""
        for move in snapshot.transitions_after(self._last):
            self._log_state_change(move)
            self._last = move
        self._log_alarm_changes(snapshot.alarms)
        if snapshot.doing != self._doing:
            self._log.info("doing", what=snapshot.doing or "at rest")
            self._doing = snapshot.doing
        if snapshot.maintenance != self._maintenance:
            self._log.info("maintenance", nodes=sorted(snapshot.maintenance))
            self._maintenance = snapshot.maintenance

    async def run(self) -> None:
        """Wait until cancelled. There is no work here, because the log has a thread of its own."""
        await anyio.sleep_forever()

    def _log_state_change(self, move: StateTransition) -> None:
        shown = move.shown
        before = "" if shown.before is None else shown.before.value
        said: dict[str, object] = {
            "machine": move.machine,
            "before": before,
            "after": shown.after.value,
            "at": round(move.at, 6),
        }
        if move.evidence:
            said["evidence"] = move.evidence
        if move.before is None:
            self._log.info("first_seen", **said)
        elif move.event is None:
            self._log.warning("surprise", **said, why="no row of its table leads there")
        else:
            self._log.info("moved", **said, row=move.event, why=reason_for_state_change(move))

    def _log_alarm_changes(self, alarms: tuple[Problem, ...]) -> None:
        now = {alarm.key: alarm for alarm in alarms}
        for key, alarm in now.items():
            before = self._alarms.get(key)
            if before is None or (
                before != alarm and alarm_text_for_comparison(before) != alarm_text_for_comparison(alarm)
            ):
                event = "alarm_raised" if before is None or before.severity is not alarm.severity else "alarm_changed"
                said = {
                    "alarm": alarm.code,
                    "about": alarm.about,
                    "severity": alarm.severity.value,
                    "what": alarm.what,
                    "evidence": alarm.evidence,
                    "remedy": add_config_flag_to_commands(alarm.remedy, self._file),
                }
                getattr(self._log, _LEVEL[alarm.severity])(event, **said)
        for key, alarm in self._alarms.items():
            if key not in now:
                self._log.info("alarm_cleared", alarm=alarm.code, about=alarm.about, what=alarm.what)
        self._alarms = now


def reason_for_state_change(move: StateTransition) -> str:
    """The reason that the table gives for this move; "" if it says no more than the row's name."""
    rows = TABLES.get(type(move.after), ())
    return next(
        (
            row.because
            for row in rows
            if row.event == move.event and row.source is move.before and row.target is move.after
        ),
        "",
    )
