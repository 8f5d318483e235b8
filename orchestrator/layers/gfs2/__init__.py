"""A file system that both nodes mount: LVM's lock daemon, the shared volume group, the volume, GFS2 and its size."""

from __future__ import annotations

from functools import partial

from orchestrator.layers.gfs2 import files, parse, steps
from orchestrator.layers.layer_driver_types import LayerDriver, Subject, call, systemd_wants_symlink_patterns
from orchestrator.layers.state_reader_helpers import debian_unit_of, make_systemd_layer_driver
from orchestrator.text.read_shell_scripts import read_scripts


def _make_volume_layer_driver(kind: str) -> LayerDriver:
    step = partial(steps.volume_step_argv, kind)
    return LayerDriver(parse.volume_layer_fact, step, step)


GFS2 = Subject(
    layers={
        "lvmlockd": make_systemd_layer_driver(
            debian_unit_of("lvmlockd"), call("start_lvmlockd"), call("stop_lvmlockd")
        ),
        **{kind: _make_volume_layer_driver(kind) for kind in (*parse.VOLUME_READERS, "disks")},
    },
    look_script=read_scripts("layers/gfs2/look.sh"),
    act_script=read_scripts("abilities/write_cache/disks.sh", "layers/gfs2/act.sh"),
    look_calls=steps.volume_probe_argvs,
    files=files.lvm_files,
    programs=files.gfs2_programs,
    boot_links=lambda _: systemd_wants_symlink_patterns("lvmlocks.service"),
)
