"""A length of time in words."""

from __future__ import annotations


def format_span(seconds: float) -> str:
    """Format a length of time in its two largest units."""
    whole = round(seconds)
    for large, size, small, part in (("d", 86400, "h", 3600), ("h", 3600, "min", 60), ("min", 60, "s", 1)):
        if whole >= size:
            rest = whole % size // part
            return f"{whole // size} {large}{f' {rest} {small}' if rest else ''}"
    return f"{whole} s" if whole else "less than 1 s"
