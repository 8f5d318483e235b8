"""The records of a cluster's last 30 days, as a supervisor has them in memory for its page."""

from __future__ import annotations

import math
from collections.abc import Iterable

from attrs import define, field

from states.history.incidents import History, history_from_records
from states.history.records import HistoryRecord, SignOfLife

DAY_SECONDS = 86400.0
SHOWN_SECONDS = 30 * DAY_SECONDS
KEPT_SECONDS = SHOWN_SECONDS + 2 * DAY_SECONDS
"""A condition is recorded again each day, so these records say how the cluster was when the 30 days began."""
MAX_RECORDS = 4000
RETELL_SECONDS = 60.0
"""Seconds for which the history is not derived again, unless there is a new record."""


@define(eq=False)
class RecentHistory:
    """`watch`: the one that goes on now, "" if none does."""

    records: dict[HistoryRecord, None] = field(factory=dict)
    watch: str = ""
    _told: History | None = None
    _told_at: float = -math.inf

    def add_records(self, records: Iterable[HistoryRecord], now: float) -> list[HistoryRecord]:
        """Take in records, and drop old ones. Returns those that are new."""
        new = [one for one in dict.fromkeys(records) if one not in self.records and now - one.at <= KEPT_SECONDS]
        if not new:
            return []
        self.records.update(dict.fromkeys(new))
        self._drop_older_signs({one.watch for one in new if isinstance(one, SignOfLife)})
        self._told = None
        if len(self.records) > MAX_RECORDS or now - next(iter(self.records)).at > KEPT_SECONDS:
            newest = sorted(self.records, key=lambda one: one.at)[-MAX_RECORDS * 9 // 10 :]
            self.records = {one: None for one in newest if now - one.at <= KEPT_SECONDS}
        return [one for one in new if one in self.records]

    def _drop_older_signs(self, watches: set[str]) -> None:
        """Only the last sign of a watch counts, and a supervisor that does not lead reads a new one again and again."""
        if watches:
            signs = [one for one in self.records if isinstance(one, SignOfLife) and one.watch in watches]
            newest = {one.watch: one for one in sorted(signs, key=lambda one: (one.at, one.ended))}
            for one in set(signs) - set(newest.values()):
                del self.records[one]

    def history(self, now: float) -> History:
        """The last 30 days. The result stays the same object for as long as it need not be drawn again."""
        if self._told is None or not 0 <= now - self._told_at < RETELL_SECONDS:
            records = (*self.records, SignOfLife(now, self.watch))
            self._told, self._told_at = history_from_records(records, now - SHOWN_SECONDS, None, now), now
        return self._told
