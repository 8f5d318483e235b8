"""An arbiter that a node can ask to keep the other one from writing, and the states that it finds for `take_over`."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Iterator
from enum import Enum

from states.model.arbiter import Arbiter
from states.model.facts import NodeFacts
from states.model.goal import RunState, Step, WantedResource
from states.model.remedy import Advice


class Failover(Enum):
    """States of the node that served."""

    LOST = "Lost"  # it cannot be reached
    STUCK = "Stuck"  # it runs, serves no client, and does not let go of the service
    OUTVOTED = "Outvoted"  # DRBD's quorum is with the other node
    UNSEEN = "Unseen"  # it has not answered since the other node, which served last, has booted
    SHUTTING_DOWN = "ShuttingDown"  # and it is still Primary
    LEAVING = "Leaving"  # it is shutting down, and has stopped the service
    FENCED = "Fenced"
    REPLACED = "Replaced"


class FencingArbiter(Arbiter, ABC):
    """The part of an arbiter that planners use."""

    @abstractmethod
    def classify_lost_peer(
        self, run: RunState, wanted: WantedResource, node: NodeFacts, peer: str
    ) -> Iterator[Failover]:
        """The states of a peer that cannot be reached, as far as this run may act on them. The state whose step does
        less harm comes first."""

    @abstractmethod
    def advice_after_failure(self, peer: str) -> Advice:
        """What to do if it was asked in vain."""

    def upkeep_step(self, run: RunState, resource: str) -> Step | None:
        """What the nodes have to do while they are connected, so that it can decide later."""
        return None
