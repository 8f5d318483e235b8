"""Samba's shares on a shared file system: smbd, and ctdb, through which two smbd share their locks."""

from __future__ import annotations

from orchestrator.layers.readers import daemon_layer, debian_unit_of
from orchestrator.layers.samba import files, parse, steps
from orchestrator.layers.subject import Subject, call, systemd_boot_links
from orchestrator.text.shell_scripts import read_scripts
from states.model.distributions import SAMBA_UNITS

SAMBA = Subject(
    layers={
        "ctdb": daemon_layer(debian_unit_of("ctdb"), steps.start_ctdb, call("stop_ctdb"), parse.ctdb_state),
        "samba": daemon_layer(debian_unit_of("samba"), steps.start_samba, call("stop_samba"), parse.smbd_state),
    },
    look_script=read_scripts("layers/samba/look.sh"),
    act_script=read_scripts("layers/samba/act.sh"),
    look_calls=lambda _: [("look_samba",)],
    files=files.samba_files,
    programs=files.samba_programs,
    boot_links=lambda _: systemd_boot_links(*(f"{unit}.service" for unit in SAMBA_UNITS)),
)
