"""The steps that prepare a blank server, as calls of `steps.sh`."""

from __future__ import annotations

from collections.abc import Callable

from orchestrator.drbd.step_call import StepCall
from states.model.distributions import DISCOVERY_UNITS, SAMBA_UNITS, all_unit_names
from states.subjects.preparation import steps as kinds

SCRIPTS = (
    "subjects/growth/steps.sh",
    "subjects/disk/grow.sh",
    "subjects/disk/look.sh",
    "subjects/disk/steps.sh",
    "subjects/preparation/look.sh",
    "subjects/preparation/sudo_rule.sh",
    "subjects/preparation/steps.sh",
)
NOT_STARTED_UNITS = (
    *all_unit_names("corosync", "dlm", "lvmlockd", "ctdb"),
    "lvmlocks",
    *SAMBA_UNITS,
    *(unit.removesuffix(".service") for unit in DISCOVERY_UNITS),
)
"""`up` starts those that are needed, when their files are written."""


def _call(argv: Callable[[kinds.Preparing], list[str]]) -> StepCall:
    return StepCall(lambda out: argv(out.step.arguments(kinds.Preparing)), SCRIPTS)


def _make_volume_argv(to: kinds.Preparing) -> list[str]:
    pool = (to.pool.data_kib, to.pool.metadata_kib, to.pool.chunk_kib) if to.pool else ()
    disks = " ".join((to.server.disk, *to.server.further_disks))
    return ["make_volume", disks, *to.server.volume.split("/")[2:], *map(str, (to.kib, *pool))]


CALLS = {
    kinds.INSTALL_PACKAGES: _call(
        lambda to: ["install_packages", " ".join(NOT_STARTED_UNITS), *to.server.missing_packages]
    ),
    kinds.ALLOW_SUDO: _call(lambda to: ["allow_sudo", to.server.sudo_asks]),
    kinds.MAKE_VOLUME: _call(_make_volume_argv),
}
