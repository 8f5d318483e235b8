"""What the steps of a plan change for the owner."""

from __future__ import annotations

from collections.abc import Iterator

from states.model.change import Change
from states.model.facts import ClusterFacts
from states.model.goal import Goal
from states.model.state_enums import Layer
from states.model.step_definition import Purpose
from states.planning.plan import Plan
from states.rules.jobs import is_given_up_by, seen_jobs
from states.rules.supervisor_limits import TAKEN_DOWN
from states.subjects.installation.steps import COPY_PROGRAM, END_SUPERVISOR


def changes_of_files(facts: ClusterFacts) -> tuple[Change, ...]:
    """Return what writing the layers' and DRBD's files changes. A file that only one node lacks is no news for the clients."""
    layers = [one for node in facts.nodes for one in node.layers if one.changes]
    found = dict.fromkeys(
        change
        for layer in layers
        for change in layer.changes
        if layer.state is Layer.FAILED
        or not any(node.layer(layer.name).state is Layer.UP and node.sides for node in facts.nodes)
    )
    definitions = (side.defined for node in facts.nodes for _, side in node.sides if side.defined is not None)
    return tuple(dict.fromkeys((*found, *(change for one in definitions for change in one.changes))))


def changes_of_steps(plan: Plan) -> tuple[Change, ...]:
    """Return the changes of the steps that no file shows."""
    found = []
    for step in (item.step for item in plan.items if item.step is not None):
        if step.kind is COPY_PROGRAM:
            found.append(Change("The nodes get this release of orchestrate."))
        elif step.kind is END_SUPERVISOR:
            found.append(Change("The nodes lose their supervisors, so no node takes over by itself.", True))
        elif step.kind.purpose is Purpose.RETIRE and not step.kind.only_records:
            words = f"The parts of a service on {step.resource} that cluster.toml no longer names are stopped."
            found.append(Change(words, needs_consent=True))
    return tuple(dict.fromkeys(found))


def changes_of_records(goal: Goal, facts: ClusterFacts) -> Iterator[str]:
    """Yield what a run notes on the nodes without a step."""
    for node in facts.nodes:
        if node.maintenance == TAKEN_DOWN:
            yield f"{node.name} is no longer meant to be down"
    for seen in seen_jobs(facts):
        if not seen.runs and is_given_up_by(goal, seen, has_died=False):
            yield f"{seen.job.kind.words} was interrupted, and its record ends"
