"""`down`: move the clients away from a node, and stop it; or stop both."""

from __future__ import annotations

from collections.abc import Callable

import anyio

from orchestrator.node.look_at_all import look_at_all_nodes
from orchestrator.run.engine_messages import POLL_SECONDS
from orchestrator.run.progress_listener import RunOutcome
from orchestrator.subjects.up_down.clients_get_in import share_broken_by_leaving
from orchestrator.subjects.up_down.invocation import Invocation
from orchestrator.subjects.up_down.reach import reach_goal
from orchestrator.subjects.up_down.restart import node_stopper
from states.model.facts import ClusterFacts
from states.model.profiles import NO_STACK
from states.model.state_enums import Direction
from states.planning.address_move import refuse_stop_beside_unreached_node
from states.rules.mixed_versions import version_conflicts
from states.rules.stack_layers import why_node_cannot_serve, why_node_does_not_serve

HANDLER_SECONDS = 30.0


async def take_down(
    typed: Invocation, only: str | None, *, degraded: bool, confirm: Callable[[], None] = lambda: None
) -> RunOutcome:
    """Stop the node `only`, or all nodes. `confirm` is called after a warning that files will not be served, and raises
    if the owner declines. Raises what the engine raises."""
    config, screen = typed.config, typed.screen
    goal = config.build_goal(Direction.DOWN, only=frozenset({only} if only else ()), degraded=degraded)
    if only and not degraded and (config.has_services or config.samba.clustering == "ctdb"):
        before = await typed.look()
        if why := await why_stop_ends_serving(typed, before, only):
            screen.show_message(f"warning: {why}. These files will not be served while {only} is stopped.")
            confirm()
        await node_stopper(typed).move_clients_off(only, before)
    outcome = await reach_goal(typed, goal)
    if only and goal.arbiter.has_handler and _is_frozen(outcome.facts):
        screen.show_message(f"Writes wait until it is certain that {only} cannot serve.")
        return outcome._replace(facts=await _look_after_freeze(typed))
    return outcome


async def why_stop_ends_serving(typed: Invocation, facts: ClusterFacts, node: str) -> str:
    """Return why files would no longer be served if this node stopped, or "". `down` does not refuse, because the
    administrator may have to switch the node off anyway."""
    config, goal = typed.config, typed.config.build_goal(Direction.UP)
    hands_over = any(version_conflicts(goal.stack or NO_STACK, facts))  # the other Samba starts after this one
    if not config.has_services and node in config.storage_nodes and not hands_over:
        why = {one: why_node_cannot_serve(goal, facts, one) for one in config.storage_nodes if one != node}
        if not why_node_does_not_serve(goal, facts, node) and all(why.values()):
            return "; ".join(why.values())
    if refused := refuse_stop_beside_unreached_node(facts, node):
        return refused.evidence
    return broken.what if (broken := await share_broken_by_leaving(typed, facts, node)) else ""


def _is_frozen(facts: ClusterFacts) -> bool:
    return any(side.suspended for node in facts.nodes for _, side in node.sides)


async def _look_after_freeze(typed: Invocation) -> ClusterFacts:
    """Look at the nodes until no resource is suspended, for at most HANDLER_SECONDS. A node with a dead disk cannot
    leave as Outdated, so DRBD on its peer waits for the handler."""
    async with typed.connect() as remote:
        deadline = anyio.current_time() + HANDLER_SECONDS
        while _is_frozen(facts := await look_at_all_nodes(remote)) and anyio.current_time() < deadline:  # noqa: ASYNC110 - no event comes
            await anyio.sleep(POLL_SECONDS)
        return facts
