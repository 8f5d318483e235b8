"""What `check` says of layers that work: a full or unprotected mount, and settings that would keep clients waiting.
Pure."""

from __future__ import annotations

from collections.abc import Iterator

from states.advice.finding import Finding, FindingSeverity
from states.model.facts import ClusterFacts
from states.model.goal import Goal
from states.model.profiles import FULL_PERCENT, NEARLY_FULL_PERCENT
from states.model.remedy import Advice, ManualTask, ManualTaskKind, orchestrate_command
from states.model.state_enums import Layer


def working_layer_findings(goal: Goal, facts: ClusterFacts) -> Iterator[Finding]:
    """The notes of every layer on every node."""
    for node, fact in ((seen.name, one) for seen in facts.nodes for one in seen.layers):
        yield from (
            Finding(FindingSeverity.NOTE, node, what, f"{fact.name}: {fact.detail}", advice)
            for what, advice in fact.notes
        )
        if fact.name.startswith("sealed ") and fact.state is Layer.DOWN:
            yield Finding(
                FindingSeverity.NOTE,
                node,
                "an empty mount point is not protected",
                fact.detail,
                Advice("to protect it", orchestrate_command("up")),
            )
        if fact.used is not None and fact.used >= NEARLY_FULL_PERCENT:
            what = f"the file system is {'full' if fact.used >= FULL_PERCENT else 'nearly full'}"
            task = ManualTask(ManualTaskKind.REPAIR_NODE, "delete files there, or make it larger", node)
            yield Finding(FindingSeverity.NOTE, node, what, fact.detail, Advice(first=task))
