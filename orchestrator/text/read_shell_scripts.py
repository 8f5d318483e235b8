"""Reads the shell scripts that are sent to nodes."""

from __future__ import annotations

import re
from pathlib import Path

from orchestrator.text.first_requests import SMB_REQUEST
from orchestrator.text.node_parts import PLACES
from orchestrator.text.node_records import RECORD_PATHS, RUN, STATE

PACKAGE = Path(__file__).parents[1]


def read_scripts(*paths: str) -> str:
    """Join these files into one script, preceded by the variables that it uses for records, our own parts and the SMB request.
    `paths`: below `orchestrator/`."""
    script = "\n".join((PACKAGE / path).read_text("utf-8") for path in paths)
    named = set(re.findall(r"\$\{?([A-Z_]+)", script))
    known = {"RUN": RUN, "STATE": STATE, "SMB_REQUEST": f"'{SMB_REQUEST}'", **RECORD_PATHS, **PLACES}
    return "".join(f"{name}={path}\n" for name, path in known.items() if name in named) + script
