"""Keeps on each node a record of its services' parts, and stops the parts that cluster.toml names no more.

A supervisor may have an older cluster.toml than the last `up`. So it retires nothing, and starts nothing that `up` has retired.
"""

from __future__ import annotations

from states.evolve import evolve
from states.facts import ClusterFacts, LayerFact, NodeFacts
from states.goal import Decision, Direction, Do, Goal, Kind, Refused, Run, Step, Steps, Waiting
from states.in_force import Kept, Started
from states.machines.standing import home
from states.remedy import UP, Advice, ByHand, Task
from states.running import dropped, leftovers, named_on, records, retired_but_named, to_stop, with_named, without_dropped
from states.vocabulary import Layer

RELOAD = Advice(first=Task(ByHand.EDIT_CONFIG, "give the supervisor the cluster.toml of the last `orchestrate up`, and send it SIGHUP"))


def _nodes(run: Run) -> list[NodeFacts]:
    goal, facts = run.goal, run.facts
    nodes = (facts.node(name) for name in goal.acting(goal.resources[0].nodes, facts)) if goal.resources else ()
    return [node for node in nodes if node.kept is not None and not (goal.unasked and node.maintenance)]


def stop_leftovers(run: Run) -> Decision | None:
    """The steps that stop what cluster.toml has dropped; None if there is nothing to stop. They go before all others, because a leftover
    keeps a file system from being unmounted."""
    goal = run.goal
    steps = [_stop(goal, node, record) for node in _nodes(run) for record in records(goal, node) if _is_due(run, node, record)]
    for step in steps:
        said = dict(run.ledger.failed).get(step.key)
        if said is not None:
            task = Task(ByHand.REPAIR_NODE, f"remove this cause on {step.node}", step.node)
            return None if goal.unasked else Refused("step-failed", step.words, said, Advice(command=UP, first=task), Kind.FAILED)
    if steps and run.ledger.in_flight:
        return Waiting("answers", "steps are being carried out", None)
    return Steps(tuple(steps)) if steps else None


def _is_due(run: Run, node: NodeFacts, record: Started) -> bool:
    """A supervisor stops leftovers only on a node that the service has to leave, and a move only those of its own service."""
    goal = run.goal
    wanted = goal.resources.find(record.resource)
    if goal.unasked:
        leaves = wanted is not None and wanted.name not in goal.leave and home(goal, run.facts, wanted) != node.name
        return leaves and bool(leftovers(goal, record))
    named = named_on(goal, record.resource)
    if named is not None and wanted is not None and goal.direction is Direction.UP:
        lacks = run.facts.node(home(goal, run.facts, wanted)).layer(f"packages {named.service}").state is Layer.FAILED
        if lacks:  # a mistyped address or unit must not end what works
            return False
    moves = any(one.to for one in goal.resources)
    return bool(dropped(goal, record)) and not (moves and wanted is None)


def _stop(goal: Goal, node: NodeFacts, record: Started) -> Step:
    left, stops = leftovers(goal, record), to_stop(goal, record)
    because = f"cluster.toml no longer names {', '.join(map(str, left or dropped(goal, record)))}"
    first = [str(part) for part in stops if part not in left]
    because += f"; {', '.join(first)} must stop first" if first else "" if left else ", which does not run here"
    return Step(Do.RETIRE, node.name, record.resource, because=because, service=evolve(record, parts=stops),
                record=record if goal.unasked else without_dropped(goal, record))


def record_services(run: Run) -> tuple[Step, ...]:
    """The steps that put every part of a service on record, on both nodes, so that no move or take-over has to."""
    goal = run.goal
    if goal.direction is Direction.DOWN:
        return ()
    found = []
    for node in _nodes(run):
        for named in (one for one in goal.named if goal.resources.find(one.resource) is not None and one.resource not in goal.leave):
            record = next((one for one in records(goal, node) if one.resource == named.resource), None)
            if (new := with_named(goal, named, record)) != record:
                found.append(Step(Do.RECORD_SERVICE, node.name, named.resource, record=new,
                                  because=f"`up` can then stop what is taken out of [service.{named.service}]"))
    return tuple(step for step in found if step.key not in run.ledger.in_flight and step.key not in dict(run.ledger.failed))


def undoes(run: Run, steps: tuple[Step, ...]) -> Refused | None:
    """Refuse a supervisor's step that would start a retired part, or a second mount or address beside a leftover."""
    goal = run.goal
    for step in (step for step in steps if step.do is Do.START_LAYER) if goal.unasked else ():
        node, machine = run.facts.node(step.node), f"{step.layer} on {step.node}"
        for service, part in retired_but_named(goal, node):
            if step.layer == f"{part.kind} {service.service}":
                seen = f"`orchestrate up` has stopped {part}, which the supervisor's cluster.toml still names"
                return Refused("other-cluster-toml", step.words, seen, RELOAD, machine=machine)
        for record in records(goal, node):
            named = named_on(goal, record.resource)
            for part in leftovers(goal, record):
                if named is not None and part.kind != "units" and step.layer == f"{part.kind} {named.service}":
                    return Refused("other-cluster-toml", step.words, f"{part} is still there, and cluster.toml names another one",
                                   Advice("to replace it", UP), machine=machine)
    return None


def after_record(facts: ClusterFacts, step: Step) -> ClusterFacts:
    """The facts after a step of this module."""
    node = facts.node(step.node)
    kept = node.kept or Kept()
    started = tuple(one for one in kept.started if one.resource != step.resource)
    if step.record is not None:
        started += (evolve(step.record, running=() if step.do is Do.RETIRE else step.record.running),)
    if step.service is not None and step.record is not None:
        for layer in (f"{part.kind} {step.service.service}" for part in step.service.parts if part in step.record.parts):
            node = node.with_layer(LayerFact(layer, Layer.DOWN, "as expected"))
    return facts.replace(evolve(node, kept=evolve(kept, started=started)))
