"""The supervisor's lock runs out when its machine vanishes, and only then. Every `sleep` is on the virtual clock."""

from __future__ import annotations

import anyio
from attrs import evolve

from fixtures.sim.clock import sleep
from fixtures.sim.seeds import NAMES
from fixtures.sim.supervising import Watchman
from fixtures.sim.transport import SimTransport
from orchestrator.config.digest import config_digest
from orchestrator.errors import LeaseHeldError
from orchestrator.node.look_at_all import look_at_all_nodes
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.supervisor.observe.standby import Standby
from states.model.state_enums import Direction
from states.model.supervisor_status import describe_supervisor_status
from tests.sim.service_supervised_support import supervised, until_answered


def second(scene, watchman, tmp_path):
    (tmp_path / "other").mkdir()
    other = Watchman(scene, tmp_path / "other", "watch:2:0")
    scene.world.goals[other.name] = scene.world.config.build_goal(Direction.UP, degraded=True)
    return other


def give_no_signs(watchman):
    """As after a power cut of its machine, no command of it arrives, and its followers stay on the nodes."""

    async def never(command):
        await anyio.sleep_forever()

    watchman.supervisor.remote.transport = mute = type("Mute", (), {"run": staticmethod(never)})()
    for follower in watchman.supervisor.observer._followers.values():
        mute.stream_lines, follower.transport = follower.transport.stream_lines, mute


async def seen(scene, config=None):
    facts = await look_at_all_nodes(
        NodeScriptRunner(scene.world.config, SimTransport(scene.world, "looks"), scene.world.now)
    )
    return describe_supervisor_status(
        [node.watcher for node in facts.nodes], config_digest(config or scene.world.config)
    )


def test_a_standby_waits_for_a_living_one_and_takes_over_from_one_that_vanished_with_the_serving_node(tmp_path):
    async def act(scene, watchman):
        standby = Standby(SimTransport(scene.world, "standby"), NAMES)
        with anyio.move_on_after(60) as waited:
            await standby.wait_until_lock_free()
        assert waited.cancelled_caught
        give_no_signs(watchman)
        scene.stack.cut(0)
        with anyio.fail_after(12):
            assert list(await standby.wait_until_lock_free()) == [NAMES[0]]
        async with anyio.create_task_group() as group:
            group.start_soon(second(scene, watchman, tmp_path).run)
            await until_answered(scene, 1, 60)
            assert isinstance(watchman.ended, LeaseHeldError), "the first one steps back"
            group.cancel_scope.cancel()

    supervised(tmp_path, act)


def test_a_standby_knows_when_it_reaches_no_node(tmp_path):
    async def act(scene, watchman):
        standby = Standby(SimTransport(scene.world, "standby"), NAMES)
        async with anyio.create_task_group() as group:
            group.start_soon(standby.wait_until_lock_free)
            await sleep(30)
            assert not standby.is_cut_off
            standby.transport.dead = True
            await sleep(25)
            assert standby.is_cut_off
            group.cancel_scope.cancel()

    supervised(tmp_path, act)


def test_the_lock_of_a_version_without_signs_of_life_is_never_taken(tmp_path):
    async def act(scene, watchman):
        give_no_signs(watchman)
        await sleep(5)
        for machine in scene.world.machines:
            machine.files.write("/run/orchestrate/watching.alive", "")
        await sleep(60)
        other = second(scene, watchman, tmp_path)
        with anyio.fail_after(10):
            await other.run()
        assert isinstance(other.ended, LeaseHeldError)
        found = await seen(scene)
        assert (found.watched, found.same_file) == (True, None)

    supervised(tmp_path, act)


def test_a_look_tells_whether_a_supervisor_watches_and_with_this_file(tmp_path):
    async def act(scene, watchman):
        config = scene.world.config
        assert (await seen(scene)).same_file is True
        assert (await seen(scene, evolve(config, ssh=evolve(config.ssh, key="elsewhere")))).same_file is True
        changed = await seen(scene, evolve(config, service={}))
        assert changed.same_file is False
        assert "reload" in str(changed.advice)
        give_no_signs(watchman)
        await sleep(12)
        assert (await seen(scene)).watched is False

    supervised(tmp_path, act)
