"""Reads from a look which nodes have to be switched off. Pure."""

from __future__ import annotations

from states.model.facts import PendingFenceFact


def parse_fencing_records(text: str) -> tuple[PendingFenceFact, ...]:
    """Parse lines `VICTIM HUNDREDTHS [WORDS]`, as orchestrate-fence writes them."""
    words = (line.split(maxsplit=2) for line in text.splitlines())
    return tuple(
        PendingFenceFact(one[0], int(one[1]) / 100, one[2] if len(one) > 2 else "")
        for one in words
        if len(one) > 1 and one[1].isdecimal()
    )
