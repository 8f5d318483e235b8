"""What one node serves and the other one takes over: a volume group, a mount, units and an address."""

from __future__ import annotations

from functools import partial

from orchestrator.layers.fencing.files import render_fence_files
from orchestrator.layers.service import parse, steps
from orchestrator.layers.setup import SETUP
from orchestrator.layers.subject import LayerDriver, Subject, systemd_boot_links
from orchestrator.text.shell_scripts import read_scripts


def _service_layer(kind: str) -> LayerDriver:
    step = partial(steps.service_step, kind)
    return LayerDriver(parse.expected_service_layer_fact, step, step)


SERVICE = Subject(
    layers={"files": SETUP.layers["files"], **{kind: _service_layer(kind) for kind in parse.READERS}},
    look_script=read_scripts("layers/service/look_mount.sh", "layers/service/look.sh"),
    act_script=read_scripts("layers/service/act_mount.sh", "layers/service/act.sh"),
    look_calls=steps.service_look_calls,
    files=lambda config, _: render_fence_files(config),
    boot_links=lambda expected: systemd_boot_links(*steps.units_of_services(expected)),
    boot_link_calls=lambda expected: [("other_starters", *steps.units_of_services(expected))],
)
