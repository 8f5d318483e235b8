"""When a symptom becomes an alarm. The clock is virtual."""

from types import SimpleNamespace

import anyio
import trio.testing

from fixtures.sim.layers.service.serving import service_config
from orchestrator.abilities.symptoms import alarms
from states.abilities.symptoms.problems import PACKETS_LOST, STEP_FAILED
from states.model.problem import Problem

LOST, FAILED = Problem(PACKETS_LOST, "r0", "lost"), Problem(STEP_FAILED, "nas01", "failed")


def test_a_symptom_is_an_alarm_from_its_second_sighting_in_a_row_until_it_is_gone(monkeypatch):
    listener = alarms.SymptomAlarms(SimpleNamespace(config=service_config()), lambda: 0.0)
    listener.on_snapshot(SimpleNamespace(facts=None, maintenance=(), repairing=False, leases=()))
    answers, raised = iter([[LOST], [], [LOST, FAILED], [LOST, FAILED], []]), []

    async def find_symptoms(*_, **__):
        raised.append(listener.alarms)
        return next(answers, [])

    async def play():
        with anyio.move_on_after(1000):
            await listener.run()

    monkeypatch.setattr(alarms, "find_symptoms", find_symptoms)
    anyio.run(play, backend="trio", backend_options={"clock": trio.testing.MockClock(autojump_threshold=0)})
    assert raised[1:6] == [(), (), (), (LOST,), ()]
