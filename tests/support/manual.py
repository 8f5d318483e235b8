"""Gives a test the part of the manual whose commands it types."""

from __future__ import annotations

from orchestrator.documentation_search import excerpt_at, find_page_or_part, read_manual_pages


def manual_text(topic: str) -> str:
    """The page or the section that `orchestrate explain TOPIC` opens, or else the section PAGE#Heading."""
    pages = read_manual_pages()
    (found,) = excerpt_at(topic, pages) if "#" in topic else find_page_or_part(topic, pages)
    return found.text + "\n"
