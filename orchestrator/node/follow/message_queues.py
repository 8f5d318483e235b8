"""Queues for lines from the nodes. They are bounded, and a busy node does not hold up the others."""

from __future__ import annotations

from collections import deque

import anyio
from attrs import define, field

from orchestrator.node.follow.follower_messages import FollowerMessage, Heartbeat, StreamBroken, UnparsedDrbdLine
from orchestrator.node.script_runner import NodeReply
from states.model.facts import NodeFacts

MAX_QUEUED_LINES = 2000
"""Lines of one node that may wait."""
BATCH_LINES = 100
"""Lines of one node that are taken at once, when others wait, too."""


@define
class ObserverLookReturned:
    """The answer to a look."""

    answer: NodeReply
    asked_at: float


@define
class CountersReturned:
    """The answer to a request for counters. `follows`: `seen_at` of the node's facts when it was made."""

    facts: NodeFacts
    follows: float


Message = FollowerMessage | UnparsedDrbdLine | ObserverLookReturned | CountersReturned


@define
class NodeMessageQueues:
    """Queues by node. Putting never waits."""

    _queues: dict[str, deque[FollowerMessage | UnparsedDrbdLine]] = field(factory=dict)
    # at most one of each kind for every node is under way
    _answers: deque[ObserverLookReturned | CountersReturned] = field(factory=deque)
    _news: anyio.Event = field(factory=anyio.Event)

    def put_line(self, said: FollowerMessage | UnparsedDrbdLine) -> bool:
        """Add a line. If the queue is full, replace all of it by a StreamBroken and return False."""
        queue = self._queues.setdefault(said.node, deque())
        room = len(queue) < MAX_QUEUED_LINES
        if room:
            queue.append(said)
        else:
            queue.clear()
            queue.append(StreamBroken(said.node, f"more than {MAX_QUEUED_LINES} lines waited", overflow=True))
        self._news.set()
        return room

    def is_half_full(self, node: str) -> bool:
        """True if so many lines of that node wait that its reader should pause."""
        return len(self._queues.get(node, ())) >= MAX_QUEUED_LINES // 2

    def put_answer(self, answer: ObserverLookReturned | CountersReturned) -> None:
        """Add the answer to a request."""
        self._answers.append(answer)
        self._news.set()

    @property
    def queued_count(self) -> int:
        """The number of waiting messages of all nodes."""
        return len(self._answers) + sum(map(len, self._queues.values()))

    @property
    def urgent_count(self) -> int:
        """The number of waiting messages, or 0 if all of them are signs of life."""
        signs = all(isinstance(said, Heartbeat) for queue in self._queues.values() for said in queue)
        return 0 if signs and not self._answers else self.queued_count

    async def wait_for_message(self) -> None:
        """Wait until there is a message."""
        if not self.queued_count:
            self._news = anyio.Event()
            await self._news.wait()

    def take_batch(self) -> list[Message]:
        """Take all answers, and up to BATCH_LINES lines of each node."""
        found: list[Message] = [*self._answers]
        self._answers.clear()
        for queue in self._queues.values():
            found += [queue.popleft() for _ in range(min(BATCH_LINES, len(queue)))]
        return found
