"""A supervisor that records the history of a simulated pair."""

from __future__ import annotations

from contextlib import asynccontextmanager
from unittest import mock

import anyio

from fixtures.sim.clock import sleep
from fixtures.sim.recording import Recording
from fixtures.sim.supervising import Watchman
from states.history.incident_words import describe_cause, summarize_incident
from states.model.state_enums import Direction


@asynccontextmanager
async def recording(scene, folder, host="admin1", seen_as_standby=(), seconds=20):
    """A supervisor on this host, which has watched for a while."""
    folder.mkdir(exist_ok=True)
    watchman = Watchman(scene, folder, f"{host}:1:0")
    scene.world.goals[watchman.name] = scene.world.config.build_goal(Direction.UP, degraded=True)  # for the judges
    found = Recording(watchman, host, mock.Mock())
    found.recent.add_records(seen_as_standby, scene.world.now())
    watchman.more = (found,)
    async with anyio.create_task_group() as group:
        group.start_soon(watchman.run)
        await sleep(seconds)
        yield found
        watchman.scope.cancel()
    scene.operator.dead |= {watchman.name}
    assert watchman.said == []
    assert found.log.warning.mock_calls == []


def incidents(scene, found):
    return found.recent.history(scene.world.now()).incidents


def words(incident):
    return " ".join((describe_cause(incident), *summarize_incident(incident)))
