"""Moves one service, and starts it where it was if it cannot run on the other node or refuses its clients there."""

from __future__ import annotations

from collections.abc import Callable

from attrs import evolve

from orchestrator.config import Config
from orchestrator.config.service_move_goal import goal_for_service_move
from orchestrator.errors import OrchestrateError, RefusedError, failure
from orchestrator.run.progress_listener import RunOutcome
from orchestrator.subjects.up_down.clients_get_in import await_clients, refusal_to_finish, refusals_on
from orchestrator.subjects.up_down.invocation import Invocation
from orchestrator.subjects.up_down.reach import reach_goal
from states.health.serving_summary import summarize_serving
from states.model.facts import ClusterFacts, NodeFacts
from states.model.goal import RefusalKind, Refused
from states.model.remedy import STATUS, Advice
from states.model.service_checks import layers_moving_with_service
from states.model.state_enums import Direction, Layer


async def move_service(
    typed: Invocation,
    facts: ClusterFacts,
    service: str,
    there: str,
    was_stopped: Callable[[], bool],
    tell: Callable[[str], None],
) -> RunOutcome:
    """`facts`: from before the move. `was_stopped`: whether a stop was sent. `tell`: says where the service runs after a
    failure. Raises what the engine raises, and RefusedError if a share or an export does not open afterwards."""
    here = next(node for node in typed.config.storage_nodes if node != there)
    closed_before = {one.about.removesuffix(f" on {here}") for one in await refusals_on(typed, facts, [here], service)}
    outcome = await _move_or_start_again(typed, service, here, there, was_stopped, tell)
    if not (closed := await await_clients(typed, outcome.facts, [there], service)):
        return outcome
    worse = [one for one in closed if one.about.removesuffix(f" on {there}") not in closed_before]
    if worse and was_stopped():
        typed.screen.show_message(f"Clients are refused on {there}. Moving {service} back to {here}.")
        await _move_or_start_again(typed, service, there, here, was_stopped, tell)
        tell(f"{service} runs on {here} again.")
    else:
        tell(f"{service} runs on {there}.")
    raise RefusedError(refusal_to_finish(f"the move of {service} to {there}", (worse or closed)[0]))


async def _move_or_start_again(
    typed: Invocation, service: str, here: str, there: str, was_stopped: Callable[[], bool], tell: Callable[[str], None]
) -> RunOutcome:
    config = typed.config
    try:
        return await _move(typed, service, there)
    except RefusedError as error:
        if not was_stopped():
            raise
        if node := await _node_running(typed, service):
            tell(f"{service} {'still ' if node == here else ''}runs on {node}.")
            raise
        typed.screen.show_message(f"{service} cannot run on {there}. Starting it again on {here}.")
        back = goal_for_service_move(config, service, here)
        try:
            await reach_goal(typed, evolve(back, resources=tuple(evolve(one, forced=True) for one in back.resources)))
        except OrchestrateError as again:
            if await _node_running(typed, service) != here:
                what = f"{service} was stopped, and may not run on any node now"
                seen = f"on {there}: {error.refused.evidence}; on {here}: {again}"
                raise failure(what, seen, "remove these causes; then: orchestrate up") from error
        tell(f"{service} runs on {here} again.")
        raise


async def _move(typed: Invocation, service: str, there: str) -> RunOutcome:
    config = typed.config
    outcome = await reach_goal(typed, goal_for_service_move(config, service, there))
    if not _runs_on(config, outcome.facts.node(there), service):
        seen = summarize_serving(config.build_goal(Direction.UP), outcome.facts).summary.rstrip(".")
        advice = Advice("to see why", STATUS)
        raise RefusedError(Refused("step-failed", f"move {service} to {there}", seen, advice, RefusalKind.FAILED))
    return outcome


async def _node_running(typed: Invocation, service: str) -> str:
    """Return the node on which a fresh look shows all of the service Up; "" if there is none."""
    return next((node.name for node in (await typed.look()).nodes if _runs_on(typed.config, node, service)), "")


def _runs_on(config: Config, node: NodeFacts, service: str) -> bool:
    layers = layers_moving_with_service(goal_for_service_move(config, service), config.service[service].resource)
    return all(node.layer(one.name).state is Layer.UP for one in layers)
