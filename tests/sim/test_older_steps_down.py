"""One of two Primaries wrote while the link was cut. DRBD 9 does not copy to a Primary, and does not call it split
brain."""

from __future__ import annotations

import anyio
import pytest

from fixtures.sim.clock import sleep
from fixtures.sim.supervising import Watchman
from states.model.state_enums import Resource
from tests.sim.bare_pair import Bare, play


async def parted(scene: Bare) -> None:
    """Both are Primary, only the first has written, and the cable is in again."""
    assert (await scene.operator.run()).code == 0
    scene.wires(False)
    await anyio.sleep(15)
    scene.write(0)
    scene.wires(True)
    await anyio.sleep(5)


def roles(scene: Bare) -> list[bool]:
    return [half.primary for half in scene.world.drbd.volumes[0].pair.halves]


def test_up_brings_the_older_side_forward() -> None:
    async def act(scene: Bare) -> None:
        await parted(scene)
        said = await scene.operator.run()
        assert said.code == 0, said
        assert [key for key in said.sent if "demote" in key] == ["demote:r0:linux-nas02"]
        one, other = scene.world.drbd.volumes[0].pair.halves
        assert one.cells[:-1] == other.cells[:-1]

    scene = play(act)
    assert roles(scene) == [True, True]
    assert not scene.oracles.harms


@pytest.mark.parametrize("busy", [False, True])
def test_a_supervisor_does_it_unless_a_program_has_the_device_open(busy: bool) -> None:
    async def act(scene: Bare) -> None:
        await parted(scene)
        if busy:
            volume = scene.world.drbd.volumes[0]
            scene.world.drbd.become(volume, volume.pair.change(1, opened="tgtd"), "world:opened")
        watchman = Watchman(scene, scene.folder)
        async with anyio.create_task_group() as group:
            group.start_soon(watchman.run)
            with anyio.fail_after(60):
                while not watchman.told.snapshots or not (
                    "repair-failed:supervisor" in watchman.told.alarms
                    if busy
                    else watchman.told.snapshots[-1].state_of_machine("r0") is Resource.DUAL_PRIMARY
                    and not watchman.told.alarms
                ):
                    await sleep(0.5)
            group.cancel_scope.cancel()
        assert not watchman.destructive()
        assert ("diverged:r0" in watchman.told.alarms) is busy

    scene = play(act)
    assert roles(scene) == [True, True]
    assert not scene.oracles.harms
