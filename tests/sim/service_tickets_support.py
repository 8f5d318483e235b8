"""The set-up that `test_service_tickets.py` shares with other tests."""

from __future__ import annotations

from contextlib import asynccontextmanager

import anyio

from fixtures.sim.clock import sleep
from fixtures.sim.layers.service.serving import service_config, with_fencing
from fixtures.sim.seeds import NAMES
from fixtures.sim.supervising import Watchman
from states.model.state_enums import Direction, DiskState
from tests.sim.service_supervised_support import supervised

TICKET = "/run/orchestrate/ticket.r0"


def ticketed(tmp_path, act, seed):
    """As `supervised`, and no script of a unit has failed."""
    scene, gaps, _ = supervised(tmp_path, act, with_fencing(service_config()), seed)
    assert [one.failed for one in scene.stack.systemd] == [[], []]
    return gaps


def shots(scene):
    """Which nodes were switched off, each with the node that did it."""
    return [(NAMES[victim], by) for _, victim, by in scene.stack.shooting.shots]


def has_ticket(scene, index):
    return scene.world.machines[index].files.exists(TICKET)


async def until(limit, holds):
    """TimeoutError if it does not hold within so many seconds."""
    with anyio.fail_after(limit):
        while not holds():
            await sleep(0.2)


async def until_written(scene, limit):
    await until(limit, lambda: scene.stack.write(0))


async def until_whole(scene, watchman, limit=120):
    """Both copies have every confirmed write and a ticket, one node serves, and no alarm stands."""

    def whole():
        pair = scene.world.drbd.volumes[0].pair
        copies = pair.session and all(half.disk is DiskState.UP_TO_DATE for half in pair.halves)
        tickets = has_ticket(scene, 0) and has_ticket(scene, 1)
        return copies and tickets and scene.stack.write(0) and not watchman.told.alarms

    await until(limit, whole)
    assert scene.lost(0) == scene.lost(1) == []


@asynccontextmanager
async def another_supervisor(scene, folder):
    """One with an empty journal."""
    folder.mkdir()
    watchman = Watchman(scene, folder, f"{folder.name}:2:0")
    scene.world.goals[watchman.name] = scene.world.config.build_goal(Direction.UP, degraded=True)
    async with anyio.create_task_group() as group:
        group.start_soon(watchman.run)
        yield watchman
        watchman.kill()
