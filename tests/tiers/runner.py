"""Runs jobs, keeps the output of each in a file, and prints one line for each that has ended."""

from __future__ import annotations

import os
import shutil
import signal
import subprocess
import tempfile
import threading
import time
from collections.abc import Iterable, Sequence
from concurrent.futures import Future, ThreadPoolExecutor, wait
from pathlib import Path

from attrs import define, field

from fixtures.lab import kernel
from tests.tiers.jobs import PYTEST, Job
from tests.tiers.record import Record, Result

IN_IDLE_TIME = ("sh", "-c", 'echo 19 2>/dev/null >/proc/self/autogroup; exec chrt --idle 0 "$@"', "sh")
"""With autogroups, Linux shares the processors between sessions first, and a lab's node is one. So the job has a
session of its own with the lowest weight. A kernel without autogroups has no such file, and needs none."""


def wait_for(running: Sequence[Future[None]]) -> None:
    """Raises what one of them has raised. Python does not handle a signal that comes just before a wait begins until
    that wait ends, so each wait is short."""
    while wait(running, timeout=0.5).not_done:
        pass
    for one in running:
        one.result()


@define
class Runner:
    """`results` may start with those of an earlier run. A job that has passed is not run again."""

    logs: Path
    record: Record | None = None
    results: dict[str, Result] = field(factory=dict)
    stopped: threading.Event = field(factory=threading.Event)
    _running: dict[subprocess.Popen[bytes], Job] = field(factory=dict, init=False)
    _printing: threading.Lock = field(factory=threading.Lock, init=False)

    def run_all(self, jobs: Iterable[Job], at_once: int) -> None:
        """Returns when all have ended."""
        with ThreadPoolExecutor(at_once) as pool:
            wait_for([pool.submit(self.run, job) for job in jobs])

    def run(self, job: Job) -> None:
        """A job that was interrupted has no result."""
        if self.stopped.is_set() or self.has_passed(job):
            return
        self.logs.mkdir(parents=True, exist_ok=True)
        began, environment = time.monotonic(), os.environ | ({kernel.VARIABLE: job.kernel} if job.kernel else {})
        # In a common folder, two runs of pytest would delete the same old files at once, and one of them would fail.
        folder = tempfile.mkdtemp(prefix="tests-")
        argv = (*job.argv, f"--basetemp={folder}") if job.argv[: len(PYTEST)] == PYTEST else job.argv
        with (
            self.log_of(job).open("w") as log,
            subprocess.Popen(
                (*IN_IDLE_TIME, *argv) if job.in_idle_time else argv,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                env=environment,
                start_new_session=job.in_idle_time,
            ) as process,
        ):
            self._running[process] = job
            if self.stopped.is_set():  # since the look above, so `stop` has not seen this process
                process.terminate()
            passed = process.wait() == 0
            del self._running[process]
        if passed or not any(Path(folder).iterdir()):  # the files of a failure are kept, and its output names them
            shutil.rmtree(folder, ignore_errors=True)  # a daemon of a test may still be writing its last line
        if passed or not self.stopped.is_set():
            self._note(job, passed, time.monotonic() - began)

    def stop(self, number: int, _frame: object = None) -> None:
        """A signal handler. Ctrl-C reaches the jobs of this session by itself, and a second one would keep their labs
        from ending."""
        self.stopped.set()
        for process, job in tuple(self._running.items()):
            if number != signal.SIGINT or job.in_idle_time:
                process.terminate()

    def has_passed(self, job: Job) -> bool:
        """In this run or an earlier one."""
        return job.name in self.results and self.results[job.name].passed

    def log_of(self, job: Job) -> Path:
        """The file with all that the job printed."""
        return self.logs / f"{job.name.removeprefix('tests/').replace('/', '-').replace(' ', '-')}.txt"

    def _note(self, job: Job, passed: bool, seconds: float) -> None:
        lines = self.log_of(job).read_text(errors="replace").strip().splitlines() or [""]
        result = Result(job.name, passed, round(seconds, 1), lines[-1])
        shown = [line for line in lines if line.startswith("SKIPPED")] if passed else lines
        with self._printing:
            self.results[job.name] = result
            if self.record is not None:
                self.record.add(result)
            head = f"{'passed' if passed else 'FAILED'} {seconds:5.0f} s  {job.name}: {result.summary}"
            print(head, *(f"    {line}" for line in shown), sep="\n", flush=True)
