"""Disks and folders as they are found, on the simulator: used disks, mixed sectors, and files in a mount point."""

from __future__ import annotations

import pytest

from fixtures.sim.drbd.disks import EXT4
from fixtures.sim.layers.service.serving import WHERE
from fixtures.sim.routine_work import MIB, edit, fill_disk, pair_a_disk_with_data, replace_a_disk
from fixtures.sim.transport import SimTransport
from orchestrator.config.service_move_goal import goal_for_service_move
from orchestrator.errors import RefusedError, StepFailedError
from orchestrator.node.look_at_all import look_at_all_nodes
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.probes.as_found import as_found_findings
from orchestrator.run.journal import Journal
from orchestrator.run.progress_listener import SilentProgressListener
from orchestrator.subjects.growth.wipe import disks_to_wipe, wipe_disks
from states.model.mount_point import MountPointFiles, system_folder_problems
from tests.sim.routine_work_support import ONE, OTHER, V9, V84, on_a_service, refused


def remote_of(scene):
    return NodeScriptRunner(scene.world.config, SimTransport(scene.world, "owner"), scene.world.now)


async def shown(scene, *nodes):
    return disks_to_wipe(scene.world.config, await look_at_all_nodes(remote_of(scene)), "r0", None, nodes)


async def wipe(scene, disks):
    with Journal(scene.operator.folder / "wipe.jsonl", scene.world.now) as journal:
        await wipe_disks(remote_of(scene), journal, disks, "owner:1:0", "wipe", SilentProgressListener())


async def findings(scene):
    remote = remote_of(scene)
    return [(one.where, one.evidence) for one in await as_found_findings(remote, await look_at_all_nodes(remote))]


def test_used_disks_serve_after_the_wipe_that_the_refusal_names():
    async def act(scene):
        volume = scene.world.drbd.volumes[0]
        for index, head in enumerate((EXT4, scene.world.token())):
            cells = (head, 0, 0, scene.world.token(), 0, 0, scene.world.token(), 0, scene.world.token())
            scene.world.drbd.become(volume, volume.pair.change(index, cells=cells), "under:an earlier owner")
        await refused(scene, "no-create-md", f"orchestrate wipe r0 {ONE}")
        await wipe(scene, await shown(scene, ONE, OTHER))
        await scene.brought_up()

    on_a_service(act)


async def serve(scene):
    await scene.brought_up()


async def serve_and_stop(scene):
    await scene.brought_up()
    await scene.down()


@pytest.mark.parametrize(
    ("prepare", "seen"),
    [(serve, "DRBD uses"), (serve_and_stop, "has DRBD's metadata"), (pair_a_disk_with_data, "has the data")],
)
def test_no_disk_that_the_pair_needs_is_wiped(prepare, seen):
    async def act(scene):
        await prepare(scene)
        with pytest.raises(RefusedError, match=seen):
            await shown(scene, OTHER)
        await scene.brought_up()

    on_a_service(act)


def test_a_disk_that_has_changed_since_it_was_shown_is_not_wiped():
    async def act(scene):
        disks = await shown(scene, ONE)
        data = fill_disk(scene.world, 0, 36 * MIB)
        with pytest.raises(StepFailedError, match="has changed"):
            await wipe(scene, disks)
        assert scene.world.drbd.volumes[0].half(0).cells[:-1] == data

    on_a_service(act)


def test_the_owner_is_not_sent_to_the_log_of_a_node_that_has_lost_its_power():
    async def act(scene):
        fill_disk(scene.world, 0, 36 * MIB)
        disks = await shown(scene, ONE)
        scene.world.power_off(0)
        with pytest.raises(StepFailedError, match=f"(?s)may not be blank.*next: switch {ONE} on"):
            await wipe(scene, disks)

    on_a_service(act)


MIXED = f"a sector has 512 bytes on {ONE} and 4096 bytes on {OTHER}"


def mix_sectors(scene):
    for machine, size in zip(scene.world.machines, (512, 4096), strict=False):
        disk = scene.world.config.backing_disk_of("r0", machine.name).removeprefix("/dev/").replace("/", "!")
        machine.files.makedirs(f"/sys/class/block/{disk}/queue")
        machine.files.write(f"/sys/class/block/{disk}/queue/logical_block_size", f"{size}\n")


@pytest.mark.parametrize("prepare", [None, pair_a_disk_with_data, replace_a_disk])
def test_mixed_sectors_are_refused_until_they_are_accepted_and_a_running_pair_goes_on(prepare):
    async def act(scene):
        if prepare is not None:
            await prepare(scene)
        mix_sectors(scene)
        await refused(scene, "same-sector-size", MIXED)
        edit(scene, accept_mixed_sectors=True)
        await scene.brought_up()
        assert await findings(scene) == []
        edit(scene, accept_mixed_sectors=False)
        await scene.down()
        await scene.brought_up()
        assert await findings(scene) == [("r0", MIXED)]

    on_a_service(act)


def put_file(machine):
    machine.files.makedirs(f"{WHERE}/anna")
    machine.files.write(f"{WHERE}/anna/thesis", "")


@pytest.mark.parametrize("index", [0, 1])
def test_the_first_mount_over_files_is_refused_before_anything_is_done(index):
    async def act(scene):
        machine = scene.world.machines[index]
        put_file(machine)
        await refused(scene, "no-mount-over-files", f"{WHERE} on {machine.name}: anna/thesis")
        machine.files.remove(f"{WHERE}/anna/thesis")
        await scene.brought_up()

    on_a_service(act)


@pytest.mark.parametrize("lost", ["sealed", "started"])
def test_a_pair_that_serves_over_files_goes_on_and_check_names_them(lost):
    async def act(scene):
        await scene.brought_up()
        for machine in scene.world.machines[:2]:
            put_file(machine)
            await machine.run(("rm", "-rf", f"/var/lib/orchestrate/{lost}"))
        assert await findings(scene) == [(ONE, "anna/thesis"), (OTHER, "anna/thesis")]
        assert (await scene.operator.go(goal_for_service_move(scene.world.config, "files", OTHER))).code == 0
        await scene.down()
        await scene.brought_up()

    on_a_service(act)


def test_no_advice_moves_the_home_of_the_login_or_a_folder_of_the_system():
    assert MountPointFiles("/home", "/home", ("admin/.profile",), "admin").advice(ONE).command == ()
    mounts = ("/etc", "//var/./lib", "/var/lib/mysql", "/home", "")
    assert [one for one in mounts if system_folder_problems(one)] == ["/etc", "//var/./lib"]


@pytest.mark.parametrize("generation", [V84, V9])
@pytest.mark.parametrize("serves", [True, False])
def test_a_standby_that_has_lost_its_data_and_kept_its_metadata_is_copied_anew(generation, serves):
    async def act(scene):
        await scene.brought_up()
        if serves:
            await scene.world.machines[1].run(("drbdadm", "detach", "r0"))
            scene.world.machines[1].files.makedirs("/var/lib/orchestrate/disks")
            scene.world.machines[1].files.write("/var/lib/orchestrate/disks/r0", "wiped\n")
        else:
            await scene.down()
        volume = scene.world.drbd.volumes[0]
        emptied = volume.pair.change(1, cells=(0,) * len(volume.half(1).cells))
        scene.world.drbd.become(volume, emptied, "under:a new logical volume")
        await scene.brought_up()
        assert volume.half(1).cells == volume.half(0).cells

    on_a_service(act, generation)
