"""The whole stack on nodes of RHEL and SUSE: their names of units, and their commands for what is missing."""

from __future__ import annotations

from collections.abc import Callable

import pytest

from fixtures.sim.layers.stage import Scene, play
from fixtures.sim.machine import Machine
from fixtures.sim.runs import Said
from tests.os_releases import RHEL_9, SLES_15


@pytest.mark.parametrize(
    ("os_release", "command"),
    [
        (RHEL_9, "dnf install dlm samba"),
        (SLES_15, "zypper install libdlm samba"),
    ],
)
def test_up_on_another_distribution(os_release: str, command: str) -> None:
    """First without two programs, then with them. Samba's unit is smb there."""
    said: list[Said] = []

    async def act(scene: Scene) -> None:
        for index in (0, 1):
            scene.stack.services.install_as(index, os_release, smbd="smb")
        tools = scene.world.machines[1].tools
        taken = {name: tools.pop(name) for name in ("dlm_controld", "smbd")}
        said.append(await scene.up())
        tools |= taken
        said.append(await scene.up())
        assert all(scene.stack.services.running(index, "smbd") for index in (0, 1))
        said.append(await scene.down())
        assert not any(scene.stack.services.running(index, "smbd") for index in (0, 1))

    scene = play(1, act)
    assert f"{scene.world.machines[1].name}, type `{command}`. Then run the same command again" in said[0].text
    assert [one.code for one in said[1:]] == [0, 0]
    assert not scene.unknown()


def without_tools(machine: Machine) -> None:
    for name in ("drbdadm", "/lib/drbd/drbdadm-84"):
        machine.uninstall(name)


def without_module(machine: Machine) -> None:
    """As the machine's tools say it; its model of DRBD needs the module to be listed."""

    def absent() -> None:
        raise OSError("modprobe: FATAL: Module drbd not found in directory /lib/modules/5.14.0-427.el9.x86_64")

    machine.modules["drbd"].on_load = absent
    machine.install("modinfo", lambda call: 1)


@pytest.mark.parametrize(
    ("take", "command"), [(without_tools, "dnf install drbd9x-utils"), (without_module, "dnf install kmod-drbd9x")]
)
def test_a_node_without_drbd_is_told_how_to_install_it(take: Callable[[Machine], None], command: str) -> None:
    said: list[Said] = []

    async def act(scene: Scene) -> None:
        scene.stack.services.install_as(1, RHEL_9, smbd="smb")
        take(scene.world.machines[1])
        said.append(await scene.up())

    scene = play(1, act)
    assert said[0].code == 4
    assert f"{scene.world.machines[1].name}, type `{command}`. Then run the same command again" in said[0].text
