"""What `orchestrate check` says: one finding, and how bad it is."""

from __future__ import annotations

from enum import Enum

from attrs import field, frozen

from states.model.remedy import Advice, as_advice


class FindingSeverity(Enum):
    """How bad a finding is; the exit code follows from the worst."""

    DANGER = "danger"  # data can be lost or served wrongly
    PROBLEM = "problem"  # `up` will not reach the goal
    NOTE = "note"


@frozen
class Finding:
    """One thing that was found."""

    weight: FindingSeverity
    where: str
    what: str
    evidence: str
    advice: Advice = field(alias="remedy", converter=as_advice)

    @property
    def remedy(self) -> str:
        """The advice in words."""
        return str(self.advice)
