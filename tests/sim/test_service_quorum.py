"""A service with a tie-breaker on the simulator: the other node takes over without fencing, because the lost one cannot
write."""

from __future__ import annotations

import pytest

from fixtures.sim.clock import sleep
from tests.sim.service_quorum_support import replication, voted
from tests.sim.service_supervised_support import supervised, until_answered


async def all_is_well(scene, watchman, serving):
    await sleep(90)
    assert scene.stack.answering == [serving]
    assert not watchman.told.alarms
    assert not watchman.destructive()


@pytest.mark.parametrize("seed", range(2))
def test_the_node_that_serves_loses_power(tmp_path, seed):
    async def act(scene, watchman):
        scene.stack.cut(0)
        await until_answered(scene, 1, 10)
        await sleep(10)
        assert "repair-failed" not in "".join(watchman.told.lines)
        scene.world.power_on(0)
        await all_is_well(scene, watchman, 1)

    supervised(tmp_path, act, voted(), seed)


@pytest.mark.parametrize("seed", range(2))
def test_a_node_without_quorum_is_stopped_before_the_other_one_starts(tmp_path, seed):
    async def act(scene, watchman):
        replication(scene, works=False)
        await until_answered(scene, 1, 15)
        await sleep(10)
        replication(scene, works=True)
        await all_is_well(scene, watchman, 1)

    supervised(tmp_path, act, voted(), seed)


def test_a_node_without_any_network_is_stopped_when_it_is_back(tmp_path):
    async def act(scene, watchman):
        scene.stack.alone.add(0)
        scene.world.reach[0] = False
        replication(scene, works=False)
        await sleep(15)
        assert 1 in scene.stack.answering
        assert not scene.stack.put(0, 1)
        scene.stack.twice.clear()  # nobody could take the address from it
        scene.stack.alone.clear()
        scene.world.reach[0] = True
        replication(scene, works=True)
        await all_is_well(scene, watchman, 1)

    supervised(tmp_path, act, voted())


@pytest.mark.parametrize(
    "fault",
    [
        lambda scene: scene.wires(False),
        lambda scene: scene.world.power_off(2),
        lambda scene: scene.world.reach.__setitem__(0, False),
        lambda scene: (scene.wires(False), scene.world.reach.__setitem__(0, False)),
    ],
    ids=["link", "tie-breaker", "ssh", "link-and-ssh"],
)
def test_a_node_that_keeps_its_quorum_keeps_the_service(tmp_path, fault):
    async def act(scene, watchman):
        fault(scene)
        await sleep(60)
        assert scene.stack.answering == [0]
        assert scene.stack.write(1)

    supervised(tmp_path, act, voted())


def test_nobody_takes_over_from_a_node_whose_writes_only_wait(tmp_path):
    """With suspend-io it may confirm one of them later, which no copy keeps."""

    async def act(scene, watchman):
        scene.stack.cut(0)
        await sleep(60)
        assert (scene.stack.answering, watchman.sent()) == ([], [])

    supervised(tmp_path, act, voted(on_no_quorum="suspend-io"))


def test_the_quorum_is_enough_if_the_power_switch_fails_too(tmp_path):
    async def act(scene, watchman):
        scene.stack.shooting.addresses.clear()
        scene.stack.cut(0)
        await until_answered(scene, 1, 60)
        assert watchman.sent()[0].startswith("fence-peer")

    supervised(tmp_path, act, voted(fencing=True))
