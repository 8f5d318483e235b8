"""The health of a cluster, judged once from its facts.

`status`, the alarms, the page, the plugin line, the metrics, the DNS name and the history select from it. `check` also
judges the set-up, and reports problems of the same kinds (`cluster_findings.py`).
"""

from __future__ import annotations

from functools import cached_property

from attrs import Factory, evolve, frozen

from states.diagnosis.take_over_doubts import rehearsal_problems
from states.health.alarms import cluster_alarms
from states.health.data_safety import DataSafety, cluster_data_safety
from states.health.last_tests import LastTests, failed_drill_problems, interrupted_restore_problems, last_tests
from states.health.serving_summary import ServingSummary, summarize_serving
from states.health.take_over_readiness import TakeOverReadiness, take_over_readiness
from states.health.unfit_disks import unfit_disk_problems
from states.model.clients_network import advice_for_cut_off_node
from states.model.facts import ClusterFacts
from states.model.goal import Goal, RunLedger, RunState
from states.model.problem import Problem
from states.planning.repair.plan import RepairPolicies
from states.subjects.installation import problems as installation_problems


@frozen(slots=False, eq=False)
class Assessment:
    """The health of a cluster, judged from one set of facts. Each answer is worked out when it is first asked for.
    `ignored`: resources and layers whose policy is "off"."""

    goal: Goal
    facts: ClusterFacts
    ledger: RunLedger = Factory(RunLedger)
    ignored: frozenset[str] = frozenset()

    @cached_property
    def serving(self) -> ServingSummary:
        """Whether clients are served, and by which nodes."""
        return summarize_serving(self.goal, self.facts)

    @cached_property
    def data(self) -> DataSafety:
        """Which nodes have a good copy."""
        return cluster_data_safety(self.goal, self.facts)

    @cached_property
    def tests(self) -> LastTests:
        """The last drill and verify."""
        return last_tests(self.goal, self.facts)

    @cached_property
    def excused(self) -> frozenset[str]:
        """The nodes that are in maintenance or are shutting down. If such a node does not come back, that is a
        problem."""
        return frozenset(node.name for node in self.facts.nodes if node.maintenance or node.leaving)

    @cached_property
    def problems(self) -> tuple[Problem, ...]:
        """What is wrong now. Of faults that follow from each other, only the lowest one."""
        cut_off = advice_for_cut_off_node(self.facts)
        return (
            *cluster_alarms(RunState(self.goal, self.facts, self.ledger), self.serving, self.excused, self.ignored),
            *unfit_disk_problems(self.goal, self.facts),
            *installation_problems.alarms(self.goal, self.facts, self.excused),
            # logins to the peer and to its power switch fail with that network
            *(evolve(one, advice=cut_off or one.advice) for one in rehearsal_problems(self.facts, self.excused)),
            *self.goal.arbiter.alarms(self.facts, self.excused),
            *failed_drill_problems(self.goal, self.facts),
            *interrupted_restore_problems(self.facts),
        )

    def take_over(self, policies: RepairPolicies | None) -> TakeOverReadiness | None:
        """Whether the other node would take over now, under a supervisor with these policies, or under none."""
        return take_over_readiness(self.goal, self.facts, policies)
