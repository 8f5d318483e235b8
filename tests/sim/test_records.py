"""What is known about the age of a copy lives on the nodes: every command here that could do harm has a journal of its
own."""

from __future__ import annotations

import pytest
from attrs import evolve

from fixtures.sim.clock import sleep
from fixtures.sim.runs import Operator
from fixtures.sim.seeds import NAMES
from orchestrator.config.service_move_goal import goal_for_service_move
from states.model.generation_identifiers import MetadataFlag
from states.model.remedy import ManualTaskKind
from states.model.state_enums import Direction
from tests.sim.service_supervised_support import supervised, until_answered
from tests.sim.service_support import served

ONE, OTHER = NAMES


def stranger(scene, name="laptop"):
    """An operator whose journal knows nothing."""
    return Operator(scene.world, name, scene.operator.folder)


async def acknowledge(scene, on):
    process = await scene.world.machines[on].run(
        ["/usr/local/sbin/orchestrate-fence", "--ack", NAMES[1 - on]], pace=sleep
    )
    assert process.code == 0, process.stderr


def long_ago(scene):
    """The pair was not set up just now: its nodes have written out their files."""
    for machine in scene.world.machines:
        machine.files.sync_all()


def is_outdated(scene, index):
    return MetadataFlag.WAS_UP_TO_DATE not in scene.world.drbd.volumes[0].half(index).meta.flags


async def only_one_comes_back(scene, back, between=None):
    """The standby loses its power, the first node writes on and loses its power, too."""
    long_ago(scene)
    scene.stack.cut(1)
    await sleep(40)
    await acknowledge(scene, 0)
    await sleep(10)
    if between is not None:
        await between()
    scene.stack.cut(0)
    await sleep(10)
    scene.world.power_on(back)
    await sleep(40)
    await acknowledge(scene, back)


async def both_serve_again(scene, index):
    scene.world.power_on(index)
    await sleep(10)
    said = await stranger(scene, "later").run()
    assert (said.code, said.text) == (0, "")
    assert len(scene.stack.answering) == 1


def test_a_supervisor_marks_the_old_copy_although_drbd_is_down_there(tmp_path):
    async def act(scene, watchman):
        await only_one_comes_back(scene, 1)
        assert is_outdated(scene, 1)
        goal = evolve(scene.world.config.build_goal(Direction.UP, degraded=True), risks_old_data=True)
        said = await stranger(scene).go(goal)
        assert said.refused.rule == "no-start-alone-on-stale"
        assert (said.refused.advice.first.kind, said.refused.advice.first.node) == (ManualTaskKind.SWITCH_ON, ONE)
        scene.world.power_on(0)
        await until_answered(scene, 0, 120)

    supervised(tmp_path, act)


@pytest.mark.parametrize("direction", Direction)
def test_a_command_that_is_refused_still_marks_the_old_copy(direction):
    async def act(scene):
        await only_one_comes_back(scene, 1, lambda: scene.operator.run(degraded=True))
        assert not is_outdated(scene, 1)
        assert (await scene.operator.run(direction)).code == 6
        assert is_outdated(scene, 1)
        assert (await stranger(scene).run(degraded=True)).refused.rule == "no-start-alone-on-stale"
        await both_serve_again(scene, 0)

    served(1, act)


def test_a_node_that_cannot_know_its_age_waits_for_a_decision():
    async def act(scene):
        await only_one_comes_back(scene, 1)
        said = await stranger(scene).run(degraded=True)
        assert (said.code, said.refused.rule, said.sent) == (3, "no-start-alone-unsure", ())
        advice = said.refused.advice
        assert advice.first.kind is ManualTaskKind.DECIDE
        assert advice.command[1:] == ("up", "--degraded", "--risk-old-data")
        assert f"If {ONE} wrote later, {OTHER} lacks those writes" in advice.cost
        await both_serve_again(scene, 0)

    served(1, act)


def test_after_the_decision_it_serves():
    async def act(scene):
        long_ago(scene)
        scene.stack.cut(0)
        scene.stack.cut(1)
        scene.world.power_on(1)
        await sleep(10)
        await acknowledge(scene, 1)
        assert (await stranger(scene).run(degraded=True)).refused.rule == "no-start-alone-unsure"
        said = await stranger(scene, "desk").go(
            evolve(scene.world.config.build_goal(Direction.UP, degraded=True), risks_old_data=True)
        )
        assert (said.code, scene.stack.answering) == (0, [1])

    served(1, act)


def test_a_supervisor_never_takes_that_risk(tmp_path):
    async def act(scene, watchman):
        scene.stack.cut(0)
        scene.stack.cut(1)
        scene.world.power_on(1)
        await sleep(30)
        await acknowledge(scene, 1)
        await sleep(40)
        assert scene.stack.answering == []
        assert any("no-start-alone-unsure" in alarm.evidence for alarm in watchman.told._alarms.values())

    supervised(tmp_path, act)


def test_the_node_that_went_on_alone_starts_again_unasked():
    async def act(scene):
        await only_one_comes_back(scene, 0, lambda: scene.operator.run(degraded=True))
        said = await stranger(scene).run(degraded=True)
        assert (said.code, said.text, scene.stack.answering) == (0, "", [0])

    served(1, act)


def test_its_record_ends_when_the_other_node_has_caught_up():
    async def act(scene):
        await only_one_comes_back(scene, 0, lambda: scene.operator.run(degraded=True))
        assert (await scene.operator.run(degraded=True)).code == 0
        await both_serve_again(scene, 1)
        scene.stack.cut(0)
        await sleep(30)
        await acknowledge(scene, 1)
        assert (await stranger(scene, "desk").run(degraded=True)).code == 0, "the ordinary take-over asks nothing"
        await sleep(5)
        scene.stack.cut(1)
        scene.world.power_on(0)
        await sleep(10)
        await acknowledge(scene, 0)
        assert (await stranger(scene).run(degraded=True)).refused.rule == "no-start-alone-unsure"
        await both_serve_again(scene, 1)

    served(1, act)


def test_after_a_power_cut_under_a_supervisor_the_newer_node_serves_alone(tmp_path):
    async def act(scene, watchman):
        scene.stack.cut(0)
        await until_answered(scene, 1, 30)
        await sleep(10)
        scene.stack.cut(1)
        await sleep(10)
        scene.world.power_on(1)
        await until_answered(scene, 1, 450)

    supervised(tmp_path, act)


def test_after_a_power_cut_of_both_the_last_primary_serves_again():
    async def act(scene):
        assert (await scene.operator.go(goal_for_service_move(scene.world.config, "files", OTHER))).code == 0
        await sleep(2)
        for index in (0, 1):
            scene.stack.cut(index)
        scene.world.power_on(0)
        await both_serve_again(scene, 1)
        assert scene.stack.answering == [1]

    served(1, act)


def test_a_supervisor_records_a_backing_disk_that_is_used_for_a_while(tmp_path):
    async def act(scene, watchman):
        await scene.world.machines[1].run(["drbdadm", "down", "r0"], pace=sleep)
        scene.world.each("world:lvm", lambda pair: pair.change(1, holder="dm-0"))
        await sleep(15)
        scene.world.each("world:lvm gone", lambda pair: pair.change(1, holder=""))
        await sleep(15)
        assert (await stranger(scene).run()).refused.rule == "backing-touched"

    supervised(tmp_path, act)
