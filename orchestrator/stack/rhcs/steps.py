"""The layers of Fedora 14 and RHEL 6 as calls into the far-side scripts, and what a look at them asks for."""

from __future__ import annotations

import shlex
from pathlib import Path
from typing import TYPE_CHECKING

from orchestrator.config import Config, replication_address
from orchestrator.probes.rhcs.cluster_conf import with_config_version
from orchestrator.probes.rhcs.layers import BOOT_LINKS, PROCESSES, READERS
from orchestrator.probes.stack import ExpectedFile, ExpectedStack
from orchestrator.probes.volumes import ExpectedVolume
from orchestrator.stack.rhcs.files import CLUSTER_CONF, render_lvm_filter, rhcs_config_files, rhcs_required_programs
from states.model.facts import ClusterFacts
from states.model.goal import Action, Step
from states.model.profiles import LayerStack
from states.model.state_enums import Layer
from states.rules.stack_layers import parse_cluster_conf_version

if TYPE_CHECKING:
    from orchestrator.stack.sender import StepContext

SCRIPT = Path(__file__).with_name("act.sh").read_text("utf-8")


def expected_rhcs_stack(
    config: Config, node: str, stack: LayerStack, volumes: tuple[ExpectedVolume, ...]
) -> ExpectedStack:
    """What a look at one node is compared with."""
    layers = tuple(placed.name for placed in stack.layers if node in placed.nodes)
    return ExpectedStack(
        layers,
        tuple(dict.fromkeys(PROCESSES[name] for name in layers if name in PROCESSES)),
        rhcs_required_programs(config),
        tuple(ExpectedFile(file.path, file.text, file.secret, file.ours) for file in rhcs_config_files(config)),
        volumes,
        config.cluster.name,
        READERS,
        tuple((name, replication_address(config, name)) for name in config.storage_nodes),
        render_lvm_filter(config, node),
    )


def rhcs_look_calls(expected: ExpectedStack) -> str:
    """As `orchestrator.stack.steps.look_calls`; what must not start at boot are links of run levels."""
    calls = [
        (
            "look_stack",
            " ".join(expected.programs),
            " ".join(expected.services),
            " ".join(name for name, _ in expected.addresses),
        ),
        ("look_files", *(file.path for file in expected.files)),
        *(
            ("look_volume", one.name, one.vg, one.lv, one.mount, str(one.minor), one.disk, "0")
            for one in expected.volumes
        ),
    ]
    above = " ".join(f"{shlex.join(call)};" for call in calls)
    links = " ".join(f"/etc/rc[2-5].d/S[0-9][0-9]{name}" for name in BOOT_LINKS)
    return f"above() {{ {above} }}; more_units='{links}'; "


def rhcs_step_argv(step: Step, sender: StepContext) -> list[str] | None:
    """The function on the node for one step, with its arguments; None if it is the same as for the modern stack."""
    config, kind = sender.config, step.layer.partition(" ")[0]
    if step.do is Action.STOP_LAYER:
        return [f"stop_{kind}"] if kind in ("cman", "fenced", "clvmd", "rgmanager") else None
    if kind == "files":
        return [
            "write_checked",
            *(
                word
                for file in rhcs_config_files(config)
                for word in (
                    file.path,
                    file.mode,
                    with_config_version(file.text, next_config_version(sender.facts))
                    if file.path == CLUSTER_CONF
                    else file.text,
                )
            ),
        ]
    if kind == "lvmconf":
        return ["start_lvmconf", render_lvm_filter(config, step.node)]
    if kind == "cman":
        return ["start_cman", *(name for name in config.node_names if name in sender.facts.nodes_known_off)]
    return [f"start_{kind}"] if kind in ("version", "fenced", "clvmd", "rgmanager") else None


def next_config_version(facts: ClusterFacts) -> int:
    """The config_version for a new cluster.conf: the version of a node that has this file already, else one more
    than the highest on any node."""
    seen = [(parse_cluster_conf_version(node.layer("files").detail), node.layer("files").state) for node in facts.nodes]
    ready = [version for version, state in seen if version is not None and state is Layer.UP]
    there = [version for version, _ in seen if version is not None]
    running = [
        version
        for node in facts.nodes
        if (version := parse_cluster_conf_version(node.layer("cman").detail)) is not None
    ]
    return max(ready) if ready and max(ready) >= max([*there, *running]) else max([0, *there, *running]) + 1
