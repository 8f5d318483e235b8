"""Each step of `states.goal.Do` as a call into the far-side script `act.sh`, quoted for its shell.

The script re-checks on the node, in the same shell and right before it acts, what the step stands on.
"""

from __future__ import annotations

import shlex
from pathlib import Path

from orchestrator.config import Config
from orchestrator.config.places import named
from orchestrator.config.service import moving_address
from orchestrator.definitions.obstacles import path_of
from orchestrator.drbd import in_force
from orchestrator.drbd.files import resource_file
from orchestrator.probes.firewall import read_ports
from orchestrator.stack import steps as stack
from orchestrator.stack.sender import Sender
from states.facts import Side
from states.goal import OF_A_VOLUME, Do, Step
from states.machines.quorum import outvotes
from states.settings import AGREED
from states.stacks import spec
from states.vocabulary import DiskState, Role

SCRIPT = "\n".join(Path(__file__).with_name(name).read_text("utf-8")
                   for name in ("act.sh", "prepare.sh", "users.sh", "steps.sh", "in_force.sh"))

LIMITS: dict[Do, float] = {
    # seconds a step may take on the node before it is ended there
    Do.START_LAYER: 60.0,
    Do.STOP_LAYER: 60.0,
    Do.CREATE_METADATA: 300.0,   # initialises the bitmap of the whole device
    Do.ATTACH: 120.0,            # applies the activity log
    Do.CONNECT: 30.0,
    Do.FORCE_PRIMARY: 60.0,
    Do.CLEAR_BITMAP: 120.0,
    Do.PROMOTE: 60.0,
    Do.NOTE_USE: 30.0,
    Do.RELEASE: 60.0,
    Do.DISTRUST: 300.0,          # writes the bitmap of the whole device
    Do.PROMOTE_ALONE: 120.0,     # DRBD asks the fence-peer handler first
    Do.DEMOTE: 60.0,
    Do.TAKE_DOWN: 120.0,
    Do.RECORD_CONSENT: 30.0,
    Do.RECORD_ARCHIVE: 30.0,
    Do.DISCARD: 30.0,
    Do.FORGET: 30.0,
    Do.PAUSE_MANAGER: 150.0,     # until the last monitor operation has ended
    Do.RESUME_MANAGER: 150.0,
    Do.VERIFY: 30.0,             # only to start it
    **in_force.LIMITS,
    Do.TIE: 30.0,
    Do.UNTIE: 60.0,
    Do.FENCE_PEER: 120.0,        # a fence agent may take some tries
    Do.OUTDATE: 30.0,
    Do.NOTE_ALONE: 30.0,
    Do.POWER_CYCLE: 270.0,       # two tries of the agent, and the cluster's own time to notice: 142 s with the longest token
}


OF_NO_VOLUME = frozenset({Do.START_LAYER, Do.POWER_CYCLE, Do.TIE, Do.UNTIE})
"""Steps for which it does not matter how many volumes a resource has."""


OF_LINKS = frozenset({Do.ATTACH, Do.CONNECT, Do.DISCARD, Do.FORCE_PRIMARY, Do.PROMOTE})
"""Steps for which each connection is checked, if a node has several."""


def links(config: Config, node: str) -> str:
    """What tells the scripts which peer has the other disk, and which one only votes; "" without a tie-breaker."""
    tied = [name for name in config.resource if config.tie_breaker(name)]
    if not tied or node not in config.storage:
        return ""
    peer = next(name for name in config.storage if name != node)
    names = " ".join(tied)
    return f"other=:{shlex.quote(peer)} voter=:{shlex.quote(config.tie_breaker(tied[0]))} tied={shlex.quote(f' {names} ')}; "


def metadata_places(config: Config, node: str) -> str:
    """What tells the scripts where metadata is that is not on its disk; "" where all of it is."""
    places = (place for name in config.resource for place in config.place(name, node).volumes if place.metadata != "internal")
    words = " ".join(f"{place.minor}={','.join(place.meta_words)}" for place in places)
    return f"metas={shlex.quote(f' {words} ')}; " if words else ""


def limit(step: Step) -> float:
    """Seconds the step may take on the node."""
    return spec(step.layer).deadline if not step.resource else LIMITS[step.do]


def call(step: Step, sender: Sender, op_id: str) -> str:
    """The shell words that carry out one step; DESTRUCTIVE ones are claimed under `op_id` first."""
    words = [*(_function(step, sender) if step.resource else stack.words(step, sender))]
    if step.destructive:
        words = ["once", op_id, step.do.value, step.claims, *words]
    return shlex.join(words)


def _function(step: Step, sender: Sender) -> list[str]:
    if step.do in in_force.LIMITS:
        return in_force.words(step, sender)
    words = _of_volume(step, sender)
    if len(sender.config.storage) > 2 and step.do in OF_LINKS:
        return ["with_peers", " ".join(f":{peer}" for peer in _peers(step, sender)), *words]
    volumes = named(step.resource, sender.config.place(step.resource, step.node).volumes)
    if len(volumes) == 1 or (step.do in OF_A_VOLUME and step.do is not Do.ATTACH) or step.do in OF_NO_VOLUME:
        return words
    side = sender.facts.node(step.node).side(step.resource)
    lines = []
    for name, volume in volumes:  # the facts that the rules have just let the step through for
        one = side.of_volume(volume.number)
        lines.append(f"{name} {volume.minor} {volume.disk} {one.identifiers or '-'} {_unmarked(step, one)}")
    return ["with_volumes", "\n".join(lines), *words]


def _all_trying(side: Side) -> bool:
    """To attach the disk is to connect it, wherever the connection is up."""
    return all(side.towards((link.peer,)).trying for link in side.links) if side.links else side.trying


def _peers(step: Step, sender: Sender) -> tuple[str, ...]:
    """The peers that the step is checked with. A node becomes Primary beside those that it is connected to: DRBD's quorum counts them."""
    others, side = tuple(name for name in sender.config.storage if name != step.node), sender.facts.node(step.node).side(step.resource)
    if step.do is Do.PROMOTE:
        return tuple(name for name in others if side.towards((name,)).connected)
    return (step.peer,) if step.peer else others


def _unmarked(step: Step, side: Side) -> str:
    """No block is marked as changed. What is not counted may be, where it would be lost."""
    return _yes(side.out_of_sync == 0 if step.do is Do.DISCARD else not side.out_of_sync)


def _of_volume(step: Step, sender: Sender) -> list[str]:
    """The call for a resource with one volume, or for the volume that the step is about."""
    section = sender.config.resource[step.resource]
    name, place = next(one for one in named(step.resource, sender.config.place(step.resource, step.node).volumes)
                       if step.volume in (None, one[1].number))
    device = [name if step.do in OF_A_VOLUME else step.resource, str(place.minor), place.disk]
    whole = sender.facts.node(step.node).side(step.resource)
    side = whole.towards((step.peer,)) if step.volume is None else whole.of_volume(step.volume)
    if step.do is Do.START_LAYER:
        return _layer(step, sender)
    if step.do is Do.POWER_CYCLE:
        return ["power_cycle", step.says, *stack.fence_files(sender.config, step.node)]
    calls: dict[Do, list[str]] = {
        Do.CREATE_METADATA: ["create_metadata", *device],
        Do.ATTACH: ["attach", *device[:2], _yes(step.replaces), _yes(_all_trying(side))],
        Do.CONNECT: ["connect", *device, step.expect, _unmarked(step, side)],
        Do.FORCE_PRIMARY: ["force_primary", *device, step.expect, _yes(bool(section.primaries))],
        Do.CLEAR_BITMAP: ["clear_bitmap", *device, step.expect],
        Do.PROMOTE: ["promote", *device[:2], _yes(section.primaries == 2), *_shared_disk(step, sender)],
        Do.PROMOTE_ALONE: ["promote_alone", *device, step.expect, next(one for one in sender.config.storage if one != step.node)],
        Do.NOTE_USE: ["note_use", *device],
        Do.RELEASE: ["release_backing", *device],
        Do.DISTRUST: ["distrust", *device, step.expect],
        Do.DEMOTE: ["demote", *device[:2]],
        Do.TAKE_DOWN: ["take_down", *device[:2]],
        Do.RECORD_CONSENT: ["record", step.resource, step.says],
        Do.RECORD_ARCHIVE: ["record", step.resource, step.says],
        Do.DISCARD: ["discard", *device, step.expect, _unmarked(step, side)],
        Do.FORGET: ["forget", step.resource],
        Do.PAUSE_MANAGER: ["pause_pacemaker", step.resource, step.says],
        Do.RESUME_MANAGER: ["resume_pacemaker", step.resource, step.says, device[1]],
        Do.VERIFY: ["verify", *device[:2]],
        Do.TIE: _tie(step, sender),
        Do.UNTIE: ["tie_breaker_down", step.resource],
        Do.OUTDATE: ["outdate", *device, str(side.identifiers or "-")],
        Do.NOTE_ALONE: ["note_alone", *device],
        Do.FENCE_PEER: ["fence_lost", step.says, step.resource, *_served_there(step, sender)],
    }
    return calls[step.do]


def _shared_disk(step: Step, sender: Sender) -> list[str]:
    """The disk of this side and of the other one, where both nodes have said that one of them is lost."""
    disks = {sender.facts.node(name).side(step.resource).disk for name in sender.config.wanted(step.resource).nodes}
    side = sender.facts.node(step.node).side(step.resource)
    return [side.disk.value, side.peer_disk.value] if DiskState.DISKLESS in disks else ["", ""]


def _served_there(step: Step, sender: Sender) -> list[str]:
    """The addresses of all services that the other node may be serving. A node that is outvoted, or that could not stop its service,
    serves no client although its kernel answers a ping."""
    node = sender.facts.node(step.node)
    there = (name for name in sender.config.resource
             if node.side(name).role is not Role.PRIMARY and not step.forced and not outvotes(node.side(name)))
    return [address for name in there if (address := moving_address(sender.config, name))]


def _tie(step: Step, sender: Sender) -> list[str]:
    policy = sender.config.on_no_quorum(step.resource)
    if step.node in sender.config.voters:
        return ["tie_breaker_up", step.resource]
    return ["join_tie_breaker", step.resource, *(("--quorum=majority", f"--on-no-quorum={policy}") if policy else ())]


def _yes(answer: bool) -> str:
    return "yes" if answer else "no"


def _live(side: Side) -> list[str]:
    """What a connection that is there runs otherwise than it should, as options of `drbdadm net-options`."""
    running = dict(side.running)
    return [f"--{name}={value}" for name, value in side.due if side.connected and running.get(name, AGREED[name]) != value]


def _layer(step: Step, sender: Sender) -> list[str]:
    node = sender.facts.node(step.node)
    match step.layer:
        case "config":
            side = node.side(step.resource)
            text = side.defined.new if side.defined is not None else resource_file(sender.config, step.resource, node.generation)
            file = side.defined.place.rpartition(":")[0] if side.defined is not None else ""
            return ["define", file or path_of(step.resource), step.resource, text, *_live(side)]
        case "module":
            return ["modprobe", "drbd"]
        case "boot":
            return ["quiet_boot", *node.layer("boot").detail.split()]
        case "port":
            others = [name for name in (*sender.config.storage, sender.config.tie_breaker(step.resource)) if name not in ("", step.node)]
            peers = tuple(sender.config.place(step.resource, name).address for name in others)
            found = read_ports(sender.firewall, peers, sender.config.ways(step.resource))
            return ["open_port", *found.commands]
    raise KeyError(step.layer)
