"""What people are told of an outage of a service, and of a take-over that needs nobody. Every `sleep` is on the virtual
clock."""

from __future__ import annotations

import anyio
from attrs import evolve

from fixtures.sim.clock import sleep
from fixtures.sim.layers.service.serving import UNITS, service_config
from fixtures.sim.seeds import NAMES
from orchestrator.config.supervise import SuperviseSection
from states.health.room import file_system_rooms
from states.model.problem import Severity
from states.model.remedy import ManualTaskKind
from tests.sim.service_supervised_support import supervised

ONE, OTHER = NAMES
OBSERVED = evolve(service_config(), supervise=SuperviseSection(policy="observe"))


def critical(watchman):
    return [one for one in watchman.told.snapshots[-1].alarms if one.severity is Severity.CRITICAL]


def test_a_unit_that_stays_down_is_one_critical_alarm_until_clients_are_served(tmp_path):
    async def act(scene, watchman):
        scene.stack.running[0].discard(UNITS[1])
        await sleep(6)
        assert not critical(watchman), "a short one calls nobody"
        await sleep(10)
        assert len(critical(watchman)) == 1, watchman.told.lines
        (alarm,) = critical(watchman)
        assert (alarm.key, alarm.what.split()[-3:]) == ("not-served:r0", ["are", "not", "served"])
        assert alarm.advice.command == ("orchestrate", "up")
        assert (await scene.up()).code == 0
        await sleep(10)
        assert not watchman.told.alarms

    supervised(tmp_path, act, OBSERVED)


def test_a_lost_node_that_nobody_replaces_is_an_outage_with_a_next_step(tmp_path):
    async def act(scene, watchman):
        scene.stack.cut(0)
        await sleep(30)
        (outage,) = [one for one in critical(watchman) if one.code == "not-served"]
        assert outage.advice.command == ("orchestrate", "fence", ONE)
        assert watchman.told.lines.count("alarm not-served:r0, critical") == 1

    supervised(tmp_path, act, OBSERVED)


def test_nobody_is_called_to_a_take_over_that_needs_nobody(tmp_path):
    async def act(scene, watchman):
        told = set()
        scene.stack.cut(0)
        with anyio.fail_after(60):
            while scene.stack.answering != [1]:
                told |= {
                    one
                    for one in watchman.told.snapshots[-1].alarms
                    if one.code in ("node-unreachable", "fencing", "frozen")
                }
                await sleep(0.05)
        assert {(one.severity, one.advice.first.kind) for one in told} == {(Severity.WARNING, ManualTaskKind.WAIT)}
        await sleep(20)
        assert not critical(watchman)

    supervised(tmp_path, act)


def test_a_lost_standby_is_a_warning(tmp_path):
    async def act(scene, watchman):
        scene.stack.cut(1)
        await sleep(60)
        assert watchman.told.alarms
        assert not critical(watchman)

    supervised(tmp_path, act)


def test_a_file_system_that_fills_is_a_warning_and_then_critical(tmp_path):
    async def act(scene, watchman):
        for percent, severities in ((93, [Severity.WARNING]), (100, [Severity.CRITICAL]), (50, [])):
            scene.stack.percent = percent
            await sleep(15)
            assert [
                one.severity for one in watchman.told.snapshots[-1].alarms if one.code == "file-system-full"
            ] == severities

    supervised(tmp_path, act)


def test_the_warning_of_a_full_file_system_does_not_come_and_go_with_each_file(tmp_path):
    async def act(scene, watchman):
        for percent, warns in ((89, False), (90, True), (88, True), (87, False)):
            scene.stack.percent = percent
            await sleep(330)  # only the regular look sees such small changes
            assert any(one.code == "file-system-full" for one in watchman.told.snapshots[-1].alarms) == warns, percent

    supervised(tmp_path, act)


def test_the_room_is_read_again_long_before_it_is_low(tmp_path):
    async def act(scene, watchman):
        for percent in (20, 85):
            scene.stack.percent = percent
            await sleep(15)
            seen = watchman.told.snapshots[-1]
            assert [one.room.used_percent for one in file_system_rooms(seen.goal, seen.facts)] == [percent]

    supervised(tmp_path, act)
