"""The rule `same-version`: ctdb and a clustered smbd end at once if the other node runs another version of them."""

from __future__ import annotations

from collections.abc import Collection, Iterator
from itertools import permutations

from attrs import frozen

from states.model.facts import ClusterFacts
from states.model.goal import RefusalKind, Refused
from states.model.layer_names import plain_name
from states.model.profiles import LayerStack, PlacedLayer
from states.model.program_version import ProgramVersion
from states.model.remedy import Advice, ManualTask, ManualTaskKind, orchestrate_command, task_then_retry_advice
from states.model.state_enums import Layer

RULE = "same-version"


@frozen
class VersionConflict:
    """A conflict of versions: `layer` cannot start on `node` while it runs on `other`."""

    layer: str
    node: str
    other: str
    own: ProgramVersion
    others: ProgramVersion

    @property
    def evidence(self) -> str:
        """The two versions that were seen, as a sentence for the user."""
        return (
            f"{self.other} runs {self.others.running}, and {self.node} has {self.own.installed}. "
            "They cannot serve together"
        )

    @property
    def advice(self) -> Advice:
        """The advice that leads to the newer version serving."""
        if self.own.is_older_than(self.others):
            return _advise_update(self.node)
        purpose = "restart" if self.own.installed == self.others.installed else "update"
        return Advice(
            f"to hand the clients over to {self.node}, so that you can {purpose} {self.other}",
            orchestrate_command("down", "--node", self.other),
            cost="Clients wait while Samba starts, and may have to open their files again",
        )

    def refusal(self) -> Refused:
        """Return the refusal to start the layer."""
        machine = f"{self.layer} on {self.node}"
        what = f"start {plain_name(self.layer, self.node)}"
        return Refused(RULE, what, self.evidence, self.advice, RefusalKind.FAILED, machine)


def _advise_update(node: str) -> Advice:
    words = f"on {node}, install the same version of Samba and ctdb as the other node has"
    return task_then_retry_advice(ManualTask(ManualTaskKind.REPAIR_NODE, words, node))


def find_version_conflict(
    facts: ClusterFacts, placed: PlacedLayer, node: str, starting: Collection[str] = ()
) -> VersionConflict | None:
    """Return the version conflict that keeps this layer from starting on the node, or None. `starting`: nodes on which
    the layer is about to run."""
    own = facts.node(node).layer(placed.name).program
    if own is None:
        return None
    for other in placed.nodes:
        fact = facts.node(other).layer(placed.name)
        runs = other != node and (other in starting or fact.state is not Layer.DOWN)
        if runs and fact.program is not None and fact.program.running != own.installed:
            return VersionConflict(placed.name, node, other, own, fact.program)
    return None


def version_conflicts(stack: LayerStack, facts: ClusterFacts) -> Iterator[VersionConflict]:
    """For each node, the lowest layer that could not start there now, whether it runs or not."""
    for node in (one.name for one in facts.nodes if any(fact.program for fact in one.layers)):
        found = (find_version_conflict(facts, placed, node) for placed in stack.layers if node in placed.nodes)
        if conflict := next(filter(None, found), None):
            yield conflict


def refuse_unequal_installations(stack: LayerStack, facts: ClusterFacts) -> Refused | None:
    """Refuse a restart of both nodes if they have different versions installed, because only one could serve
    afterwards."""
    for placed in reversed(stack.layers):
        seen = {node: found for node in placed.nodes if (found := facts.node(node).layer(placed.name).program)}
        for (node, own), (other, others) in permutations(seen.items(), 2):
            if own.installed != others.installed and not others.is_older_than(own):
                evidence = f"{node} has {own.installed}, and {other} has {others.installed}. They cannot serve together"
                return Refused(RULE, "restart the nodes", evidence, _advise_update(node))
    return None
