"""A service on the simulator: it starts on one node, moves to the other, and is taken over; no write that a client was
promised is lost."""

from __future__ import annotations

from unittest import mock

import pytest

from fixtures.sim.clock import sleep
from fixtures.sim.drbd import kernel
from fixtures.sim.layers.service.serving import ADDRESS, UNITS, WHERE
from fixtures.sim.runs import Life
from orchestrator.config.service_move_goal import goal_for_service_move
from orchestrator.node.script_runner import NodeScriptRunner
from states.model.state_enums import Direction
from tests.sim.service_support import ONE, OTHER, STOPS, on, served

STARTS = (f"mount {WHERE}", *(f"start {unit}" for unit in UNITS), "address add")
POINTS = 120
"""A move passes more of the points at which it may be killed than this."""


@pytest.mark.parametrize("seed", range(2))
def test_up_from_blank_disks_starts_it_on_one_node_and_down_stops_it(seed):
    async def act(scene):
        assert on(scene, ONE)[-len(STARTS) :] == list(STARTS)
        assert "mkfs.ext4 /dev/drbd1" in on(scene, ONE)
        assert not set(STARTS) & set(on(scene, OTHER))
        assert (await scene.up()).sent == ()
        since = len(scene.stack.log)
        said = await scene.down()
        assert (said.code, said.text) == (0, "")
        assert [words for words in on(scene, ONE, since) if words in STOPS] == list(STOPS)

    served(seed, act)


@pytest.mark.parametrize("seed", range(3))
def test_a_move_stops_it_here_and_starts_it_there(seed):
    async def act(scene):
        since = len(scene.stack.log)
        said = await scene.operator.go(goal_for_service_move(scene.world.config, "files", OTHER))
        assert (said.code, said.text) == (0, "")
        assert on(scene, ONE, since) == [*STOPS, "drbdadm secondary r0"]
        assert on(scene, OTHER, since) == ["drbdadm primary r0", *STARTS]
        assert (await scene.up()).sent == (), "it never moves back by itself"
        assert scene.stack.answering == [1]

    _, gaps = served(seed, act)
    assert max(gaps) < 10


@pytest.mark.parametrize("held", [False, True])
def test_the_other_node_is_promoted_before_the_look_only_if_all_stops_have_succeeded(held):
    async def act(scene):
        look, sent = NodeScriptRunner.look_after_steps, []

        async def slow_look(*words, **more):
            await sleep(8)
            sent.extend(on(scene, OTHER, since))
            return await look(*words, **more)

        if held:
            scene.stack.people[0] = f"/proc/1/cwd {WHERE}/letters\n"
            scene.world.machines[0].files.live |= {
                "/proc/1/cgroup": lambda: "0::/user.slice/",
                "/proc/1/comm": lambda: "sh\n",
            }
        since = len(scene.stack.log)
        with mock.patch.object(NodeScriptRunner, "look_after_steps", slow_look):
            said = await scene.operator.go(goal_for_service_move(scene.world.config, "files", OTHER))
        assert (said.code, sent) == ((4, []) if held else (0, ["drbdadm primary r0", *STARTS]))

    served(1, act)


@pytest.mark.parametrize("moment", range(4, POINTS, 15))
def test_a_move_killed_anywhere_is_finished_by_up(moment):
    async def act(scene):
        await scene.operator.go(goal_for_service_move(scene.world.config, "files", OTHER), Life(moment))
        await sleep(25)
        said = await scene.up()
        assert said.code == 0, said.text
        assert len(scene.stack.answering) == 1

    served(moment, act)


def test_a_move_to_a_stopped_standby_stops_nothing():
    async def act(scene):
        assert (
            await scene.operator.go(scene.world.config.build_goal(Direction.DOWN, only=frozenset({OTHER})))
        ).code == 0
        since = len(scene.stack.log)
        said = await scene.operator.go(goal_for_service_move(scene.world.config, "files", OTHER))
        assert (said.code, f"DRBD on {OTHER} is down" in said.text) == (3, True), said
        assert (on(scene, ONE, since), scene.stack.answering) == ([], [0])
        assert (await scene.up()).code == 0

    served(1, act)


async def cannot_move(scene):
    """A unit fails on the other node, and the service is started again where it was."""
    scene.stack.broken[1].add(UNITS[1])
    said = await scene.operator.go(goal_for_service_move(scene.world.config, "files", OTHER))
    assert (said.code, f"Job for {UNITS[1]}.service failed" in said.text) == (4, True)
    said = await scene.operator.go(goal_for_service_move(scene.world.config, "files", ONE))
    assert (said.code, said.text) == (0, "")
    assert scene.stack.answering == [0]


def test_where_it_cannot_start_there_it_is_started_again_where_it_was():
    async def act(scene):
        await cannot_move(scene)

    served(1, act)


@pytest.mark.parametrize("seed", range(2))
def test_a_service_leaves_a_node_that_has_lost_its_disk(seed):
    """DRBD reads and writes through the other node's disk until then."""

    async def act(scene):
        scene.world.each("world:disk-failed", lambda pair: kernel.fail_disk(pair, 0))
        since = len(scene.stack.log)
        said = await scene.operator.go(goal_for_service_move(scene.world.config, "files", OTHER))
        assert (said.code, said.text) == (0, "")
        assert on(scene, ONE, since) == [*STOPS, "drbdadm secondary r0"]
        assert scene.stack.answering == [1]
        assert (await scene.up()).code == 0, "the disk is attached again, and gets what was written meanwhile"
        assert scene.stack.answering == [1]

    served(seed, act)


def test_a_service_that_cannot_leave_a_node_without_a_disk_is_started_there_again():
    async def act(scene):
        scene.world.each("world:disk-failed", lambda pair: kernel.fail_disk(pair, 0))
        await cannot_move(scene)
        assert (await scene.up()).code == 0
        assert scene.stack.answering == [0]

    served(1, act)


def test_nothing_is_stopped_for_a_node_that_has_lost_its_disk():
    async def act(scene):
        scene.world.each("world:disk-failed", lambda pair: kernel.fail_disk(pair, 1))
        since = len(scene.stack.log)
        said = await scene.operator.go(goal_for_service_move(scene.world.config, "files", OTHER))
        assert (said.code, "its disk is Diskless" in said.text) == (3, True)
        assert scene.stack.log[since:] == []
        assert scene.stack.answering == [0]

    served(1, act)


def test_nothing_is_stopped_while_somebody_who_is_logged_in_uses_it():
    async def act(scene):
        scene.stack.people[0] = f"/proc/1/cwd {WHERE}/letters\n"
        live = scene.world.machines[0].files.live
        live |= {
            "/proc/1/cgroup": lambda: "0::/user.slice/user-0.slice/session-1.scope\n",
            "/proc/1/comm": lambda: "bash\n",
        }
        since = len(scene.stack.log)
        said = await scene.operator.go(goal_for_service_move(scene.world.config, "files", OTHER))
        assert said.code == 4
        assert f"process 1 (bash) uses {WHERE}/letters" in said.text
        assert scene.stack.log[since:] == []

    served(1, act)


def test_a_node_that_was_switched_off_is_replaced_by_the_other_one():
    async def act(scene):
        scene.stack.cut(0)
        said = await scene.up()
        assert said.code == 6, "it may still be running"
        await sleep(20)
        process = await scene.world.machines[1].run(["/usr/local/sbin/orchestrate-fence", "--ack", ONE], pace=sleep)
        assert process.code == 0, process.stderr
        said = await scene.operator.run(degraded=True)
        assert (said.code, said.text) == (0, "")
        assert scene.stack.answering == [1]
        scene.world.power_on(0)
        await sleep(5)
        assert (await scene.up()).code == 0
        assert not scene.world.machines[1].files.exists(f"/run/orchestrate/off.{ONE}")
        assert scene.stack.answering == [1], "it never moves back by itself"
        assert ADDRESS not in scene.stack.addresses[0]

    served(1, act)
