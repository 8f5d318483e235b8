"""Calls into the script `act.sh` that start and stop each layer above DRBD, and the words that make a look include
these layers."""

from __future__ import annotations

import shlex
from pathlib import Path
from typing import TYPE_CHECKING

from orchestrator.config import Config
from orchestrator.config.stack_sections import lvm_size_in_bytes
from orchestrator.probes.rhcs import layers as rhcs_layers
from orchestrator.probes.stack import SERVICES, ExpectedFile, ExpectedStack
from orchestrator.probes.volumes import ExpectedVolume
from orchestrator.stack import service
from orchestrator.stack.files import FENCE_FOLDER, ctdb_recovery_lock_path, required_programs, stack_config_files
from orchestrator.stack.rhcs import steps as rhcs
from orchestrator.stack.rhcs.files import rhcs_config_files as old_files_of
from orchestrator.text.file_templates import FENCE_PATH
from states.model.distributions import SAMBA_UNITS
from states.model.goal import Action, Step
from states.model.profiles import LayerStack
from states.model.state_enums import Layer

if TYPE_CHECKING:
    from orchestrator.stack.sender import StepContext

SCRIPT = Path(__file__).with_name("act.sh").read_text("utf-8")


MIN_ADDED_JOURNAL_MIB = 32
"""MiB. For a smaller journal gfs2_jadd says "bad journal size", although mkfs.gfs2 accepts 8."""


def expected_stack(config: Config, node: str) -> ExpectedStack | None:
    """What a look at one node is compared with; None for a cluster without a stack."""
    stack = config.build_layer_stack()
    if stack is None:
        return None
    if stack.profile == "service":
        return service.expected_service_stack(config, node, stack)
    volumes = tuple(
        _expected_volume(config, name, node)
        for name in config.filesystem
        if _node_mounts_file_system(stack, name, node)
    )
    if stack.profile == "rhcs":
        return rhcs.expected_rhcs_stack(config, node, stack, volumes)
    layers = tuple(placed.name for placed in stack.layers if node in placed.nodes)
    files = tuple(
        ExpectedFile(file.path, file.text, file.secret, file.ours, file.earlier)
        for file in stack_config_files(config, node)
    )
    services = tuple(SERVICES[name] for name in layers if name in SERVICES)
    return ExpectedStack(layers, services, required_programs(config, node), files, volumes, config.cluster.name)


def _node_mounts_file_system(stack: LayerStack, filesystem: str, node: str) -> bool:
    return node in stack.layer_by_name(f"mount {filesystem}").nodes


def _expected_volume(config: Config, name: str, node: str) -> ExpectedVolume:
    section = config.filesystem[name]
    vg, lv = config.lvm_group_and_volume(name)
    minor = config.minor_of(section.resource, node)
    return ExpectedVolume(
        name,
        vg,
        lv,
        section.mount,
        minor,
        config.backing_disk_of(section.resource, node),
        f"{config.cluster.name}:{name}",
        lvm_size_in_bytes(section.size) or 0,
    )


def stack_look_calls(expected: ExpectedStack | None) -> str:
    """The calls that make a look include the layers above DRBD, and what must not start at boot; "" without a
    stack."""
    if expected is None:
        return ""
    if expected.readers is rhcs_layers.READERS:
        return rhcs.rhcs_look_calls(expected)
    if expected.moving:
        return service.service_look_calls(expected)
    calls = [
        ("look_stack", " ".join(expected.programs), " ".join(expected.services)),
        ("look_files", *(file.path for file in expected.files)),
        *(
            ("look_volume", one.name, one.vg, one.lv, one.mount, str(one.minor), one.disk, str(one.size))
            for one in expected.volumes
        ),
    ]
    above = " ".join(f"{shlex.join(call)};" for call in calls)
    return f"above() {{ {above} }}; more_units='{_boot_unit_patterns(expected)}'; "


def _boot_unit_patterns(expected: ExpectedStack) -> str:
    """Patterns for the node's shell, of units that must not start at boot."""
    units = dict.fromkeys((*expected.services, "lvmlocks", *SAMBA_UNITS))
    return " ".join(f"/etc/systemd/system/*.wants/{unit}.service" for unit in units)


def layer_step_argv(step: Step, sender: StepContext) -> list[str]:
    """The function on the node for one step, with its arguments. Raises KeyError for an unknown layer."""
    kind, _, name = step.layer.partition(" ")
    if sender.config.service:
        return service.service_step_argv(step, sender)
    other = rhcs.rhcs_step_argv(step, sender) if sender.config.cluster.profile == "rhcs" else None
    if other is not None:
        return other
    if name:
        return _file_system_step_argv(step.do, kind, name, sender.config, step.node)
    if step.do is Action.START_LAYER and kind == "files":
        return [
            "write_files",
            *(
                word
                for file in stack_config_files(sender.config, step.node)
                for word in (file.path, file.mode, file.text)
            ),
        ]
    if step.do is Action.START_LAYER and kind == "authkey":
        return ["write_authkey", sender.authkey]
    if step.do is Action.START_LAYER and kind == "samba":
        shared = sender.config.samba.clustering == "ctdb"
        return [
            "start_samba",
            sender.config.samba.smb_conf,
            *(one.mount for one in sender.config.filesystem.values() if shared),
        ]
    if step.do is Action.START_LAYER and kind == "ctdb":
        return ["start_ctdb", ctdb_recovery_lock_path(sender.config)]
    if step.do is Action.START_LAYER and kind in ("corosync", "dlm"):
        absent = {*sender.facts.nodes_known_off, *(_nodes_without_dlm(sender) if kind == "dlm" else ())}
        gone = [str(number) for number, node in enumerate(sender.config.node_names, 1) if node in absent]
        return [f"start_{kind}", *gone]
    if kind not in SERVICES:
        raise KeyError(step.layer)
    return [f"{'start' if step.do is Action.START_LAYER else 'stop'}_{kind}"]


def _nodes_without_dlm(sender: StepContext) -> set[str]:
    """Nodes that run without a lock manager and get none now, because they only vote, or are in maintenance. A lock
    manager that starts would have them switched off."""
    kept = {node.name for node in sender.facts.nodes if node.maintenance and node.layer("dlm").state is Layer.DOWN}
    return kept | set(sender.config.quorum_only_nodes)


def fence_file_arguments(config: Config, node: str) -> list[str]:
    """The files with which this node switches another one off, as arguments of `write_files` on the node."""
    found = old_files_of(config) if config.cluster.profile == "rhcs" else stack_config_files(config, node)
    wanted = [file for file in found if file.path == FENCE_PATH or file.path.startswith(FENCE_FOLDER)]
    return [word for file in wanted for word in (file.path, file.mode, file.text)]


def _file_system_step_argv(do: Action, kind: str, name: str, config: Config, node: str) -> list[str]:
    section = config.filesystem[name]
    vg, lv = config.lvm_group_and_volume(name)
    minor, journals = (
        str(config.minor_of(section.resource, node)),
        str(len(config.wanted_resource_state(section.resource).nodes)),
    )
    calls: dict[tuple[Action, str], list[str]] = {
        (Action.START_LAYER, "vg"): ["create_vg", vg, minor],
        (Action.START_LAYER, "lockspace"): ["start_lockspace", vg, minor],
        (Action.START_LAYER, "lv"): ["create_lv", vg, lv, section.size, minor],
        (Action.START_LAYER, "active"): ["start_active", vg, lv, minor],
        (Action.START_LAYER, "gfs2"): [
            "make_gfs2",
            vg,
            lv,
            f"{config.cluster.name}:{name}",
            journals,
            str(section.journal),
            minor,
        ],
        (Action.START_LAYER, "mount"): [
            "start_mount",
            vg,
            lv,
            section.mount,
            section.options or "defaults",
            minor,
            journals,
            str(max(section.journal, MIN_ADDED_JOURNAL_MIB)),
        ],
        (Action.START_LAYER, "extended"): [
            "start_extended",
            vg,
            lv,
            section.size,
            str(lvm_size_in_bytes(section.size) or 0),
            minor,
        ],
        (Action.START_LAYER, "grown"): ["start_grown", section.mount, minor],
        (Action.STOP_LAYER, "mount"): ["stop_mount", section.mount],
        (Action.STOP_LAYER, "active"): ["stop_active", vg, lv],
        (Action.STOP_LAYER, "lockspace"): ["stop_lockspace", vg],
    }
    return calls[(do, kind)]
