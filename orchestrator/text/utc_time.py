"""A time in a problem's words. It is in UTC, because a supervisor and its readers may be in different zones."""

from __future__ import annotations

from datetime import UTC, datetime


def format_utc(at: float) -> str:
    """Format seconds since the epoch, to the minute."""
    return f"{datetime.fromtimestamp(at, UTC):%Y-%m-%d %H:%M} UTC"
