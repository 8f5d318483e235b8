"""The layers of profile rhcs, and the calls that differ from those of the modern stack."""

from __future__ import annotations

from collections.abc import Iterator

from attrs import evolve

from orchestrator.layers.layer_driver_types import (
    Call,
    ExpectedStack,
    LayerDriver,
    LayerStep,
    Profile,
    StepCall,
    Subject,
    call,
)
from orchestrator.layers.node_file import files_as_shell_arguments
from orchestrator.layers.state_reader_helpers import FieldReader, StateReader, fact_reader
from orchestrator.subjects.gfs2.layers import SUBJECT as GFS2
from orchestrator.subjects.gfs2.steps import volume_probe_argv
from orchestrator.subjects.rhcs import files, parse
from orchestrator.subjects.rhcs.cluster_conf import with_config_version
from orchestrator.subjects.rhcs.files import CLUSTER_CONF, render_lvm_filter, rhcs_config_files
from orchestrator.subjects.samba.layers import start_samba_argv
from orchestrator.text.read_shell_scripts import read_scripts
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


def _make_daemon_layer_driver(layer: str, running: StateReader, start: StepCall, **fields: FieldReader) -> LayerDriver:
    read = fact_reader(parse.rhcs_daemon_state_reader(layer, running), **fields)
    return LayerDriver(read, start, call(f"stop_{layer}"), parse.PROCESSES[layer])


RHCS = Subject(
    layers={
        "packages": LayerDriver(fact_reader(parse.rhcs_packages_state)),
        "hosts": LayerDriver(fact_reader(parse.host_name_resolution_state)),
        "files": LayerDriver(
            fact_reader(parse.rhcs_config_files_state, version=parse.written_config_version),
            write_config_files_argv,
        ),
        "lvmconf": LayerDriver(fact_reader(parse.lvm_conf_state), edit_lvm_conf_argv),
        "cman": _make_daemon_layer_driver(
            "cman", parse.cman_state, start_cman_argv, version=parse.running_config_version
        ),
        "version": LayerDriver(fact_reader(parse.config_version_state), call("start_version")),
        "fenced": _make_daemon_layer_driver("fenced", parse.fence_daemon_state, call("start_fenced")),
        "clvmd": _make_daemon_layer_driver("clvmd", parse.clvmd_state, call("start_clvmd")),
        **{kind: GFS2.layers[kind] for kind in ("vg", "lv", "active", "gfs2", "mount")},
        "rgmanager": _make_daemon_layer_driver("rgmanager", parse.rgmanager_state, call("start_rgmanager")),
        "samba": _make_daemon_layer_driver("samba", parse.samba_state, start_samba_argv),
    },
    look_script=read_scripts("subjects/rhcs/look.sh"),
    act_script=read_scripts("subjects/rhcs/act.sh"),
    look_calls=rhcs_probe_argvs,
    files=lambda config, _: files.rhcs_config_files(config),
    programs=lambda config, _: files.rhcs_required_programs(config),
    boot_links=lambda _: (f"/etc/rc[2-5].d/S[0-9][0-9]{name}" for name in parse.BOOT_LINKS),
)


def own_profile(modern: Profile) -> Profile:
    """The profile that `profile = "rhcs"` chooses."""
    return Profile("rhcs", (RHCS,), base=modern, reboot_command=("/sbin/shutdown", "-r", "now"))
