"""The jobs of a pair's life on the simulator: each while a client writes, refused where it is not safe, and killed at
each of its steps."""

from __future__ import annotations

from itertools import pairwise, product

import anyio
import pytest
from attrs import evolve

from fixtures.sim.layers.service.serving import ServiceStack, service_config
from fixtures.sim.layers.stage import Scene, play, stack_config
from fixtures.sim.routine_work import (
    CELL,
    GFS2_CELL,
    JOBS,
    MIB,
    edit,
    fill_disk,
    grow,
    has_grown,
    has_two_equal_disks,
    make_disks_logical_volumes,
    pair_a_disk_with_data,
    put_in_blank_disk,
    replace_a_disk,
    with_keys,
    with_two_disks,
)
from fixtures.sim.runs import KILLED, Life, Moment, Said
from orchestrator.config.service_move_goal import goals_to_restart_node
from orchestrator.drbd.files import render_resource_file
from states.health.cluster_findings import find_differences
from states.model.facts import DrbdGeneration
from states.model.state_enums import Direction
from states.planning.plan import build_plan
from states.subjects.upgrade.plan import next_node_to_upgrade
from tests.sim.routine_work_support import ONE, OTHER, V9, V84, judged, on_a_service, refused
from tests.sim.service_support import client
from tests.sim.stack_grow_support import sizes
from tests.sim.what_runs_support import typed


def changes(scene: Scene, since: int) -> list[str]:
    return [one.words for one in scene.stack.log[since:]]


# -- every job -----------------------------------------------------------------------------------------------------------


async def up_and_upgrade(scene: Scene, life: Life) -> Said:
    """The runs of one `up`."""
    config = scene.world.config
    goal = config.build_goal(Direction.UP)
    said = await scene.operator.go(goal, life)
    while said.code == 0 and (node := next_node_to_upgrade(goal, said.facts)):
        for one in goals_to_restart_node(config, goal, node, said.facts):
            said = said if said.code else await scene.operator.go(one, life)
    return said


def carried_out(name: str, generation: DrbdGeneration, life: Life) -> None:
    """The job's first `up` lives that long. The second one has to finish it, and a third one finds nothing to do."""
    job = JOBS[name]

    async def act(scene: Scene) -> None:
        await job.prepare(scene)
        async with anyio.create_task_group() as group:
            if job.config is None:
                group.start_soon(client, scene, [])
            else:
                for index in (0, 1):
                    group.start_soon(scene.writer, index, index, 0.5)
            said = await up_and_upgrade(scene, life)
            assert said.code == (0 if life.ends_at is None else KILLED), said.text
            said = await up_and_upgrade(scene, Life()) if life.killed else said
            assert said.code == 0, said.text
            assert job.is_done(scene)
            assert (await scene.up()).sent == ()
            group.cancel_scope.cancel()

    if job.config is None:
        on_a_service(act, generation)
    else:
        judged(play(1, act, job.config, cell_kib=GFS2_CELL, generation=generation))


def points_around_steps(name: str, generation: DrbdGeneration) -> list[int]:
    """Do the job once. Returns its points at which a call follows a record in the journal, or a record an answer: a
    step is about to be sent, or has been carried out and its outcome is lost."""
    whole = Life()
    carried_out(name, generation, whole)
    around = {(Moment.AFTER_WRITE, Moment.BEFORE_SEND), (Moment.AFTER_ANSWER, Moment.BEFORE_WRITE)}
    points = [at for at, two in enumerate(pairwise(whole.points), 2) if two in around]
    assert len(points) > 4
    return points


@pytest.mark.parametrize(("name", "generation"), list(zip(JOBS, (V9, V84, V9, V84, V9, V84, V84), strict=True)))
def test_a_job_is_done_and_is_finished_by_the_next_up_if_it_is_killed_half_way(name, generation):
    points = points_around_steps(name, generation)
    carried_out(name, generation, Life(points[len(points) // 2]))


@pytest.mark.long
@pytest.mark.timeout(1200)
@pytest.mark.parametrize(
    ("name", "generation"),
    [one for one in product(JOBS, (V84, V9)) if one != ("DRBD 9", V9)],
    ids=lambda one: getattr(one, "value", one),
)
def test_a_job_is_killed_before_and_after_each_step(name, generation):
    for point in (points := points_around_steps(name, generation)):
        carried_out(name, generation, Life(point))
    print(f"{name} on DRBD {generation.value}: killed at {len(points)} points")


# -- growing -----------------------------------------------------------------------------------------------------------


def test_the_plan_of_growing_has_the_steps_that_up_takes():
    async def act(scene):
        await scene.brought_up()
        make_disks_logical_volumes(scene.stack, (0, 0))
        edit(scene, size="60M")
        facts = (await scene.up()).facts
        for node in facts.nodes:
            side = node.side("r0")
            facts = facts.with_node(
                node.with_side("r0", side.changed(room=evolve(side.volume.room, free_kib=24 * MIB)))
            )
        plan = build_plan(scene.world.config.build_goal(Direction.UP), facts)
        make_disks_logical_volumes(scene.stack, (24 * MIB, 24 * MIB))
        steps = [f"enlarge-disk:r0:{ONE}", f"enlarge-disk:r0:{OTHER}", f"resize:r0:{ONE}", f"grow-file-system:r0:{ONE}"]
        assert ([item.key for item in plan.items], plan.refused) == (steps, None)
        assert list((await scene.up()).sent) == steps

    on_a_service(act)


def test_no_disk_is_enlarged_unless_both_can_be():
    async def act(scene):
        await scene.brought_up()
        edit(scene, size="60M")
        await refused(scene, "room-on-every-disk", f"the disk of {ONE} has 36.0 MiB, and is no logical volume")
        make_disks_logical_volumes(scene.stack, (100 * MIB, 20 * MIB))
        await refused(scene, "room-on-every-disk", "has only 20.0 MiB free")

    on_a_service(act)


def test_the_same_size_for_resource_and_gfs2_is_refused_before_a_node_stops():
    def wanting(resource, file_system):
        config = stack_config()
        sections = {name: evolve(one, size=file_system) for name, one in config.filesystem.items()}
        return with_keys(evolve(config, filesystem=sections), size=resource)

    async def act(scene):
        await scene.brought_up()
        make_disks_logical_volumes(scene.stack, (500 * MIB, 500 * MIB))
        scene.world.config = wanting("832M", "832M")
        await refused(scene, "room-on-every-disk", 'write size = "837M" in [resource.r0]')
        scene.world.config = wanting("837M", "832M")
        await refused(scene, "grow-with-one-primary", f"down --node {OTHER}")
        scene.world.config = wanting("832M", "824M")  # a simulated disk has whole cells
        assert (await scene.operator.run(Direction.DOWN, only=OTHER)).code == 0
        said = await scene.up()
        assert (said.code, sizes(scene)) == (0, ([824, 824], 824)), said.text

    judged(play(1, act, wanting("", "100M"), cell_kib=GFS2_CELL))


def make_disks_thin(scene: Scene, pools_mib: tuple[int, int], free_mib: int = 0) -> None:
    for tools, mib in zip(scene.stack.room, pools_mib, strict=True):
        tools.pool_kib, tools.free_kib = mib * MIB, free_mib * MIB


def test_a_thin_volume_grows_only_after_both_pools():
    async def act(scene):
        await scene.brought_up()
        edit(scene, size="60M")
        make_disks_thin(scene, (200, 140), free_mib=200)
        await refused(scene, "room-on-every-disk", f"type on {OTHER}: lvextend -L 264m below/pool")
        make_disks_thin(scene, (200, 264))
        assert (await scene.up()).code == 0
        assert has_grown(scene)

    on_a_service(act)


def test_the_size_of_a_larger_disk_is_refused_for_its_thin_volume_and_the_advised_one_is_taken():
    async def act(scene):
        await scene.brought_up()
        edit(scene, size="270M")
        make_disks_thin(scene, (266, 266))
        await refused(scene, "room-on-every-disk", 'write size = "60M" in [resource.r0]')
        edit(scene, size="60M")
        assert (await scene.up()).code == 0
        assert has_grown(scene)

    on_a_service(act)


def test_a_thin_volume_that_its_owner_has_made_larger_than_its_pool_still_grows():
    async def act(scene):
        await scene.brought_up()
        edit(scene, size="60M")
        make_disks_thin(scene, (20, 20))
        assert (await scene.up()).code == 0

    on_a_service(act)


def test_room_that_both_disks_have_is_offered_and_used_only_if_cluster_toml_says_so():
    async def act(scene):
        await scene.brought_up()
        goal, spare = scene.world.config.build_goal(Direction.UP), scene.world.drbd.volumes[0].spare_kib
        spare[0] = 30 * MIB
        assert find_differences(goal, (await scene.up()).facts) == ()
        spare[1] = 24 * MIB
        said = await scene.up()
        (remark,) = find_differences(goal, said.facts)
        assert (said.sent, 'write size = "60M" in [resource.r0]' in str(remark.advice)) == ((), True)
        edit(scene, size="60M")
        assert (await scene.operator.go(evolve(scene.world.config.build_goal(Direction.UP), unasked=True))).sent == ()
        assert (await scene.up()).code == 0
        assert has_grown(scene)

    on_a_service(act)


def test_a_pair_without_a_primary_does_not_grow():
    async def act(scene):
        scene.world.config = evolve(with_keys(scene.world.config, primaries=0), service={})
        await grow(scene)
        await refused(scene, "grow-with-one-primary", "write primaries = 1")

    on_a_service(act)


def test_two_primaries_grow_once_one_node_was_stopped():
    async def act(scene):
        await scene.brought_up()
        make_disks_logical_volumes(scene.stack)
        config = with_keys(scene.world.config, size="832M")
        scene.world.config = evolve(config, filesystem={"opt": evolve(config.filesystem["opt"], size="800M")})
        await refused(scene, "grow-with-one-primary", f"orchestrate down --node {OTHER}")
        scene.stack.spawn(scene.writer, 0, 0, 0.5)
        assert (await scene.operator.run(Direction.DOWN, only=OTHER)).code == 0
        said = await scene.up()
        assert said.code == 0, said.text
        assert said.sent.index(f"resize:r0:{ONE}") < said.sent.index(f"promote:r0:{OTHER}")
        assert sizes(scene) == ([800, 800], 800)

    judged(play(1, act, cell_kib=GFS2_CELL))


# -- a disk that has data ----------------------------------------------------------------------------------------------


def test_a_disk_with_data_is_not_touched_unless_all_is_right():
    async def act(scene):
        edit(scene, data_on=ONE)
        await refused(scene, "first-copy-keeps-data", "but its disk is blank")
        fill_disk(scene.world, 1, 36 * MIB)
        edit(scene, data_on="")
        await refused(scene, "no-create-md", f'write data_on = "{OTHER}" in [resource.r0]')
        edit(scene, data_on=OTHER)
        await refused(scene, "metadata-behind-data", "need 37 MiB, but the disk of linux-nas01 has 36.0 MiB, and is no")
        make_disks_logical_volumes(scene.stack, (0, 100 * MIB))
        await refused(scene, "metadata-behind-data", f"shrink the file system on {OTHER} to 35 MiB")
        make_disks_logical_volumes(scene.stack)
        fill_disk(scene.world, 0, 20 * MIB)
        await refused(scene, "metadata-behind-data", f"the disk of {ONE} would be overwritten")

    scene = play(1, act, service_config(), make=ServiceStack, cell_kib=CELL)
    assert (scene.unknown(), changes(scene, 0)) == ([], [])


def test_metadata_that_was_made_by_hand_does_not_lead_to_a_copy_onto_a_smaller_disk():
    async def act(scene):
        fill_disk(scene.world, 1, 32 * MIB)
        edit(scene, data_on=OTHER)
        for index, machine in enumerate(scene.world.machines):
            machine.files.write("/etc/drbd.d/r0.res", render_resource_file(scene.world.config, "r0", V84))
            await typed(scene, index, "drbdadm create-md --force r0")
        scene.world.drbd.volumes[0].spare_kib[0] = -4 * MIB
        said = await scene.up()
        assert (said.code, said.refused.rule) == (3, "first-copy-keeps-data")
        assert not [key for key in said.sent if key.startswith(("connect", "force"))]
        scene.world.drbd.volumes[0].spare_kib[0] = 0
        assert (await scene.up()).code == 0
        assert has_two_equal_disks(scene)

    judged(play(1, act, service_config(), make=ServiceStack, cell_kib=CELL))


def test_data_on_counts_no_more_once_the_pair_is_made():
    async def act(scene):
        await pair_a_disk_with_data(scene)
        await scene.brought_up()
        assert (await scene.down()).code == 0
        put_in_blank_disk(scene.world, 1)
        fill_disk(scene.world, 1, 20 * MIB)
        await refused(scene, "no-create-md", f"the disk of {OTHER} is not blank")

    play(1, act, service_config(), make=ServiceStack, cell_kib=CELL)


# -- replacing and adding ----------------------------------------------------------------------------------------------


def test_a_new_disk_that_is_too_small_gets_no_metadata():
    async def act(scene):
        await replace_a_disk(scene)
        put_in_blank_disk(scene.world, 1, smaller_by_kib=4)
        await refused(scene, "new-disk-fits", f"give {OTHER} a blank disk of at least 36.0 MiB")
        put_in_blank_disk(scene.world, 1)
        await scene.brought_up()

    on_a_service(act)


@pytest.mark.parametrize("named", [True, False], ids=["named", "extended by hand"])
def test_a_file_system_on_two_resources_is_healthy_and_goes_down_from_the_top(named):
    async def act(scene):
        await scene.brought_up()
        config = scene.world.config
        if not named:
            scene.world.config = evolve(config, filesystem={"opt": evolve(config.filesystem["opt"], also_on=[])})
        said = await scene.up()
        assert (said.code, said.sent) == (0, ())
        assert len(said.facts.node(ONE).layer("active opt").notes) == (not named)
        said = await scene.down()
        assert said.code == 0, said.text
        first_demotion = next(at for at, key in enumerate(said.sent) if key.startswith("demote"))
        assert not [key for key in said.sent[first_demotion:] if "mount" in key or "active" in key]
        scene.world.config = config
        assert (await scene.up()).code == 0

    judged(play(1, act, with_two_disks(), cell_kib=GFS2_CELL))
