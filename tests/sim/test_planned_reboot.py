"""The alarms around a reboot. Simulated nodes have no keys, so the test writes the note that the hand-over sends."""

from __future__ import annotations

import pytest
from attrs import evolve

from fixtures.sim.clock import sleep
from fixtures.sim.seeds import NAMES
from orchestrator.remote_command import Command
from orchestrator.run.journal import read_records
from orchestrator.supervisor.reboot_notes import NOTE
from states.planning.repair.plan import PlannedRepair
from tests.sim.long_copy_support import during_first_copy, is_copying, watched
from tests.sim.service_tickets_support import shots, ticketed, until, until_whole


async def announce_and_shut_down(scene, watchman, leaving):
    transport = watchman.supervisor.remote.transport
    boot = await transport.run(Command(NAMES[leaving], ("cat", "/proc/sys/kernel/random/boot_id")))
    note = f"read -r uptime _ </proc/uptime; echo {NAMES[leaving]} {boot.stdout.decode().strip()} $uptime >{NOTE}"
    await transport.run(Command(NAMES[1 - leaving], ("sh", "-c", note)))
    await scene.stack.shut_down(leaving)


def raised(watchman):
    return [one["name"] for one in read_records(watchman.journal) if one.get("change") == "raised"]


@pytest.mark.parametrize(("leaving", "boot_seconds"), [(0, 600), (1, 30)])
def test_a_reboot_is_no_alarm_and_a_loss_just_after_it_is(tmp_path, leaving, boot_seconds):
    async def act(scene, watchman):
        await announce_and_shut_down(scene, watchman, leaving)
        await sleep(boot_seconds)
        scene.world.power_on(leaving)
        await until_whole(scene, watchman)
        await until(15, lambda: not scene.world.machines[1 - leaving].files.exists(NOTE))
        assert (raised(watchman), shots(scene)) == ([], [])
        scene.world.power_off(leaving)
        await until(40, lambda: "node-off" in raised(watchman))

    ticketed(tmp_path, act, 0)


def test_a_repair_that_misses_the_rebooting_node_has_not_failed(tmp_path):
    async def act(scene, watchman):
        await announce_and_shut_down(scene, watchman, 0)
        await sleep(40)
        scene.world.machines[1].files.remove("/var/lib/orchestrate/alone/r0")
        watchman.supervisor.observer.request_look()
        await until(60, lambda: scene.world.machines[1].files.exists("/var/lib/orchestrate/alone/r0"))
        await sleep(30)
        last = [one for one in read_records(watchman.journal) if one["kind"] == "repaired"][-1]
        assert (last["end"], "cannot be reached" in last["said"]) == ("done", True)

    ticketed(tmp_path, act, 0)


def test_a_node_that_does_not_come_back_is_an_alarm(tmp_path):
    async def act(scene, watchman):
        await announce_and_shut_down(scene, watchman, 0)
        await until(730, lambda: watchman.told.alarms)
        assert "node-unreachable" in raised(watchman)

    ticketed(tmp_path, act, 0)


@pytest.mark.parametrize(("leaving", "away", "alarms"), [(0, 90, ["not-served"]), (0, 20, ["not-served"]), (1, 90, [])])
def test_during_a_copy_only_a_reboot_of_its_source_is_an_outage(tmp_path, leaving, away, alarms):
    async def act(scene, _):
        async with watched(scene, tmp_path) as watchman:
            await announce_and_shut_down(scene, watchman, leaving)
            await sleep(away)
            scene.world.power_on(leaving)
            await until(60, lambda: is_copying(scene) and scene.stack.write(0))
            await until(200, lambda: not scene.world.machines[1 - leaving].files.exists(NOTE))
            assert raised(watchman) == ["syncing", *alarms]

    during_first_copy(tmp_path, act)


def test_a_take_over_that_a_rule_forbids_during_a_reboot_has_not_failed(tmp_path):
    """A supervisor begins such a repair if it sees the loss before it has looked at the other copy."""

    def repairs(watchman):
        return [one for one in read_records(watchman.journal) if one["kind"] == "repaired"]

    async def act(scene, _):
        async with watched(scene, tmp_path) as watchman:
            await announce_and_shut_down(scene, watchman, 0)
            await sleep(30)
            before = len(repairs(watchman))
            goal = evolve(watchman.told.snapshots[-1].goal, unasked=True, degraded=True, fences=True)
            watchman.supervisor._queue_repair(PlannedRepair(goal, ("r0",), "a look"))
            await until(60, lambda: len(repairs(watchman)) > before)
            last = repairs(watchman)[-1]
            assert (last["end"], "Inconsistent" in last["said"]) == ("done", True), last["said"]

    during_first_copy(tmp_path, act)
