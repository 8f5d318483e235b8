"""The steps that prepare a blank server, as calls of `steps.sh`."""

from __future__ import annotations

from collections.abc import Callable

from orchestrator.drbd.step_call import StepCall
from states.abilities.preparation import steps as kinds

SCRIPTS = ("abilities/growth/steps.sh", "abilities/preparation/look.sh", "abilities/preparation/steps.sh")


def _call(argv: Callable[[kinds.Preparing], list[str]]) -> StepCall:
    return StepCall(lambda out: argv(out.step.arguments(kinds.Preparing)), SCRIPTS)


CALLS = {
    kinds.INSTALL_PACKAGES: _call(lambda to: ["install_packages", *to.server.missing_packages]),
    kinds.ALLOW_SUDO: _call(lambda to: ["allow_sudo", to.server.sudo_asks]),
    kinds.MAKE_VOLUME: _call(lambda to: ["make_volume", to.server.disk, *to.server.volume.split("/")[2:], str(to.kib)]),
}
