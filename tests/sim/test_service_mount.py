"""A service's mount on the simulator: its empty mount point, its users, and a file system that takes no write."""

from __future__ import annotations

import anyio
import pytest

from fixtures.sim.clock import sleep
from fixtures.sim.layers.service.serving import WHERE
from orchestrator.config.service_move_goal import goal_for_service_move
from tests.sim.service_supervised_support import supervised
from tests.sim.service_support import OTHER, served


def test_up_seals_the_mount_points_of_a_pair_that_serves_and_interrupts_nothing():
    async def act(scene):
        assert scene.stack.sealed == ({WHERE}, {WHERE})
        for machine, sealed in zip(scene.world.machines, scene.stack.sealed, strict=False):
            machine.files.remove("/var/lib/orchestrate/sealed")
            sealed.clear()
        since = len(scene.stack.log)
        await scene.brought_up()
        assert (scene.stack.sealed, scene.stack.log[since:]) == (({WHERE}, {WHERE}), [])

    served(1, act)


@pytest.mark.parametrize(("cause", "said"), [("cron", "(tar) uses"), ("carrier", "eth0 has no carrier")])
def test_a_move_that_cannot_succeed_stops_nothing(cause, said):
    async def act(scene):
        if cause == "cron":
            scene.stack.use(0, cause)
        else:
            scene.stack.unplugged.add(1)
        since = len(scene.stack.log)
        answer = await scene.operator.go(goal_for_service_move(scene.world.config, "files", OTHER))
        assert (answer.code, said in answer.text, scene.stack.log[since:]) == (4, True, [])

    served(1, act)


def test_a_service_leaves_a_file_system_that_has_given_up():
    async def act(scene):
        scene.stack.gave_up.add(0)
        await sleep(1)
        assert (await scene.operator.go(goal_for_service_move(scene.world.config, "files", OTHER))).code == 0
        assert scene.stack.write(1)

    served(1, act)


@pytest.mark.parametrize(("fault", "seconds"), [("gave_up", 30), ("unplugged", 30), ("frozen", 100)])
def test_a_supervisor_notices_what_nothing_announces(tmp_path, fault, seconds):
    async def act(scene, watchman):
        await sleep(15)  # probes pause after a run
        getattr(scene.stack, fault).add(0)
        with anyio.fail_after(seconds):
            while not (watchman.told.alarms or watchman.sent()):
                await sleep(0.5)

    supervised(tmp_path, act)
