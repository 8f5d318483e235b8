"""The probe with which a supervisor notices that somebody has changed DRBD's quorum or fencing."""

from __future__ import annotations

from pathlib import Path

from orchestrator.probes import look

SCRIPT = "\n".join((look.SCRIPT, Path(__file__).with_name("guards.sh").read_text("utf-8"), "look_guards"))
EVERY_SECONDS = 2
