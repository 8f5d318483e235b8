"""A node answers over SSH before its disk is there. That is no lost disk, unless it lasts."""

from __future__ import annotations

import json

import anyio
import pytest

from fixtures.obedient import sources
from fixtures.obedient.administrator import End
from fixtures.sim.clock import sleep
from orchestrator.run.journal import read_records
from tests.sim.found_pair_support import DISK, walk_after
from tests.sim.service_tickets_support import ticketed, until, until_whole

UNIT = "/sys/fs/cgroup/system.slice/lvm-activate-vg0.service/cgroup.procs"
STOPPED_SIDE = "by hand, DRBD 8.4/`drbdadm down r0` on the second node"


def hide_disk(machine, disk, *, activating):
    machine.files.rename(disk, f"{disk}-late")
    machine.files.live[UNIT] = lambda: "312\n" if activating and not machine.files.exists(disk) else None


def show_disk(machine, disk):
    machine.files.rename(f"{disk}-late", disk)


async def boot_without_disk(scene, watchman, *, activating):
    """Returns the disk, and a function that lists the alarms since that boot."""
    machine = scene.world.machines[1]
    disk = scene.world.drbd.volumes[0].disks[1]
    scene.world.power_off(1)
    await sleep(60)
    before = len(list(read_records(watchman.journal)))
    scene.world.power_on(1)
    hide_disk(machine, disk, activating=activating)
    return disk, lambda: [one for one in list(read_records(watchman.journal))[before:] if one.get("change") == "raised"]


@pytest.mark.parametrize(("activating", "seconds"), [(True, 240), (False, 60)])
def test_a_disk_that_comes_late_raises_no_alarm(tmp_path, activating, seconds):
    async def act(scene, watchman):
        disk, raised = await boot_without_disk(scene, watchman, activating=activating)
        await sleep(seconds)
        assert raised() == []
        assert watchman.told.alarms, "the pair is not whole yet, so an earlier alarm has to stay"
        show_disk(scene.world.machines[1], disk)
        await until_whole(scene, watchman)
        assert {one["name"] for one in raised()} <= {"syncing"}

    ticketed(tmp_path, act, 0)


@pytest.mark.parametrize(
    ("activating", "seconds", "advice"), [(True, 360, "lvm-activate-*"), (False, 160, "bring that disk back")]
)
def test_a_disk_that_stays_away_raises_an_alarm(tmp_path, activating, seconds, advice):
    async def act(scene, watchman):
        disk, raised = await boot_without_disk(scene, watchman, activating=activating)
        await until(seconds, raised)
        assert [(one["name"], advice in one["remedy"]) for one in raised()] == [("unseen", True)]
        show_disk(scene.world.machines[1], disk)
        await until_whole(scene, watchman)

    ticketed(tmp_path, act, 0)


def test_status_advises_to_wait_and_up_waits():
    async def act(terminal, typed):
        machine = terminal.world.machines[1]
        hide_disk(machine, DISK, activating=True)
        status = await typed("status", "--json")
        assert json.loads(status.out)["advice"]["task"]["kind"] == "wait"
        for said in (status, await typed("check"), await typed("plan")):
            assert "wait until LVM has activated the disk" in " ".join((said.out + said.err).split())
            assert "replace" not in said.out + said.err

        async def activate():
            await sleep(200)
            show_disk(machine, DISK)

        async with anyio.create_task_group() as group:
            group.start_soon(activate)
            assert (done := await typed("up")).code == 0, done

    walk = walk_after(STOPPED_SIDE, act, sources.status)
    assert (walk.end, len(walk.steps)) == (End.HEALTHY, 0)


def test_up_gives_up_on_an_activation_that_hangs():
    async def act(terminal, typed):
        machine = terminal.world.machines[1]
        hide_disk(machine, DISK, activating=True)
        done = await typed("up")
        assert (done.code, "journalctl -b -u 'lvm-activate-*'" in " ".join(done.err.split())) == (5, True), done
        show_disk(machine, DISK)

    assert walk_after(STOPPED_SIDE, act, sources.status).end is End.HEALTHY
