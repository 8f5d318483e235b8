"""Amounts of data and lengths of time in the words of a sentence."""

from __future__ import annotations


def format_size(kib: float | None) -> str:
    """Format an amount of KiB in the unit that people would use. Less than 1 KiB is shown as 1 KiB, not as 0."""
    if kib is None:
        return "an unknown amount"
    amount, unit = 1.0 if 0 < kib < 1 else float(kib), "KiB"
    for larger in ("MiB", "GiB", "TiB"):
        if amount < 1024:
            break
        amount, unit = amount / 1024, larger
    return f"{amount:.0f} {unit}" if unit == "KiB" else f"{amount:.1f} {unit}"


def format_span(seconds: float) -> str:
    """Format a length of time in its two largest units."""
    whole = round(seconds)
    for large, size, small, part in (("d", 86400, "h", 3600), ("h", 3600, "min", 60), ("min", 60, "s", 1)):
        if whole >= size:
            rest = whole % size // part
            return f"{whole // size} {large}{f' {rest} {small}' if rest else ''}"
    return f"{whole} s" if whole else "less than 1 s"
