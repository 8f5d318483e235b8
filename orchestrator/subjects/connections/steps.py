"""Starts `tickle.py` with the step that adds a service's address."""

from __future__ import annotations

import re
from functools import cache
from pathlib import Path

from orchestrator.layers.layer_driver_types import Call
from orchestrator.subjects.service.section import ServiceSection
from orchestrator.subjects.shares.section import STATE_FOLDER

TICKLE_SCRIPT = "subjects/connections/tickle.sh"


@cache
def tickle_program() -> str:
    """Its source, made short, because all steps of a take-over share one command."""
    source = Path(__file__).with_name("tickle.py").read_text("utf-8")
    code = re.sub(r'^ *""".*?"""$|  # [^\n]*', "", source, flags=re.MULTILINE | re.DOTALL)
    return re.sub(r"\n+", "\n", code).replace("    ", "\t")


def tickle_arguments(section: ServiceSection) -> Call:
    """Those of `start_tickles`; none for a service that has no place for the list of its connections."""
    if not (section.reset_connections and section.mount) or "ro" in section.options.split(","):
        return ()
    return section.address.partition("/")[0], f"{section.mount}/{STATE_FOLDER}", tickle_program()


def with_tickles(section: ServiceSection, add_address: Call) -> Call:
    """This call, and then the start of `tickle.py`."""
    words = tickle_arguments(section)
    return ("with_tickles", *words, *add_address) if words else add_address
