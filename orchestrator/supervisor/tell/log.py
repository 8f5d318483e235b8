"""The listener that logs every move with its reason, every alarm, and what the supervisor does."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import anyio

from orchestrator.advised import with_file
from states.alarm import Alarm, Severity
from states.machines.live import TABLES
from states.watch.alert import gist
from states.watch.picture import Move, Picture

_LEVEL = {Severity.NOTICE: "info", Severity.WARNING: "warning", Severity.CRITICAL: "error"}


class Log:
    """A Listener. `log`: a structlog logger, such as `orchestrator.logs.Told` has. `file`: the cluster.toml that commands name."""

    def __init__(self, cluster: str, log: Any, file: Path | None = None) -> None:
        self._file = file
        self._log = log.bind(cluster=cluster)
        self._last: Move | None = None
        self._alarms: dict[str, Alarm] = {}
        self._doing = ""
        self._maintenance: frozenset[str] = frozenset()

    def picture(self, picture: Picture) -> None:
        """See Listener."""
        for move in picture.moves_since(self._last):
            self._moved(move)
            self._last = move
        self._alarmed(picture.alarms)
        if picture.doing != self._doing:
            self._log.info("doing", what=picture.doing or "at rest")
            self._doing = picture.doing
        if picture.maintenance != self._maintenance:
            self._log.info("maintenance", nodes=sorted(picture.maintenance))
            self._maintenance = picture.maintenance

    async def run(self) -> None:
        """See Listener. The log has a thread of its own."""
        await anyio.sleep_forever()

    def _moved(self, move: Move) -> None:
        before = "" if move.before is None else move.before.value
        said: dict[str, object] = {"machine": move.machine, "before": before, "after": move.after.value, "at": round(move.at, 6)}
        if move.evidence:
            said["evidence"] = move.evidence
        if move.before is None:
            self._log.info("first_seen", **said)
        elif move.event is None:
            self._log.warning("surprise", **said, why="no row of its table leads there")
        else:
            self._log.info("moved", **said, row=move.event, why=why(move))

    def _alarmed(self, alarms: tuple[Alarm, ...]) -> None:
        now = {alarm.key: alarm for alarm in alarms}
        for key, alarm in now.items():
            before = self._alarms.get(key)
            if before is None or (before != alarm and gist(before) != gist(alarm)):
                event = "alarm_raised" if before is None or before.severity is not alarm.severity else "alarm_changed"
                said = {"alarm": alarm.name, "about": alarm.about, "severity": alarm.severity.value, "what": alarm.what,
                        "evidence": alarm.evidence, "remedy": with_file(alarm.remedy, self._file)}
                getattr(self._log, _LEVEL[alarm.severity])(event, **said)
        for key, alarm in self._alarms.items():
            if key not in now:
                self._log.info("alarm_cleared", alarm=alarm.name, about=alarm.about, what=alarm.what)
        self._alarms = now


def why(move: Move) -> str:
    """The reason that the table gives for this move; "" if it says no more than the row's name."""
    rows = TABLES.get(type(move.after), ())
    return next((row.because for row in rows if row.event == move.event and row.source is move.before and row.target is move.after), "")
