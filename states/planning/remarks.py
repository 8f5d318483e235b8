"""Says where what runs differs from what is wished, for `status`, `check` and the alarms."""

from __future__ import annotations

from collections.abc import Iterator
from enum import Enum

from attrs import frozen

from states.facts import ClusterFacts
from states.goal import Goal, Wanted
from states.in_force import GUARDS
from states.remedy import UP, Advice, ByHand, Task
from states.rules.managers import manager_of
from states.running import differences, leftovers, records, unguarded


class About(Enum):
    """Kinds of remarks."""

    GUARD = "unguarded"
    SETTING = "setting"
    LEFTOVER = "leftover"
    RESOURCE = "dropped-resource"


@frozen
class Remark:
    """One difference on one node. `words`: a sentence without its full stop."""

    kind: About
    resource: str
    node: str
    words: str
    advice: Advice


def remarks(goal: Goal, facts: ClusterFacts) -> tuple[Remark, ...]:
    """Every difference, the gravest first."""
    return (*(one for wanted in goal.resources for one in guard_remarks(facts, wanted)),
            *(one for wanted in goal.resources for one in _settings(facts, wanted)), *_left(goal, facts), *dropped_resources(goal, facts))


def guard_remarks(facts: ClusterFacts, wanted: Wanted) -> Iterator[Remark]:
    """Nodes that could go on writing if they were cut off."""
    for node, words in unguarded(facts, wanted):
        seen = facts.node(node).reachable
        said = f"{wanted.name} on {node} {'runs' if seen else 'was last seen'} with {words}, so {node} could write while it is cut off"
        away = Advice(first=Task(ByHand.MAKE_REACHABLE, f"make {node} reachable", node))
        yield Remark(About.GUARD, wanted.name, node, said, _put_back(facts, wanted, node) if seen else away)


def promise_withdrawn(goal: Goal, facts: ClusterFacts) -> str:
    """The sentence that replaces a promise about a lost node, if the kernels do not keep it; else ""."""
    for wanted in goal.resources:
        for node, words in unguarded(facts, wanted):
            runs = "runs" if facts.node(node).reachable else "may run"
            return f"Nothing is taken over while {wanted.name} on {node} {runs} with {words}."
        for side in facts.sides(wanted.name, wanted.nodes) if wanted.on_no_quorum else ():
            if side.configured and side.in_force is not None and not side.on_no_quorum:
                return f"Nothing is taken over, because DRBD on {side.node} has no quorum."
            if side.in_force is not None and wanted.tie_breaker in side.in_force.voteless:
                return f"Nothing is taken over, because DRBD on {side.node} does not count the vote of {wanted.tie_breaker}."
    return ""


def _put_back(facts: ClusterFacts, wanted: Wanted, node: str) -> Advice:
    if manager_of(facts, wanted.name) is not None:
        return Advice("to load the settings of its file", ("drbdadm", "adjust", wanted.name), node)
    return Advice("to put the wished settings into force", UP)


def _settings(facts: ClusterFacts, wanted: Wanted) -> Iterator[Remark]:
    told = dict(unguarded(facts, wanted))
    for node in facts.nodes:
        found = [str(one) for one in differences(node.side(wanted.name)) if one.name not in GUARDS or node.name not in told]
        if found:
            yield Remark(About.SETTING, wanted.name, node.name, f"{wanted.name} on {node.name} runs with {', '.join(dict.fromkeys(found))}",
                         _put_back(facts, wanted, node.name))


def _left(goal: Goal, facts: ClusterFacts) -> Iterator[Remark]:
    for node in facts.nodes:
        for record in records(goal, node):
            if left := leftovers(goal, record):
                said = f"{record.service}: {node.name} still has {', '.join(map(str, left))}, which cluster.toml no longer names"
                yield Remark(About.LEFTOVER, record.resource, node.name, said, Advice(f"to stop {'them' if left[1:] else 'it'}", UP))


def dropped_resources(goal: Goal, facts: ClusterFacts) -> Iterator[Remark]:
    """Resources that had a service, are gone from cluster.toml, and that DRBD still has."""
    for node in facts.nodes:
        for record in records(goal, node):
            if record.device and goal.resources.find(record.resource) is None and not any(one.to for one in goal.resources):
                yield Remark(About.RESOURCE, record.resource, node.name,
                             f"DRBD on {node.name} still runs {record.resource}, which cluster.toml no longer names",
                             Advice("to stop it", ("drbdadm", "down", record.resource), node.name))
