"""What comes into an engine's queue: looks, answers, pushed lines, and what went wrong on the way."""

from __future__ import annotations

from anyio.streams.memory import MemoryObjectSendStream
from attrs import frozen

from orchestrator.errors import OrchestrateError
from orchestrator.node.follow.event_streams import DrbdEventReceived
from orchestrator.node.script_runner import NodeReply
from orchestrator.run.step_executor import BatchResult
from states.model.goal import Step
from states.planning.follow_up_steps import PreparedPromotion


@frozen
class LookReturned:
    """A look came back."""

    answer: NodeReply
    asked_at: float


@frozen
class StepsEnded:
    """Steps have come to their end, and their node is being looked at. `promotion`: may be sent now."""

    steps: tuple[Step, ...]
    promotion: PreparedPromotion | None


@frozen
class StepResultsReturned:
    """Steps came back."""

    sent: BatchResult
    asked_at: float


@frozen
class VictimChangesSaved:
    """The victim's changes are in an archive."""

    step: Step
    place: str


@frozen
class SendFailed:
    """Steps could not be sent: a rule, or the journal."""

    error: OrchestrateError


Message = LookReturned | StepsEnded | StepResultsReturned | VictimChangesSaved | DrbdEventReceived | SendFailed
Inbox = MemoryObjectSendStream[Message]
