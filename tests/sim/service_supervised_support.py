"""The set-up that `test_service_supervised.py` shares with other tests."""

from __future__ import annotations

import anyio

from fixtures.sim.clock import sleep
from fixtures.sim.seeds import NAMES
from fixtures.sim.supervising import Watchman
from states.model.state_enums import Direction
from tests.sim.service_support import served

ONE, OTHER = NAMES


def supervised(tmp_path, act, config=None, seed=1, harms=(), before=lambda scene: None):
    """As `served`, with a supervisor that has watched for a while."""
    watchmen = []

    async def live(scene):
        before(scene)
        watchman = Watchman(scene, tmp_path)
        scene.world.goals[watchman.name] = scene.world.config.build_goal(Direction.UP, degraded=True)  # for the judges
        watchmen.append(watchman)
        async with anyio.create_task_group() as group:
            group.start_soon(watchman.run)
            await sleep(20)
            assert not watchman.sent()
            assert not watchman.told.alarms
            await act(scene, watchman)
            group.cancel_scope.cancel()

    scene, gaps = served(seed, live, config, harms)
    return scene, gaps, watchmen[0]


async def until_answered(scene, index, limit):
    """TimeoutError if a client gets no answer from this machine within so many seconds."""
    with anyio.fail_after(limit):
        while scene.stack.answering != [index]:
            await sleep(0.2)
