"""The script and the unit with which a node stops its layers and its DRBD before it shuts down.

The script calls the functions that `down` calls, from the top of the stack. It needs no supervisor and no Python.
"""

from __future__ import annotations

import shlex
from collections.abc import Iterator

from orchestrator.config import Config
from orchestrator.config.sections import service_of_resource
from orchestrator.drbd import look, steps
from orchestrator.layers.layer_driver_types import Call, StepContext
from orchestrator.layers.profiles import SERVICE_PROFILE, expected_stack, layer_step_argv
from orchestrator.subjects.installation.archive import PackedFile
from orchestrator.subjects.service.section import mount_unit_name
from orchestrator.text.node_records import RECORD_PATHS
from orchestrator.text.read_shell_scripts import read_scripts
from states.model.distributions import all_unit_names, full_systemd_unit_name
from states.model.facts import ClusterFacts
from states.model.goal import Step
from states.model.profiles import NO_STACK
from states.model.step_kinds import Action

UNIT = """\
# Written by orchestrate. systemd stops units in the reverse of After=, so all of these still run during the hand-over.
[Unit]
Description=orchestrate: hands over to the other node before a shutdown
After=network.target network-online.target remote-fs.target ssh.service sshd.service dbus.service
After=drbd.service drbd-graceful-shutdown.service blk-availability.service lvm2-monitor.service
After=systemd-user-sessions.service systemd-logind.service orchestrate-node.service
After={units}

[Service]
Type=oneshot
RemainAfterExit=yes
RuntimeDirectory=orchestrate-hand-over
ExecStart=/bin/rm -f {leaving}
ExecStop=/bin/sh /etc/orchestrate/node/hand-over
TimeoutStopSec=1500

[Install]
WantedBy=multi-user.target
"""
KEEP_SESSIONS = """\
# Written by orchestrate. At a shutdown, logins end after the hand-over, because a supervisor works through one of them.
[Unit]
Before=orchestrate-hand-over.service
"""


def hand_over_files(config: Config, node: str) -> list[PackedFile]:
    """Return the hand-over's script and systemd files for one storage node."""
    functions = (
        read_scripts("node/look.sh", "node/look_managers.sh", "node/look_supervisor_lock.sh", "node/lease.sh"),
        look.SCRIPT,
        steps.SCRIPT,
        *SERVICE_PROFILE.look_scripts,
        *SERVICE_PROFILE.act_scripts,
        read_scripts("subjects/installation/hand_over.sh"),
    )
    resources = (
        word
        for name in config.resource
        for word in (
            name,
            str(config.minor_of(name, node)),
            "no" if service_of_resource(config, name) is None else "yes",
        )
    )
    calls = "".join(f"\t{shlex.join(call)}\n" for call in _stop_calls(config, node))
    places = steps.tie_breaker_shell_variables(config, node) + steps.external_metadata_variable(config, node)
    places += "shares_file_system=yes\n" if config.has_gfs2 else ""
    script = "\n".join(
        (*functions, f"stop_layers() {{\n{calls}\t:\n}}", places + shlex.join(("leave", *resources)), "")
    )
    unit = UNIT.format(leaving=RECORD_PATHS["LEAVING_FILE"], units=" ".join(_units_of_layers(config, node)))
    return [
        PackedFile("hand-over", script.encode(), 0o600),
        PackedFile("orchestrate-hand-over.service", unit.encode()),
        PackedFile("session-.scope.d/orchestrate.conf", KEEP_SESSIONS.encode()),
    ]


def _stop_calls(config: Config, node: str) -> Iterator[Call]:
    """Yield the calls that stop all layers above DRBD, from the top. systemd stops the daemons below afterwards.
    Nothing that uses a mount can refuse."""
    stack, context = config.build_layer_stack() or NO_STACK, StepContext(config, ClusterFacts(), "")
    above = {one.name for name in config.resource for one in stack.layers_on_resource(name)}
    for layer in reversed(stack.layers):
        name = layer.name.partition(" ")[2]
        if layer.name not in above or not layer.spec.stop or node not in layer.nodes:
            continue
        if layer.spec.name == "mount" and name in config.filesystem:
            mapped = "-".join(part.replace("-", "--") for part in config.lvm_group_and_volume(name))
            yield "free_device", f"/dev/mapper/{mapped}"
        else:
            yield tuple(layer_step_argv(Step(Action.STOP_LAYER, node, "", layer.name, forced=True), context))


def _units_of_layers(config: Config, node: str) -> list[str]:
    stack = expected_stack(config, node)
    mounts = list(config.mounts.values())
    daemons = (*(stack.services if stack is not None else ()), *all_unit_names("samba", "nfs"))
    return sorted({*map(full_systemd_unit_name, (*config.service_units, *daemons)), *map(mount_unit_name, mounts)})
