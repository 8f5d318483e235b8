"""Amounts of data in the words of a sentence."""

from __future__ import annotations


def format_size(kib: float | None) -> str:
    """So many KiB, in the unit that people would use. A few bytes are not shown as nothing."""
    if kib is None:
        return "an unknown amount"
    amount, unit = 1.0 if 0 < kib < 1 else float(kib), "KiB"
    for larger in ("MiB", "GiB", "TiB"):
        if amount < 1024:
            break
        amount, unit = amount / 1024, larger
    return f"{amount:.0f} {unit}" if unit == "KiB" else f"{amount:.1f} {unit}"
