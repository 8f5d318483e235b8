"""A service under a supervisor on the simulator: whatever happens to the node that serves, no write that a client was
promised is lost."""

from __future__ import annotations

import random

import anyio
import pytest
from attrs import evolve

from fixtures.sim.clock import sleep
from fixtures.sim.layers.service.serving import UNITS, service_config
from fixtures.sim.seeds import NAMES
from fixtures.sim.supervising import Watchman
from orchestrator.config.service_move_goal import goal_for_service_move
from orchestrator.config.supervise import SuperviseSection
from tests.sim.service_supervised_support import ONE, OTHER, supervised, until_answered


@pytest.mark.parametrize("seed", range(3))
def test_a_power_cut_of_the_node_that_serves_is_followed_by_a_take_over(tmp_path, seed):
    async def act(scene, watchman):
        scene.stack.cut(0)
        # 3 s until it is noticed, and the simulated switch, mount and units are slow
        await until_answered(scene, 1, 12)
        assert watchman.sent()[:2] == [f"fence-peer:r0:{OTHER}", f"promote-alone:r0:{OTHER}"]
        scene.world.power_on(0)
        await sleep(90)
        assert scene.stack.answering == [1], "it never moves back by itself"
        assert not watchman.told.alarms

    supervised(tmp_path, act, seed=seed)


@pytest.mark.parametrize("seed", range(4))
def test_a_take_over_that_is_broken_off_is_finished_by_another_supervisor(tmp_path, seed):
    async def act(scene, watchman):
        scene.stack.cut(0)
        with anyio.fail_after(60):
            while not watchman.sent():
                await sleep(0.05)
        await sleep(random.Random(seed).uniform(0, 6))
        watchman.kill()
        (tmp_path / "other").mkdir()
        other = Watchman(scene, tmp_path / "other", "watch:2:0")
        scene.world.goals[other.name] = scene.world.goals[watchman.name]
        async with anyio.create_task_group() as group:
            group.start_soon(other.run)
            await until_answered(scene, 1, 120)
            group.cancel_scope.cancel()

    supervised(tmp_path, act, seed=seed)


def test_a_node_that_only_the_supervisor_cannot_reach_goes_on_serving(tmp_path):
    async def act(scene, watchman):
        scene.world.reach[0] = False
        await sleep(120)
        assert scene.stack.answering == [0]
        assert scene.stack.shooting.shots == []
        scene.world.reach[0] = True
        await sleep(60)

    supervised(tmp_path, act)


@pytest.mark.parametrize("seed", range(3))
def test_a_node_without_network_is_replaced_and_what_it_wrote_alone_is_left_to_people(tmp_path, seed):
    """A file system writes without a client, and DRBD does not stop it: the other node has everything that a client was
    promised."""

    async def act(scene, watchman):
        scene.stack.alone.add(0)
        scene.world.reach[0] = False
        scene.wires(False)
        with anyio.fail_after(30):
            while scene.stack.answering != [1]:
                if 0 in scene.stack.answering:
                    scene.stack.put(0, 1)
                await sleep(0.2)
        scene.stack.alone.clear()
        scene.world.reach[0] = True
        scene.wires(True)
        scene.world.power_on(0)
        await sleep(90)
        assert scene.stack.answering == [1]
        assert "split-brain:r0" in watchman.told.alarms

    supervised(tmp_path, act, seed=seed, harms=["promoted while its data is behind"])


@pytest.mark.parametrize("seed", range(3))
def test_a_node_that_only_its_clients_reach_is_not_replaced(tmp_path, seed):
    """Neither its peer nor the supervisor hears of it, and it goes on promising."""

    async def act(scene, watchman):
        scene.world.reach[0] = False
        scene.wires(False)
        await sleep(60)
        assert scene.stack.answering == [0]
        scene.stack.cut(0)
        await sleep(60)
        assert scene.stack.shooting.shots == []
        assert scene.stack.answering == [], "the other one does not have what was promised last"
        scene.world.reach[0] = True
        scene.wires(True)
        scene.world.power_on(0)
        await until_answered(scene, 0, 120)
        await sleep(60)
        assert not watchman.told.alarms

    supervised(tmp_path, act, seed=seed)


def test_a_node_that_served_alone_for_a_while_is_not_replaced_by_older_data(tmp_path):
    async def act(scene, watchman):
        scene.wires(False)
        await sleep(40)
        scene.stack.cut(0)
        await sleep(120)
        assert scene.stack.answering == []
        assert scene.stack.shooting.shots == []
        assert any("Outdated" in alarm.evidence for alarm in watchman.told.snapshots[-1].alarms)
        scene.wires(True)
        scene.world.power_on(0)
        await until_answered(scene, 0, 120)

    supervised(tmp_path, act)


def test_the_node_that_serves_is_repaired_while_the_other_one_is_away(tmp_path):
    async def act(scene, watchman):
        scene.stack.cut(1)
        await sleep(60)
        scene.stack.running[0].discard(UNITS[1])
        await until_answered(scene, 0, 30)
        assert watchman.sent() == [f"start-layer:units-files:{ONE}"]
        assert scene.stack.shooting.shots == []

    supervised(tmp_path, act)


def test_a_node_that_boots_later_than_the_other_one_is_not_switched_off(tmp_path):
    async def act(scene, watchman):
        for index in (0, 1):
            scene.stack.cut(index)
        await sleep(60)
        scene.world.power_on(1)
        await sleep(60)
        assert scene.stack.answering == []
        scene.world.power_on(0)
        with anyio.fail_after(180):
            while not scene.stack.answering:
                await sleep(0.2)
        assert scene.stack.shooting.shots == []

    supervised(tmp_path, act)


def test_a_unit_that_cannot_be_started_again_moves_the_service(tmp_path):
    async def act(scene, watchman):
        scene.stack.broken[0].add(UNITS[1])
        scene.stack.running[0].discard(UNITS[1])
        await until_answered(scene, 1, 180)
        assert watchman.sent().count(f"start-layer:units-files:{ONE}") == 3
        scene.stack.broken[0].clear()
        await sleep(60)
        assert scene.stack.answering == [1]

    supervised(tmp_path, act)


def test_a_service_that_was_moved_away_once_moves_back_when_the_other_node_fails(tmp_path):
    async def act(scene, watchman):
        for index, other in ((0, 1), (1, 0)):
            scene.stack.broken[index].add(UNITS[1])
            scene.stack.running[index].discard(UNITS[1])
            await until_answered(scene, other, 90)
            scene.stack.broken[index].clear()
            await sleep(110)  # longer than `flap_window`

    supervised(tmp_path, act, evolve(service_config(), supervise=SuperviseSection(flap_window=100.0)))


def test_a_unit_that_can_be_started_nowhere_is_left_to_people(tmp_path):
    async def act(scene, watchman):
        for index in (0, 1):
            scene.stack.broken[index].add(UNITS[1])
        scene.stack.running[0].discard(UNITS[1])
        await sleep(400)
        assert any(alarm.startswith("flapping:units files") for alarm in watchman.told.alarms)
        sent = len(watchman.sent())
        await sleep(100)
        assert len(watchman.sent()) == sent

    supervised(tmp_path, act)


def test_a_unit_that_has_ended_is_started_again(tmp_path):
    async def act(scene, watchman):
        scene.stack.running[0].discard(UNITS[1])
        await until_answered(scene, 0, 20)
        assert watchman.sent() == [f"start-layer:units-files:{ONE}"]

    supervised(tmp_path, act)


async def trouble(scene, rng):
    """One thing that goes wrong, and is mended after a while."""
    index, lasts = rng.randrange(2), rng.uniform(3, 90)
    event = rng.choice(("power", "wires", "reach", "unit", "move"))
    scene.world.tell(f"trouble: {event} {index} for {lasts:.0f} s")
    if event == "power" and scene.world.machines[index].on:
        scene.stack.cut(index)
        await sleep(lasts)
    elif event == "wires":
        scene.wires(False)
        await sleep(lasts)
        scene.wires(True)
    elif event == "reach":
        scene.world.reach[index] = False
        await sleep(lasts)
        scene.world.reach[index] = True
    elif event == "unit":
        scene.stack.running[index].discard(rng.choice(UNITS))
    elif event == "move":
        await scene.operator.go(goal_for_service_move(scene.world.config, "files", NAMES[index]))
    for each in (0, 1):  # somebody switches on what is off
        scene.world.power_on(each)
    await sleep(rng.uniform(0, 60))


@pytest.mark.parametrize("seed", range(3))
def test_whatever_goes_wrong_one_node_serves_in_the_end_and_nothing_is_lost(tmp_path, seed):
    async def act(scene, watchman):
        rng = random.Random(f"{seed}/trouble")
        for _ in range(8):
            await trouble(scene, rng)
        with anyio.fail_after(900):
            while len(scene.stack.answering) != 1 or watchman.told.alarms:
                await sleep(1)

    supervised(tmp_path, act, seed=seed)


def test_what_a_node_wrote_alone_during_a_repair_is_not_left_behind(tmp_path):
    """Both had the same data when the repair began."""

    async def act(scene, watchman):
        machine = scene.stack.machines[0]
        systemctl = machine.tools["systemctl"]

        async def slow(call):
            if call.argv[1] == "start":
                await call.process.spend(40)
            return await systemctl(call)

        machine.tools["systemctl"] = slow
        scene.stack.running[0].discard(UNITS[1])
        with anyio.fail_after(30):
            while not watchman.sent():
                await sleep(0.05)
        scene.wires(False)
        await sleep(5)
        scene.stack.put(0, 1)  # a client of the other unit
        await sleep(5)
        scene.stack.cut(0)
        await sleep(60)
        assert scene.stack.answering == []
        assert scene.stack.shooting.shots == []

    supervised(tmp_path, act)


def test_a_standby_supervisor_does_not_start_older_data(tmp_path):
    """Its journal is empty: the node itself has to know."""

    async def act(scene, watchman):
        scene.wires(False)
        await sleep(40)
        watchman.kill()
        scene.stack.cut(0)
        (tmp_path / "other").mkdir()
        other = Watchman(scene, tmp_path / "other", "watch:2:0")
        scene.world.goals[other.name] = scene.world.goals[watchman.name]
        async with anyio.create_task_group() as group:
            group.start_soon(other.run)
            await sleep(60)
            assert scene.stack.answering == []
            scene.wires(True)
            scene.world.power_on(0)
            await until_answered(scene, 0, 120)
            await sleep(60)
            assert not other.told.alarms
            group.cancel_scope.cancel()

    supervised(tmp_path, act)


@pytest.mark.parametrize(("lasts", "shots"), [(0.4, 0), (1.6, 1), (1.8, 1)])
def test_a_node_that_is_back_while_it_is_switched_off_is_spared_or_replaced(tmp_path, lasts, shots):
    """If its agent cannot be called off any more, DRBD has connected again, and takes some seconds to notice.
    `lasts`: seconds from the step that fences."""

    async def act(scene, watchman):
        scene.stack.alone.add(0)
        scene.world.reach[0] = False
        scene.wires(False)
        with anyio.fail_after(30):
            while not watchman.sent():
                await sleep(0.05)
        await sleep(lasts)
        scene.stack.alone.clear()
        scene.world.reach[0] = True
        scene.wires(True)
        await sleep(60)
        assert (scene.stack.answering, len(scene.stack.shooting.shots)) == ([shots], shots)

    supervised(tmp_path, act)


@pytest.mark.parametrize("restarted", [False, True])
def test_a_fence_agent_that_failed_for_a_while_is_asked_again(tmp_path, restarted):
    async def act(scene, watchman):
        switches = scene.stack.shooting.addresses
        known = dict(switches)
        switches.clear()
        scene.stack.cut(0)
        await sleep(200)
        assert scene.stack.answering == []
        switches.update(known)
        async with anyio.create_task_group() as group:
            if restarted:
                watchman.kill()
                other = Watchman(scene, tmp_path, "watch:2:0")
                scene.world.goals[other.name] = scene.world.goals[watchman.name]
                group.start_soon(other.run)
            await until_answered(scene, 1, 120)
            group.cancel_scope.cancel()

    supervised(tmp_path, act)


def test_nobody_is_switched_off_for_a_node_that_cannot_serve(tmp_path):
    async def act(scene, watchman):
        machine = scene.stack.machines[1]
        systemctl = machine.tools["systemctl"]

        async def lacking(call):
            if call.argv[1] == "show" and call.argv[-1].removesuffix(".service") in UNITS:
                call.out("LoadState=not-found\nActiveState=inactive\n\n" * len(UNITS))
                return 0
            return await systemctl(call)

        machine.tools["systemctl"] = lacking
        watchman.supervisor.observer.request_look()
        await sleep(10)
        scene.stack.alone.add(0)
        for works in (False, True):
            scene.world.reach[0] = works
            scene.wires(works)
            await sleep(15)
        scene.stack.alone.clear()
        assert scene.stack.shooting.shots == []
        assert scene.stack.answering == [0]

    supervised(tmp_path, act)
