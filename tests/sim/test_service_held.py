"""A node that cannot let go of its service does not keep the other one from serving."""

from __future__ import annotations

import pytest

from fixtures.sim.clock import sleep
from fixtures.sim.layers.service.serving import UNITS, WHERE, service_config
from orchestrator.config.service_move_goal import goal_for_service_move
from tests.sim.service_quorum_support import replication, voted
from tests.sim.service_supervised_support import ONE, OTHER, supervised, until_answered
from tests.sim.service_support import served


def hold(scene):
    """No unmount on the first node succeeds, whichever process is ended."""
    scene.stack.machines[0].tools["umount"] = lambda call: call.say(f"{WHERE}: target is busy.", 32)


@pytest.mark.parametrize("fencing", [False, True])
def test_a_node_without_quorum_that_cannot_unmount(tmp_path, fencing):
    async def act(scene, watchman):
        hold(scene)
        replication(scene, works=False)
        await until_answered(scene, 1, 45)
        assert bool(scene.stack.shooting.shots) is fencing
        await sleep(200)
        scene.stack.running[1].discard(UNITS[1])
        await sleep(30)
        assert scene.stack.answering == [1], "the node that serves is still looked after"

    supervised(tmp_path, act, voted(fencing=fencing))


@pytest.mark.parametrize("fencing", [False, True])
def test_a_broken_unit_on_a_node_that_cannot_unmount(tmp_path, fencing):
    async def act(scene, watchman):
        hold(scene)
        scene.stack.broken[0].add(UNITS[1])
        scene.stack.running[0].discard(UNITS[1])
        await sleep(400)
        assert scene.stack.answering == ([1] if fencing else [])
        assert fencing or any(alarm.startswith("flapping:") for alarm in watchman.told.alarms)

    supervised(tmp_path, act, service_config(fencing=fencing))


def test_an_outvoted_node_is_fenced_although_it_answers_pings(tmp_path):
    async def act(scene, watchman):
        scene.world.reach[0] = False
        replication(scene, works=False)
        await until_answered(scene, 1, 30)
        assert scene.stack.shooting.shots

    supervised(tmp_path, act, voted(fencing=True))


def test_a_node_without_quorum_is_left_in_one_step_and_nothing_is_started_there(tmp_path):
    async def act(scene, watchman):
        batches, act = [], watchman.supervisor.remote.run_steps

        async def counted(node, steps, *more):
            batches.append([step.key for step, _ in steps if node == ONE])
            return await act(node, steps, *more)

        watchman.supervisor.remote.run_steps = counted
        replication(scene, works=False)
        while scene.world.drbd.volumes[0].half(0).quorum:
            await sleep(0.05)
        scene.stack.running[0].discard(UNITS[1])
        await until_answered(scene, 1, 20)
        stops = [f"stop-layer:{layer}-files:{ONE}" for layer in ("address", "units", "mount")]
        assert next(batch for batch in batches if batch) == [*stops, f"demote:r0:{ONE}"]

    supervised(tmp_path, act, voted())


def test_up_mounts_a_file_system_anew_that_gave_up():
    async def act(scene):
        scene.stack.gave_up.add(0)
        said = await scene.up()
        assert (said.code, scene.stack.answering, scene.stack.gave_up) == (0, [0], set()), said.text

    served(1, act)


def test_a_move_needs_no_tie_breaker():
    async def act(scene):
        scene.world.power_off(2)
        await sleep(20)
        said = await scene.operator.go(goal_for_service_move(scene.world.config, "files", OTHER))
        assert (said.code, scene.stack.answering) == (0, [1]), said.text

    served(1, act, voted())


@pytest.mark.parametrize(
    "config", [service_config(), service_config(fencing=False), voted()], ids=["agents", "manual", "quorum"]
)
def test_no_alarm_is_about_a_layer_of_the_healthy_node(tmp_path, config):
    async def act(scene, watchman):
        scene.stack.cut(0)
        await sleep(60)
        assert not [line for line in watchman.told.lines if "formatted" in line and "refused" in line]
        assert not [alarm for alarm in watchman.told.alarms if alarm.endswith(f" on {OTHER}")]

    supervised(tmp_path, act, config)


@pytest.mark.parametrize("kind", ["shell", "cron"])
def test_a_user_of_the_mount_does_not_stop_a_take_over(tmp_path, kind):
    async def act(scene, watchman):
        scene.stack.use(0, kind)
        replication(scene, works=False)
        await until_answered(scene, 1, 25)
        assert not scene.stack.mounted[0]

    supervised(tmp_path, act, voted())


@pytest.mark.parametrize(
    "fault",
    [
        lambda stack: stack.gave_up.add(0),
        lambda stack: stack.unplugged.add(0),
        lambda stack: stack.crashing[0].add(UNITS[1]),
    ],
    ids=["mount-gave-up", "no-carrier", "restart-loop"],
)
def test_the_service_moves_if_the_other_node_could_serve(tmp_path, fault):
    async def act(scene, watchman):
        fault(scene.stack)
        watchman.supervisor.observer.request_look()
        await until_answered(scene, 1, 120)

    supervised(tmp_path, act)


def test_a_mount_that_gave_up_is_mounted_anew_if_the_service_cannot_move(tmp_path):
    async def act(scene, watchman):
        scene.stack.unplugged.add(1)
        scene.stack.gave_up.add(0)
        watchman.supervisor.observer.request_look()
        await sleep(40)
        assert (scene.stack.answering, scene.stack.gave_up) == ([0], set())

    supervised(tmp_path, act)
