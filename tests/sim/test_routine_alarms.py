"""The supervisor's routine work on simulated nodes. Every `sleep` is on the virtual clock."""

from __future__ import annotations

from contextlib import asynccontextmanager
from unittest.mock import Mock

import anyio
import pytest
from attrs import evolve

from fixtures.sim.clock import sleep
from fixtures.sim.seeds import config_for
from fixtures.sim.supervising import Watchman
from fixtures.sim.transport import SimTransport
from orchestrator.config.supervise import SuperviseSection
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.run.journal import Journal, read_records
from orchestrator.supervisor.daemon import create_routine_listeners
from states.model.facts import DrbdGeneration
from tests.sim.bare_pair import play

PERIOD_SECONDS = 200


def scheduled(**resource):
    config = config_for()
    section = evolve(config.resource["r0"], primaries=1, **resource)
    return evolve(
        config, resource={"r0": section}, supervise=SuperviseSection(verify_days=PERIOD_SECONDS / 86400, sweep=5)
    )


@asynccontextmanager
async def supervising(scene, name, standing=()):
    """A supervisor with an empty journal. Yields functions for its alarms, and for how many verifies it has started."""
    folder, world = scene.folder / name, scene.world
    folder.mkdir()
    remote = NodeScriptRunner(world.config, SimTransport(world, f"{name}:1:0"), world.now)
    with Journal(folder / "verify.jsonl", world.now) as journal:
        more = create_routine_listeners(remote, journal, f"{name}:1:0", lambda: 1e9 + world.now(), Mock(), standing)
        watchman = Watchman(scene, folder, f"{name}:1:0", more=more)
        async with anyio.create_task_group() as group:
            group.start_soon(watchman.run)
            yield watchman.told, lambda: sum(one["kind"] == "intent" for one in read_records(journal.path))
            watchman.kill()
    assert (watchman.said, watchman.ended) == ([], None)


async def until(seen, seconds):
    with anyio.fail_after(seconds):
        while not seen():
            await sleep(1)


@pytest.mark.parametrize("generation", [DrbdGeneration.V84, DrbdGeneration.V9])
def test_the_schedule_and_its_results_pass_from_one_supervisor_to_the_next(generation):
    async def act(scene):
        assert (await scene.operator.run()).code == 0
        async with supervising(scene, "first") as (told, started):
            await until(started, 30)
            await sleep(5)
        async with supervising(scene, "second") as (told, started):
            await sleep(PERIOD_SECONDS - 40)
            assert (started(), told.alarms, [one.blocks for one in told.snapshots[-1].verified]) == (0, [], [0])
            volume = scene.world.drbd.volumes[0]
            one, other = volume.pair.halves
            volume.pair = evolve(volume.pair, halves=(one, evolve(other, cells=(*other.cells[:-1], 99))))
            await until(lambda: "blocks-differ:r0" in told.alarms, 120)
            assert started() == 1
            standing = told.snapshots[-1].alarms
        async with supervising(scene, "third", standing) as (told, started):
            await sleep(30)
            assert [line for line in told.lines if "blocks-differ" in line] == ["alarm blocks-differ:r0, critical"]

    play(act, scheduled(verify_alg="crc32c"), generation)


def test_overdue_while_the_nodes_are_apart_and_done_when_they_meet():
    async def act(scene):
        assert (await scene.operator.run()).code == 0
        scene.wires(False)
        await sleep(30)
        async with supervising(scene, "first") as (told, started):
            await sleep(2 * PERIOD_SECONDS - 30)
            assert "verify-overdue:r0" not in told.alarms
            await until(lambda: "verify-overdue:r0" in told.alarms, 90)
            assert not started()
            scene.wires(True)
            await until(lambda: not told.alarms, 120)
            assert started() == 1

    play(act, scheduled(verify_alg="crc32c"), DrbdGeneration.V84)


def test_without_an_algorithm_the_alarm_comes_at_once():
    async def act(scene):
        assert (await scene.operator.run()).code == 0
        async with supervising(scene, "first") as (told, _):
            await until(lambda: told.alarms, 40)
            (alarm,) = told.snapshots[-1].alarms
            assert (alarm.code, "verify_alg" in alarm.remedy) == ("verify-overdue", True)

    play(act, scheduled(), DrbdGeneration.V84)


def test_a_module_of_another_generation_is_an_alarm_only_if_that_lasts():
    async def act(scene):
        assert (await scene.operator.run()).code == 0
        machine = scene.world.machines[1]
        module = machine.modules["drbd"]
        loaded, module.version = module.version, "9.2.18"
        async with supervising(scene, "first") as (told, _):
            await sleep(100)
            assert not told.alarms
            await until(lambda: told.alarms == [f"next-kernel:{machine.name}"], 60)
            module.version = loaded
            await until(lambda: not told.alarms, 150)

    play(act, evolve(scheduled(), supervise=SuperviseSection(sweep=5)), DrbdGeneration.V84)
