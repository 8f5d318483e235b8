"""A pair lives during a long resync, on the simulator, with the real command line."""

from __future__ import annotations

import json

import anyio
import pytest
from attrs import evolve

from fixtures.obedient.terminal import Terminal
from fixtures.sim.clock import sleep
from fixtures.sim.drbd.kernel import Written, copy, source_of
from fixtures.sim.layers.service.serving import ServiceStack, service_config
from fixtures.sim.layers.stage import QUICK, WHERE, play, stack_config
from fixtures.sim.routine_work import CELL, GFS2_CELL, JOBS, put_in_blank_disk
from fixtures.sim.seeds import NAMES
from orchestrator.node.script_runner import NodeScriptRunner
from states.model.facts import DrbdGeneration
from states.model.state_enums import Direction, DiskState
from tests.sim.long_copy_support import SERVICE, SLOW, during_first_copy, is_copying, watched
from tests.sim.service_tickets_support import shots, until, until_whole, until_written

ONE, OTHER = NAMES


async def blackout(scene, back=(0, 1)):
    for index in (0, 1):
        scene.stack.cut(index)
    await sleep(10)
    for index in back:
        scene.world.power_on(index)


@pytest.mark.parametrize("generation", [DrbdGeneration.V84, DrbdGeneration.V9])
@pytest.mark.parametrize("event", ["source reboots", "target reboots", "source dies", "target dies", "blackout"])
def test_the_supervisor_serves_from_the_good_copy(tmp_path, event, generation):
    async def act(scene, _):
        async with watched(scene, tmp_path) as watchman:
            await until_written(scene, 1)
            index = int(event.startswith("target"))
            if event == "blackout":
                await blackout(scene)
            else:
                await scene.stack.shut_down(index) if "reboots" in event else scene.stack.cut(index)
                await sleep(30)
                assert bool(scene.stack.write(0)) is (index == 1)
                assert not [one for one in watchman.told.snapshots[-1].alarms if f"{OTHER} takes" in str(one.advice)]
                scene.world.power_on(index)
            await until(60, lambda: is_copying(scene) and scene.stack.write(0))
            scene.world.tempo = QUICK
            await until_whole(scene, watchman)

    during_first_copy(tmp_path, act, generation=generation)


def test_questions_for_the_counters_do_not_pile_up_on_a_slow_node(tmp_path, monkeypatch):
    asked = []

    async def slowly(_, facts):
        asked.append(facts.name)
        await sleep(20)
        return facts

    async def act(scene, _):
        async with watched(scene, tmp_path):
            monkeypatch.setattr(NodeScriptRunner, "fetch_resync_counters", slowly)
            await sleep(55)

    during_first_copy(tmp_path, act)
    assert 2 <= len(asked) <= 3


def test_after_a_blackout_the_good_copy_serves_although_the_other_node_is_preferred(tmp_path):
    async def act(scene, typed):
        scene.world.config = evolve(SERVICE, service={"files": evolve(SERVICE.service["files"], prefer=OTHER)})
        await blackout(scene)
        await typed("up", "--no-wait")
        assert (scene.stack.answering, is_copying(scene)) == ([0], True)

    during_first_copy(tmp_path, act)


@pytest.mark.parametrize(("back", "has_ended", "code"), [(0, False, 0), (1, False, 3), (0, True, 3)])
def test_only_the_source_starts_alone_and_only_until_the_copy_ends(tmp_path, back, has_ended, code):
    async def act(scene, typed):
        async with watched(scene, tmp_path):
            await until(150, lambda: scene.world.machines[0].files.exists("/var/lib/orchestrate/alone/r0"))
        await until(600, lambda: is_copying(scene) is not has_ended)
        await blackout(scene, [back])
        await typed("fence-ack", NAMES[1 - back], "--yes")
        assert (await scene.operator.run(degraded=True)).code == code
        assert scene.stack.answering == ([] if code else [0])

    during_first_copy(tmp_path, act)


def test_a_target_does_not_serve_if_its_source_has_missed_the_end_of_the_copy(tmp_path):
    """The source's record still counts then, so only one of the two may start alone."""

    async def act(scene, typed):
        volume = scene.world.drbd.volumes[0]
        async with watched(scene, tmp_path):
            await until(150, lambda: scene.world.machines[0].files.exists("/var/lib/orchestrate/alone/r0"))
            await sleep(5)
            pair, unfinished = volume.pair, volume.half(0).meta
            while source_of(pair) is not None:
                pair = copy(pair)
            scene.world.drbd.become(volume, pair, "world:copy")
            scene.stack.cut(0)
            volume.pair = volume.pair.change(0, meta=unfinished)
            await sleep(60)
            await typed("fence-ack", ONE, "--yes")
            assert (await scene.operator.run(degraded=True)).refused.rule == "no-start-alone-unsure"
            await sleep(30)
            assert (volume.half(1).disk, volume.half(1).primary) == (DiskState.UP_TO_DATE, False)

    during_first_copy(tmp_path, act)


@pytest.mark.parametrize("supervised", [False, True])
def test_gfs2_is_served_by_one_node_after_a_blackout_and_by_both_after_the_copy(tmp_path, supervised):
    async def act(scene, typed):
        def writes(index):
            return scene.stack.volumes.write(index, WHERE, index) is Written.DONE

        await blackout(scene)
        if supervised:
            async with watched(scene, tmp_path) as watchman:
                await until(90, lambda: is_copying(scene) and writes(0))
                await sleep(60)
                assert [one.code for one in watchman.told.snapshots[-1].alarms] == ["syncing"]
                await until(600, lambda: writes(1))
            return
        assert f"Primary on {OTHER}" in " ".join((await typed("up", "--no-wait")).err.split())
        assert (is_copying(scene), writes(0), writes(1)) == (True, True, False)
        assert "You may leave" in (await typed("up")).err
        assert writes(1)

    during_first_copy(tmp_path, act, stack_config())


def test_a_waiting_up_lets_the_supervisor_work_and_outlasts_a_reboot(tmp_path):
    async def act(scene, typed):
        async with watched(scene, tmp_path), anyio.create_task_group() as group:
            group.start_soon(typed, "up")
            await sleep(70)
            await scene.stack.shut_down(0)
            await sleep(60)
            scene.world.power_on(0)
            await until(60, lambda: is_copying(scene) and scene.stack.write(0))
        assert not is_copying(scene)

    during_first_copy(tmp_path, act)


def test_down_does_not_wait_and_a_waiting_up_does_not_undo_it(tmp_path):
    async def act(scene, typed):
        async with anyio.create_task_group() as group:
            group.start_soon(lambda: typed("up", code=75))
            await sleep(70)
            with anyio.fail_after(30):
                assert (await scene.down()).code == 0
        assert not any(half.configured for half in scene.world.drbd.volumes[0].pair.halves)

    during_first_copy(tmp_path, act)


def test_no_command_stops_the_only_good_copy_or_hangs(tmp_path):
    async def act(scene, typed):
        since = len(scene.stack.log)
        await typed("move", "files", code=3)
        await typed("down", "--node", ONE, code=3)
        await typed("drill", "--yes", code=3)
        await typed("move", "files", "--to", ONE)
        assert (scene.stack.log[since:], is_copying(scene)) == ([], True)
        assert "when the copy has ended" in (await typed("restart", "--rolling")).err

    during_first_copy(tmp_path, act)


def test_status_gives_rate_and_time_and_says_that_there_is_no_second_copy(tmp_path):
    async def act(scene, typed):
        await sleep(110)
        said = json.loads((await typed("status", "--json")).out)
        resync = said["resources"]["r0"]["resync"]
        assert (resync["good_copies"], resync["target"]) == ([ONE], OTHER)
        words = " ".join((await typed("status")).out.split())
        assert "no second copy yet" in words
        assert " min at " in words
        began = scene.world.now()
        await until(600, lambda: not is_copying(scene))
        assert resync["seconds_left"] == pytest.approx(scene.world.now() - began, rel=0.5)

    during_first_copy(tmp_path, act, service_config(fencing=False))


def test_a_new_rate_is_put_into_force_during_the_copy(tmp_path):
    async def act(scene, typed):
        r0 = SERVICE.resource["r0"]
        scene.world.config = evolve(SERVICE, resource={"r0": evolve(r0, resync=evolve(r0.resync, c_max_rate="33M"))})
        assert "c-max-rate" in (await typed("up", "--no-wait", "--apply-config")).err
        assert json.loads((await typed("status", "--json")).out)["differences"] == []
        assert is_copying(scene)

    during_first_copy(tmp_path, act)


async def until_clients_can_begin(scene, folder):
    scene.world.tempo = SLOW
    terminal = Terminal(scene.world, scene.world.config, folder)
    done = await terminal.type("-c", str(terminal.file), "up", "--no-wait")
    assert (done.code, "Clients can begin" in done.err) == (0, True), done.err
    assert any(source_of(one.pair) is not None for one in scene.world.drbd.volumes)


@pytest.mark.parametrize("name", ["grow", "data", "new disk", "new node", "second disk"])
def test_routine_work_is_served_after_a_blackout_during_its_copy(tmp_path, name):
    job = JOBS[name]

    async def act(scene):
        await job.prepare(scene)
        await until_clients_can_begin(scene, tmp_path)
        await blackout(scene)
        await until_clients_can_begin(scene, tmp_path)
        scene.world.tempo = QUICK
        await scene.brought_up()
        assert job.is_done(scene)

    if job.config is None:
        scene = play(1, act, service_config(), make=ServiceStack, cell_kib=CELL)
    else:
        scene = play(1, act, job.config, cell_kib=GFS2_CELL)
    assert (scene.oracles.harms, scene.lost(0), scene.lost(1)) == ([], [], [])


def test_a_gfs2_node_with_a_new_disk_does_not_switch_the_only_good_copy_off(tmp_path):
    async def act(scene):
        await scene.brought_up()
        await scene.operator.run(Direction.DOWN, only=ONE)
        put_in_blank_disk(scene.world, 0)
        await until_clients_can_begin(scene, tmp_path)
        scene.wires(False)
        await sleep(60)
        assert shots(scene) == [(ONE, OTHER)], "with two whole copies, the first node survives"
        assert scene.stack.volumes.write(1, WHERE, 0) is Written.DONE

    assert play(1, act).unknown() == []
