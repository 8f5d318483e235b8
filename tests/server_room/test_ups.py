"""What the probe of the UPS says and does, if the stop is not allowed or fails."""

import tomllib
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import AsyncMock

import anyio
import pytest
from attrs import evolve

from fixtures.sim.layers.service.serving import service_config
from fixtures.situations import HERE, load
from orchestrator.errors import LeaseHeldError
from orchestrator.probes.probe import Question
from orchestrator.subjects.ups import nut, probe, stop
from orchestrator.subjects.ups.section import UpsSection
from orchestrator.transport import CommandExited
from states.model.facts import ClusterFacts
from states.model.problem import Problem
from states.subjects.ups.facts import Power, PowerStop, UpsReading
from states.subjects.ups.problems import ON_BATTERY, UPS_UNREACHABLE, readiness_problems, ups_problems

FACTS = load(HERE / "there").facts
MODELS = tomllib.loads((Path(__file__).parents[2] / "fixtures/captures/nut/models.toml").read_text())


@pytest.fixture
def ask(monkeypatch):
    """Returns the alarms, whether a stop was tried, and the number of calls to the nodes. Each stop fails."""

    def asked(
        flags, *, stops=True, policy="repair", journal="journal", uptime=9999.0, raised=(), tolerated=(), **values
    ):
        reading = UpsReading(tuple(flags.split()), why_silent="" if flags else "no connection", **values)
        monkeypatch.setattr(probe, "read_ups", AsyncMock(return_value=reading))
        monkeypatch.setattr(stop, "follow_power", follow := AsyncMock(side_effect=LeaseHeldError("an update runs")))
        config = service_config()
        config = evolve(
            config,
            ups=UpsSection("u@ups.invalid", stops, tolerated=tolerated),
            supervise=evolve(config.supervise, policy=policy),
        )
        run = AsyncMock(return_value=CommandExited(0, b"", b""))
        facts = ClusterFacts(tuple(evolve(one, uptime=uptime) for one in FACTS.nodes))
        remote = SimpleNamespace(config=config, transport=SimpleNamespace(run=run))
        before = tuple(Problem(kind, "UPS", "") for kind in raised)
        question = Question(remote, facts, 0.0, may_repair=bool(journal), raised=before, journal=journal)
        problems = tuple(one for each in probe.PROBES for one in anyio.run(each.ask, question).problems)
        return problems, follow.called, run.call_count

    return asked


@pytest.mark.parametrize("flags", ["OL", "OL CHRG LB", "OB CAL LB"])
def test_with_power_no_node_is_asked(ask, flags):
    assert ask(flags) == ((), False, 0)


@pytest.mark.parametrize("how", [{"stops": False}, {"policy": "observe"}, {"journal": None}])
def test_without_leave_to_stop_the_owner_is_told_to(ask, how):
    (alarm,), is_tried, _ = ask("OB LB", **how)
    assert (alarm.severity.value, alarm.advice.command, is_tried) == ("critical", ("orchestrate", "down"), False)


def test_a_battery_that_runs_out_on_mains_stops_the_pair_at_once(ask):
    (alarm,), is_tried, _ = ask("OL DISCHRG LB", charge_percent=4, runtime_seconds=45)
    assert (alarm.severity.value, is_tried) == ("critical", True)
    assert not ask("OL DISCHRG LB", charge_percent=100, runtime_seconds=1800)[1]


def test_a_stop_that_fails_is_told_with_its_cause(ask):
    (alarm,), _, _ = ask("OB LB")
    assert alarm.what == "the UPS is running out, and the pair could not be stopped"
    assert alarm.evidence == "u@ups.invalid reports OB LB; an update runs"


@pytest.mark.parametrize(("uptime", "is_tried"), [(9999.0, True), (60.0, False)])
def test_an_alarm_from_before_a_blackout_stops_nothing(ask, uptime, is_tried):
    assert ask("", uptime=uptime, raised=(ON_BATTERY, UPS_UNREACHABLE))[1] is is_tried


def test_a_worn_battery(ask):
    assert [one.code for one in ask("OL RB")[0]] == ["ups-battery-worn"]


@pytest.mark.parametrize(
    ("values", "is_tried"),
    [
        ({"runtime_seconds": 301}, False),
        ({"runtime_seconds": 300}, True),
        ({"runtime_seconds": 481, "low_seconds": 300}, False),
        ({"runtime_seconds": 480, "low_seconds": 300}, True),
        ({"runtime_seconds": 1300, "charge_percent": 36, "low_percent": 30}, False),
        ({"runtime_seconds": 1220, "charge_percent": 34, "low_percent": 30}, True),
        ({"runtime_seconds": 0, "charge_percent": 90}, False),
        ({"charge_percent": 31}, False),
        ({"charge_percent": 30}, True),
        ({"charge_percent": 0}, False),
    ],
)
def test_the_stop_begins_three_minutes_before_the_ups_calls_its_battery_low(ask, values, is_tried):
    assert ask("OB DISCHRG", **values)[1] is is_tried
    assert not any(ask(flags, **values)[1] for flags in ("OL", "OL DISCHRG", "OB CAL"))
    assert not Power(UpsReading(("OB",), **values), early_seconds=0).must_stop


@pytest.mark.parametrize("flag", ["BYPASS", "OVER", "OFF", "ALARM", "DISCHRG", "LB", "NEWWORD"])
def test_a_doubtful_or_unknown_flag_is_an_alarm_until_it_is_tolerated(ask, flag):
    (alarm,), is_tried, _ = ask(f"OL {flag}")
    assert (alarm.code, is_tried, flag in alarm.remedy) == ("ups-not-ready", False, True)
    assert ask(f"OL {flag}", tolerated=(flag,)) == ((), False, 0)


def test_a_forced_shutdown_that_outlasts_the_power_failure_names_upsd(ask):
    power = Power(UpsReading(("FSD", "OL")), stops=(PowerStop("a", 60),))
    (alarm,) = ups_problems("u@h", power, stops_by_itself=True)
    assert (alarm.code, power.may_start, "restart nut-server" in alarm.remedy) == ("stopped-for-ups", False, True)
    assert ask("FSD OL", tolerated=("FSD",)) == ((), False, 0)


@pytest.mark.parametrize("how", [{"tolerated": ("OB",)}, {"tolerated": ("OL BYPASS",)}])
def test_mistakes_in_the_section(how):
    assert len(list(UpsSection("u@h", **how).problems())) == 1


@pytest.mark.parametrize("model", MODELS)
def test_real_models(model):
    said = MODELS[model]
    ups = nut.parse_answers(
        [f'VAR u {one} "{said[one]}"' if one in said else "ERR VAR-NOT-SUPPORTED" for one in nut.VARIABLES]
    )
    power = Power(ups, early_seconds=180)
    found = (*ups_problems("u@h", power, stops_by_itself=True), *readiness_problems("u@h", ups, 180))
    assert [one.code + " critical" * (one.severity.value == "critical") for one in found] == said["problems"]
