"""The standing alarms of a cluster, for every output that has no leading supervisor behind it."""

from __future__ import annotations

from collections.abc import Iterable

from orchestrator.config import Config
from orchestrator.probes.all_probes import alarms_among
from states.abilities.repair.plan import RepairPolicies
from states.model.facts import ClusterFacts
from states.model.goal import RunLedger
from states.model.problem import Problem
from states.model.state_enums import Direction
from states.watch.cluster_health import ClusterHealth, judge_health


def repair_policies(config: Config) -> RepairPolicies:
    """What a supervisor repairs, and what it leaves without an alarm."""
    return RepairPolicies(config.supervise.policy, config.supervise.resources, config.supervise.layers)


def cluster_health(
    config: Config, facts: ClusterFacts, probed: Iterable[Problem] = (), ledger: RunLedger | None = None
) -> ClusterHealth:
    """Judge the health of the cluster from a look and from the probes' problems. `probed`: what `ask_probes` has
    found."""
    policies, goal = repair_policies(config), config.build_goal(Direction.UP)
    return judge_health(policies, goal, facts, ledger or RunLedger(), alarms_among(probed, config, facts))
