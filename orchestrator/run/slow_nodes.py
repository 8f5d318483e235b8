"""Lets a typed `up` wait for nodes whose looks take too long, as long as each try gets further than the last one."""

from __future__ import annotations

from collections.abc import Collection

from attrs import define, field

from orchestrator.errors import RefusedError
from orchestrator.node.script_runner import LOOK_TIMEOUT_SECONDS, NodeScriptRunner
from orchestrator.run.progress_listener import ProgressListener
from states.model.facts import ClusterFacts
from states.model.goal import FreshFactsNeeded, Goal, RefusalKind, Refused
from states.model.state_enums import Direction

LONGEST_LOOK_SECONDS = 16 * LOOK_TIMEOUT_SECONDS
MOST_STALE_ROUNDS = 3


@define
class SlowNodes:
    """The patience of one run. A repair or a take-over has none, because clients may be waiting."""

    remote: NodeScriptRunner
    goal: Goal
    watch: ProgressListener
    _reached: dict[str, int] = field(factory=dict)  # by node: how far its last unfinished look got
    _stale_rounds: int = 0

    @property
    def is_waiting(self) -> bool:
        """Whether the looks have been given more time."""
        return self.remote.look_seconds > LOOK_TIMEOUT_SECONDS

    def look_longer(self, refused: Refused, facts: ClusterFacts, looking: Collection[str]) -> FreshFactsNeeded | None:
        """Return the looks to make in place of this refusal, or None if it stands. `looking`: the nodes whose look is
        under way."""
        missing = [node for node in facts.nodes if not node.reachable]
        is_typed_up = self.goal.direction is Direction.UP and not self.goal.unasked and not self.goal.fences
        if not (is_typed_up and refused.kind is RefusalKind.UNREACHABLE and missing):
            return None
        if not all(node.look_hangs for node in missing):
            return None
        if any(node.name in looking for node in missing):
            return FreshFactsNeeded((), "a slow node is being read")
        limit = self.remote.look_seconds
        if limit >= LONGEST_LOOK_SECONDS or any(one.look_reached <= self._reached.get(one.name, 0) for one in missing):
            return None
        self._reached |= {node.name: node.look_reached for node in missing}
        self.remote.look_seconds = 2 * limit
        for node in missing:
            self.watch.show_message(
                f"{node.name} is slow: it has reported only a part of its state in {limit / 60:.0f} min. "
                f"Trying again, for up to {2 * limit / 60:.0f} min."
            )
        return FreshFactsNeeded(tuple(node.name for node in missing), "a node is slow")

    def nodes_to_refresh(self, stale: tuple[str, ...], looking: Collection[str]) -> tuple[str, ...]:
        """Return the nodes to look at before steps are sent. Slow nodes are looked at together, because the facts of one
        would grow old while the other one is read. Raises RefusedError if that does not help."""
        if not stale or not self.is_waiting:
            self._stale_rounds = 0
            return stale
        if looking:
            return ()
        self._stale_rounds += 1
        if self._stale_rounds > MOST_STALE_ROUNDS:
            seen = f"the state of {stale[0]} is too old to act on by the time that all nodes have answered"
            remedy = "type `top` and `dmesg` on the nodes to see what slows them. Then type the same again"
            raise RefusedError(Refused("fresh-facts", "go on with slow nodes", seen, remedy, RefusalKind.UNREACHABLE))
        return self.remote.config.node_names
