"""The picture on the page: nodes with what they serve, and for each resource its disks and the links between them."""

from __future__ import annotations

from enum import Enum
from itertools import combinations
from typing import Any

from attrs import evolve

from orchestrator.config import Config
from orchestrator.supervisor.listeners.metrics import PublishedSnapshot
from states.diagnosis import Cause
from states.health.alarms import is_lowest_faulty_layer
from states.health.data_safety import CopiesState, DataSafety, resource_data_safety
from states.health.service_status import ServiceStatus
from states.health.worst_node_pair import diagnose_worst_node_pair
from states.machines.layer_state import effective_layer_fact, stack_with_services_placed
from states.machines.resource import target_state_for_goal
from states.machines.resource_pair import crash_overcount_note
from states.model.address_move import ADDRESSES_LAYER
from states.model.facts import NodeFacts
from states.model.goal import WantedResource
from states.model.layer_names import plain_label
from states.model.resource_on_node import ResourceOnNode
from states.model.state_enums import ConnectionState, DiskState, Layer
from states.watch.cluster_snapshot import ClusterSnapshot
from states.watch.state_colours import connection_state_label, health_colour_of_state

Document = dict[str, Any]
NO_LINK = {ConnectionState.MISSING: "not connected", ConnectionState.UNKNOWN: "not seen"}
"""What people read where DRBD has no word of its own."""


def _state_machine_to_json(snapshot: ClusterSnapshot, name: str, state: Enum) -> Document:
    """Return a state machine as JSON, for an element of the page that can be clicked on. `since` is None if the machine
    was in this state when it came into sight."""
    state = snapshot.state_of_machine(name) or state
    return {
        "machine": name,
        "kind": type(state).__name__.lower(),
        "state": state.value,
        "tone": health_colour_of_state(state).value,
        "since": snapshot.last_state_change_time(name),
    }


# -- nodes -------------------------------------------------------------------------------------------------------------


def nodes_to_json(shown: PublishedSnapshot, ready: tuple[str, ...] = ()) -> list[Document]:
    """Every node, those with storage first. `ready`: those that could take over."""
    config, facts = shown.config, shown.snapshot.facts
    names = (*config.storage_nodes, *config.quorum_only_nodes)
    return [_node_to_json(shown, facts.node(name)) | {"ready": name in ready} for name in names]


def serving_since_to_json(shown: PublishedSnapshot, node: str) -> Document | None:
    """Since when a node serves; None if it does not. `or_earlier`: the beginning was not seen."""
    at = shown.times.serving.get(node)
    return None if at is None else {"at": at, "or_earlier": node in shown.times.found_serving}


def _node_to_json(shown: PublishedSnapshot, node: NodeFacts) -> Document:
    snapshot, config = shown.snapshot, shown.config
    load = next((load for load in snapshot.loads if load.node == node.name), None)
    mark = dict(snapshot.marks).get(node.name, "") or node.maintenance
    serving = snapshot.health.serving
    here = [one for one in serving.services if node.name in (one.node, one.also) and one.name in config.service]
    return {
        **_state_machine_to_json(snapshot, node.name, node.state),
        "name": node.name,
        "storage": node.name in config.storage_nodes,
        "why": node.why,
        "off": node.name in snapshot.facts.nodes_known_off,
        "loser_keeps_power": snapshot.goal.arbiter.shuts_out,
        "seen": node.reachable,
        "silent_since": dict(snapshot.silent).get(node.name) if node.reachable else None,
        "followed": node.name in snapshot.followed,
        "maintenance": mark or ("in maintenance" if node.name in snapshot.maintenance else ""),
        "load": round(load.averages[0], 1) if load else None,
        "cores": load.cores if load else None,
        "sessions": load.sessions if load else None,
        "serves": [_service_to_json(config, one) for one in here]
        or (shares_and_exports_of_node(config, node.name) if node.name in serving.obstacles else []),
        **({"addresses": list(node.layer(ADDRESSES_LAYER).held)} if config.samba.addresses and node.reachable else {}),
        "serving": node.name in serving.nodes and all(one.runs for one in here),
        "serving_since": serving_since_to_json(shown, node.name),
        "booted": shown.times.booted.get(node.name),
        "layers": [_layer_to_json(snapshot, node, name) for name in snapshot.expected_layer_names(node.name)]
        if node.reachable
        else [],
    }


def _layer_to_json(snapshot: ClusterSnapshot, node: NodeFacts, name: str) -> Document:
    """Return a node's layer as JSON. `lowest`: the layer is not up, and the cause is not in a layer below it."""
    fact, stack = node.layer(name), stack_with_services_placed(snapshot.goal, snapshot.facts)
    placed = next((one for one in stack.layers if one.name == name), None)
    # a standby cannot read the file system that the other node has mounted
    shared = placed is not None and placed.spec.once
    fact = effective_layer_fact(stack, snapshot.facts, placed, node.name) if placed is not None and shared else fact
    wrong = fact.state is not Layer.UP
    lowest = wrong and (placed is None or is_lowest_faulty_layer(snapshot.goal, stack, snapshot.facts, placed, node))
    return _state_machine_to_json(snapshot, f"{name} on {node.name}", fact.state) | {
        "name": name,
        "label": plain_label(name),
        "detail": fact.detail if wrong else "",
        "lowest": lowest,
        **({"state": fact.state.value, "tone": health_colour_of_state(fact.state).value} if shared else {}),
    }


def _service_to_json(config: Config, one: ServiceStatus) -> Document:
    section = config.service[one.name]
    return {
        "how": "service",
        "name": one.name,
        "place": " ".join(filter(None, (section.address.partition("/")[0], section.mount))),
    }


def shares_and_exports_of_node(config: Config, node: str) -> list[Document]:
    """What clients get from a node: shares, exports, or mounts where nothing hands them on."""
    found = []
    if config.share and node in (config.samba.serve_on or config.storage_nodes):
        found += [{"how": "SMB", "name": name, "place": config.folder_of(one)} for name, one in config.share.items()]
    if config.export and config.nfs.node in ("", node):
        found += [{"how": "NFS", "name": name, "place": config.folder_of(one)} for name, one in config.export.items()]
    elif config.nfs.node == node:
        found += [{"how": "NFS", "name": one.mount, "place": one.mount} for one in config.filesystem.values()]
    return found or [{"how": "mount", "name": name, "place": one.mount} for name, one in config.filesystem.items()]


# -- resources ---------------------------------------------------------------------------------------------------------


def resources_to_json(shown: PublishedSnapshot) -> list[Document]:
    """Every resource, with a disk for each node that has a copy."""
    return [_resource_to_json(shown.snapshot, wanted) for wanted in shown.snapshot.goal.resources]


def _resource_to_json(snapshot: ClusterSnapshot, wanted: WantedResource) -> Document:
    found = diagnose_worst_node_pair(snapshot.facts, wanted)
    data, progress = resource_data_safety(snapshot.facts, wanted), dict(snapshot.progress).get(wanted.name)
    copy = (
        None
        if progress is None
        else {
            "percent": round(progress.percent, 1),
            "left": progress.left,
            "rate": progress.rate and round(progress.rate),
            "eta": None if progress.eta is None else round(progress.eta),
        }
    )
    goal = target_state_for_goal(snapshot.goal, wanted)
    names = wanted.nodes
    return {
        **_state_machine_to_json(snapshot, wanted.name, goal),
        "name": wanted.name,
        "goal": goal.value,
        "copies": data.copies.value,
        "trouble": "" if found.kind is Cause.HEALTHY else found.summary,
        "copy": copy,
        "disks": [_disk_to_json(snapshot.facts.node(name).side(wanted.name), data) for name in names],
        "links": [_link_to_json(snapshot, wanted, names, pair) for pair in combinations(range(len(names)), 2)],
    }


def _disk_to_json(side: ResourceOnNode, data: DataSafety) -> Document:
    """A disk, and what it holds: "newest" data, an "older" version, "own" changes, a copy that is being made
    ("target"), or "none"."""
    if side.configured is None:
        holds = "unknown"
    elif side.disk in (DiskState.DISKLESS, DiskState.FAILED) and side.identifiers is None:
        holds = "none"
    elif data.copies is CopiesState.DIFFER:
        holds = "own"
    elif side.node in data.newest:
        holds = "newest"
    else:
        holds = (
            "target"
            if side.node == data.target
            else "none"
            if data.copies is CopiesState.NONE
            else "older"
            if data.newest
            else "unknown"
        )
    return {
        "node": side.node,
        "role": side.role.value,
        "disk": side.disk.value,
        "holds": holds,
        "dirty": side.out_of_sync,
        "remark": crash_overcount_note(side),
        "up": side.configured is True,
        "frozen": side.suspended,
        "volumes": [
            {"number": one.volume.number, "disk": one.disk.value, "dirty": one.out_of_sync}
            for one in side.each
            if side.has_several_volumes
        ],
    }


def _link_to_json(
    snapshot: ClusterSnapshot, wanted: WantedResource, names: tuple[str, ...], ends: tuple[int, int]
) -> Document:
    """The link between two nodes, by its ends' places in `names`. `sign`: "equal", "copying" (`to`: the end that gets
    the copy), "differ", "one" or "none" (connected, and so many have the data), "trying", "apart" or "unknown"."""
    one, other = (
        snapshot.facts.node(names[end]).side(wanted.name).towards([names[peer]]) for end, peer in (ends, ends[::-1])
    )
    pair = resource_data_safety(
        snapshot.facts, wanted if len(names) == 2 else evolve(wanted, nodes=(names[ends[0]], names[ends[1]]))
    )
    # a node that has just died is still connected by its last look
    is_outdated = one.connected and other.configured and not other.connected
    seen = one if one.configured is not None and not is_outdated else other
    to = None
    if pair.copies is CopiesState.DIFFER:
        sign = "differ"
    elif seen.configured is None:
        sign = "unknown"
    elif one.connected or other.connected:
        to = next((end for end in ends if names[end] == pair.target), None)
        sign = {
            CopiesState.COPYING: "copying",
            CopiesState.EQUAL: "equal",
            CopiesState.ONE: "one",
            CopiesState.APART: "trying",
        }.get(pair.copies, "none" if seen.connected else "trying")
    else:
        sign = "trying" if one.trying and other.trying else "apart"
    return {
        "ends": list(ends),
        "sign": sign,
        "to": to,
        "state": NO_LINK.get(seen.connection, connection_state_label(seen)),
    }
