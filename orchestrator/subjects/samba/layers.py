"""How the layers of this subject are read, started and stopped."""

from __future__ import annotations

from collections.abc import Iterator

from attrs import evolve

from orchestrator.layers.layer_driver_types import Call, ExpectedStack, Subject, call, systemd_wants_symlink_patterns
from orchestrator.layers.state_reader_helpers import debian_unit_of, make_systemd_layer_driver
from orchestrator.subjects.ctdb.versions import smbd_version
from orchestrator.subjects.samba import files, parse, steps
from orchestrator.text.read_shell_scripts import read_scripts
from states.model.distributions import SAMBA_UNITS, all_unit_names


def _look_calls(expected: ExpectedStack) -> Iterator[Call]:
    if not expected.moving:
        yield ("look_samba",)
    if "ctdb" in expected.layers:
        yield "look_smbd_version", expected.config.samba.smb_conf


def _boot_links(expected: ExpectedStack) -> tuple[str, ...]:
    """A service names its own units. Beside them, nmbd would claim the server's name for a node that does not serve,
    and winbind would use databases that only the serving node has. The unit of wsdd2 would start smbd."""
    units = (
        all_unit_names("nmb", "winbind") if expected.config.samba_service else () if expected.moving else SAMBA_UNITS
    )
    units += ("wsdd2",) if expected.config.samba.announce else ()
    return systemd_wants_symlink_patterns(*(f"{unit}.service" for unit in units))


SMBD = make_systemd_layer_driver(
    debian_unit_of("samba"), steps.start_samba_argv, call("stop_samba"), parse.smbd_state, program=smbd_version
)
SAMBA = Subject(
    layers={
        "samba": evolve(SMBD, scripts=("subjects/samba/modules.sh",)),
    },
    look_script=read_scripts("subjects/samba/answers.sh", "subjects/samba/look.sh"),
    act_script=read_scripts("subjects/samba/act.sh"),
    look_calls=_look_calls,
    files=files.samba_files,
    programs=files.samba_programs,
    boot_links=_boot_links,
)
