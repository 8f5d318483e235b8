"""How often the copies of a resource are compared. Pure."""

from __future__ import annotations

from orchestrator.config import Config
from states.machines.resource_pair import Pair
from states.subjects.verify.schedule import VerifySchedule


def verify_schedule_of(config: Config, pair: Pair) -> VerifySchedule:
    """Without `verify_days`, a resource is left alone if others have defined it, or if it has no checksum for that."""
    section, name = config.supervise, pair.wanted.name
    if section.verify_days is not None:
        return VerifySchedule(section.verify_days_of(name), section.verify_window)
    is_possible = name not in config.found and any("verify-alg" in dict(side.filed) for side in pair.sides)
    return VerifySchedule(section.verify_days_of(name) if is_possible else 0.0, section.verify_window, waits_first=True)
