"""What an administrator is told while a disk is being copied."""

from __future__ import annotations

from collections.abc import Iterator

from attrs import frozen

from states.health.data_safety import resource_data_safety
from states.health.serving_summary import ServingState, summarize_serving
from states.model.facts import ClusterFacts
from states.model.goal import Goal
from states.model.resync_estimate import ResyncEstimate, estimate_resync
from states.planning.plan import Plan
from states.planning.plan_summary import describe_plan_purpose


@frozen
class RunningResync:
    """`sources`: the nodes that have all the data."""

    sources: tuple[str, ...]
    target: str
    estimate: ResyncEstimate


def running_resyncs(goal: Goal, facts: ClusterFacts) -> dict[str, RunningResync]:
    """By the names of their resources."""
    found = ((wanted, resource_data_safety(facts, wanted)) for wanted in goal.resources)
    return {
        wanted.name: RunningResync(
            data.newest,
            data.target,
            estimate_resync(side.towards((data.target,)) for side in facts.resource_sides(wanted.name, wanted.nodes)),
        )
        for wanted, data in found
        if data.target
    }


def describe_life_during_resync(goal: Goal, facts: ClusterFacts, rest: Plan) -> Iterator[str]:
    """What works already, what is missing, and what is left for later. `rest`: the plan from these facts."""
    serving = summarize_serving(goal, facts)
    yield f"Clients can begin. {serving.summary}" if serving.answer is ServingState.YES else serving.summary
    for name, one in running_resyncs(goal, facts).items():
        alone = " Until then there is no second copy." if len(one.sources) == 1 else ""
        yield f"{name} is being copied to {one.target}: {one.estimate}.{alone}"
    if any(item.step is not None for item in rest.items):
        yield f"After the copy, `orchestrate up` has {describe_plan_purpose(rest)}."
