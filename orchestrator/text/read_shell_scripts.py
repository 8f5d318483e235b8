"""Reads the shell scripts that are sent to nodes."""

from __future__ import annotations

from pathlib import Path

PACKAGE = Path(__file__).parents[1]


def read_scripts(*paths: str) -> str:
    """These files as one script. `paths`: below `orchestrator/`."""
    return "\n".join((PACKAGE / path).read_text("utf-8") for path in paths)
