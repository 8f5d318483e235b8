"""smbd as a layer: how its state is read, and how it is started."""

from __future__ import annotations

from collections.abc import Iterator

from attrs import evolve

from orchestrator.layers.layer_driver_types import (
    Call,
    ExpectedStack,
    LayerStep,
    Subject,
    call,
    systemd_wants_symlink_patterns,
)
from orchestrator.layers.state_reader_helpers import (
    FAILED,
    STARTING,
    UP,
    StateAndDetail,
    count_smb_sessions,
    debian_unit_of,
    make_systemd_layer_driver,
)
from orchestrator.subjects.ctdb.parse import smbd_version
from orchestrator.subjects.samba import files
from orchestrator.subjects.samba.vfs_modules import mounts_with_added_modules
from orchestrator.text.output_sections import OutputSections
from orchestrator.text.read_shell_scripts import read_scripts
from states.model.distributions import SAMBA_UNITS, all_unit_names


def start_samba_argv(to: LayerStep) -> Call:
    """Start smbd, once its shares have all their modules."""
    if to.config.samba.smb_conf in to.config.cluster.own_files:
        return ("start_smbd",)
    return "start_samba", to.config.samba.smb_conf, *mounts_with_added_modules(to.config)


def smbd_state(sections: OutputSections) -> StateAndDetail:
    """The state of smbd, with the number of its clients."""
    if sections.get("smbd-unclustered") is not None:
        return FAILED, "smbd was started without ctdb, so it shares no locks"
    if sections.get("smbd-hangs") is not None:
        return FAILED, "smbd takes a connection, and does not answer"
    if sections.get("smbd-deaf") is not None:
        return STARTING, "smbd runs, and does not listen on port 445"
    count = count_smb_sessions(sections)
    return UP, f"smbd runs, {'?' if count is None else count} open sessions"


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
    debian_unit_of("samba"), start_samba_argv, call("stop_samba"), smbd_state, program=smbd_version
)
SUBJECT = Subject(
    layers={
        "samba": evolve(SMBD, scripts=("subjects/samba/modules.sh",)),
    },
    look_script=read_scripts("node/smb_sessions.sh", "subjects/samba/answers.sh", "subjects/samba/look.sh"),
    act_script=read_scripts("subjects/samba/act.sh"),
    look_calls=_look_calls,
    files=files.samba_files,
    programs=files.samba_programs,
    boot_links=_boot_links,
)
