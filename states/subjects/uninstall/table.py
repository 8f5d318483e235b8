"""The table by which a stopped node loses all that is ours."""

from __future__ import annotations

from enum import Enum

from states.model.state_enums import TransitionTrigger
from states.model.state_table import OnNodes, Row
from states.model.step_definition import job_step

UNINSTALL = job_step("uninstall", rules=("stopped-for-work",))


class Uninstalling(Enum):
    """Whether a node still has anything of ours."""

    INSTALLED = "Installed"
    REMOVED = "Removed"


U, US = Uninstalling, TransitionTrigger.US
REMOVE = Row("uninstall", U.INSTALLED, U.REMOVED, US, UNINSTALL, OnNodes.EACH, because="the owner has asked for it")
JOBS = {"uninstall": (REMOVE,)}
