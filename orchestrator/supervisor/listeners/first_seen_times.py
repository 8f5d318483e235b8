"""Since when alarms stand and nodes serve, as far as this process has seen."""

from __future__ import annotations

from attrs import define, field

from states.model.facts import ClusterFacts
from states.watch.cluster_snapshot import ClusterSnapshot
from states.watch.dns_node_choice import is_node_serving, nodes_meant_to_serve


@define(eq=False)
class FirstSeenTimes:
    """`alarms`: when each was first seen, by its key. `serving`: since when each node serves; of those that did so from
    the first picture on that is when it was made, `began`. Seconds since the epoch."""

    began: float | None = None
    alarms: dict[str, float] = field(factory=dict)
    serving: dict[str, float] = field(factory=dict)
    _facts: ClusterFacts | None = None

    def update_from_picture(self, picture: ClusterSnapshot) -> None:
        """Take in the next picture."""
        self.began = self.began or picture.at
        if picture.alarms or self.alarms:
            self.alarms = {one.key: self.alarms.get(one.key, picture.at) for one in picture.alarms}
        if picture.facts is not self._facts:  # most pictures only have newer counters
            self._facts = picture.facts
            there = [
                node
                for node in nodes_meant_to_serve(picture.goal)
                if is_node_serving(picture.goal, picture.facts, node)
            ]
            self.serving = {node: self.serving.get(node, picture.at) for node in there}
