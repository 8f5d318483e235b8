"""A probe that has learnt nothing about the cause of an alarm does not end that alarm."""

import subprocess
from types import SimpleNamespace
from unittest.mock import AsyncMock

import anyio
import pytest
from attrs import evolve

from fixtures.sim.layers.service.serving import file_server_config
from fixtures.situations import HERE, ONE, OTHER, load
from orchestrator.probes import all_probes
from orchestrator.probes.probe import Question
from orchestrator.subjects.backup.nodes import BackupNodes, KnownBackups
from orchestrator.subjects.shares import trial
from orchestrator.subjects.shares.section import ShareSection
from orchestrator.subjects.users import probe as users_probe
from orchestrator.subjects.versions import probe as versions_probe
from orchestrator.subjects.versions.reports import NodeAnswer
from orchestrator.subjects.versions.section import VersionsSection
from orchestrator.transport import CommandExited
from states.health.problem_kinds import alarm_from_record, alarm_to_record
from states.health.unserved import WRITES_WAIT, facts_with_probed_outages, refusing_share_problem
from states.model.facts import NodeFacts
from states.model.problem import Problem, Severity, SideOf
from states.model.state_enums import Node
from states.subjects.backup.problems import RESTORE_UNFINISHED
from states.subjects.backup.record import BackupRecord
from states.subjects.symptoms.problems import FILE_SYSTEM_ERRORS
from states.subjects.users.problems import ACCOUNT_CONFLICT, ACCOUNTS_UNTRUSTED, AccountDifferences
from states.subjects.versions.problems import NO_NEW_VERSIONS, THIN_POOL_FULL, VERSIONS_LOST, GuardReport
from states.watch.alarm_timing import LastingProblems

CONFIG = file_server_config(team=ShareSection())
FACTS = load(HERE / "there").facts
TIMED_OUT, NOTHING_FOUND = CommandExited(124, b"", b""), CommandExited(0, b"\n==end 5.00\n", b"")
REFUSES = refusing_share_problem("team", ONE, "NT_STATUS_BAD_NETWORK_NAME", "", serves=True)
DAMAGED, WAITING = Problem(FILE_SYSTEM_ERRORS, SideOf("r0", ONE), "damaged"), Problem(WRITES_WAIT, "r0", "waiting")


def stored(alarm):
    return alarm_from_record(alarm_to_record(alarm))


def stays(name, alarm, outcome=NOTHING_FOUND, facts=FACTS, config=CONFIG):
    """`outcome`: of each command on the first node."""

    async def run(command):
        return outcome if command.host == ONE else NOTHING_FOUND

    (probe,) = (one for one in all_probes.PROBES if one.name == name)
    remote, raised = SimpleNamespace(config=config, transport=SimpleNamespace(run=run)), (stored(alarm),)
    answer, lasting = anyio.run(probe.ask, Question(remote, facts, 0.0, raised=raised)), LastingProblems(20, raised)
    lasting.take_answer(probe.alarm.select(answer.problems), answer.silent, 0.0)
    return alarm.key in {one.key for one in lasting.alarms}


@pytest.mark.parametrize("alarm", [REFUSES, DAMAGED, WAITING], ids=lambda one: one.code)
def test_a_symptom_ends_only_if_its_node_has_answered(monkeypatch, alarm):
    monkeypatch.setattr(trial, "_can_try", lambda _, node: node.reachable)
    assert stays("symptoms", alarm, TIMED_OUT)
    assert not stays("symptoms", alarm)


def test_a_trial_without_a_result_does_not_prove_that_a_share_opens(monkeypatch):
    monkeypatch.setattr(trial, "_can_try", lambda *_: True)
    assert stays("symptoms", REFUSES, CommandExited(0, b"==untried\n", b""))


def test_a_node_that_cannot_be_reached_keeps_its_own_symptoms_only():
    facts = FACTS.with_node(NodeFacts(ONE, Node.UNREACHABLE))
    assert [stays("symptoms", one, facts=facts) for one in (REFUSES, DAMAGED, WAITING)] == [True, True, False]


def test_a_share_that_is_gone_from_the_file_has_no_alarm():
    assert not stays("symptoms", REFUSES, TIMED_OUT, config=file_server_config(other=ShareSection()))


@pytest.mark.parametrize(
    ("kind", "error", "reads_mount", "is_kept"),
    [
        (ACCOUNT_CONFLICT, "exit 124: ", True, True),
        (ACCOUNT_CONFLICT, "", False, False),
        (ACCOUNTS_UNTRUSTED, "", False, True),
        (ACCOUNTS_UNTRUSTED, "", True, False),
    ],
)
def test_accounts_that_were_not_compared(monkeypatch, kind, error, reads_mount, is_kept):
    monkeypatch.setattr(users_probe, "compare_accounts", AsyncMock(return_value=[AccountDifferences(ONE, error=error)]))
    monkeypatch.setattr(users_probe, "can_read_mounts", lambda _: reads_mount)
    assert stays("accounts", Problem(kind, ONE, "wrong")) is is_kept


@pytest.mark.parametrize("alarm", [Problem(NO_NEW_VERSIONS, "r0", "late"), Problem(VERSIONS_LOST, ONE, "lost")])
@pytest.mark.parametrize(
    ("first", "is_kept"),
    [({}, True), ({ONE: NodeAnswer(None, ())}, True), ({ONE: NodeAnswer(GuardReport(ONE), ())}, False)],
    ids=["no answer", "no guard", "a report"],
)
def test_one_guard_does_not_speak_for_the_other(monkeypatch, alarm, first, is_kept):
    answers = {**first, OTHER: NodeAnswer(GuardReport(OTHER), ())}
    monkeypatch.setattr(versions_probe, "read_reports", AsyncMock(return_value=answers))
    monkeypatch.setattr(versions_probe, "versioned_resource", lambda _: "r0")
    config = SimpleNamespace(versions=VersionsSection(), storage_nodes=(ONE, OTHER))
    assert stays("versions", alarm, config=config) is is_kept


@pytest.mark.parametrize(("answering", "is_kept"), [((OTHER,), True), ((ONE, OTHER), False)])
def test_a_restore_may_run_on_the_node_that_has_not_answered(monkeypatch, answering, is_kept):
    known = KnownBackups(BackupRecord(), dict.fromkeys(answering, BackupRecord()), None)
    monkeypatch.setattr(BackupNodes, "read", AsyncMock(return_value=known))
    config = evolve(CONFIG, backup=evolve(CONFIG.backup, repository="/backups"))
    assert stays("backups", Problem(RESTORE_UNFINISHED, "backup", "runs"), config=config) is is_kept


@pytest.mark.parametrize("step", [1, -1])
def test_a_nearly_full_pool_does_not_hide_a_full_one_of_the_same_node(step):
    full, low = Problem(THIN_POOL_FULL, ONE, "full", severity=Severity.CRITICAL), Problem(THIN_POOL_FULL, ONE, "low")
    lasting = LastingProblems(0)
    lasting.take_answer([full, low][::step], (), 0.0)
    assert lasting.alarms == (full,)


def test_a_stored_alarm_about_a_share_with_on_in_its_name():
    alarm = refusing_share_problem("Work on hold", ONE, "NT_STATUS_BAD_NETWORK_NAME", "", serves=True)
    facts_with_probed_outages(FACTS, [stored(alarm)])
    assert stored(alarm).subject == alarm.subject


def test_a_stored_alarm_about_a_node_that_has_left_the_file():
    alarm = refusing_share_problem("team", "old-node", "NT_STATUS_BAD_NETWORK_NAME", "", serves=True)
    assert facts_with_probed_outages(FACTS, [stored(alarm)]) == FACTS
    assert not stays("symptoms", alarm)


def test_a_node_says_so_if_the_folders_of_its_shares_do_not_answer(tmp_path):
    (tmp_path / "smb.conf").touch()
    call = f"try_shares if-changed : {tmp_path}/trial '' 1 {tmp_path}/smb.conf team {tmp_path}"
    script = f"{trial.SCRIPT}\nsmbclient() {{ :; }}\ntimeout() {{ return 124; }}\n{call}"
    assert subprocess.run(["sh", "-c", script], capture_output=True, check=True).stdout == b"==untried\n"
