"""Pictures of a cluster in any condition, as a supervisor hands them on."""

from __future__ import annotations

from pathlib import Path
from typing import Any

from attrs import evolve

from orchestrator.config import Config
from states.health.problem_kinds import SPLIT_BRAIN
from states.machines.resource import classify_pair, worst_pair
from states.model.facts import ClusterFacts
from states.model.goal import RunLedger
from states.model.problem import Problem, ProblemKind, Severity
from states.model.state_enums import Direction
from states.watch.cluster_snapshot import ClusterSnapshot, StateMachineStatus
from tests.support.stack_cluster import FENCED, facts_of, loaded

SPLIT = Problem(SPLIT_BRAIN, "r0", "r0 is split", "identifiers differ", "orchestrate recover-splitbrain r0 --plan")
AWAY = Problem(
    ProblemKind("node-away", Severity.WARNING), "linux-nas02", "linux-nas02 does not answer", "no route", "look at it"
)
START = 1_700_000_000.0
"""When the first picture was made: seconds since the epoch."""


def cluster(folder: Path, more: str = "") -> Config:
    """A whole file server with fencing, and what else its cluster.toml says."""
    return loaded(folder, FENCED + more)


def snapshot(config: Config, facts: ClusterFacts | None = None, **changes: Any) -> ClusterSnapshot:
    """One picture, every machine in it classified from the facts; healthy if nothing is said."""
    facts = facts or facts_of(config)
    goal = config.build_goal(Direction.UP)
    machines = [
        StateMachineStatus(one.name, classify_pair(worst_pair(facts, one, RunLedger())), START - 60)
        for one in goal.resources
    ]
    machines += [StateMachineStatus(node.name, node.state, START - 60) for node in facts.nodes]
    machines += [
        StateMachineStatus(f"{fact.name} on {node.name}", fact.state, START - 60)
        for node in facts.nodes
        for fact in node.layers
    ]
    return evolve(ClusterSnapshot(config.cluster.name, START, goal, facts, tuple(machines)), **changes)
