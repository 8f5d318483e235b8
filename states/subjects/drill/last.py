"""Finds the last drill of a pair."""

from __future__ import annotations

from states.model.drill_record import DrillRecord, DrillResult
from states.model.facts import ClusterFacts


def last_drill(facts: ClusterFacts) -> DrillRecord | None:
    """The newest record of any node. The node that crashed lacks the end of a drill from which it did not return."""
    records = [
        node.records.drill for node in facts.nodes if node.records is not None and node.records.drill is not None
    ]
    return max(records, key=lambda one: (one.at, tuple(DrillResult).index(one.result)), default=None)
