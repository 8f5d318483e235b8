"""The set-up that `test_supervise.py` shares with other tests."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from pathlib import Path

import anyio

from fixtures.sim.clock import sleep
from fixtures.sim.layers.stage import Scene, play
from fixtures.sim.seeds import NAMES
from fixtures.sim.supervising import Watchman
from orchestrator.config import Config
from states.model.state_enums import Layer, Resource

SERVED = [f"samba on {name}" for name in NAMES]


def supervised(
    folder: Path, act: Callable[[Scene, Watchman], Awaitable[None]], config: Config | None = None, seed: int = 1
) -> tuple[Scene, Watchman]:
    """A cluster that was brought up, a supervisor that has watched it for a while, and what `act` does to both."""
    found: list[Watchman] = []

    async def live(scene: Scene) -> None:
        await scene.brought_up()
        watchman = Watchman(scene, folder)
        found.append(watchman)
        async with anyio.create_task_group() as group:
            group.start_soon(watchman.run)
            await anyio.sleep(20)
            assert not watchman.sent()
            await act(scene, watchman)
            group.cancel_scope.cancel()

    scene = play(seed, live, config)
    assert not scene.unknown()
    assert not scene.oracles.harms
    assert not found[0].destructive()
    return scene, found[0]


def whole(watchman: Watchman) -> bool:
    """The last picture shows a cluster that is as it should be, and nobody is alarmed."""
    snapshot = watchman.told.snapshots[-1]
    layers = all(snapshot.state_of_machine(machine) is Layer.UP for machine in SERVED)
    return snapshot.state_of_machine("r0") is Resource.DUAL_PRIMARY and layers and not watchman.told.alarms


async def until_whole(watchman: Watchman, limit: float) -> None:
    """TimeoutError after so many seconds."""
    with anyio.fail_after(limit):
        while not whole(watchman):
            await sleep(0.5)


async def until_whole_again(watchman: Watchman, limit: float) -> None:
    """As `until_whole`, once something was seen to be wrong. TimeoutError after so many seconds."""
    with anyio.fail_after(limit):
        while whole(watchman):
            await sleep(0.1)
        while not whole(watchman):
            await sleep(0.5)
