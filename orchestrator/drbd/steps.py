"""The calls of `steps.sh` for the steps of DRBD itself, and the calls for layers.

The script re-checks on the node, in the same shell and right before it acts, what the step stands on.
"""

from __future__ import annotations

import shlex

from attrs import evolve

from orchestrator.config import Config
from orchestrator.drbd.definitions.checksum_line import is_unchanged, with_checksum
from orchestrator.drbd.definitions.definition_problems import resource_file_path
from orchestrator.drbd.files import render_resource_file
from orchestrator.drbd.step_call import Argv, OutgoingStep, StepCall, pair_call, peers_of_step, yes_or_no
from orchestrator.firewall.parse import firewall_state_of_ports
from orchestrator.layers.profiles import layer_step_argv
from orchestrator.text.read_shell_scripts import read_scripts
from states.machines.addresses import RECORD_MOVE, TAKE_ADDRESSES
from states.model.connection_settings import MUST_MATCH_DEFAULTS
from states.model.copy_age import may_take_over_by_ticket
from states.model.resource_on_node import ResourceOnNode
from states.model.state_enums import DiskState
from states.model.step_kinds import Action, SampledArea, Samples

SCRIPT = read_scripts("drbd/prepare.sh", "drbd/users.sh", "drbd/steps.sh", "subjects/drift/steps.sh")
SAMPLE_SCRIPTS = ("drbd/samples.sh",)


def tie_breaker_shell_variables(config: Config, node: str) -> str:
    """Return the shell assignments that tell the scripts which peer has the other disk, and which peer only votes; ""
    without a tie-breaker."""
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
    """Return the shell assignment that tells the scripts where external metadata is; "" if all metadata is internal."""
    places = (
        place
        for name in config.resource
        for place in config.resource_placement(name, node).volumes
        if place.metadata != "internal"
    )
    words = " ".join(f"{place.minor}={','.join(place.metadata_device_and_index)}" for place in places)
    return f"metas={shlex.quote(f' {words} ')}; " if words else ""


def _net_options_to_change(side: ResourceOnNode) -> list[str]:
    """Return the options for `drbdadm net-options` that correct the settings of an established connection."""
    running = dict(side.running)
    return [
        f"--{name}={value}"
        for name, value in side.due
        if side.connected and running.get(name, MUST_MATCH_DEFAULTS[name]) != value
    ]


def _with_settings_of_peer(out: OutgoingStep) -> Config:
    """A node that has lost its file needs the secret and the checksum that only its peer has."""
    config, name = out.config, out.step.resource
    section = config.resource[name]
    filed = dict(one for node in out.other_nodes for one in out.sender.facts.node(node).side(name).filed)
    if not out.side.filed and "shared_secret" not in config.given.get(name, ()):
        section = evolve(section, shared_secret=section.shared_secret or filed.get("shared-secret", ""))
    if not out.side.filed and "verify_alg" not in config.given.get(name, ()):
        section = evolve(section, verify_alg=section.verify_alg or filed.get("verify-alg", ""))
    return evolve(config, resource={**config.resource, name: section})


def _define(out: OutgoingStep) -> list[str]:
    resource, defined = out.step.resource, out.side.defined
    own = render_resource_file(_with_settings_of_peer(out), resource, out.node.generation)
    old, text = (defined.old, defined.new) if defined is not None and defined.old else ("", own)
    text = with_checksum(text) if is_unchanged(old) or text.split() == own.split() else text
    file = defined.place.rpartition(":")[0] if defined is not None else ""
    return ["define", file or resource_file_path(resource), resource, text, *_net_options_to_change(out.side)]


def _open_port(out: OutgoingStep) -> list[str]:
    config, resource = out.config, out.step.resource
    nodes = (*config.storage_nodes, config.tie_breaker_node(resource))
    peers = tuple(
        config.resource_placement(resource, name).address for name in nodes if name not in ("", out.step.node)
    )
    return ["open_port", *firewall_state_of_ports(out.sender.firewall, peers, config.firewall_ports(resource)).commands]


def _attach(out: OutgoingStep) -> list[str]:
    """Return the call that attaches the disk. If the connection is up, attaching also connects the disk to the peer."""
    side = out.link
    trying = all(side.towards((one.peer,)).trying for one in side.several_peers) if side.several_peers else side.trying
    return ["attach_disk", *out.device, yes_or_no(out.step.replaces), yes_or_no(trying)]


def _force_primary(out: OutgoingStep) -> list[str]:
    section = out.config.resource[out.step.resource]
    words = ["force_primary", *out.device, out.step.identifiers, yes_or_no(bool(section.primaries))]
    if section.data_on == out.step.node and not out.side.has_several_volumes:
        return ["with_data", str(out.side.volume.room.data_kib or 0), *words]
    return pair_call(lambda _: words, peers=peers_of_step).argv(out)


def _promote(out: OutgoingStep) -> list[str]:
    """Return the call that promotes the node. If a storage node is Diskless, the call also has the states of the node's
    disk and of its peer's disk."""
    resource, side = out.step.resource, out.side
    lost = any(
        one.disk is DiskState.DISKLESS for one in out.sender.facts.resource_sides(resource, out.config.storage_nodes)
    )
    disks = (side.disk.value, side.peer_disk.value) if lost else ("", "")
    return ["promote", *out.device[:2], yes_or_no(out.config.resource[resource].primaries == 2), *disks]


def _promote_alone(out: OutgoingStep) -> list[str]:
    by_ticket = may_take_over_by_ticket(out.node, out.config.wanted_resource_state(out.step.resource))
    return ["promote_alone", *out.device, out.step.identifiers, out.other_nodes[0], yes_or_no(by_ticket)]


PREREQUISITES: dict[str, Argv] = {
    "config": _define,
    "module": lambda _: ["modprobe", "drbd"],
    "boot": lambda out: ["quiet_boot", *out.node.layer("boot").boot_links],
    "port": _open_port,
}
"""What starts each layer below DRBD."""
CALLS = {
    Action.START_LAYER: StepCall(
        lambda out: PREREQUISITES[out.step.layer](out) if out.step.resource else layer_step_argv(out.step, out.sender)
    ),
    **dict.fromkeys(
        (Action.STOP_LAYER, RECORD_MOVE, TAKE_ADDRESSES), StepCall(lambda out: layer_step_argv(out.step, out.sender))
    ),
    Action.CREATE_METADATA: StepCall(lambda out: ["create_metadata", *out.device]),
    Action.ATTACH: pair_call(_attach, peers=peers_of_step),
    Action.CONNECT: pair_call(
        lambda out: ["connect", *out.device, out.step.identifiers, yes_or_no(not out.link.out_of_sync)],
        peers=peers_of_step,
    ),
    Action.FORCE_PRIMARY: StepCall(_force_primary, scripts=("subjects/growth/steps.sh",)),
    Action.CLEAR_BITMAP: StepCall(lambda out: ["clear_bitmap", *out.device, out.step.identifiers]),
    # DRBD's quorum counts the nodes that it is connected to
    Action.PROMOTE: pair_call(
        _promote, peers=lambda out: [name for name in out.other_nodes if out.side.towards((name,)).connected]
    ),
    Action.DEMOTE: pair_call(lambda out: ["demote", *out.device[:2]]),
    Action.TAKE_DOWN: pair_call(lambda out: ["take_down", *out.device[:2]]),
    Action.PROMOTE_ALONE: pair_call(_promote_alone),
    Action.RELEASE: StepCall(lambda out: ["release_backing", *out.device]),
    Action.NOTE_USE: StepCall(lambda out: ["note_use", *out.device]),
    Action.DISTRUST: StepCall(lambda out: ["distrust", *out.device, out.step.identifiers]),
    Action.TAKE_SAMPLES: StepCall(
        lambda out: ["take_samples", *out.device, str(out.step.arguments(SampledArea).kib)], SAMPLE_SCRIPTS
    ),
    Action.COMPARE_SAMPLES: StepCall(
        lambda out: ["compare_samples", *out.device, yes_or_no(out.side.attached), out.step.arguments(Samples).text],
        SAMPLE_SCRIPTS,
    ),
    Action.OUTDATE: pair_call(lambda out: ["outdate", *out.device, str(out.link.identifiers or "-")]),
    Action.NOTE_ALONE: pair_call(lambda out: ["note_alone", *out.device]),
    Action.VERIFY: pair_call(lambda out: ["verify", *out.device[:2]]),
}
