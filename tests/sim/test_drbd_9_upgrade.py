"""From DRBD 8.4 to DRBD 9 through the real command line. tests/sim/test_routine_work.py kills it at each step."""

from __future__ import annotations

import json

import anyio
import pytest
from attrs import evolve

from fixtures.obedient.terminal import Terminal
from fixtures.sim.layers.service.serving import with_fencing
from fixtures.sim.layers.stage import play, stack_config
from fixtures.sim.routine_work import GFS2_CELL, install_drbd_9, runs_drbd_9
from fixtures.sim.seeds import NAMES
from states.model.facts import DrbdGeneration
from states.model.state_enums import ConnectionState, Direction, DiskState, ReplicationState
from states.planning.plan import build_plan
from tests.sim.routine_work_support import judged, on_a_service
from tests.sim.service_support import client

ONE, OTHER = NAMES


async def typed(scene, *words):
    terminal = Terminal(scene.world, scene.world.config, scene.operator.folder)
    return await terminal.type("-c", str(terminal.file), *words)


async def refusal(scene, *words):
    said = await typed(scene, *words, "--json")
    assert said.code == 3, said
    return json.loads(said.out)["error"]["rule"], " ".join(said.out.split())


def test_plan_shows_the_way_and_up_walks_it_standby_first():
    async def act(scene):
        await install_drbd_9(scene)
        items = json.loads((await typed(scene, "plan", "--json")).out)["items"]
        assert len({item["key"] for item in items}) == len(items)
        marks = [(one["what"], one["node"]) for one in items if one["what"] in ("convert metadata", "promote")]
        assert marks == [("convert metadata", OTHER), ("promote", OTHER), ("convert metadata", ONE)]
        async with anyio.create_task_group() as group:
            group.start_soon(client, scene, [])
            assert (await typed(scene, "up")).code == 0
            group.cancel_scope.cancel()
        assert (runs_drbd_9(scene), scene.stack.answering) == (True, [1])
        assert all(one.files.read("/etc/drbd.d/r0.res").count("node-id") == 2 for one in scene.world.machines)
        assert (await typed(scene, "plan")).code == 0

    on_a_service(act)


@pytest.mark.parametrize(
    ("version", "words"), [("8.4.11", f"the running kernel of {ONE} has no DRBD 9"), ("9.1.7", "cannot connect to 8.4")]
)
def test_no_node_is_stopped_unless_both_can_follow(version, words):
    async def act(scene):
        await typed(scene, "up")  # it gives the connection its secret
        await install_drbd_9(scene)
        scene.world.machines[0].modules["drbd"].version = version
        before = scene.world.drbd.volumes[0].pair
        for command in ("plan", "up"):
            rule, said = await refusal(scene, command)
            assert (rule, words in said) == ("upgrade-is-possible", True), said
        assert scene.world.drbd.volumes[0].pair == before

    on_a_service(act)


def test_a_node_that_boots_with_drbd_9_is_converted_only_if_cluster_toml_says_so():
    async def act(scene):
        await install_drbd_9(scene)
        wished = scene.world.config
        scene.world.config = evolve(wished, cluster=evolve(wished.cluster, drbd_version=0))
        scene.world.power_off(1)
        scene.world.power_on(1)
        rule, said = await refusal(scene, "up")
        assert (rule, "write drbd_version = 9" in said) == ("metadata-fits-drbd", True), said
        assert scene.world.drbd.volumes[0].half(1).meta.unconverted
        scene.world.config = wished
        assert (await typed(scene, "up")).code == 0
        assert runs_drbd_9(scene)

    on_a_service(act)


def test_a_primary_that_has_written_alone_stays_the_newer_copy():
    async def act(scene):
        await install_drbd_9(scene)
        assert (await typed(scene, "down", "--node", OTHER)).code == 0
        with anyio.move_on_after(10):
            await client(scene, [])
        newer = scene.world.drbd.volumes[0].half(0).cells
        assert newer != scene.world.drbd.volumes[0].half(1).cells
        scene.world.power_off(0)
        scene.world.power_on(0)
        assert (said := await typed(scene, "up")).code == 0, said
        assert runs_drbd_9(scene)
        assert scene.world.drbd.volumes[0].half(1).cells[1:] == newer[1:]

    on_a_service(act)


def test_fencing_that_is_added_to_a_file_of_drbd_9_stands_where_it_can_be_read():
    async def act(scene):
        await scene.brought_up()
        scene.world.config = with_fencing(scene.world.config)
        assert (said := await typed(scene, "up")).code == 0, said
        assert all(half.fences for half in scene.world.drbd.volumes[0].pair.halves)

    on_a_service(act, DrbdGeneration.V9)


def test_two_primaries_are_upgraded_together():
    async def act(scene):
        await install_drbd_9(scene)
        rule, said = await refusal(scene, "up")
        assert (rule, "has two Primaries" in said) == ("upgrade-is-possible", True), said
        assert scene.world.drbd.generation is DrbdGeneration.V84
        assert [(await typed(scene, command)).code for command in ("down", "up")] == [0, 0]
        assert (runs_drbd_9(scene), scene.world.drbd.volumes[0].pair.primaries) == (True, 2)

    judged(play(1, act, stack_config(), cell_kib=GFS2_CELL, generation=DrbdGeneration.V84))


def test_a_primary_with_drbd_9_gets_the_identifier_that_it_did_not_take_when_its_old_peer_left():
    """The facts are as real kernels had them. The simulator's Primary takes one by itself."""

    async def act(scene):
        await install_drbd_9(scene)
        goal = scene.world.config.build_goal(Direction.UP)
        await scene.operator.run(Direction.DOWN)
        facts = (await scene.operator.go(goal)).facts
        for name, changes in (
            (ONE, {"peer_disk": DiskState.INCONSISTENT, "out_of_sync": 916, "connection": ConnectionState.CONNECTING}),
            (OTHER, {"disk": DiskState.OUTDATED, "connection": ConnectionState.STAND_ALONE}),
        ):
            side = facts.node(name).side("r0").changed(replication=ReplicationState.OFF, **changes)
            facts = facts.with_node(facts.node(name).with_side("r0", side))
        plan = build_plan(goal, facts)
        assert ([item.key for item in plan.items][:2], plan.refused) == (
            [f"renew-identifier:r0:{ONE}", f"connect:r0:{OTHER}"],
            None,
        )

    on_a_service(act)
