"""What wakes an engine: the messages in its queue, and the time after which it looks again by itself. Pure."""

from __future__ import annotations

from anyio.streams.memory import MemoryObjectSendStream
from attrs import frozen

from orchestrator.errors import OrchestrateError
from orchestrator.node.follow.event_streams import DrbdEventReceived
from orchestrator.node.script_runner import NodeReply
from orchestrator.run.step_executor import BatchResult
from states.model.facts import ClusterFacts, DrbdGeneration, NodeFacts
from states.model.goal import Step, Waiting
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


# How long the engine waits before it looks again by itself. Pure; seconds.
#
# Where events are pushed (events2: DRBD 8.4.6 and later) only counters have to be fetched. 8.3 pushes nothing that
# can be followed over SSH for long, so all is asked for: often while something moves, seldom while it does not. One
# probe at a time for each node: who asks waits for the answer, and the next interval begins then.


POLL_SECONDS = 1.0
"""Between looks while waiting for something no event announces."""
RESYNC_POLL_SECONDS = (0.4, 5.0)
"""Bounds while blocks are copied: 8.4 pushes no progress through events2."""
RESYNC_POLL_SECONDS_83 = (0.2, 10.0)
"""The same where nothing is pushed: the end of a short copy must not be missed by seconds, a long one need not be
watched closely."""
POLLS_PER_ETA = 6
"""A copy is looked at this often in what is left of it."""


def has_no_event_stream(node: NodeFacts) -> bool:
    """Its DRBD pushes nothing."""
    return node.generation is DrbdGeneration.V83


def seconds_until_next_poll(waiting: Waiting, eta: float | None, facts: ClusterFacts) -> float:
    """Seconds until the next look. `eta`: seconds until the copy ends, None if that is not known."""
    silent = any(map(has_no_event_stream, facts.nodes))
    if waiting.event.startswith("synced"):
        least, most = RESYNC_POLL_SECONDS_83 if silent else RESYNC_POLL_SECONDS
        return min(max((eta or 0) / POLLS_PER_ETA, least), most)
    if silent or waiting.layer or waiting.event in ("settled", "claim_ends"):
        return POLL_SECONDS
    return POLL_SECONDS * 3


def nodes_to_poll_for_counters(waiting: Waiting, facts: ClusterFacts) -> tuple[str, ...]:
    """Nodes whose counters are read while blocks are copied: both sides count the same, and one of two tells by events
    how it ended."""
    return waiting.nodes if any(has_no_event_stream(facts.node(name)) for name in waiting.nodes) else waiting.nodes[:1]
