"""The record of a job, with a real shell and real processes."""

import subprocess
from pathlib import Path

import pytest
from attrs import evolve
from hypothesis import given, settings
from hypothesis import strategies as st

from orchestrator.node.job_record import job_to_record, parse_job
from orchestrator.node.lease import own_boot_id
from orchestrator.run.job_record_writer import WRITE_SCRIPT
from orchestrator.text.node_records import RUN, STATE
from orchestrator.text.output_sections import OutputSections
from orchestrator.text.read_shell_scripts import read_scripts
from states.model.facts import ClusterFacts, NodeFacts
from states.model.job import Job, JobKind, JobOnNode, JobStage
from states.model.state_enums import Node
from states.rules.jobs import is_in_the_way, seen_job

JOB = Job(JobKind.UPDATE, "first", "o'neil@admin 1", 1_800_000_000, ("a", "b"), "b", JobStage.INSTALLING, "boot", True)


@pytest.fixture
def shell(tmp_path):
    script = f"{read_scripts('node/look.sh')}\n{WRITE_SCRIPT}".replace(RUN, f"{tmp_path}/run").replace(
        STATE, str(tmp_path)
    )
    return lambda line, *words: ["sh", "-c", f"{script}\n{line}", "sh", *map(str, words)]


def write(shell, number, holder, seconds=40):
    return subprocess.run(shell('write_job "$@"', number, holder, job_to_record(JOB), seconds)).returncode


def look(shell):
    said = subprocess.run(shell("look_job"), capture_output=True, text=True, check=True).stdout
    return parse_job(OutputSections.parse(said), own_boot_id(), float(Path("/proc/uptime").read_text().split()[0]))


def test_a_record_is_read_back_and_only_a_newer_one_replaces_it(shell):
    assert look(shell) == JobOnNode()
    assert (write(shell, 3, "first"), write(shell, 3, "second")) == (0, 75)
    assert look(shell) == JobOnNode(3, JOB, has_holder=True)
    assert subprocess.run(shell("mark_job_alive second 40 10")).returncode == 75
    subprocess.run(shell("mark_job_alive first 0 -"), check=True)
    assert look(shell) == JobOnNode(3, JOB)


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
    sections = OutputSections.parse(f"\n==job\n7 first {record[:at]}{text}{record[at + dropped :]}\n")
    assert parse_job(sections, "boot", 1.0).number == 7


def facts_with(*records, off=()):
    return ClusterFacts(
        tuple(
            NodeFacts(name, Node.REACHABLE, job=record, off=off) if record else NodeFacts(name, Node.UNREACHABLE)
            for name, record in zip("ab", records, strict=True)
        )
    )


def test_the_record_of_a_node_that_was_away_does_not_bring_an_ended_job_back():
    ended = JobOnNode(5, evolve(JOB, holder="-", stage=JobStage.ENDED))
    assert seen_job(facts_with(ended, JobOnNode(4, JOB, has_holder=True))) is None


@pytest.mark.parametrize(
    ("facts", "holder", "has_died", "is_excluded"),
    [
        (facts_with(JobOnNode(1, JOB, has_holder=True), None), "second", False, True),
        (facts_with(JobOnNode(1, JOB, has_holder=True), None), "first", False, False),
        (facts_with(JobOnNode(1, JOB, has_holder=True), None), "second", True, False),
        (facts_with(JobOnNode(1, JOB, has_holder=True), None, off=("b",)), "second", False, False),
        (facts_with(JobOnNode(1, JOB), JobOnNode(1, JOB)), "second", False, False),
        (facts_with(JobOnNode(1, JOB), JobOnNode(1, JOB, works=True)), "second", True, True),
    ],
    ids=["runs", "own", "killed", "fenced", "interrupted", "apt goes on"],
)
def test_what_a_job_excludes(facts, holder, has_died, is_excluded):
    assert is_in_the_way(seen_job(facts), facts, holder, has_died=has_died) == is_excluded
