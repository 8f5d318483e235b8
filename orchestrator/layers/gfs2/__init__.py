"""A file system that both nodes mount: LVM's lock daemon, the shared volume group, the volume, GFS2 and its size."""

from __future__ import annotations

from functools import partial

from orchestrator.layers.gfs2 import files, parse, steps
from orchestrator.layers.readers import daemon_layer, debian_unit_of
from orchestrator.layers.subject import LayerDriver, Subject, call, systemd_boot_links
from orchestrator.text.shell_scripts import read_scripts


def _volume_layer(kind: str) -> LayerDriver:
    step = partial(steps.volume_step, kind)
    return LayerDriver(parse.volume_layer_fact, step, step)


GFS2 = Subject(
    layers={
        "lvmlockd": daemon_layer(debian_unit_of("lvmlockd"), call("start_lvmlockd"), call("stop_lvmlockd")),
        **{kind: _volume_layer(kind) for kind in parse.VOLUME_READERS},
    },
    look_script=read_scripts("layers/gfs2/look.sh"),
    act_script=read_scripts("layers/gfs2/act.sh"),
    look_calls=lambda expected: map(steps.look_at_volume, expected.volumes),
    files=files.lvm_files,
    programs=files.gfs2_programs,
    boot_links=lambda _: systemd_boot_links("lvmlocks.service"),
)
