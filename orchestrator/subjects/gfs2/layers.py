"""How the layers of this subject are read, started and stopped."""

from __future__ import annotations

from functools import partial

from orchestrator.layers.layer_driver_types import LayerDriver, Subject, call, systemd_wants_symlink_patterns
from orchestrator.layers.state_reader_helpers import debian_unit_of, make_systemd_layer_driver
from orchestrator.subjects.gfs2 import files, parse, steps
from orchestrator.text.read_shell_scripts import read_scripts


def _make_volume_layer_driver(kind: str) -> LayerDriver:
    step = partial(steps.volume_step_argv, kind)
    scripts = ("subjects/gfs2/write_cache.sh",) if kind == "mount" else ()
    return LayerDriver(parse.volume_layer_fact, step, step, scripts=scripts)


GFS2 = Subject(
    layers={
        "lvmlockd": make_systemd_layer_driver(
            debian_unit_of("lvmlockd"), call("start_lvmlockd"), call("stop_lvmlockd")
        ),
        **{kind: _make_volume_layer_driver(kind) for kind in (*parse.VOLUME_READERS, "disks")},
    },
    look_script=read_scripts("subjects/gfs2/look.sh"),
    act_script=read_scripts("subjects/gfs2/act.sh"),
    look_calls=steps.volume_probe_argvs,
    files=files.lvm_files,
    programs=files.gfs2_programs,
    boot_links=lambda _: systemd_wants_symlink_patterns("lvmlocks.service"),
)
