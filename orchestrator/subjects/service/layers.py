"""How the layers of this subject are read, started and stopped."""

from __future__ import annotations

from functools import partial

from orchestrator.layers.layer_driver_types import LayerDriver, Profile, Subject, systemd_wants_symlink_patterns
from orchestrator.subjects.connections.steps import TICKLE_SCRIPT
from orchestrator.subjects.fencing.files import render_fence_files
from orchestrator.subjects.service import parse, steps
from orchestrator.subjects.settings.layers import file_server_of_service, file_servers
from orchestrator.subjects.setup.layers import SUBJECT as SETUP
from orchestrator.text.read_shell_scripts import read_scripts


def _make_service_layer_driver(kind: str) -> LayerDriver:
    step = partial(steps.service_step_argv, kind)
    return LayerDriver(
        parse.service_layer_fact_by_name, step, step, scripts=(TICKLE_SCRIPT,) if kind == "address" else ()
    )


SERVICE = Subject(
    missing_programs=lambda sections, expected: parse.programs_for_missing_units(sections, expected.moving),
    layers={"files": SETUP.layers["files"], **{kind: _make_service_layer_driver(kind) for kind in parse.READERS}},
    look_script=read_scripts("subjects/service/look_mount.sh", "subjects/service/look.sh"),
    act_script=read_scripts(
        "node/smb_listeners.sh",
        "subjects/service/act_mount.sh",
        "subjects/service/ext4_features.sh",
        "subjects/service/act.sh",
    ),
    look_calls=steps.service_probe_argvs,
    files=lambda config, _: render_fence_files(config),
    boot_links=lambda expected: systemd_wants_symlink_patterns(*steps.units_of_services(expected)),
    boot_link_calls=lambda expected: [("other_starters", *steps.units_of_services(expected))],
)


def own_profile(modern: Profile) -> Profile:
    """The profile of a cluster with a [service.NAME]."""
    return Profile("service", (SERVICE, file_server_of_service(file_servers(modern))), base=modern)
