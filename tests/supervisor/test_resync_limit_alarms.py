"""When the limit of a resync becomes the alarm `resync-slow`. tests/lab/test_routine_work.py measures real limits."""

from __future__ import annotations

from types import SimpleNamespace

import anyio
import pytest

from fixtures.sim.clock import on_virtual_clock, sleep
from fixtures.sim.seeds import config_for
from orchestrator.supervisor.listeners import resync_limit_alarms as module
from states.model.facts import ClusterFacts
from states.model.problem import Severity
from states.model.remedy import Advice
from states.watch.resync_limit import LimitKind, ResyncLimit

SETTING, NETWORK, HUNG = LimitKind.SETTING, LimitKind.NETWORK, LimitKind.HUNG_DISK


def alarms_after(monkeypatch, measured):
    """The severities after each measurement, and after the resync has ended."""
    limits, seen = iter(measured), []

    async def measure(_remote, _facts):
        kind, seconds_left = next(limits)
        return [ResyncLimit("r0", kind, "it is limited", "1 MiB/s", Advice(), seconds_left)]

    async def live():
        listener = module.ResyncLimitAlarms(SimpleNamespace(config=config_for()))
        without_resync = SimpleNamespace(facts=ClusterFacts(), maintenance=frozenset())
        listener.on_snapshot(without_resync)
        async with anyio.create_task_group() as group:
            group.start_soon(listener.run)
            await sleep(1)
            for _ in measured:
                await sleep(module.MEASURE_SECONDS)
                seen.append([one.severity for one in listener.alarms if one.code == "resync-slow"])
            group.cancel_scope.cancel()
        listener.on_snapshot(without_resync)
        seen.append(list(listener.alarms))

    monkeypatch.setattr(module, "measure_resync_limits", measure)
    on_virtual_clock(0, live)
    return seen


@pytest.mark.parametrize(
    ("measured", "told"),
    [
        ([(SETTING, 5000), (SETTING, 5000), (SETTING, 30)], [[], [Severity.NOTICE], [Severity.NOTICE]]),
        ([(SETTING, 5000), (NETWORK, 5000), (SETTING, 5000)], [[], [], []]),
        ([(SETTING, 500), (SETTING, 470)], [[], []]),
        ([(HUNG, None), (HUNG, None)], [[], [Severity.WARNING]]),
    ],
    ids=["twice the same, until it ends", "another one each time", "soon over", "a disk hangs"],
)
def test_only_a_lasting_limit_of_a_long_resync_is_told(monkeypatch, measured, told):
    assert alarms_after(monkeypatch, measured) == [*told, []]
