"""What would happen to the pair of a cluster.toml if something failed now."""

from __future__ import annotations

from orchestrator.config import Config
from orchestrator.config.digest import config_digest
from orchestrator.drbd.files import seconds_to_notice_lost_peer
from states.abilities.repair.plan import RepairPolicies
from states.health.what_if import Forecast, Forecaster
from states.model.facts import ClusterFacts
from states.model.state_enums import Direction


def build_forecaster(config: Config, facts: ClusterFacts) -> Forecaster:
    """With the policies and timeouts of this cluster.toml."""
    section = config.supervise
    drbd = max(seconds_to_notice_lost_peer(config, name) for name in config.resource)
    return Forecaster(
        config.build_goal(Direction.UP),
        facts,
        RepairPolicies(section.policy, section.resources, section.layers),
        config_digest(config),
        max(drbd, config.node_loss_seconds) if config.filesystem else drbd,
    )


def loss_of_serving_node(config: Config, facts: ClusterFacts) -> Forecast | None:
    """Of the first node that serves a service; None if none does, or a node does not answer."""
    forecaster = build_forecaster(config, facts) if config.service else None
    return forecaster.node_dies(serving[0]) if forecaster and (serving := forecaster.serving_nodes) else None


def forecast_to_json(forecast: Forecast | None) -> dict[str, object] | None:
    """For `status --json`."""
    if forecast is None:
        return None
    return {
        "fault": forecast.fault,
        "serving": list(forecast.serving),
        "needs_person": forecast.needs_person,
        "seconds": forecast.seconds,
        "summary": forecast.sentence,
    }
