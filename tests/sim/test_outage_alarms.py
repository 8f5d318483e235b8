"""What people are told of an outage of a service, and of a take-over that needs nobody. Every `sleep` is on the virtual clock."""

from __future__ import annotations

import anyio
import pytest
from attrs import evolve

from fixtures.sim.clock import sleep
from fixtures.sim.seeds import NAMES
from fixtures.sim.stack.serving import UNITS, service_config
from orchestrator.config.supervise import SuperviseSection
from states.alarm import Severity
from states.remedy import ByHand
from tests.sim.test_service_supervised import supervised, until_answered

ONE, OTHER = NAMES
OBSERVED = evolve(service_config(), supervise=SuperviseSection(policy="observe"))


def critical(watchman):
    return [one for one in watchman.told.pictures[-1].alarms if one.severity is Severity.CRITICAL]


def test_a_unit_that_stays_down_is_one_critical_alarm_until_clients_are_served(tmp_path):
    async def act(scene, watchman):
        scene.stack.services.end(0, UNITS[0])
        await sleep(6)
        assert not critical(watchman), "a short one calls nobody"
        await sleep(10)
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
        (outage,) = [one for one in critical(watchman) if one.name == "not-served"]
        assert outage.advice.command == ("orchestrate", "fence", ONE)
        assert watchman.told.lines.count("alarm not-served:r0, critical") == 1

    supervised(tmp_path, act, OBSERVED)


@pytest.mark.parametrize("lost", [0, 1])
def test_nobody_is_called_to_a_take_over_that_needs_nobody(tmp_path, lost):
    async def act(scene, watchman):
        told = set()
        scene.stack.cut(lost)
        with anyio.fail_after(60):
            while f"node-off:{NAMES[lost]}" not in watchman.told.alarms:
                told |= set(watchman.told.pictures[-1].alarms)
                await sleep(0.05)
        await until_answered(scene, 1 - lost, 30)
        for alarm in told:
            if alarm.name in ("node-unreachable", "fencing", "frozen"):
                assert alarm.severity is Severity.WARNING, alarm
                assert alarm.advice.first.kind is ByHand.WAIT, alarm
        assert lost or any(one.name == "node-unreachable" for one in told)

    supervised(tmp_path, act)
