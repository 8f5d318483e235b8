"""Samba's shares on a shared file system: smbd, and ctdb, through which two smbd share their locks."""

from __future__ import annotations

from orchestrator.layers.layer_driver_types import Subject, call, systemd_wants_symlink_patterns
from orchestrator.layers.samba import files, parse, steps
from orchestrator.layers.state_reader_helpers import debian_unit_of, make_systemd_layer_driver
from orchestrator.text.read_shell_scripts import read_scripts
from states.model.distributions import SAMBA_UNITS

SAMBA = Subject(
    layers={
        "ctdb": make_systemd_layer_driver(
            debian_unit_of("ctdb"), steps.start_ctdb_argv, call("stop_ctdb"), parse.ctdb_state
        ),
        "samba": make_systemd_layer_driver(
            debian_unit_of("samba"), steps.start_samba_argv, call("stop_samba"), parse.smbd_state
        ),
    },
    look_script=read_scripts("layers/samba/look.sh"),
    act_script=read_scripts("layers/samba/act.sh"),
    look_calls=lambda _: [("look_samba",)],
    files=files.samba_files,
    programs=files.samba_programs,
    boot_links=lambda _: systemd_wants_symlink_patterns(*(f"{unit}.service" for unit in SAMBA_UNITS)),
)
