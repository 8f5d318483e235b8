"""The result of one or more runs."""

from __future__ import annotations

from typing import NamedTuple

from states.model.facts import ClusterFacts
from states.model.goal import GoalReached


class RunOutcome(NamedTuple):
    """What was reached, what is seen then, and how many steps were sent."""

    reached: GoalReached
    facts: ClusterFacts
    sent: int

    def after(self, earlier: RunOutcome) -> RunOutcome:
        """Return this outcome, with the steps of an earlier one counted, too."""
        return self._replace(sent=earlier.sent + self.sent)
