"""What a safety rule is asked about, and how it answers: with what was seen and what to type next, or with None."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from functools import cached_property
from typing import Any

from attrs import field, frozen

from states.machines.resource import worst_pair
from states.machines.resource_pair import Pair
from states.model.facts import ClusterFacts, NodeFacts
from states.model.goal import Goal, Refused, RunLedger, Step, WantedResource
from states.model.remedy import Advice, ManualTask, ManualTaskKind, as_advice, task_then_retry_advice
from states.model.resource_on_node import ResourceOnNode

REPAIR_NODE = "to see the cause: orchestrate status --why. Remove it on {}, then run the same command again"
"""What to type next after a fault on a node."""
LVM_UNDER_DRBD = "orchestrate explain 'LVM under DRBD'"


KEEP_DATA = Advice(
    first=ManualTask(
        ManualTaskKind.DECIDE,
        "existing data is never overwritten. If it is yours, write its names in cluster.toml. If not, write another "
        "disk",
    )
)


def how_to_free_backing_disk(side: ResourceOnNode) -> str:
    """How to stop what uses a backing disk that DRBD does not have."""
    mounts = side.volume.backing_mounts
    unmount = f"save what was written there, which is on no other disk; then on {side.node}: umount {' '.join(mounts)}"
    return (
        unmount
        if mounts
        else f"stop what uses it on {side.node} (see `lsblk`). A volume group on that disk: vgchange -an NAME"
    )


def advise_repair_on_node(node: str) -> Advice:
    """The next step after a fault on a node that `status --why` describes."""
    return task_then_retry_advice(
        ManualTask(
            ManualTaskKind.REPAIR_NODE,
            f"on {node}, correct what was seen. `orchestrate status --why` has the details",
            node,
        )
    )


def advise_install_or_repair(node: NodeFacts, otherwise: str | Advice = "") -> Advice:
    """What to type next if something failed on a node: what installs the missing programs, if it lacks any."""
    if not node.to_install:
        return as_advice(otherwise)
    return task_then_retry_advice(
        ManualTask(ManualTaskKind.REPAIR_NODE, f"on {node.name}, type `{node.to_install}`", node.name)
    )


_NOTHING_DONE = RunLedger()


@frozen
class RuleViolation:
    """A step that must not be sent: the rule, what was seen, and what to type next."""

    rule: str
    evidence: str
    advice: Advice = field(alias="remedy", converter=as_advice)

    @property
    def advice_text(self) -> str:
        """The advice in words."""
        return str(self.advice)

    def to_refusal(self, step: Step) -> Refused:
        """The answer to whoever wants that step."""
        return Refused(self.rule, step.description, self.evidence, self.advice, machine=step.stack_machine)


@frozen
class RuleContext:
    """What a rule is asked about."""

    facts: ClusterFacts
    step: Step
    wanted: WantedResource
    goal: Goal
    ledger: RunLedger = field(factory=RunLedger)
    # where `facts` are the view of one of several volumes: the resource with all of them
    whole: ClusterFacts | None = None

    @property
    def own_side(self) -> ResourceOnNode:
        """The side the step acts on."""
        return self.facts.node(self.step.node).side(self.step.resource)

    @property
    def peer_side(self) -> ResourceOnNode:
        """The other side."""
        other = next(name for name in self.wanted.nodes if name != self.step.node)
        return self.facts.node(other).side(self.step.resource)

    @cached_property
    def resource_pair(self) -> Pair:
        """Both, with the handshake predicted."""
        return worst_pair(self.facts, self.wanted, _NOTHING_DONE)


Check = Callable[[RuleContext], tuple[str, str | Advice] | None]


@frozen
class SafetyRule:
    """A rule, and the name by which kinds of steps and rows ask for it."""

    name: str
    check: Check


def first_violation(rules: Iterable[Any], asked: Any) -> RuleViolation | None:
    """Ask these rules in their order. Raises ValueError if the step bears no row of its kind."""
    if asked.step.row is None or asked.step.row.step is not asked.step.kind:
        raise ValueError(f"{asked.step.key} bears no row of a state table")
    for rule in rules:
        if (found := rule.check(asked)) is not None:
            return RuleViolation(rule.name, *found)
    return None
