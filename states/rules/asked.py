"""What a safety rule is asked about, and how it answers: with what was seen and what to type next, or with None."""

from __future__ import annotations

from collections.abc import Callable

from attrs import field, frozen

from states.facts import ClusterFacts, NodeFacts, Side
from states.goal import Do, Goal, Ledger, Refused, Step, Wanted
from states.machines.pair import Pair
from states.remedy import Advice, ByHand, Task, as_advice, then_again
from states.rules.recovery import Loss

REPAIR = then_again(Task(ByHand.REPAIR_NODE, "remove the cause that this message names"))
REPAIR_NODE = "to see the cause: orchestrate status --why. Remove it on {}, then run the same command again"
"""What to type next after a fault on a node."""
KEEP_DATA = Advice(first=Task(
    ByHand.DECIDE, "existing data is never overwritten. If it is yours, write its names in cluster.toml. If not, write another disk"))


def repair_node(node: str) -> Advice:
    """The next step after a fault on a node that `status --why` describes."""
    return then_again(Task(ByHand.REPAIR_NODE, f"on {node}, remove the cause that `orchestrate status --why` shows", node))


def repair_there(node: NodeFacts, otherwise: str | Advice = REPAIR) -> Advice:
    """What to type next if something failed on a node: what installs the missing programs, if it lacks any."""
    if not node.to_install:
        return as_advice(otherwise)
    return then_again(Task(ByHand.REPAIR_NODE, f"on {node.name}, type `{node.to_install}`", node.name))


@frozen
class Violation:
    """A step that must not be sent: the rule, what was seen, and what to type next."""

    rule: str
    evidence: str
    advice: Advice = field(alias="remedy", converter=as_advice)

    @property
    def remedy(self) -> str:
        """The advice in words."""
        return str(self.advice)

    def refuses(self, step: Step) -> Refused:
        """The answer to whoever wants that step."""
        return Refused(self.rule, step.words, self.evidence, self.advice)


@frozen
class Asked:
    """What a rule is asked about."""

    facts: ClusterFacts
    step: Step
    wanted: Wanted
    goal: Goal
    ledger: Ledger = field(factory=Ledger)
    whole: ClusterFacts | None = None  # where `facts` are the view of one of several volumes: the resource with all of them

    @property
    def side(self) -> Side:
        """The side the step acts on."""
        return self.facts.node(self.step.node).side(self.step.resource)

    @property
    def peer(self) -> Side:
        """The other side."""
        other = next(name for name in self.wanted.nodes if name != self.step.node)
        return self.facts.node(other).side(self.step.resource)

    @property
    def loss(self) -> Loss:
        """The same question for the rules about lost changes, which are those of all volumes."""
        return Loss(self.whole or self.facts, self.step, self.wanted, self.goal, self.ledger)

    @property
    def pair(self) -> Pair:
        """Both, with the handshake predicted."""
        return Pair.of(self.facts, self.wanted, Ledger())


Check = Callable[[Asked], tuple[str, str | Advice] | None]


@frozen
class Rule:
    """A named rule and the kinds of steps it judges."""

    name: str
    judges: frozenset[Do]
    check: Check


def rule(name: str, check: Check, *judges: Do) -> Rule:
    """One row of a list of rules: its name, how it is checked, and the steps it judges."""
    return Rule(name, frozenset(judges), check)
