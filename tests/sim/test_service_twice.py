"""The node that has taken a service over fails right after the first one has caught up."""

from __future__ import annotations

import anyio
import pytest

from fixtures.sim.clock import sleep
from states.model.state_enums import DiskState
from tests.sim.service_supervised_support import supervised, until_answered


@pytest.mark.parametrize("after", [0.1, 1, 2])
def test_the_first_node_takes_over_again(tmp_path, after):
    async def act(scene, watchman):
        volume = scene.world.drbd.volumes[0]
        scene.stack.cut(0)
        await until_answered(scene, 1, 12)
        busy = scene.world.machines[1]
        systemctl = busy.tools["systemctl"]

        async def slow(call):
            # so that no look ends between the resync and the fault, as on a node with clients
            await call.process.spend(3)
            return await systemctl(call)

        busy.tools["systemctl"] = slow
        scene.world.power_on(0)
        with anyio.fail_after(90):
            while not all(half.connected and half.disk is DiskState.UP_TO_DATE for half in volume.pair.halves):
                await sleep(0.02)
        await sleep(after)
        scene.stack.cut(1)
        await until_answered(scene, 0, 25)

    supervised(tmp_path, act)
