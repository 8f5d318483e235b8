"""Amounts of data in the words of a sentence."""

from __future__ import annotations


def format_size(kib: float | None) -> str:
    """So many KiB, in the unit that people would use."""
    if kib is None:
        return "an unknown amount"
    amount, unit = float(kib), "KiB"
    for larger in ("MiB", "GiB", "TiB"):
        if amount < 1024:
            break
        amount, unit = amount / 1024, larger
    return f"{amount:.0f} {unit}" if unit == "KiB" else f"{amount:.1f} {unit}"
