"""Reads a moment as people type it after `--since` and `--until`."""

from __future__ import annotations

import datetime as dt

import click

from orchestrator.cli.common import wall_clock
from orchestrator.text.durations import parse_duration

DAYS_BACK = {"today": 0, "yesterday": 1}
FORMS = "12h, 7d, yesterday, 2026-03-01 or '2026-03-01 22:00'"


def parse_moment(text: str, now: float) -> float:
    """Seconds since the epoch. A date or a time without a zone is local. Raises ValueError."""
    if (ago := parse_duration(text)) is not None:
        return max(0.0, now - float(ago))
    if text in DAYS_BACK:
        day = dt.datetime.fromtimestamp(now).astimezone().date() - dt.timedelta(DAYS_BACK[text])
        return dt.datetime.combine(day, dt.time()).timestamp()
    return max(0.0, dt.datetime.fromisoformat(text).timestamp())


class MomentOption(click.ParamType):  # type: ignore[type-arg]  # older releases of click take no type argument
    """The type of such an option."""

    name = "when"

    def convert(self, value: object, param: click.Parameter | None, ctx: click.Context | None) -> float:
        """See click.ParamType."""
        try:
            return value if isinstance(value, float) else parse_moment(str(value), wall_clock())
        except (ValueError, OverflowError):
            self.fail(f"{value!r} is no time. Write it like {FORMS}", param, ctx)
