"""The set-up that `test_service.py` shares with other tests."""

from __future__ import annotations

import anyio

from fixtures.sim.clock import sleep
from fixtures.sim.layers.service.serving import UNITS, WHERE, ServiceStack, service_config
from fixtures.sim.layers.stage import Scene, play
from fixtures.sim.seeds import NAMES

ONE, OTHER = NAMES
STOPS = ("address del", *(f"stop {unit}" for unit in reversed(UNITS)), f"umount {WHERE}")


def on(scene, node, since=0):
    """What was done on one node, in order."""
    return [one.words for one in scene.stack.log[since:] if one.node == node]


async def client(scene, gaps):
    """Writes all the time, and notes how long it had to wait."""
    last = scene.world.now()
    while True:
        if scene.stack.write(scene.rng.randrange(7)):
            now = scene.world.now()
            gaps.append(now - last)
            last = now
        await sleep(0.05)


def served(seed, act, config=None, harms=()):
    """Play `act` on a service that was brought up, with a client that writes. Nothing is lost, and never do both nodes
    have the address. `harms`: what the judges are to find."""
    gaps = []

    async def live(scene: Scene) -> None:
        await scene.brought_up()
        assert scene.stack.answering == [0]
        async with anyio.create_task_group() as group:
            group.start_soon(client, scene, gaps)
            await sleep(1)
            await act(scene)
            await sleep(1)
            group.cancel_scope.cancel()
        for index in scene.stack.answering:
            assert not scene.lost(index)

    scene = play(seed, live, config or service_config(), make=ServiceStack)
    assert [harm.rpartition(": ")[2] for harm in scene.oracles.harms] == list(harms)
    assert not scene.unknown()
    assert not scene.stack.twice
    return scene, gaps
