"""What would happen to the pair of a cluster.toml if something failed now."""

from __future__ import annotations

from orchestrator.config import Config
from orchestrator.config.digest import config_digest
from orchestrator.drbd.files import seconds_to_notice_lost_peer
from states.health.what_if import Forecast, Forecaster
from states.model.facts import ClusterFacts
from states.model.state_enums import Direction
from states.planning.repair.plan import RepairPolicies

JOURNAL_SECONDS, CTDB_SECONDS = 2.0, 3.0
"""What GFS2 usually needs to replay a lost node's journal, and then ctdb to rebuild its databases and move addresses."""


def repair_policies(config: Config) -> RepairPolicies:
    """What a supervisor repairs, and what it leaves without an alarm."""
    return RepairPolicies(config.supervise.policy, config.supervise.resources, config.supervise.layers)


def build_forecaster(config: Config, facts: ClusterFacts) -> Forecaster:
    """Build a forecaster with the policies and timeouts of this cluster.toml."""
    drbd = max(seconds_to_notice_lost_peer(config, name) for name in config.resource)
    return Forecaster(
        config.build_goal(Direction.UP),
        facts,
        repair_policies(config),
        config_digest(config),
        max(drbd, config.node_loss_seconds) if config.has_gfs2 else drbd,
        _pauses_where_both_serve(config, drbd) if config.has_gfs2 else {},
    )


def _pauses_where_both_serve(config: Config, drbd_seconds: float) -> dict[str, float]:
    """Return, for each node, how many seconds clients pause if that node is lost. The locks wait until corosync has
    lost the node and the node is fenced. The first node gets a head start, unless its power is off already."""
    recovery = JOURNAL_SECONDS + (CTDB_SECONDS if config.samba.clustering == "ctdb" else 0.0)
    fenced = config.node_loss_seconds + config.arbiter.seconds_to_answer
    delays = {name: 0.0 if place else config.corosync.fence_delay for place, name in enumerate(config.storage_nodes)}
    return {name: max(drbd_seconds, fenced + delay) + recovery for name, delay in delays.items()}


def losses_of_serving_nodes(config: Config, facts: ClusterFacts) -> list[Forecast]:
    """Return the forecasts that `status` shows: the loss of the first node that serves a service, or of each node where
    both serve. The list is empty if no node serves, or if a node does not answer."""
    if not config.above_drbd:
        return []
    forecaster = build_forecaster(config, facts)
    return [forecaster.node_dies(name) for name in forecaster.serving_nodes[: 1 if config.has_services else None]]


def loss_of_serving_node(config: Config, facts: ClusterFacts) -> Forecast | None:
    """The worst of `losses_of_serving_nodes`."""
    return _worst(losses_of_serving_nodes(config, facts))


def _worst(forecasts: list[Forecast]) -> Forecast | None:
    return max(forecasts, key=lambda one: (one.needs_person, not one.pending, one.seconds or 0.0), default=None)


def forecasts_to_json(config: Config, facts: ClusterFacts) -> dict[str, object]:
    """Return the forecasts for `status --json`. `what_if` is the worst one."""
    each = losses_of_serving_nodes(config, facts)
    worst = _worst(each)
    of_both = {"what_if_each": list(map(_forecast_to_json, each))} if config.has_gfs2 else {}
    return {"what_if": worst and _forecast_to_json(worst), **of_both}


def _forecast_to_json(forecast: Forecast) -> dict[str, object]:
    return {
        "fault": forecast.fault,
        "serving": list(forecast.serving),
        "needs_person": forecast.needs_person,
        "seconds": None if forecast.seconds is None else round(forecast.seconds, 1),
        "summary": forecast.sentence,
    }
