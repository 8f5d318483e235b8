"""Gives a test the part of the manual whose commands it types."""

from __future__ import annotations

from orchestrator.documentation_search import find_page_or_part, read_manual_pages


def manual_text(topic: str) -> str:
    """The page or the section that `orchestrate explain TOPIC` opens."""
    (found,) = find_page_or_part(topic, read_manual_pages())
    return found.text + "\n"
