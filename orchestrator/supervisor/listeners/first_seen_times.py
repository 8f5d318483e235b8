"""Since when alarms stand and nodes serve, as far as this process has seen."""

from __future__ import annotations

from attrs import define, field

from states.model.facts import ClusterFacts
from states.watch.cluster_snapshot import ClusterSnapshot


@define(eq=False)
class FirstSeenTimes:
    """`alarms`: when each was first seen, by its key. `serving`: since when each node serves; of those that did so from
    the first snapshot on that is when it was made, `began`. Seconds since the epoch."""

    began: float | None = None
    alarms: dict[str, float] = field(factory=dict)
    serving: dict[str, float] = field(factory=dict)
    _facts: ClusterFacts | None = None

    def update_from_snapshot(self, snapshot: ClusterSnapshot) -> None:
        """Take in the next snapshot."""
        self.began = self.began or snapshot.at
        if snapshot.alarms or self.alarms:
            self.alarms = {one.key: self.alarms.get(one.key, snapshot.at) for one in snapshot.alarms}
        if snapshot.facts is not self._facts:  # most snapshots only have newer counters
            self._facts = snapshot.facts
            self.serving = {node: self.serving.get(node, snapshot.at) for node in snapshot.health.serving.nodes}
