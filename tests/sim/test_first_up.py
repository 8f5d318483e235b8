"""A first `up` that is interrupted by a reboot of both nodes, and one on slow nodes. Every `sleep` is on the virtual
clock."""

from __future__ import annotations

from functools import cache

import anyio
import pytest
from attrs import evolve

from fixtures.obedient.terminal import Terminal
from fixtures.sim.clock import sleep
from fixtures.sim.layers.debian_boot import ctdb_may_start, enable_units, start_enabled_units
from fixtures.sim.layers.stage import play, stack_config
from orchestrator.subjects.ctdb import files as ctdb_files

CONFIG = evolve(stack_config(), samba=evolve(stack_config().samba, clustering="ctdb"))
MOST_MOMENTS = 90


def with_debian_units(scene):
    for machine in scene.world.machines:
        enable_units(machine)


@cache
def moments():
    """The times at which a first `up` sends something or changes something, each a little later."""

    async def act(scene):
        with_debian_units(scene)
        assert (await scene.up()).code == 0

    lines = (line for line in play(1, act, CONFIG).trace if "world:copy" not in line)
    return sorted({float(line.split()[0]) + 0.001 for line in lines})


async def reboot_both_and_type_up(scene):
    scene.operator.kill()
    for index, machine in enumerate(scene.world.machines):
        machine.files.sync_all()
        scene.world.power_off(index)
    await sleep(30)
    async with anyio.create_task_group() as group:
        for index in (0, 1):
            scene.world.power_on(index)
            group.start_soon(start_enabled_units, scene.stack, index)
    assert not any(scene.stack.services.running(index, "ctdb") for index in (0, 1))
    await sleep(60)
    said = await scene.up()
    if said.refused is not None and said.refused.rule == "no-mkfs-over-data":  # half a GFS2 looks like somebody's data
        assert "wipefs" in said.text
        assert not [one for one in scene.stack.log if one.words.startswith("mount")]
        return
    assert (said.code, scene.power()) == (0, (True, True)), said.text
    assert all([await ctdb_may_start(machine) for machine in scene.world.machines])


@pytest.mark.long
@pytest.mark.parametrize("moment", range(MOST_MOMENTS))
def test_up_finishes_a_first_up_that_was_interrupted_at_any_moment(moment):
    async def act(scene):
        with_debian_units(scene)
        async with anyio.create_task_group() as group:
            group.start_soon(scene.up)
            await sleep(at)
            await reboot_both_and_type_up(scene)

    assert len(moments()) <= MOST_MOMENTS
    for at in moments()[moment : moment + 1]:  # noqa: B007 - `act` reads it
        play(1, act, CONFIG)


def reboot_with_settings_and_enabled_units():
    async def act(scene):
        async with anyio.create_task_group() as group:
            group.start_soon(scene.up)
            while not all(machine.files.exists(ctdb_files.CTDB_CONF) for machine in scene.world.machines):
                await sleep(0.01)
            with_debian_units(scene)
            await reboot_both_and_type_up(scene)

    play(1, act, CONFIG)


def test_a_node_gets_the_clusters_files_only_when_its_units_are_out_of_the_boot():
    async def watch(machine):
        systemctl = machine.tools["systemctl"]

        async def slow_to_disable(call):
            if "disable" in call.argv:
                await sleep(3)
            return await systemctl(call)

        machine.tools["systemctl"] = slow_to_disable
        while not machine.files.exists(ctdb_files.CTDB_CONF):
            await sleep(0.001)
        assert not machine.files.exists("/etc/systemd/system/multi-user.target.wants/corosync.service")

    async def act(scene):
        with_debian_units(scene)
        async with anyio.create_task_group() as group:
            for machine in scene.world.machines:
                group.start_soon(watch, machine)
            assert (await scene.up()).code == 0

    play(1, act, CONFIG)


def test_ctdb_does_not_start_at_a_boot_although_it_has_its_settings():
    reboot_with_settings_and_enabled_units()


def test_without_its_condition_ctdb_would_start(monkeypatch):
    monkeypatch.setattr(ctdb_files, "ONLY_WITH_MOUNT", "")
    with pytest.raises(BaseExceptionGroup) as raised:
        reboot_with_settings_and_enabled_units()
    assert raised.group_contains(AssertionError, match="assert not True")


def typed_up(prepare):
    found = []

    async def act(scene):
        scene.world.keeps_partial_output = True
        prepare(scene.world)
        terminal = Terminal(scene.world, scene.world.config, scene.operator.folder)
        found.append(await terminal.type("-c", str(terminal.file), "up"))

    play(1, act)
    return found[0].code, " ".join((found[0].out + found[0].err).split())


@pytest.mark.parametrize("slow", [(1,), pytest.param((0, 1), marks=pytest.mark.long)])
def test_up_waits_for_a_node_whose_state_takes_minutes_to_read(slow):
    def prepare(world):
        for machine in (world.machines[index] for index in slow):
            dump = machine.tools["drbdadm"]

            async def slow_dump(call, dump=dump):
                if "dump" in call.argv:
                    await sleep(80)
                return await dump(call)

            machine.tools["drbdadm"] = machine.tools["/lib/drbd/drbdadm-84"] = slow_dump

    code, said = typed_up(prepare)
    assert code == 0, said
    assert (
        "linux-nas02 is slow: it has reported only a part of its state in 1 min. Trying again, for up to 2 min." in said
    )


def test_up_gives_up_a_node_that_gets_no_further():
    async def hang(call):
        await call.process.spend(1e6)

    def prepare(world):
        world.machines[1].tools["drbdadm"] = world.machines[1].tools["/lib/drbd/drbdadm-84"] = hang

    code, said = typed_up(prepare)
    assert (code, said.count("Trying again")) == (6, 1), said
    assert "its state could not be read in time" in said
