"""A tier as a list of jobs, each of which is one process."""

from __future__ import annotations

import json
import math
import subprocess
import sys
import tempfile
from collections.abc import Mapping, Sequence
from pathlib import Path

from attrs import frozen

from fixtures.lab import kernel
from tests.tiers import durations
from tests.tiers.choice import TEST, listed

NO_KERNELS, SIM, KERNELS, LONG_RUNS = PARTS = ("no-kernels", "sim", "kernels", "long-runs")
"""They run one after the other, because a node that gets no processor is taken for dead. See `in_idle_time`."""
PYTEST = (sys.executable, "-m", "pytest")
KEEP_LOGS_OF_FAILURES = ("-o", "tmp_path_retention_policy=failed")
IDLE_TIMEOUT = ("-o", "timeout=1800")
"""A test in idle time stands still for as long as a lab uses all cores."""


@frozen
class Job:
    """`kernel`: that of its labs, if it cannot take the one of the run. `in_idle_time`: it gets a processor only
    when nothing else wants one, so it can run beside a lab."""

    name: str
    part: str
    argv: tuple[str, ...]
    kernel: str = ""
    in_idle_time: bool = False

    @property
    def file(self) -> str:
        """The file or folder with its tests."""
        return self.name.partition(" ")[0]


LINT = Job("lint", NO_KERNELS, ("make", "-s", "lint"))
SEEDS = Job("make sim", SIM, (sys.executable, "-m", "fixtures.sim"))
"""The stories that `make sim` also plays are tests."""


class CollectionError(Exception):
    """pytest could not list the tests. The message is what it printed."""


def collect(arguments: Sequence[str]) -> dict[str, list[str]]:
    """Each job that pytest finds with these arguments, with the markers of its tests."""
    with tempfile.NamedTemporaryFile("r") as found:
        argv = [*PYTEST, "--collect-only", "-qq", f"--list-jobs={found.name}", *arguments]
        done = subprocess.run(argv, capture_output=True, text=True, check=False)
        if done.returncode != 0:
            raise CollectionError(done.stdout + done.stderr)
        jobs: dict[str, list[str]] = json.load(found)
    return jobs


def jobs_of(tier: str, files: Mapping[str, Sequence[str]], arguments: Sequence[str] = ()) -> list[Job]:
    """A job for each file, because a file is what `make test-all` resumes at. `make test` saves pytest's start with
    a job for each folder, and begins with the slow folders, so that both cores have work until the end."""
    pytest = (*PYTEST, "-q", "--durations=5", f"--tier={tier}", *arguments)
    groups: dict[str, list[str]] = {}
    for file, markers in files.items():
        if "lab" not in markers:
            groups.setdefault("/".join(file.split("/")[:2]) if tier == TEST else file, []).append(file)
    order = [f"tests/{folder}" for folder in listed()["start-first"]]
    names = [*(name for name in order if name in groups), *(name for name in groups if name not in order)]
    idle = {f"tests/{folder}" for folder in listed()["in-idle-time"]}
    without_kernels = [
        Job(name, NO_KERNELS, (*pytest, *IDLE_TIMEOUT, *groups[name]), in_idle_time=True)
        if name in idle
        else Job(name, NO_KERNELS, (*pytest, *groups[name]))
        for name in names
    ]
    return [*without_kernels, *jobs_on_kernels(files, (f"--tier={tier}", *arguments))]


def jobs_on_kernels(found: Mapping[str, Sequence[str]], arguments: Sequence[str] = ()) -> list[Job]:
    """The longest ones come first, so that two labs end their work together."""
    pytest = (*PYTEST, "-q", "-rA", "--durations=0", "--durations-min=5", *KEEP_LOGS_OF_FAILURES, *arguments)
    jobs = [
        Job(
            name,
            LONG_RUNS if "long_run" in markers else KERNELS,
            (*pytest, f"--job={name}", name.partition(" ")[0]),
            kernel.RELEASE if "release_kernel" in markers else "",
        )
        for name, markers in found.items()
        if "lab" in markers
    ]
    seconds = durations.read()
    return sorted(jobs, key=lambda job: -seconds.get(job.name, math.inf))


def release_jobs() -> list[Job]:
    """The jobs of `make release-check`."""
    searches = [
        Job(module, SIM, (sys.executable, "-m", module), in_idle_time=True) for module in listed()["release-modules"]
    ]
    tests = [
        Job(f"tests/{name}", KERNELS, (*PYTEST, "-qs", *KEEP_LOGS_OF_FAILURES, f"tests/{name}"), needed)
        for key, needed in (("release-tests-on-its-kernel", kernel.RELEASE), ("release-tests", ""))
        for name in listed()[key]
    ]
    return tests + searches


def is_chosen(job: Job, only: Sequence[str]) -> bool:
    """`only` has parts, folders and files. If it is empty, every job is chosen."""
    return not only or any(word == job.part or job.name == word or Path(job.file).is_relative_to(word) for word in only)
