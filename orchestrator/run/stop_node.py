"""Moves the clients off one node, and stops that node."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from contextlib import suppress

from attrs import frozen

from orchestrator.config import Config
from orchestrator.config.service_move_goal import goal_for_service_move, services_to_move_off
from orchestrator.errors import OrchestrateError, RefusedError
from orchestrator.run.progress_listener import ProgressListener, RunOutcome
from states.model.facts import ClusterFacts
from states.model.goal import Goal
from states.model.profiles import NO_STACK
from states.model.state_enums import Direction
from states.planning.address_move import refuse_stop_beside_unreached_node
from states.planning.version_hand_over import hand_over_goals
from states.rules.mixed_versions import version_conflicts


@frozen
class NodeStopper:
    """`reach`: makes one run towards a goal. `require_shares_without`: raises RefusedError if a share that opens on that
    node would refuse its clients on the other one."""

    config: Config
    watch: ProgressListener
    reach: Callable[[Goal], Awaitable[RunOutcome]]
    require_shares_without: Callable[[ClusterFacts, str], Awaitable[None]]

    async def stop(self, node: str, facts: ClusterFacts) -> RunOutcome:
        """Stop everything on a node, unless its clients would be worse off. Raises what the engine raises."""
        if refused := refuse_stop_beside_unreached_node(facts, node):
            raise RefusedError(refused)
        await self.require_shares_without(facts, node)
        moves = await self.move_clients_off(node, facts)
        stopped = await self.reach(self.config.build_goal(Direction.DOWN, only=frozenset({node})))
        return stopped._replace(sent=moves + stopped.sent)

    async def move_clients_off(self, node: str, facts: ClusterFacts) -> int:
        """Move a node's clients to the other node, and return how many steps were sent."""
        sent = await self._hand_over_to_other_version(node, facts)
        for name, other in services_to_move_off(self.config, node, facts):
            there, back = (goal_for_service_move(self.config, name, place) for place in (other, node))
            sent += await self._reach_or_go_back(
                there, back, f"{name} cannot run on {other}. It is to run on {node}, as before."
            )
        return sent

    async def _hand_over_to_other_version(self, node: str, facts: ClusterFacts) -> int:
        """With equal versions of Samba, ctdb moves the clients by itself."""
        goal = self.config.build_goal(Direction.UP)
        goals = hand_over_goals(goal, facts, node)
        if goals is None:
            for conflict in version_conflicts(goal.stack or NO_STACK, facts):
                if conflict.node == node:
                    advice = "To read how to go on: orchestrate explain updates"
                    self.watch.show_message(f"warning: {conflict.evidence}. {advice}")
            return 0
        self.watch.show_message(
            f"The nodes have different versions of Samba. Clients wait while {node} hands them over."
        )
        return await self._reach_or_go_back(*goals, f"The other node cannot serve. Starting Samba on {node} again.")

    async def _reach_or_go_back(self, there: Goal, back: Goal, message: str) -> int:
        try:
            return (await self.reach(there)).sent
        except RefusedError:
            self.watch.show_message(message)
            with suppress(OrchestrateError):  # why the clients could not leave is what matters
                await self.reach(back)
            raise
