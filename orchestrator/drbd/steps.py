"""Each step on a DRBD resource as a call of `steps.sh`.

The script re-checks on the node, in the same shell and right before it acts, what the step stands on.
"""

from __future__ import annotations

import shlex

from orchestrator.config import Config
from orchestrator.config.resource_on_node import volumes_with_drbdadm_names
from orchestrator.config.sections import floating_ip_of_resource
from orchestrator.drbd import adjust_steps
from orchestrator.drbd.definitions.checksum_line import is_unchanged, with_checksum
from orchestrator.drbd.definitions.definition_problems import resource_file_path
from orchestrator.drbd.files import render_resource_file
from orchestrator.drbd.room import room_step_argv
from orchestrator.drbd.upgrade import upgrade_step_argv
from orchestrator.layers.firewall.parse import firewall_state_of_ports
from orchestrator.layers.profiles import fence_file_arguments
from orchestrator.layers.step_context import StepContext
from orchestrator.text.read_shell_scripts import read_scripts
from states.machines import room, upgrade
from states.machines.quorum import has_quorum_and_peer_io_fails
from states.model.connection_settings import MUST_MATCH_DEFAULTS
from states.model.goal import Step
from states.model.profiles import layer_spec_by_name
from states.model.resource_on_node import ResourceOnNode
from states.model.state_enums import DiskState, Role
from states.model.step_kinds import Action, ActsOn
from states.model.tickets import may_take_over_by_ticket

SCRIPT = read_scripts("drbd/prepare.sh", "drbd/users.sh", "drbd/steps.sh", "drbd/adjust.sh")


def tie_breaker_shell_variables(config: Config, node: str) -> str:
    """What tells the scripts which peer has the other disk, and which one only votes; "" without a tie-breaker."""
    tied = [name for name in config.resource if config.tie_breaker_node(name)]
    if not tied or node not in config.storage_nodes:
        return ""
    peer = next(name for name in config.storage_nodes if name != node)
    names = " ".join(tied)
    return (
        f"other=:{shlex.quote(peer)} voter=:{shlex.quote(config.tie_breaker_node(tied[0]))} "
        f"tied={shlex.quote(f' {names} ')}; "
    )


def external_metadata_variable(config: Config, node: str) -> str:
    """What tells the scripts where metadata is that is not on its disk; "" where all of it is."""
    places = (
        place
        for name in config.resource
        for place in config.resource_placement(name, node).volumes
        if place.metadata != "internal"
    )
    words = " ".join(f"{place.minor}={','.join(place.metadata_device_and_index)}" for place in places)
    return f"metas={shlex.quote(f' {words} ')}; " if words else ""


def step_timeout_seconds(step: Step) -> float:
    """Seconds the step may take on the node."""
    return layer_spec_by_name(step.layer).deadline if not step.resource else float(step.do.kind.timeout_seconds)


def resource_step_argv(step: Step, sender: StepContext) -> list[str]:
    """The function on the node for one step, with its arguments."""
    if step.do in adjust_steps.ACTIONS:
        return adjust_steps.adjust_step_argv(step, sender)
    if step.do in room.ACTIONS:
        return room_step_argv(step, sender)
    if step.do in upgrade.ACTIONS:
        return upgrade_step_argv(step, sender)
    words = _single_volume_step_argv(step, sender)
    seen = sender.facts.node(step.node).side(step.resource)
    named = sender.config.resource[step.resource].data_on == step.node and not seen.has_several_volumes
    if step.do is Action.FORCE_PRIMARY and named:
        return ["with_data", str(seen.volume.room.data_kib or 0), *words]
    if len(sender.config.storage_nodes) > 2 and step.do.kind.per_connection:
        return ["with_peers", " ".join(f":{peer}" for peer in _peers_for_step_precondition(step, sender)), *words]
    volumes = volumes_with_drbdadm_names(
        step.resource, sender.config.resource_placement(step.resource, step.node).volumes
    )
    if len(volumes) == 1 or (step.do.kind.acts_on is not ActsOn.ALL_VOLUMES and step.do is not Action.ATTACH):
        return words
    lines = []
    for name, volume in volumes:  # the facts that the rules have just let the step through for
        one = seen.of_volume(volume.number)
        lines.append(
            f"{name} {volume.minor} {volume.disk} {one.identifiers or '-'} {_bitmap_is_clean_argument(step, one)}"
        )
    return ["with_volumes", "\n".join(lines), *words]


def _is_connecting_to_all_peers(side: ResourceOnNode) -> bool:
    """To attach the disk is to connect it, wherever the connection is up."""
    return all(side.towards((link.peer,)).trying for link in side.several_peers) if side.several_peers else side.trying


def _peers_for_step_precondition(step: Step, sender: StepContext) -> tuple[str, ...]:
    """The peers that the step is checked with. A node becomes Primary beside those that it is connected to: DRBD's
    quorum counts them."""
    others, side = (
        tuple(name for name in sender.config.storage_nodes if name != step.node),
        sender.facts.node(step.node).side(step.resource),
    )
    if step.do is Action.PROMOTE:
        return tuple(name for name in others if side.towards((name,)).connected)
    return (step.peer,) if step.peer else others


def _bitmap_is_clean_argument(step: Step, side: ResourceOnNode) -> str:
    """No block is marked as changed. What is not counted may be, where it would be lost."""
    return _yes_or_no(side.out_of_sync == 0 if step.do is Action.DISCARD else not side.out_of_sync)


def _single_volume_step_argv(step: Step, sender: StepContext) -> list[str]:
    """The call for a resource with one volume, or for the volume that the step is about."""
    section = sender.config.resource[step.resource]
    name, place = next(
        one
        for one in volumes_with_drbdadm_names(
            step.resource, sender.config.resource_placement(step.resource, step.node).volumes
        )
        if step.volume in (None, one[1].number)
    )
    device = [name if step.do.kind.acts_on is ActsOn.ONE_VOLUME else step.resource, str(place.minor), place.disk]
    whole = sender.facts.node(step.node).side(step.resource)
    side = whole.towards((step.peer,)) if step.volume is None else whole.of_volume(step.volume)
    if step.do is Action.START_LAYER:
        return _prerequisite_step_argv(step, sender)
    if step.do is Action.POWER_CYCLE:
        return ["power_cycle", step.says, *fence_file_arguments(sender.config, step.node)]
    calls: dict[Action, list[str]] = {
        Action.CREATE_METADATA: ["create_metadata", *device],
        Action.ATTACH: [
            "attach",
            *device[:2],
            _yes_or_no(step.replaces),
            _yes_or_no(_is_connecting_to_all_peers(side)),
        ],
        Action.CONNECT: ["connect", *device, step.expect, _bitmap_is_clean_argument(step, side)],
        Action.FORCE_PRIMARY: ["force_primary", *device, step.expect, _yes_or_no(bool(section.primaries))],
        Action.CLEAR_BITMAP: ["clear_bitmap", *device, step.expect],
        Action.PROMOTE: [
            "promote",
            *device[:2],
            _yes_or_no(section.primaries == 2),
            *_disk_states_if_diskless(step, sender),
        ],
        Action.PROMOTE_ALONE: [
            "promote_alone",
            *device,
            step.expect,
            next(one for one in sender.config.storage_nodes if one != step.node),
            _yes_or_no(
                may_take_over_by_ticket(
                    sender.facts.node(step.node), sender.config.wanted_resource_state(step.resource)
                )
            ),
        ],
        Action.NOTE_USE: ["note_use", *device],
        Action.RELEASE: ["release_backing", *device],
        Action.DISTRUST: ["distrust", *device, step.expect],
        Action.DEMOTE: ["demote", *device[:2]],
        Action.TAKE_DOWN: ["take_down", *device[:2]],
        Action.RECORD_CONSENT: ["record", step.resource, step.says],
        Action.RECORD_ARCHIVE: ["record", step.resource, step.says],
        Action.DISCARD: ["discard", *device, step.expect, _bitmap_is_clean_argument(step, side)],
        Action.FORGET: ["forget", step.resource],
        Action.PAUSE_MANAGER: ["pause_pacemaker", step.resource, step.says],
        Action.RESUME_MANAGER: ["resume_pacemaker", step.resource, step.says, device[1]],
        Action.VERIFY: ["verify", *device[:2]],
        Action.TIE: _tie_breaker_step_argv(step, sender),
        Action.UNTIE: ["tie_breaker_down", step.resource],
        Action.OUTDATE: ["outdate", *device, str(side.identifiers or "-")],
        Action.NOTE_ALONE: ["note_alone", *device],
        Action.GIVE_TICKET: ["give_ticket", *device, str(side.identifiers or "-"), step.says],
        Action.ASK_POWER: ["ask_power", step.says],
        Action.FENCE_PEER: [
            "fence_silent"
            if sender.config.needs_tickets(step.resource) and not step.forced and not side.connected
            else "fence_lost",
            step.says,
            step.resource,
            *_addresses_peer_may_serve(step, sender),
        ],
    }
    return calls[step.do]


def _disk_states_if_diskless(step: Step, sender: StepContext) -> list[str]:
    """The disk of this side and of the other one, where both nodes have said that one of them is lost."""
    disks = {
        sender.facts.node(name).side(step.resource).disk
        for name in sender.config.wanted_resource_state(step.resource).nodes
    }
    side = sender.facts.node(step.node).side(step.resource)
    return [side.disk.value, side.peer_disk.value] if DiskState.DISKLESS in disks else ["", ""]


def _addresses_peer_may_serve(step: Step, sender: StepContext) -> list[str]:
    """The addresses of all services that the other node may be serving. A node that is outvoted, or that could not stop
    its service, serves no client although its kernel answers a ping."""
    node = sender.facts.node(step.node)
    there = (
        name
        for name in sender.config.resource
        if node.side(name).role is not Role.PRIMARY
        and not step.forced
        and not has_quorum_and_peer_io_fails(node.side(name))
    )
    return [address for name in there if (address := floating_ip_of_resource(sender.config, name))]


def _tie_breaker_step_argv(step: Step, sender: StepContext) -> list[str]:
    policy = sender.config.no_quorum_policy(step.resource)
    if step.node in sender.config.quorum_only_nodes:
        return ["tie_breaker_up", step.resource]
    return ["join_tie_breaker", step.resource, *(("--quorum=majority", f"--on-no-quorum={policy}") if policy else ())]


def _yes_or_no(answer: bool) -> str:
    return "yes" if answer else "no"


def _net_options_to_change(side: ResourceOnNode) -> list[str]:
    """What a connection that is there runs otherwise than it should, as options of `drbdadm net-options`."""
    running = dict(side.running)
    return [
        f"--{name}={value}"
        for name, value in side.due
        if side.connected and running.get(name, MUST_MATCH_DEFAULTS[name]) != value
    ]


def _prerequisite_step_argv(step: Step, sender: StepContext) -> list[str]:
    node = sender.facts.node(step.node)
    match step.layer:
        case "config":
            side = node.side(step.resource)
            own = render_resource_file(sender.config, step.resource, node.generation)
            old, text = (side.defined.old, side.defined.new) if side.defined is not None else ("", own)
            text = with_checksum(text) if is_unchanged(old) or text.split() == own.split() else text
            file = side.defined.place.rpartition(":")[0] if side.defined is not None else ""
            return [
                "define",
                file or resource_file_path(step.resource),
                step.resource,
                text,
                *_net_options_to_change(side),
            ]
        case "module":
            return ["modprobe", "drbd"]
        case "boot":
            return ["quiet_boot", *node.layer("boot").detail.split()]
        case "port":
            others = [
                name
                for name in (*sender.config.storage_nodes, sender.config.tie_breaker_node(step.resource))
                if name not in ("", step.node)
            ]
            peers = tuple(sender.config.resource_placement(step.resource, name).address for name in others)
            found = firewall_state_of_ports(sender.firewall, peers, sender.config.firewall_ports(step.resource))
            return ["open_port", *found.commands]
    raise KeyError(step.layer)
