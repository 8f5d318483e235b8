"""What a run reports: its progress, and its result."""

from __future__ import annotations

from typing import NamedTuple, Protocol

from states.machines.state_tracker import StateChanged
from states.model.facts import ClusterFacts
from states.model.goal import GoalReached, Step
from states.watch.resync_stall import ResyncProgress

# The interface through which a run reports its progress. The command line has the `ProgressListener` that prints it.


class ProgressListener(Protocol):
    """Listens to a run. Nothing it does may wait."""

    def on_step_sent(self, step: Step) -> None:
        """A step is being sent."""

    def on_step_finished(self, key: str, code: int, seconds: float) -> None:
        """A step came back after so many seconds on the node."""

    def on_state_change(self, moved: StateChanged) -> None:
        """A machine moved."""

    def on_progress(self, resource: str, progress: ResyncProgress) -> None:
        """Progress of a resync, or of a task that `resource` names, such as "r0: saving"."""

    def show_message(self, text: str) -> None:
        """A message for the user."""


class SilentProgressListener:
    """Tells nothing: for scripts and tests."""

    def on_step_sent(self, step: Step) -> None:
        """See ProgressListener."""

    def on_step_finished(self, key: str, code: int, seconds: float) -> None:
        """See ProgressListener."""

    def on_state_change(self, moved: StateChanged) -> None:
        """See ProgressListener."""

    def on_progress(self, resource: str, progress: ResyncProgress) -> None:
        """See ProgressListener."""

    def show_message(self, text: str) -> None:
        """See ProgressListener."""


class RunOutcome(NamedTuple):
    """What was reached, what is seen then, and how many steps were sent."""

    reached: GoalReached
    facts: ClusterFacts
    sent: int

    def after(self, earlier: RunOutcome) -> RunOutcome:
        """Return this outcome, with the steps of an earlier one counted, too."""
        return self._replace(sent=earlier.sent + self.sent)
