"""What the probe of the UPS says and does, if the stop is not allowed or fails."""

from types import SimpleNamespace
from unittest.mock import AsyncMock

import anyio
import pytest
from attrs import evolve

from fixtures.sim.layers.service.serving import service_config
from fixtures.situations import HERE, load
from orchestrator.abilities.ups import probe, stop
from orchestrator.config.server_room import UpsSection
from orchestrator.errors import LeaseHeldError
from orchestrator.probes.probe import Question
from orchestrator.transport import CommandExited
from states.abilities.ups.facts import UpsReading
from states.abilities.ups.problems import ON_BATTERY, UPS_UNREACHABLE
from states.model.facts import ClusterFacts
from states.model.problem import Problem

FACTS = load(HERE / "there").facts


@pytest.fixture
def ask(monkeypatch):
    """Returns the alarms, whether a stop was tried, and the number of calls to the nodes. Each stop fails."""

    def asked(flags, *, stops=True, policy="repair", journal="journal", uptime=9999.0, raised=()):
        reading = UpsReading(tuple(flags.split()), why_silent="" if flags else "no connection")
        monkeypatch.setattr(probe, "read_ups", AsyncMock(return_value=reading))
        monkeypatch.setattr(stop, "follow_power", follow := AsyncMock(side_effect=LeaseHeldError("an update runs")))
        config = service_config()
        config = evolve(
            config, ups=UpsSection("u@ups.invalid", stops), supervise=evolve(config.supervise, policy=policy)
        )
        run = AsyncMock(return_value=CommandExited(0, b"", b""))
        facts = ClusterFacts(tuple(evolve(one, uptime=uptime) for one in FACTS.nodes))
        remote = SimpleNamespace(config=config, transport=SimpleNamespace(run=run))
        before = tuple(Problem(kind, "UPS", "") for kind in raised)
        question = Question(remote, facts, 0.0, may_repair=bool(journal), raised=before, journal=journal)
        return anyio.run(probe.PROBES[0].ask, question).problems, follow.called, run.call_count

    return asked


@pytest.mark.parametrize("flags", ["OL", "OL CHRG LB", "OB CAL LB"])
def test_with_power_no_node_is_asked(ask, flags):
    assert ask(flags) == ((), False, 0)


@pytest.mark.parametrize("how", [{"stops": False}, {"policy": "observe"}, {"journal": None}])
def test_without_leave_to_stop_the_owner_is_told_to(ask, how):
    (alarm,), is_tried, _ = ask("OB LB", **how)
    assert (alarm.severity.value, alarm.advice.command, is_tried) == ("critical", ("orchestrate", "down"), False)


def test_a_stop_that_fails_is_told_with_its_cause(ask):
    (alarm,), _, _ = ask("OB LB")
    assert alarm.what == "the UPS is running out, and the pair could not be stopped"
    assert alarm.evidence == "u@ups.invalid reports OB LB; an update runs"


@pytest.mark.parametrize(("uptime", "is_tried"), [(9999.0, True), (60.0, False)])
def test_an_alarm_from_before_a_blackout_stops_nothing(ask, uptime, is_tried):
    assert ask("", uptime=uptime, raised=(ON_BATTERY, UPS_UNREACHABLE))[1] is is_tried


def test_a_worn_battery(ask):
    assert [one.code for one in ask("OL RB")[0]] == ["ups-battery-worn"]
