"""The record of a job, with a real shell and real processes."""

import subprocess
from functools import partial
from pathlib import Path

import pytest
from attrs import evolve
from hypothesis import given, settings
from hypothesis import strategies as st

from orchestrator.node.job_record import job_to_record, parse_jobs
from orchestrator.node.lease import own_boot_id
from orchestrator.run.job_records import WRITE_SCRIPT
from orchestrator.text.node_records import RUN, STATE
from orchestrator.text.output_sections import OutputSections
from states.model.facts import ClusterFacts, NodeFacts
from states.model.job import Job, JobKind, JobRecord
from states.model.state_enums import Node
from states.rules.jobs import PairChange, is_in_the_way, seen_jobs

JOB = Job(
    JobKind.UPDATE,
    "first",
    "o'neil@admin 1",
    1_800_000_000,
    "b",
    "install",
    "installing",
    ("a", "b"),
    "boot",
    ("--reboot",),
)
Record = partial(JobRecord, "rolling")


@pytest.fixture
def shell(tmp_path):
    script = WRITE_SCRIPT.replace(RUN, f"{tmp_path}/run").replace(STATE, str(tmp_path))
    return lambda line, *words: ["sh", "-c", f"{script}\n{line}", "sh", *map(str, words)]


def write(shell, number, holder, seconds=40):
    return subprocess.run(shell('write_job rolling.job "$@"', number, holder, job_to_record(JOB), seconds)).returncode


def look(shell):
    said = subprocess.run(shell("look_jobs"), capture_output=True, text=True, check=True).stdout
    return next(
        iter(parse_jobs(OutputSections.parse(said), own_boot_id(), float(Path("/proc/uptime").read_text().split()[0]))),
        None,
    )


def test_a_record_is_read_back_and_only_a_newer_one_replaces_it(shell):
    assert look(shell) is None
    assert (write(shell, 3, "first"), write(shell, 3, "second")) == (0, 75)
    assert look(shell) == Record(3, JOB, has_holder=True)
    assert subprocess.run(shell("mark_job_alive rolling.job second 40 10")).returncode == 75
    subprocess.run(shell("mark_job_alive rolling.job first 0 -"), check=True)
    assert look(shell) == Record(3, JOB)


def test_work_counts_while_its_shell_runs_and_begins_only_for_the_holder(shell):
    write(shell, 1, "first", 0)
    work = shell("begin_job_work first; echo begun; read -r _")
    with subprocess.Popen(work, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as running:
        assert running.stdout.readline() == "begun\n"
        assert (look(shell).works, write(shell, 2, "-")) == (True, 75)
    assert (look(shell).works, write(shell, 3, "-")) == (False, 0)
    late = subprocess.run(work, capture_output=True, text=True, input="")
    assert (late.returncode, late.stdout) == (75, "")


@settings(derandomize=True, max_examples=200)
@given(st.integers(0, len(job_to_record(JOB))), st.text(max_size=4), st.integers(0, 6))
def test_a_damaged_record_keeps_its_number_and_raises_nothing(at, text, dropped):
    record = job_to_record(JOB)
    sections = OutputSections.parse(f"\n==job rolling.job\n7 first {record[:at]}{text}{record[at + dropped :]}\n")
    assert parse_jobs(sections, "boot", 1.0)[0].number == 7


def facts_with(*records, off=()):
    return ClusterFacts(
        tuple(
            NodeFacts(name, Node.REACHABLE, jobs=(record,), off=off) if record else NodeFacts(name, Node.UNREACHABLE)
            for name, record in zip("ab", records, strict=True)
        )
    )


def test_the_record_of_a_node_that_was_away_does_not_bring_an_ended_job_back():
    ended = Record(5)
    assert seen_jobs(facts_with(ended, Record(4, JOB, has_holder=True))) == []


@pytest.mark.parametrize(
    ("facts", "holder", "has_died", "is_excluded"),
    [
        (facts_with(Record(1, JOB, has_holder=True), None), "second", False, True),
        (facts_with(Record(1, JOB, has_holder=True), None), "first", False, False),
        (facts_with(Record(1, JOB, has_holder=True), None), "second", True, False),
        (facts_with(Record(1, JOB, has_holder=True), None, off=("b",)), "second", False, False),
        (facts_with(Record(1, JOB), Record(1, JOB)), "second", False, False),
        (facts_with(Record(1, JOB), Record(1, JOB, works=True)), "second", True, True),
    ],
    ids=["runs", "own", "killed", "fenced", "interrupted", "apt goes on"],
)
def test_what_a_job_excludes(facts, holder, has_died, is_excluded):
    assert is_in_the_way(seen_jobs(facts)[0], facts, holder, PairChange.START, has_died=has_died) == is_excluded


def test_a_job_that_is_left_to_its_node_ends_with_its_program_there():
    backup = Job(JobKind.BACKUP, "first", "anna@admin", 1, "b", is_left_to_node=True)
    record = JobRecord("backup", 4, backup)
    assert [seen.runs for seen in seen_jobs(facts_with(record, evolve(record, works=True)))] == [True]
    assert seen_jobs(facts_with(record, record)) == []


def test_a_name_in_a_record_stays_text(shell):
    job = evolve(JOB, arguments=("files/Müller's\n$(id) \x1b[2J",))
    subprocess.run(shell('write_job rolling.job 1 first "$1" 40', job_to_record(job)), check=True)
    (word,) = look(shell).job.arguments
    assert word.startswith("files/Müller's")
    assert "\x1b" not in word
