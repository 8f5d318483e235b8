"""Since when alarms stand, and nodes run and serve, as far as this process has seen."""

from __future__ import annotations

from attrs import define, field

from states.model.facts import ClusterFacts, NodeFacts
from states.watch.cluster_snapshot import ClusterSnapshot


@define(eq=False)
class FirstSeenTimes:
    """`alarms`: when each was first seen, by its key. `serving`: since when each node was seen to serve.
    `found_serving`: the nodes that served already when they came into sight, and so have served for longer. `booted`
    and `looked`: when each node has booted, and when its last look came. Seconds since the epoch."""

    alarms: dict[str, float] = field(factory=dict)
    serving: dict[str, float] = field(factory=dict)
    found_serving: set[str] = field(factory=set)
    booted: dict[str, float] = field(factory=dict)
    looked: dict[str, float] = field(factory=dict)
    _facts: ClusterFacts = field(factory=ClusterFacts)

    def update_from_snapshot(self, snapshot: ClusterSnapshot) -> None:
        """Take in the next snapshot."""
        if snapshot.alarms or self.alarms:
            self.alarms = {one.key: self.alarms.get(one.key, snapshot.at) for one in snapshot.alarms}
        if snapshot.facts is self._facts:  # most snapshots only have newer counters
            return
        before, self._facts = {node.name: node for node in self._facts.nodes if node.reachable}, snapshot.facts
        self.serving = {node: self.serving.get(node, snapshot.at) for node in snapshot.health.serving.nodes}
        self.found_serving = {node for node in self.serving if node in self.found_serving or node not in before}
        for node in (one for one in snapshot.facts.nodes if one.reachable):
            self._date_look(node, before.get(node.name), snapshot.at)

    def _date_look(self, node: NodeFacts, before: NodeFacts | None, now: float) -> None:
        if before is None or before.ended != node.ended:
            self.looked[node.name] = now
        if before is None or before.boot_id != node.boot_id:
            self.booted[node.name] = now - node.ended
