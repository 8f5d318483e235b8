"""What `check` says of layers that work: an unprotected mount, and settings that would keep clients waiting."""

from __future__ import annotations

from collections.abc import Iterator

from states.model.facts import ClusterFacts
from states.model.goal import Goal
from states.model.problem import Problem, ProblemKind, Severity
from states.model.remedy import UP, Advice
from states.model.state_enums import Layer

LAYER_WEAKNESS = ProblemKind("layer-weakness", Severity.NOTICE)
MOUNT_POINT_UNPROTECTED = ProblemKind("mount-point-unprotected", Severity.NOTICE)


def working_layer_findings(goal: Goal, facts: ClusterFacts) -> Iterator[Problem]:
    """The notes of every layer on every node."""
    for node, fact in ((seen.name, one) for seen in facts.nodes for one in seen.layers):
        for what, advice in fact.notes:
            yield Problem(LAYER_WEAKNESS, node, what, f"{fact.name}: {fact.detail}", advice)
        if fact.kind == "sealed" and fact.state is Layer.DOWN:
            yield Problem(
                MOUNT_POINT_UNPROTECTED,
                node,
                "an empty mount point is not protected",
                fact.detail,
                Advice("to protect it", UP),
            )
