"""How the layers of this subject are read, started and stopped."""

from __future__ import annotations

from orchestrator.layers.layer_driver_types import LayerDriver, StepCall, Subject, call
from orchestrator.layers.state_reader_helpers import FieldReader, StateReader, fact_reader
from orchestrator.subjects.gfs2.layers import GFS2
from orchestrator.subjects.rhcs import files, parse, steps
from orchestrator.subjects.samba.steps import start_samba_argv
from orchestrator.text.read_shell_scripts import read_scripts


def _make_daemon_layer_driver(layer: str, running: StateReader, start: StepCall, **fields: FieldReader) -> LayerDriver:
    read = fact_reader(parse.rhcs_daemon_state_reader(layer, running), **fields)
    return LayerDriver(read, start, call(f"stop_{layer}"), parse.PROCESSES[layer])


RHCS = Subject(
    layers={
        "packages": LayerDriver(fact_reader(parse.rhcs_packages_state)),
        "hosts": LayerDriver(fact_reader(parse.host_name_resolution_state)),
        "files": LayerDriver(
            fact_reader(parse.rhcs_config_files_state, version=parse.written_config_version),
            steps.write_config_files_argv,
        ),
        "lvmconf": LayerDriver(fact_reader(parse.lvm_conf_state), steps.edit_lvm_conf_argv),
        "cman": _make_daemon_layer_driver(
            "cman", parse.cman_state, steps.start_cman_argv, version=parse.running_config_version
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
    look_calls=steps.rhcs_probe_argvs,
    files=lambda config, _: files.rhcs_config_files(config),
    programs=lambda config, _: files.rhcs_required_programs(config),
    boot_links=lambda _: (f"/etc/rc[2-5].d/S[0-9][0-9]{name}" for name in parse.BOOT_LINKS),
)
