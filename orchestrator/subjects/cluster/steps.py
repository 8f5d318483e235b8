"""The calls of `act.sh` that start corosync and the lock manager."""

from __future__ import annotations

from orchestrator.config import Config
from orchestrator.layers.layer_driver_types import Call, LayerStep
from states.model.state_enums import Layer


def write_authkey_argv(to: LayerStep) -> Call:
    """Copy the key that another node has, or make one."""
    return "write_authkey", to.context.authkey


def start_corosync_argv(to: LayerStep) -> Call:
    """Start corosync, which must not wait for nodes that are off."""
    return "start_corosync", *_node_ids(to.config, set(to.context.facts.nodes_fenced))


def start_dlm_argv(to: LayerStep) -> Call:
    """Start the lock manager. It would switch off each node that does not join it, so it is told of nodes that are off,
    only vote, or are in maintenance without a lock manager."""
    facts = to.context.facts
    kept = {node.name for node in facts.nodes if node.maintenance and node.layer("dlm").state is Layer.DOWN}
    return "start_dlm", *_node_ids(to.config, {*facts.nodes_fenced, *kept, *to.config.quorum_only_nodes})


def _node_ids(config: Config, nodes: set[str]) -> list[str]:
    return [str(number) for number, node in enumerate(config.node_names, 1) if node in nodes]
