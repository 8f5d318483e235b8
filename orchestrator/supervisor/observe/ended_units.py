"""Units of a service that have ended, as a follower tells: it compares their processes. A repair looks for itself, and
need not wait."""

from __future__ import annotations

from attrs import define, field

from orchestrator.config import Config
from orchestrator.node.follow.follower_messages import NeedsLook
from states.model.distributions import full_systemd_unit_name
from states.model.facts import LayerFact, NodeFacts
from states.model.state_enums import Layer


@define
class EndedUnitTracker:
    """Folds them into the facts. `_running`: units with a process, by node. Some units have none."""

    config: Config
    _running: dict[str, set[str]] = field(factory=dict)

    def mark_ended_units_down(self, node: NodeFacts, message: NeedsLook) -> NodeFacts:
        """The node's facts after this message, which has UNIT=PID of each unit, with "-" for none."""
        if message.what != "units":
            return node
        had = self._running.get(message.node, set())
        has = self._running[message.node] = {
            unit for unit, _, pid in (word.partition("=") for word in message.text.split()) if pid != "-"
        }
        for name, section in self.config.service.items():
            gone = [
                unit for unit in section.units if full_systemd_unit_name(unit).removesuffix(".service") in had - has
            ]
            fact = node.layer(f"units {name}")
            if gone and fact.state is Layer.UP:
                node = node.with_layer(LayerFact(fact.name, Layer.DOWN, f"{gone[0]} has ended"))
        return node
