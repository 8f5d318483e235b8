"""How a caller reaches the program on a node, and how a job is started and stopped."""

from __future__ import annotations

import subprocess
from contextlib import redirect_stdout
from functools import partial
from types import SimpleNamespace
from unittest import mock

import anyio
import click
import pytest
from attrs import evolve
from click.testing import CliRunner

from fixtures.sim.layers.stage import stack_config
from orchestrator.subjects.backup import command as cli
from orchestrator.subjects.backup import start as starting
from orchestrator.subjects.backup.command import stop_backup
from orchestrator.subjects.backup.nodes import BackupNodes, KnownBackups
from orchestrator.subjects.backup.on_node.job import unit_settings
from orchestrator.subjects.backup.section import BackupSection
from orchestrator.subjects.backup.sheet import SheetTrial
from orchestrator.transport import CommandExited
from states.subjects.backup.record import BackupRecord, GoodBackup, GoodTrial, JobOnNode, Stage, parse_record

CONFIG = evolve(stack_config(), backup=BackupSection("/media/usb", "a-password"))


def test_a_call_needs_only_a_bare_python(tmp_path):
    async def run(command):
        done = await anyio.run_process(
            command.argv, input=command.stdin, cwd=tmp_path, stderr=subprocess.STDOUT, check=False
        )
        return CommandExited(done.returncode, done.stdout, done.stdout)

    nodes, record = BackupNodes(SimpleNamespace(run=run), BackupSection()), BackupRecord(7).to_json()
    places = {"record_file": str(tmp_path / "record"), "last_folder": str(tmp_path)}
    anyio.run(lambda: nodes.call("n1", "the record", "keep_record", record=record, **places))
    assert parse_record((tmp_path / "record").read_text()) == BackupRecord(7)


def test_a_stop_is_recorded_before_the_job_ends(monkeypatch):
    nodes, known = mock.AsyncMock(), KnownBackups(BackupRecord(), {}, JobOnNode("n2", True, False, Stage.BACKUP, 0))
    monkeypatch.setattr(cli, "read_config", lambda _: CONFIG)
    monkeypatch.setattr(cli.BackupNodes, "of", lambda *_: nodes)
    monkeypatch.setattr(cli, "_run", lambda _, __, work: anyio.run(work, mock.Mock(config=CONFIG), nodes, known))
    CliRunner().invoke(stop_backup, ["--json"], catch_exceptions=False)
    assert [name for name, *_ in nodes.mock_calls] == ["read", "keep", "call"]


@pytest.mark.parametrize(
    ("version", "is_set"), [("systemd 241 (241)", False), ("systemd 252 (252.39-1~deb12u1)", True)]
)
def test_systemd_leaves_the_job_alone_if_restic_runs_out_of_memory(version, is_set):
    assert ("OOMPolicy=continue" in unit_settings("backup", version)) == is_set


@pytest.mark.parametrize(
    ("words", "starts", "said"),
    [
        ([], [False], "Another one begins"),
        (["--trial"], [True], "Another one begins"),
        (["--no-wait"], [], "No backup was started"),
        (["--trial", "--no-wait"], [], "backups now --trial"),
    ],
)
def test_a_backup_that_was_running_already_does_not_pass_for_a_new_one(monkeypatch, words, starts, said):
    job, trials = JobOnNode("n2", True, False, Stage.BACKUP, 0), [False]
    states = [KnownBackups(BackupRecord(trial=GoodTrial(0, "n2", 7, 1)), {}, job)]

    async def start(_site, _facts, _known, wish):
        trials.append(wish.trial)
        states.append(evolve(states[-1], job=job))

    async def follow(*_):
        trial = GoodTrial(1, "n2", 7, 2) if trials[-1] else states[-1].record.trial
        states.append(KnownBackups(BackupRecord(backup=GoodBackup(1, "n2", 7, 1, 1, 1), trial=trial), {}, None))

    nodes = mock.AsyncMock()
    nodes.read.side_effect = nodes.keep.side_effect = lambda _: states[-1]
    nodes.read_all.return_value = states[0]
    site = mock.Mock(watch=mock.Mock(show_message=partial(click.echo, err=True)))
    for module, name, value in (
        (cli, "read_config", lambda _: CONFIG),
        (cli, "carry_out_job", lambda _, __, work, **___: anyio.run(work, site)),
        (cli.BackupNodes, "of", lambda *_: nodes),
        (cli, "follow_job", follow),
        (starting, "start_backup", start),
        (starting, "look_at_all_nodes", mock.AsyncMock()),
    ):
        monkeypatch.setattr(module, name, value)
    ran = CliRunner().invoke(cli.back_up_now, words, obj={"log": None}, catch_exceptions=False)
    assert trials[1:] == starts
    assert said in ran.stderr


def test_a_sheet_that_is_sent_to_a_file_is_private(tmp_path, monkeypatch):
    monkeypatch.setattr(cli, "read_config", lambda _: CONFIG)
    monkeypatch.setattr(cli, "render_sheet", mock.Mock(return_value="secret"))
    monkeypatch.setattr(cli, "_run", lambda *_: (None, SheetTrial(True)))
    with (sheet := tmp_path / "sheet.toml").open("w") as file, redirect_stdout(file):
        sheet.chmod(0o644)
        cli.print_sheet.main([], standalone_mode=False)
    assert (sheet.read_text(), sheet.stat().st_mode & 0o777) == ("secret", 0o600)


def test_a_backup_of_a_few_bytes_does_not_look_empty():
    stored = [SimpleNamespace(time="2026-01-31T21:00:00Z", files=3, bytes={"files": size}) for size in (0, 32)]
    assert [line.split()[2] for line in cli.table_of_backups(stored).splitlines()[1:]] == ["0", "1"]


@pytest.mark.parametrize("count", [0, 1])
def test_a_list_with_the_backups_of_a_lost_pair_does_not_say_that_there_is_none(monkeypatch, count):
    stored = [SimpleNamespace(time="2026-01-31T21:00:00Z", files=3, bytes={"files": 32})] * count
    monkeypatch.setattr(cli, "read_config", lambda _: CONFIG)
    monkeypatch.setattr(cli, "_run", lambda *_: (KnownBackups(BackupRecord(), {}, None), stored))
    ran = CliRunner().invoke(cli.list_backups, obj={}, catch_exceptions=False)
    assert ("no backup" in ran.stdout) == (count == 0)
    assert "orchestrate backups now" in ran.stdout
