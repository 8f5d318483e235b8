"""What a probe could not find out is not taken for good news. The clock is virtual."""

import sys
from contextlib import asynccontextmanager
from types import SimpleNamespace
from unittest.mock import AsyncMock

import anyio
import pytest
from attrs import evolve

from fixtures.sim.clock import on_virtual_clock
from fixtures.sim.layers.service.serving import file_server_config
from fixtures.situations import HERE, ONE, OTHER, load
from orchestrator.cli import check, impatient_look, status_plugin, status_report, watch
from orchestrator.cli.overview import Overview, row_from_facts
from orchestrator.probes import all_probes, probe_alarms, viewer
from orchestrator.probes.probe import Answer, Question
from orchestrator.render import print_findings
from orchestrator.subjects.shares import trial as share_trial
from orchestrator.subjects.shares.section import ShareSection
from orchestrator.subjects.symptoms import read
from orchestrator.subjects.symptoms.waiting_writes import find_waiting_writes
from orchestrator.transport import CommandExited
from states.health.cluster_findings import exit_code_for_findings
from states.health.problem_kinds import alarm_from_record, alarm_to_record
from states.health.unserved import WRITES_WAIT
from states.model.problem import Problem, SideOf
from states.model.state_enums import Role
from states.subjects.symptoms.problems import FILE_SYSTEM_ERRORS, PACKETS_LOST
from states.watch.cluster_snapshot import ClusterSnapshot
from tests.support.stack_cluster import facts_of, loaded

CONFIG, CASE = file_server_config(team=ShareSection()), load(HERE / "service-serves")
BY_NAME = {one.name: one for one in all_probes.PROBES}
LOST, WAITING = Problem(PACKETS_LOST, "r0", "lost"), Problem(WRITES_WAIT, "r0", "waiting")
DAMAGED = {node: Problem(FILE_SYSTEM_ERRORS, SideOf("r0", node), "damaged") for node in (ONE, OTHER)}
NOTHING_FOUND = CommandExited(0, b"\n==end 5.00\n", b"")


class Remote(SimpleNamespace):
    def in_turns(self):
        return self


def snapshot(*kept):
    facts = CASE.facts
    for node in kept:
        facts = facts.with_node(evolve(facts.node(node), maintenance="new memory"))
    return ClusterSnapshot("nas", 0.0, CASE.goal, facts)


# -- the plugin --------------------------------------------------------------------------------------------------------


@pytest.fixture
def plugin(tmp_path, monkeypatch):
    """The plugin's result for a healthy pair with these probes. `outcome`: of each command on a node."""
    config = loaded(tmp_path)

    def run(*probes, outcome=NOTHING_FOUND):
        @asynccontextmanager
        async def connect(_):
            yield Remote(config=config, transport=SimpleNamespace(run=AsyncMock(return_value=outcome)))

        monkeypatch.setattr(all_probes, "PROBES", probes)
        monkeypatch.setattr(status_plugin, "complete_config_from_nodes", AsyncMock(return_value=config))
        monkeypatch.setattr(impatient_look, "connect_to_nodes", connect)
        for name in ("look_at_all_nodes", "add_health_check_results"):
            monkeypatch.setattr(impatient_look, name, AsyncMock(return_value=facts_of(config)))
        overview = Overview([config])
        on_virtual_clock(0, lambda: status_plugin._ask_within(overview, 30, 0))
        return overview.rows[config.path].health

    return run


def taking(name, seconds, *found):
    async def ask(_):
        await anyio.sleep(seconds)
        return Answer(found)

    return evolve(BY_NAME[name], ask=ask)


def test_the_plugin_is_not_ok_without_the_answer_of_a_probe(plugin):
    health = plugin(taking("symptoms", 100), taking("next kernel", 1))
    assert (health.level.name, health.summary) == ("UNKNOWN", "not checked, because a node did not answer: symptoms")


@pytest.mark.parametrize("name", ["symptoms", "next kernel"])
def test_nor_if_the_command_of_a_probe_has_timed_out(plugin, name, monkeypatch):
    monkeypatch.setattr(all_probes, "fetch_next_kernels", AsyncMock(return_value=()))
    assert plugin(BY_NAME[name], outcome=CommandExited(124, b"", b"")).level.name == "UNKNOWN"


def test_a_slow_probe_hides_no_alarm_and_gets_the_time_that_the_look_has_left(plugin):
    assert plugin(taking("symptoms", 15, WAITING), taking("next kernel", 100)).level.name == "CRITICAL"


def test_a_probe_without_alarms_is_not_missed(plugin):
    assert plugin(BY_NAME["symptoms"], taking("preparation", 100)).level.name == "OK"


def test_writes_that_complete_do_not_make_the_probe_slow():
    ended = []

    async def run(command):
        if "\nshow_drbd_requests 5" in command.argv[-1]:
            await anyio.sleep(5)
            ended.append(command.host)
        return NOTHING_FOUND

    remote = Remote(config=CONFIG, transport=SimpleNamespace(run=run))
    on_virtual_clock(0, lambda: find_waiting_writes(remote, CASE.facts, [(ONE, "r0", 0), (OTHER, "r0", 0)]))
    assert not ended


# -- status, check and watch -------------------------------------------------------------------------------------------

TIMED_OUT = CommandExited(124, b"", b"")


def remote_with(config, outcome):
    return Remote(config=config, transport=SimpleNamespace(run=AsyncMock(return_value=outcome)))


@pytest.mark.parametrize("policy", ["repair", "off"])
@pytest.mark.parametrize("outcome", [NOTHING_FOUND, TIMED_OUT], ids=["answered", "timed out"])
def test_check_and_status_say_what_a_node_has_not_answered(tmp_path, monkeypatch, capsys, outcome, policy):
    config = loaded(tmp_path)
    config, facts = evolve(config, supervise=evolve(config.supervise, policy=policy)), facts_of(config)
    monkeypatch.setattr(all_probes, "PROBES", [BY_NAME["symptoms"]])
    probed = anyio.run(all_probes.ask_probes, Question(remote_with(config, outcome), facts, 0.0))
    found = check.findings_of_check(config, facts, probed)
    print_findings(found, sys.stdout)
    of_check = capsys.readouterr().out
    status_report.print_status(config, facts, {}, probed=probed)
    of_json = str(status_report.status_to_json(config, facts, {}, probed=probed))
    outputs = (of_check, capsys.readouterr().out, of_json, row_from_facts(config, facts, probed=probed).summary)
    assert ["not everything was checked" in one for one in outputs] == [outcome is TIMED_OUT] * 4
    assert (exit_code_for_findings(found), "nothing found" in of_check) == (0, outcome is NOTHING_FOUND)


def test_watch_says_so_until_the_probe_has_an_answer(monkeypatch, capsys):
    shown = []

    async def live():
        probes = viewer.ViewerProbes(Remote(config=CONFIG), lambda: 0.0, shown.append, complete=True)
        probes.on_snapshot(snapshot())
        for seconds in (100, 1):
            monkeypatch.setattr(all_probes, "PROBES", [taking("symptoms", seconds)])
            with anyio.move_on_after(100):
                await probes.run()

    on_virtual_clock(0, live)
    assert [[one.code for one in seen.alarms] for seen in shown] == [["not-checked"], []]
    watch.JsonLinesDisplay(CONFIG).print_snapshot(shown[0])
    assert "not everything was checked" in capsys.readouterr().out


def test_backups_are_not_checked_if_no_node_tells_its_record(monkeypatch):
    config = evolve(CONFIG, backup=evolve(CONFIG.backup, repository="/backups"))
    monkeypatch.setattr(all_probes, "PROBES", [BY_NAME["backups"]])
    question = Question(remote_with(config, TIMED_OUT), CASE.facts, 0.0)
    assert anyio.run(all_probes.collect_answers, question).unanswered == ("backups",)


def test_check_names_a_trial_of_the_shares_that_has_no_answer(monkeypatch):
    monkeypatch.setattr(share_trial, "_can_try", lambda _, node: node.name == ONE)
    transport = remote_with(CONFIG, TIMED_OUT).transport
    found = anyio.run(share_trial.find_refusing_shares, CONFIG, transport, CASE.facts)
    assert [(one.code, one.about) for one in found] == [("shares-untried", ONE)]


# -- a supervisor ------------------------------------------------------------------------------------------------------


@pytest.fixture
def supervised(monkeypatch):
    """The alarms of the symptoms' listener after each of these pairs of a snapshot and seconds."""

    def run(ask, *phases, standing=()):
        seen = []

        async def restarting(listener):
            while True:
                with pytest.raises(ZeroDivisionError):
                    await listener.run()

        async def live():
            remote = Remote(config=CONFIG)
            (listener,) = probe_alarms.create_probe_alarms(CONFIG, lambda facts: Question(remote, facts, 0.0), standing)
            async with anyio.create_task_group() as group:
                group.start_soon(restarting, listener)
                for shown, seconds in phases:
                    listener.on_snapshot(shown)
                    await anyio.sleep(seconds)
                    seen.append(listener.alarms)
                group.cancel_scope.cancel()

        monkeypatch.setattr(probe_alarms, "PROBES", [evolve(BY_NAME["symptoms"], ask=ask)])
        on_virtual_clock(0, live)
        return seen

    return run


def test_a_probe_that_fails_again_has_an_alarm_until_it_works_also_across_a_restart(supervised):
    ask = AsyncMock(side_effect=[ZeroDivisionError("secret")] * 2 + [Answer()] * 9)
    once, (alarm,), later = supervised(ask, (snapshot(), 130), (snapshot(), 30), (snapshot(), 300))
    assert (once, alarm.code, later) == ((), "probe-failed", ())
    assert (alarm.kind.only_leader_knows, "secret" in repr(alarm)) == (True, False)
    stored = alarm_from_record(alarm_to_record(alarm))
    (kept,), later = supervised(ask, (snapshot(), 1), (snapshot(), 130), standing=[stored])
    assert (kept.key, kept.kind, later) == (alarm.key, alarm.kind, ())


def test_a_probe_that_fails_does_not_end_a_supervisor_that_stands_by(monkeypatch):
    failures, shown = [], []

    async def live():
        remote = Remote(config=CONFIG)
        probes = viewer.ViewerProbes(remote, lambda: 0.0, shown.append, report_failure=failures.append)
        probes.on_snapshot(snapshot())
        with anyio.move_on_after(200):
            await probes.run()

    monkeypatch.setattr(viewer, "ask_probes", AsyncMock(side_effect=ZeroDivisionError))
    on_virtual_clock(0, live)
    assert len(failures) == 2


@pytest.mark.parametrize(
    ("kept", "told"),
    [([OTHER], {WAITING, DAMAGED[ONE]}), ([ONE], {DAMAGED[OTHER]}), ([ONE, OTHER], set())],
    ids=["the standby", "the server", "both"],
)
def test_maintenance_silences_only_what_it_explains(supervised, kept, told):
    assert CASE.facts.node(ONE).side("r0").role is Role.PRIMARY
    found = (LOST, WAITING, *DAMAGED.values())
    phases = (snapshot(), 150), (snapshot(*kept), 1), (snapshot(*kept), 600)
    before, at_once, later = map(set, supervised(AsyncMock(return_value=Answer(found)), *phases))
    assert (before, at_once, later) == (set(found), told, told)
    assert set(all_probes.alarms_among(found, CONFIG, snapshot(*kept).facts)) == told


def test_a_supervisor_opens_no_share_on_a_node_in_maintenance(monkeypatch):
    trial = AsyncMock(return_value={})
    monkeypatch.setattr(read, "try_shares_on_nodes", trial)
    remote = Remote(config=CONFIG, transport=SimpleNamespace(run=AsyncMock(return_value=NOTHING_FOUND)))
    anyio.run(BY_NAME["symptoms"].ask, Question(remote, snapshot(OTHER).facts, 0.0, may_repair=True))
    assert [node.name for node in trial.call_args.args[2].nodes if node.reachable] == [ONE]


def test_lost_packets_stay_an_alarm_while_they_come_and_go(supervised):
    answers = [Answer([LOST, WAITING])] * 2 + ([Answer()] * 5 + [Answer([LOST])]) * 4 + [Answer()] * 99
    seen = supervised(AsyncMock(side_effect=answers), (snapshot(), 170), *[(snapshot(), 20)] * 40)
    assert (set(seen[:35]), seen[-1]) == ({(LOST,)}, ())
