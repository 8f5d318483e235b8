"""The picture on the page: nodes with what they serve, and for each resource its disks and the links between them."""

from __future__ import annotations

from enum import Enum
from itertools import combinations
from typing import Any

from attrs import evolve

from orchestrator.config import Config
from orchestrator.supervisor.tell.metrics import Shown
from states.advice.copied import Copied, Copies, copies_of
from states.advice.copies import diagnose_worst
from states.advice.services import Service, services
from states.diagnosis import Cause
from states.facts import NodeFacts, Side
from states.goal import Wanted
from states.machines.pair import inflated
from states.machines.resource import goal_state
from states.machines.standing import layer_state, serving
from states.vocabulary import ConnectionState, DiskState, Layer, ReplicationState
from states.watch.names import servers, serves
from states.watch.picture import Picture
from states.watch.tone import tone
from states.watch.watchful import is_lowest

Document = dict[str, Any]
NO_LINK = {ConnectionState.MISSING: "not connected", ConnectionState.UNKNOWN: "not seen"}
"""What people read where DRBD has no word of its own."""


def _machine(picture: Picture, name: str, state: Enum) -> Document:
    """A machine that can be clicked on. `since` is None if it was in this state when the watch began."""
    state = picture.state(name) or state
    return {"machine": name, "kind": type(state).__name__.lower(), "state": state.value, "tone": tone(state).value,
            "since": picture.since(name)}


# -- nodes -------------------------------------------------------------------------------------------------------------

def nodes(shown: Shown) -> list[Document]:
    """Every node, those with storage first."""
    config, facts = shown.config, shown.picture.facts
    return [_node(shown, facts.node(name)) for name in (*config.storage, *config.voters)]


def _node(shown: Shown, node: NodeFacts) -> Document:
    picture, config = shown.picture, shown.config
    load = next((load for load in picture.loads if load.node == node.name), None)
    mark = dict(picture.marks).get(node.name, "") or node.maintenance
    here = [one for one in services(picture.goal, picture.facts) if one.node == node.name] if config.service else []
    meant = node.name in servers(picture.goal)
    good = all(one.runs for one in here) if config.service else meant and serves(picture.goal, picture.facts, node.name)
    return {
        **_machine(picture, node.name, node.state), "name": node.name, "storage": node.name in config.storage, "why": node.why,
        "off": node.name in picture.facts.off, "seen": node.reachable, "followed": node.name in picture.followed,
        "maintenance": mark or ("in maintenance" if node.name in picture.maintenance else ""),
        "load": round(load.averages[0], 1) if load else None, "cores": load.cores if load else None,
        "sessions": load.sessions if load else None,
        "serves": [_service(config, one) for one in here] or (offers(config, node.name) if meant else []),
        "serving": good, "serving_since": shown.times.serving.get(node.name),
        "layers": [_layer(picture, node, name) for name in picture.layers(node.name)] if node.reachable else [],
    }


def _layer(picture: Picture, node: NodeFacts, name: str) -> Document:
    """`lowest`: if it is not up, the reason is not below it."""
    fact, stack = node.layer(name), serving(picture.goal, picture.facts)
    placed = next((one for one in stack.layers if one.name == name), None)
    shared = placed is not None and placed.spec.once  # a standby cannot read the file system that the other node has mounted
    fact = layer_state(stack, picture.facts, placed, node.name) if placed is not None and shared else fact
    wrong = fact.state is not Layer.UP
    lowest = wrong and (placed is None or is_lowest(picture.goal, stack, picture.facts, placed, node))
    return _machine(picture, f"{name} on {node.name}", fact.state) | {
        "name": name, "detail": fact.detail if wrong else "", "lowest": lowest,
        **({"state": fact.state.value, "tone": tone(fact.state).value} if shared else {})}


def _service(config: Config, one: Service) -> Document:
    section = config.service[one.name]
    return {"how": "service", "name": one.name, "place": " ".join(filter(None, (section.address.partition("/")[0], section.mount)))}


def offers(config: Config, node: str) -> list[Document]:
    """What clients get from a node: shares, exports, or mounts where nothing hands them on."""
    found = []
    if config.share and node in (config.samba.serve_on or config.storage):
        found += [{"how": "SMB", "name": name, "place": f"{config.filesystem[one.filesystem].mount}/{one.path}".rstrip("/")}
                  for name, one in config.share.items()]
    if config.nfs.node == node:
        found += [{"how": "NFS", "name": one.mount, "place": one.mount} for one in config.filesystem.values()]
    return found or [{"how": "mount", "name": name, "place": one.mount} for name, one in config.filesystem.items()]


# -- resources ---------------------------------------------------------------------------------------------------------

def resources(shown: Shown) -> list[Document]:
    """Every resource, with a disk for each node that has a copy."""
    return [_resource(shown.picture, wanted) for wanted in shown.picture.goal.resources]


def _resource(picture: Picture, wanted: Wanted) -> Document:
    found = diagnose_worst(picture.facts, wanted)
    data, progress = copies_of(picture.facts, wanted), dict(picture.progress).get(wanted.name)
    copy = None if progress is None else {
        "percent": round(progress.percent, 1), "left": progress.left, "rate": progress.rate and round(progress.rate),
        "eta": None if progress.eta is None else round(progress.eta)}
    goal = goal_state(picture.goal, wanted)
    names = wanted.nodes
    return {
        **_machine(picture, wanted.name, goal), "name": wanted.name, "goal": goal.value, "copies": data.copies.value,
        "trouble": "" if found.kind is Cause.HEALTHY else found.summary, "copy": copy,
        "disks": [_disk(picture.facts.node(name).side(wanted.name), data) for name in names],
        "links": [_link(picture, wanted, names, pair) for pair in combinations(range(len(names)), 2)],
    }


def _disk(side: Side, data: Copied) -> Document:
    """A disk, and what it holds: "newest" data, an "older" version, "own" changes, a copy that is being made ("target"), or "none"."""
    if side.configured is None:
        holds = "unknown"
    elif side.disk in (DiskState.DISKLESS, DiskState.FAILED) and side.identifiers is None:
        holds = "none"
    elif data.copies is Copies.DIFFER:
        holds = "own"
    elif side.node in data.newest:
        holds = "newest"
    else:
        holds = "target" if side.node == data.target else "none" if data.copies is Copies.NONE else "older" if data.newest else "unknown"
    return {
        "node": side.node, "role": side.role.value, "disk": side.disk.value, "holds": holds,
        "dirty": side.out_of_sync, "remark": inflated(side), "up": side.configured is True, "frozen": side.suspended,
        "volumes": [{"number": one.volume, "disk": one.disk.value, "dirty": one.out_of_sync} for one in side.volumes],
    }


def _link(picture: Picture, wanted: Wanted, names: tuple[str, ...], ends: tuple[int, int]) -> Document:
    """The link between two nodes, by its ends' places in `names`. `sign`: "equal", "copying" (`to`: the end that gets the copy), "differ",
    "one" or "none" (connected, and so many have the data), "trying", "apart" or "unknown"."""
    one, other = (picture.facts.node(names[end]).side(wanted.name).towards([names[peer]]) for end, peer in (ends, ends[::-1]))
    pair = copies_of(picture.facts, wanted if len(names) == 2 else evolve(wanted, nodes=(names[ends[0]], names[ends[1]])))
    seen = one if one.configured is not None else other
    to = None
    if pair.copies is Copies.DIFFER:
        sign = "differ"
    elif seen.configured is None:
        sign = "unknown"
    elif one.connected or other.connected:
        to = next((end for end in ends if names[end] == pair.target), None)
        sign = {Copies.COPYING: "copying", Copies.EQUAL: "equal", Copies.ONE: "one", Copies.APART: "trying"}.get(pair.copies, "none")
    else:
        sign = "trying" if one.trying and other.trying else "apart"
    copying = seen.connected and seen.replication not in (ReplicationState.ESTABLISHED, ReplicationState.UNKNOWN)
    state = seen.replication.value if copying else NO_LINK.get(seen.connection, seen.connection.value)
    return {"ends": list(ends), "sign": sign, "to": to, "state": state}
