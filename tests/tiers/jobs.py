"""A tier as a list of jobs, each of which is one process."""

from __future__ import annotations

import json
import subprocess
import sys
import tempfile
from collections.abc import Mapping, Sequence
from pathlib import Path

from attrs import frozen

from fixtures.lab import kernel
from tests.tiers.choice import TEST, listed

NO_KERNELS, SIM, KERNELS = PARTS = ("no-kernels", "sim", "kernels")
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


LINT = Job("lint", NO_KERNELS, ("make", "-s", "lint"))
SEEDS = Job("make sim", SIM, (sys.executable, "-m", "fixtures.sim"))
"""The stories that `make sim` also plays are tests."""


class CollectionError(Exception):
    """pytest could not list the tests. The message is what it printed."""


def collect(tier: str, arguments: Sequence[str]) -> dict[str, list[str]]:
    """Each file that has tests in the tier, with the markers of these tests."""
    with tempfile.NamedTemporaryFile("r") as found:
        argv = [*PYTEST, "--collect-only", "-qq", f"--tier={tier}", f"--list-files={found.name}", *arguments]
        done = subprocess.run(argv, capture_output=True, text=True, check=False)
        if done.returncode != 0:
            raise CollectionError(done.stdout + done.stderr)
        files: dict[str, list[str]] = json.load(found)
    return files


def jobs_of(tier: str, files: Mapping[str, Sequence[str]], arguments: Sequence[str] = ()) -> list[Job]:
    """A job for each file, because a file is what `make test-all` resumes at. `make test` saves pytest's start with
    a job for each folder, and begins with the slow folders, so that both cores have work until the end."""
    pytest = (*PYTEST, "-q", "--durations=5", f"--tier={tier}", *arguments)
    groups: dict[str, list[str]] = {}
    on_kernels = []
    for file, markers in files.items():
        if "lab" in markers:
            needed = kernel.RELEASE if "packet_filter" in markers else ""
            on_kernels.append(Job(file, KERNELS, (*pytest, *KEEP_LOGS_OF_FAILURES, file), needed))
        else:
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
    return [*without_kernels, *on_kernels]


def release_jobs() -> list[Job]:
    """The jobs of `make release-check`."""
    searches = [
        Job(module, SIM, (sys.executable, "-m", module), in_idle_time=True) for module in listed()["release-modules"]
    ]
    tests = [f"tests/{name}" for name in listed()["release-tests"]]
    return [Job(name, KERNELS, (*PYTEST, "-qs", *KEEP_LOGS_OF_FAILURES, name)) for name in tests] + searches


def is_chosen(job: Job, only: Sequence[str]) -> bool:
    """`only` has parts, folders and files. If it is empty, every job is chosen."""
    return not only or any(word == job.part or Path(job.name).is_relative_to(word) for word in only)
