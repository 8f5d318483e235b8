"""The pause before another try."""

from __future__ import annotations

RECONNECT_SECONDS = (0.5, 1.0, 2.0, 5.0)
"""Pauses for what is likely to work again soon, such as a connection."""


def backoff_seconds(failures: int, pauses: tuple[float, ...] = RECONNECT_SECONDS) -> float:
    """The pause after so many earlier failures in a row. The last one is repeated."""
    return pauses[min(failures, len(pauses) - 1)]
