"""`make test`, `test-all`, `lab-test` and `release-check`. Exit 0: all has passed. 1: a job has failed. 130: stopped."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import TypeVar

import click

from fixtures.lab import kernel
from orchestrator.commit import source_commit
from tests.tiers import affected, durations, fast_kernel
from tests.tiers.choice import ROOT, TEST, TEST_ALL
from tests.tiers.jobs import (
    KERNELS,
    LINT,
    LONG_RUNS,
    NO_KERNELS,
    PARTS,
    SEEDS,
    SIM,
    CollectionError,
    Job,
    collect,
    is_chosen,
    jobs_of,
    jobs_on_kernels,
    release_jobs,
)
from tests.tiers.record import Record, fingerprint
from tests.tiers.runner import Runner, wait_for

Command = TypeVar("Command", bound=Callable[..., None])
RUNS = Path(".test-runs")
CORES = len(os.sched_getaffinity(0))
MOST_PROCESSES = 8
"""Some tests start containers and browsers, which take memory."""
FAILED, STOPPED = 1, 130

only_option = click.option(
    "--only", default="", metavar="WORD,...", help=f"{', '.join(PARTS)}, folders, files or jobs."
)
labs_option = click.option("--labs", type=click.IntRange(1), default=2, help="Labs side by side.")
show_option = click.option("--show", is_flag=True, help="Run nothing, and say what has failed and what is left.")
pytest_arguments = click.argument("arguments", nargs=-1)


def jobs_option(default: int) -> Callable[[Command], Command]:
    """The option --jobs."""
    most = min(default, MOST_PROCESSES)
    return click.option("--jobs", "at_once", type=click.IntRange(1), default=most, help="Processes without kernels.")


def state_option(name: str) -> Callable[[Command], Command]:
    """The option --state."""
    return click.option("--state", type=click.Path(path_type=Path), default=RUNS / name, help="Keeps the results.")


@click.group()
def main() -> None:
    """Run a tier of tests. Arguments after -- go to pytest."""
    os.chdir(ROOT)


@main.command(TEST)
@only_option
@jobs_option(CORES + 1)  # many tests wait, and none of these is judged by the clock
@pytest_arguments
def short_tier(only: str, at_once: int, arguments: tuple[str, ...]) -> None:
    """The checks, and the tests that tell most."""
    began, runner = time.monotonic(), _stoppable(Runner(RUNS / TEST))
    with ThreadPoolExecutor(at_once) as pool:
        running = [pool.submit(runner.run, LINT)] if is_chosen(LINT, _words(only)) else []
        jobs = _chosen([LINT, *_jobs_of_tier(TEST, arguments)], only)
        idle = [job for job in jobs if job.in_idle_time]
        running += [pool.submit(runner.run, job) for job in _part(jobs, NO_KERNELS) if job not in (LINT, *idle)]
        if _part(jobs, KERNELS):  # meanwhile, because on a fresh machine it builds the nodes' image
            _choose_kernel()
        wait_for(running)
        beside_labs = pool.submit(runner.run_all, idle, min(at_once, CORES))
        runner.run_all(_part(jobs, KERNELS), 1)
        wait_for([beside_labs])
    click.echo(f"\nmake test took {(time.monotonic() - began) / 60:.1f} min.")
    sys.exit(report(runner, jobs))


@main.command(TEST_ALL)
@only_option
@jobs_option(CORES)
@labs_option
@state_option("test-all.jsonl")
@show_option
@pytest_arguments
def long_tier(only: str, at_once: int, labs: int, state: Path, show: bool, arguments: tuple[str, ...]) -> None:
    """All other tests, and the simulator's seeds. It goes on where the last run with the same files has ended."""
    record = _record(state, arguments)
    every_job = [*_jobs_of_tier(TEST_ALL, arguments), SEEDS]
    jobs = _chosen(every_job, only)
    runner = _stoppable(Runner(RUNS / TEST_ALL, record, record.results()))
    if not show:
        click.echo(f"{sum(not runner.has_passed(job) for job in jobs)} of {len(every_job)} jobs will run.")
        runner.run_all(_part(jobs, NO_KERNELS), at_once)
        runner.run_all(_part(jobs, SIM), 1)
        _run_on_kernels(runner, jobs, labs)
    code = report(runner, jobs, every_job)
    if not all(map(runner.has_passed, every_job)):
        click.echo("To run the jobs that have failed or are left: make test-all")
    sys.exit(code)


@main.command("lab-test")
@only_option
@click.option("--since", metavar="COMMIT", help="Only the jobs that the changes since this commit can affect.")
@labs_option
@state_option("lab-test.jsonl")
@show_option
@click.option("--keep-durations", is_flag=True, help=f"Write the seconds of the jobs to {durations.FILE.name}.")
@pytest_arguments
def lab_test(
    only: str, since: str | None, labs: int, state: Path, show: bool, keep_durations: bool, arguments: tuple[str, ...]
) -> None:
    """The tests on real kernels. It goes on where the last run with the same files has ended."""
    record = _record(state, arguments)
    every_job = jobs_on_kernels(_collected(("-m", "lab", *arguments)), arguments)
    jobs = _chosen(every_job, only or KERNELS)
    if since:
        files = _files_affected_since(since)
        jobs = [job for job in jobs if job.file in files]
    runner, seconds = _stoppable(Runner(RUNS / "lab-test", record, record.results())), durations.read()
    left = [job for job in jobs if not runner.has_passed(job)]
    minutes = sum(seconds.get(job.name, 0) for job in left) / labs / 60
    untimed = sum(job.name not in seconds for job in left)
    time_left = f"{untimed} of them have never been timed" if untimed else f"They take about {minutes:.0f} min"
    click.echo(f"{len(left)} of {len(jobs)} jobs are left. {time_left}.")
    if show:
        click.echo("".join(f"  {job.name}\n" for job in left), nl=False)
    else:
        _run_on_kernels(runner, left, labs)
    if keep_durations:
        seconds |= {name: round(one.seconds) for name, one in runner.results.items() if one.passed}
        durations.write({job.name: seconds[job.name] for job in every_job if job.name in seconds})
    sys.exit(report(runner, jobs))


@main.command("release-check")
@labs_option
@state_option("release.jsonl")
@show_option
def release_check(labs: int, state: Path, show: bool) -> None:
    """What a release needs beside `make test`. It goes on where the last run on the same commit has ended."""
    commit = source_commit()
    if not commit or commit.endswith("-dirty"):
        raise click.ClickException("the release check judges one commit. Commit your changes first")
    state.parent.mkdir(parents=True, exist_ok=True)
    record, jobs = Record(state, commit), release_jobs()
    began, runner = time.monotonic(), _stoppable(Runner(RUNS / "release", record, record.results()))
    if not show:
        os.environ["CI"] = "true"  # a lab that cannot start then fails its job, instead of skipping it
        click.echo(f"{sum(not runner.has_passed(job) for job in jobs)} of {len(jobs)} jobs will run.")
        _choose_kernel()
        with ThreadPoolExecutor(1) as pool:
            searches = pool.submit(runner.run_all, _part(jobs, SIM), 1)
            runner.run_all(_part(jobs, KERNELS), labs)
            wait_for([searches])
        click.echo(f"\nThis run took {(time.monotonic() - began) / 60:.0f} min.")
    code = report(runner, jobs)
    click.echo("To go on: make release-check" if code else f"{commit} has passed.")
    sys.exit(code)


def report(runner: Runner, chosen: Sequence[Job], every_job: Sequence[Job] = ()) -> int:
    """Print what has passed, has failed, and is left. Returns the exit code, for which only `chosen` counts."""
    jobs = every_job or chosen
    failed = [job for job in jobs if job.name in runner.results and not runner.has_passed(job)]
    for part in PARTS:
        if mine := _part(jobs, part):
            left = sum(job.name not in runner.results for job in mine)
            passed = sum(map(runner.has_passed, mine))
            click.echo(f"{part}: {passed} passed, {len(_part(failed, part))} failed, {left} left")
    for job in failed:
        click.echo(f"FAILED {job.name}: {runner.results[job.name].summary}. Its output: {runner.log_of(job)}")
    if all(map(runner.has_passed, chosen)):
        return 0
    return STOPPED if runner.stopped.is_set() else FAILED


def _record(state: Path, arguments: Sequence[str]) -> Record:
    state.parent.mkdir(parents=True, exist_ok=True)
    record = Record(state, fingerprint(ROOT, arguments))
    if record.is_of_other_trees():
        click.echo(f"The results in {state} do not count, because the project's files or PYTEST_ARGS have changed.")
    return record


def _files_affected_since(commit: str) -> set[str]:
    try:
        return affected.affected_files(affected.changed_since(commit))
    except subprocess.CalledProcessError as error:
        raise click.UsageError(f"git cannot compare with {commit}: {error.stderr.strip()}") from error


def _run_on_kernels(runner: Runner, jobs: Sequence[Job], labs: int) -> None:
    if on_kernels := [*_part(jobs, KERNELS), *_part(jobs, LONG_RUNS)]:
        _choose_kernel()
        runner.run_all(on_kernels, labs)


def _choose_kernel() -> None:
    if not os.environ.get(kernel.VARIABLE):
        os.environ[kernel.VARIABLE], reason = fast_kernel.choose()
        click.echo(reason)


def _stoppable(runner: Runner) -> Runner:
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, runner.stop)
    return runner


def _jobs_of_tier(tier: str, arguments: Sequence[str]) -> list[Job]:
    return jobs_of(tier, _collected((f"--tier={tier}", *arguments)), arguments)


def _collected(arguments: Sequence[str]) -> dict[str, list[str]]:
    try:
        return collect(arguments)
    except CollectionError as error:
        raise click.ClickException(f"pytest could not list the tests:\n{error}") from error


def _chosen(jobs: Sequence[Job], only: str) -> list[Job]:
    for word in _words(only):
        if not any(is_chosen(job, [word]) for job in jobs):
            raise click.UsageError(f"no job is or lies in {word}. The parts are {', '.join(PARTS)}")
    return [job for job in jobs if is_chosen(job, _words(only))]


def _words(only: str) -> list[str]:
    return [word.strip() for word in only.split(",") if word.strip()]


def _part(jobs: Sequence[Job], part: str) -> list[Job]:
    return [job for job in jobs if job.part == part]


if __name__ == "__main__":
    main()
