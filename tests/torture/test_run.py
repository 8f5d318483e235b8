"""Seeds, rounds, the file that makes a run resumable, and how the owner reads advice."""

from __future__ import annotations

import tomllib
from itertools import islice

import pytest

from fixtures.torture import __main__ as torture
from fixtures.torture.events import DECKS, dealt
from fixtures.torture.file_server import FileServer
from fixtures.torture.owner import Step, forecasts, step_from_advice, steps_from_text
from fixtures.torture.pair import SHARES_ON_GFS2, WITH_SHARES, WITH_VERSIONS
from fixtures.torture.rounds import Outcome, Round
from fixtures.torture.versioned_server import VersionedServer
from orchestrator.config import load


def sequence(seed, events):
    return [(event, chance.random()) for event, chance in islice(dealt("service", seed), events)]


def test_a_seed_gives_the_same_events_however_many_are_asked_for():
    assert sequence(3, 40)[:7] == sequence(3, 7) != sequence(4, 7)
    assert {event for event, _ in sequence(3, len(DECKS["service"]))} == set(DECKS["service"])


def test_the_default_run_has_both_kinds():
    plans = torture.rounds_of(300, None, 1)
    assert [sum(plan.events for plan in plans if plan.kind == kind) for kind in ("service", "gfs2")] == [220, 80]
    assert [plan.events for plan in torture.rounds_of(25, "gfs2", 7)] == [20, 5]
    assert [plan.events for plan in torture.rounds_of(60, "office", 1)] == [30, 30]


def test_a_failed_round_is_recorded_told_with_its_seed_and_not_played_again(tmp_path, monkeypatch, capsys):
    plan, failed, state = (
        Round("gfs2", 17, 20, ("hang",)),
        Outcome(4, 1, 100, 9, "hang", ("both nodes served",)),
        tmp_path / "state",
    )
    monkeypatch.setattr(torture, "play", lambda *_: failed)
    state.write_text('{"program": ["torn')
    run = torture.Run(("orchestrate",), tmp_path, state, {}, 20)
    run.play(plan)
    assert torture.finished(state, ("orchestrate",)) == {plan: failed}
    assert torture.finished(state, ("another",)) == {}
    assert torture.report(run, [plan], None) == 1
    assert "To repeat it: make torture KIND=gfs2 SEED=17 EVENTS=5 ONLY=hang\n" in capsys.readouterr().out


@pytest.mark.parametrize("kind", WITH_SHARES)
def test_the_file_servers_have_a_valid_cluster_toml(kind, tmp_path):
    server = FileServer(kind, tmp_path, (), None)
    server.write_config()
    assert bool(load(tmp_path / "cluster.toml").share) is not server.by_hand


@pytest.mark.parametrize("kind", WITH_VERSIONS)
def test_the_servers_with_versions_have_a_valid_cluster_toml(kind, tmp_path):
    VersionedServer(kind, tmp_path, (), None, repository="rest:http://10.99.0.31:8000/nas").write_config()
    config = load(tmp_path / "cluster.toml")
    assert (config.versions is not None, bool(config.backup.repository)) == (True, True)
    assert bool(config.filesystem) is kind.startswith("gfs2")


def test_the_pair_on_which_both_serve_has_nothing_that_an_owner_would_not_write(tmp_path):
    FileServer(SHARES_ON_GFS2, tmp_path, (), None).write_config()
    written = tomllib.loads((tmp_path / "cluster.toml").read_text())
    assert "corosync" not in written
    assert set(written["resource"]["r0"]) == {"minor", "disk"}
    assert set(written["filesystem"]["files"]) == {"resource", "mount"}
    assert set(written["supervise"]) == {"on_nodes", "alerts", "without"}
    assert not any("power_wait" in node["fence"]["options"] for node in written["node"].values())


def test_a_round_that_was_not_finished_is_no_pass(tmp_path):
    assert torture.report(torture.Run(("orchestrate",), tmp_path, None, {}, 20), [Round("service", 1, 20)], None) == 4


def test_each_node_that_serves_has_the_forecast_of_its_own_death():
    worst, other = {"serving": [], "needs_person": True}, {"serving": ["a"], "needs_person": False}
    status = {"served": {"nodes": ["a", "b"]}, "what_if": worst, "what_if_each": [worst, other]}
    assert forecasts(status) == {"a": worst, "b": other}
    assert forecasts({"served": {"nodes": ["a"]}, "what_if": None}) == {}


def test_advice_is_read_from_its_key_or_else_from_the_text():
    advice = {
        "task": {"kind": "switch-off", "words": "", "node": "linux-nas01"},
        "machine": None,
        "argv": ["orchestrate", "up"],
        "cost": None,
    }
    assert step_from_advice(advice) == Step(("orchestrate", "up"), task="switch-off", node="linux-nas01")
    text = (
        "type `orchestrate fence-ack linux-nas02`, and to serve without it: orchestrate\n  up --degraded. See "
        "orchestrate status"
    )
    assert [step.words[1:] for step in steps_from_text(text)] == [
        ("fence-ack", "linux-nas02", "--yes"),
        ("up", "--degraded"),
    ]
