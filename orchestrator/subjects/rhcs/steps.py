"""The calls of `look.sh` and `act.sh` that differ from those of the modern profile."""

from __future__ import annotations

from collections.abc import Iterator

from attrs import evolve

from orchestrator.layers.layer_driver_types import Call, ExpectedStack, LayerStep
from orchestrator.layers.node_file import files_as_shell_arguments
from orchestrator.subjects.gfs2.steps import volume_probe_argv
from orchestrator.subjects.rhcs.cluster_conf import with_config_version
from orchestrator.subjects.rhcs.files import CLUSTER_CONF, render_lvm_filter, rhcs_config_files
from states.model.facts import ClusterFacts
from states.model.state_enums import Layer


def rhcs_probe_argvs(expected: ExpectedStack) -> Iterator[Call]:
    """The calls that look at all layers of a node. No file system grows here, so its size is not asked for."""
    yield (
        "look_stack",
        " ".join(expected.programs),
        " ".join(expected.services),
        " ".join(expected.config.storage_nodes),
    )
    yield "look_files", *(file.path for file in expected.files)
    yield from map(volume_probe_argv, expected.volumes)


def write_config_files_argv(to: LayerStep) -> Call:
    """Write all files, cluster.conf with its next version."""
    version = next_config_version(to.context.facts)
    return "write_checked", *files_as_shell_arguments(
        evolve(file, text=with_config_version(file.text, version)) if file.path == CLUSTER_CONF else file
        for file in rhcs_config_files(to.config)
    )


def edit_lvm_conf_argv(to: LayerStep) -> Call:
    """Set LVM's locking and its filter."""
    return "start_lvmconf", render_lvm_filter(to.config, to.step.node)


def start_cman_argv(to: LayerStep) -> Call:
    """Start cman, which must not wait for nodes that are off."""
    return "start_cman", *(name for name in to.config.node_names if name in to.context.facts.nodes_fenced)


def next_config_version(facts: ClusterFacts) -> int:
    """The config_version for a new cluster.conf: the version of a node that has this file already, else one more
    than the highest on any node."""
    files = [fact for node in facts.nodes if (fact := node.layer("files")).version]
    running = [fact for node in facts.nodes if (fact := node.layer("cman")).version and fact.state is Layer.UP]
    highest = max((int(fact.version) for fact in (*files, *running)), default=0)
    return highest if any(fact.state is Layer.UP and int(fact.version) == highest for fact in files) else highest + 1
