"""Every test is in exactly one tier, and the program that runs a tier loses no failure."""

from __future__ import annotations

import ast
import os
import re
import signal
import subprocess
import sys
from importlib.util import find_spec
from pathlib import Path

import pytest
from click.testing import CliRunner

from fixtures.lab import LabError, unstable_kernel
from tests.tiers import __main__ as program
from tests.tiers import choice, durations, fast_kernel
from tests.tiers.__main__ import report
from tests.tiers.choice import ROOT, TEST, TEST_ALL, TIERS, entries, tier_of
from tests.tiers.jobs import KERNELS, LONG_RUNS, NO_KERNELS, Job, collect, is_chosen, jobs_of, jobs_on_kernels
from tests.tiers.record import Record, Result, fingerprint
from tests.tiers.runner import Runner

CLOCK_JUDGES = re.compile(r"assert .*time\.(monotonic|time|perf_counter)\(\) - \w+ <")


def functions_of(path: Path) -> dict[str, str]:
    """The text of each function, by the name that pytest gives it."""
    text = path.read_text()
    lines, file = text.splitlines(), path.relative_to(ROOT)
    found = [one for one in ast.parse(text).body if isinstance(one, ast.FunctionDef | ast.AsyncFunctionDef)]
    return {f"{file}::{one.name}": "\n".join(lines[one.lineno - 1 : one.end_lineno]) for one in found}


def test_the_list_names_only_what_exists_and_names_it_once():
    assert len(entries()) == sum(len(choice.listed()[name]) for name in (*TIERS, choice.FIRST_CASE))
    assert all(find_spec(module) for module in choice.listed()["release-modules"])
    keys = ("start-first", "release-tests", "release-tests-on-its-kernel")
    others = [name for key in keys for name in choice.listed()[key]]
    for entry in (*entries(), *(f"tests/{name.partition('[')[0]}" for name in others)):
        file, _, function = entry.partition("::")
        assert (ROOT / file).exists(), f"tests/tiers.toml names {entry}"
        assert not function or entry in functions_of(ROOT / file), f"tests/tiers.toml names {entry}"


def test_make_test_has_no_test_that_asserts_how_long_it_took():
    files = [path for path in ROOT.glob("tests/**/test_*.py") if CLOCK_JUDGES.search(path.read_text())]
    judged = [name for path in files for name, text in functions_of(path).items() if CLOCK_JUDGES.search(text)]
    assert judged, "the pattern finds nothing"
    assert [name for name in judged if tier_of(name) == TEST] == [], "assert an order, or list it in tests/tiers.toml"


SAMPLE = """
import pytest
def test_plain(): pass
def test_named(): pass
@pytest.mark.long
def test_long(): pass
@pytest.mark.parametrize("a", [1, 2])
@pytest.mark.parametrize("b", [3, 4])
def test_cases(a, b): pass
"""
SAMPLE_CONFTEST = """
from tests.tiers import choice
choice.listed().update({"test": ["slow/test_c.py::test_named"], "first-case": ["test_b.py"], "test-all": ["slow"]})
pytest_plugins = ["tests.tiers.plugin"]
"""


def test_each_test_is_in_exactly_one_tier(tmp_path):
    """The folder is no package, so `tests` still means this project's."""
    (tmp_path / "tests/slow").mkdir(parents=True)
    (tmp_path / "pytest.ini").write_text("[pytest]\nmarkers = long")
    (tmp_path / "conftest.py").write_text(SAMPLE_CONFTEST)
    for file in ("test_a.py", "test_b.py", "slow/test_c.py"):
        (tmp_path / "tests" / file).write_text(SAMPLE)

    def collected(*options):
        argv, environment = [sys.executable, "-m", "pytest", "--co", "-q", *options], {"PYTHONPATH": str(ROOT)}
        said = subprocess.run(argv, cwd=tmp_path, env=os.environ | environment, capture_output=True, check=True)
        return re.findall(r"test_(\w)\.py::test_(\S+)", said.stdout.decode())

    short, long = (collected(f"--tier={tier}") for tier in TIERS)
    assert sorted(short + long) == sorted(collected())
    assert sorted(f"{file} {name}" for file, name in short) == [
        *(f"a cases[{case}]" for case in ("3-1", "3-2", "4-1", "4-2")),
        *("a named", "a plain", "b cases[3-1]", "b named", "b plain", "c named"),
    ]


FILES = {
    "tests/cli/test_a.py": [],
    "tests/cli/more/test_b.py": ["long"],
    "tests/lab/test_c.py": ["lab"],
    "tests/lab/test_d.py release_kernel": ["lab", "release_kernel"],
    "tests/sim/test_e.py": [],
    "tests/test_f.py": [],
}


@pytest.mark.parametrize("tier", TIERS)
def test_each_file_is_in_exactly_one_job(tier):
    jobs = jobs_of(tier, FILES)
    assert sorted(word for job in jobs for word in job.argv if word.startswith("tests/")) == sorted(
        name.split()[0] for name in FILES
    )
    assert [(job.name, job.kernel) for job in jobs if job.part == KERNELS] == [
        ("tests/lab/test_c.py", ""),
        ("tests/lab/test_d.py release_kernel", "release"),
    ]


def test_parts_folders_and_files_can_be_chosen():
    def chosen(*only):
        return "".join(job.file[-4] for job in jobs_of(TEST_ALL, FILES) if is_chosen(job, only))

    assert (chosen(), chosen(NO_KERNELS), chosen("tests/cli", "tests/lab/test_d.py")) == ("abefcd", "abef", "abd")


def test_the_longest_job_on_kernels_starts_first_and_a_new_one_before_it(monkeypatch):
    monkeypatch.setattr(durations, "read", lambda: {"short": 5, "long": 50, "week": 500})
    found = {"short": ["lab"], "long": ["lab"], "new": ["lab"], "week": ["lab", "long_run"], "other": []}
    assert [(job.name, job.part) for job in jobs_on_kernels(found)] == [
        ("new", KERNELS),
        ("week", LONG_RUNS),
        ("long", KERNELS),
        ("short", KERNELS),
    ]


def test_a_job_has_the_tests_of_one_file_on_one_kind_of_pair_in_their_written_order():
    file = "tests/lab/test_more_disks.py"
    assert set(collect([file])) == {f"{file} both-serve", f"{file} one-serves"}
    argv = [sys.executable, "-m", "pytest", "--co", "-q", file]
    said = subprocess.run([*argv, f"--job={file} both-serve"], cwd=ROOT, capture_output=True, text=True, check=True)
    assert "one-serves" not in said.stdout
    written = [name for name in functions_of(ROOT / file) if "::test_" in name]
    assert list(dict.fromkeys(re.findall(r"^tests/\S+::\w+", said.stdout, re.MULTILINE))) == written


def shell_job(name: str, script: str) -> Job:
    return Job(name, NO_KERNELS, ("sh", "-c", script))


def test_a_job_in_idle_time_gives_way_and_is_ended_by_ctrl_c(tmp_path):
    said = tmp_path / "said"
    script = f"chrt -p $$ >{said}; kill -USR1 $PPID; exec sleep 600"
    job, runner = Job("idle", NO_KERNELS, ("sh", "-c", script), in_idle_time=True), Runner(tmp_path)
    before = signal.signal(signal.SIGUSR1, lambda *_: runner.stop(signal.SIGINT))
    try:
        runner.run_all([job], 1)
    finally:
        signal.signal(signal.SIGUSR1, before)
    assert "SCHED_IDLE" in said.read_text()
    assert report(runner, [job]) == 130


def test_a_second_run_repeats_only_what_has_not_passed(tmp_path, capsys):
    record, ran = Record(tmp_path / "state", "tree"), tmp_path / "ran"
    stopping = f"echo stops >>{ran}; [ -e {ran}.again ] || {{ kill -USR1 $PPID; exec sleep 600; }}"
    jobs = [
        shell_job("good", f"echo good >>{ran}"),
        shell_job("bad", f"echo bad >>{ran}; echo why; echo 1 failed; exit 1"),
        shell_job("stops", stopping),
        shell_job("last", f"echo last >>{ran}"),
    ]
    first = Runner(tmp_path, record)
    before = signal.signal(signal.SIGUSR1, first.stop)
    try:
        first.run_all(jobs, 1)
    finally:
        signal.signal(signal.SIGUSR1, before)
    assert report(first, jobs) == 130
    assert "no-kernels: 1 passed, 1 failed, 2 left\nFAILED bad: 1 failed" in capsys.readouterr().out
    ran.with_suffix(".again").touch()
    second = Runner(tmp_path, record, record.results())
    second.run_all(jobs, 1)
    assert ran.read_text().split() == ["good", "bad", "stops", "bad", "stops", "last"]
    assert "    why\n" in capsys.readouterr().out
    assert (report(second, jobs), report(second, jobs[2:], jobs)) == (1, 0)


def test_a_result_counts_only_for_the_same_files(tmp_path):
    subprocess.run(["git", "init", "-q", tmp_path], check=True)
    (tmp_path / ".gitignore").write_text("state\n")
    state, result = tmp_path / "state", Result("job", True, 1.0, "1 passed")
    state.write_text('{"tree": "torn')
    Record(state, fingerprint(tmp_path, [])).add(result)
    assert Record(state, fingerprint(tmp_path, [])).results() == {"job": result}
    assert Record(state, fingerprint(tmp_path, ["-k", "some"])).is_of_other_trees()
    (tmp_path / "new.py").touch()
    assert Record(state, fingerprint(tmp_path, [])).is_of_other_trees()


@pytest.mark.parametrize(
    ("broken", "chosen", "reason"),
    [
        ("nothing", "mended", "of Debian unstable"),
        ("fetch", "release", "no fetch"),
        ("version", "release", "has 99um1"),
        ("boot", "release", "no boot"),
    ],
)
def test_make_test_takes_the_faster_kernel_only_if_it_is_known_and_boots(broken, chosen, reason, tmp_path, monkeypatch):
    def step(name):
        if name == broken:
            raise LabError(f"no {name}")
        return tmp_path

    monkeypatch.setattr(unstable_kernel, "provide_without_gfs2_leak", lambda: Path("mended"))
    (tmp_path / "version").write_text("99um1" if broken == "version" else choice.listed()["tried-kernels"][-1])
    monkeypatch.setattr(unstable_kernel, "provide", lambda: step("fetch"))
    monkeypatch.setattr(fast_kernel, "boot", lambda: step("boot"))
    name, said = fast_kernel.choose()
    assert name == chosen
    assert reason in said


def test_the_release_check_goes_on_only_with_the_same_commit(tmp_path, monkeypatch):
    scripts = {"first": f"echo ran >>{tmp_path}/runs", "second": f"test -e {tmp_path}/mended"}
    monkeypatch.setattr(program, "release_jobs", lambda: [Job(n, KERNELS, ("sh", "-c", s)) for n, s in scripts.items()])
    monkeypatch.setattr(program, "_stoppable", lambda runner: runner)
    monkeypatch.chdir(tmp_path)

    def check(commit):
        monkeypatch.setattr(program, "source_commit", lambda: commit)
        done = CliRunner().invoke(program.release_check, env={"CI": "", "ORCHESTRATE_KERNEL": "release"})
        return done.exit_code, (tmp_path / "runs").read_text().count("ran")

    assert check("1a") == (1, 1)
    (tmp_path / "mended").touch()
    assert [check(commit) for commit in ("1a", "1a-dirty", "2b")] == [(0, 1), (1, 1), (0, 2)]
