"""A backup or a restore is a job that outlives its caller. A node runs one at a time, and has its state in /run."""

from __future__ import annotations

import fcntl
import json
import os
import re
import signal
import subprocess
import sys
import time
from abc import ABC, abstractmethod
from collections import deque
from pathlib import Path
from typing import Any

from orchestrator.subjects.backup.on_node.failure import JobError
from orchestrator.subjects.backup.on_node.files import read_word, remove, replace_file, run_tool
from orchestrator.subjects.backup.on_node.restic import END_SECONDS, Restic

FIRST_SYSTEMD_WITH_OOM_POLICY = 243
START_SECONDS = 90
RATE_SECONDS = 600
"""The time left follows from the progress within so long."""


class NodeJob(ABC):
    """A backup or a restore on this node. It shows its progress in the file `state`."""

    def __init__(self, request: dict[str, Any]) -> None:
        self.request, self.restic = request, Restic(request)
        self.folder = Path(request["job_folder"])
        self.settings = self.folder / "settings"
        self.state: dict[str, Any] = {"kind": request["kind"], "began": time.time(), "stage": "", "failure": None}
        self.state["place"] = request.get("place", "")
        self.readings: deque[tuple[float, int]] = deque()

    def show(self, stage: str, done: int = 0, total: int = 0) -> None:
        """Write the stage, the progress and the time left to the file `state`. `done`, `total`: bytes."""
        now = time.monotonic()
        if stage != self.state["stage"]:
            self.readings.clear()
        self.readings.append((now, done))
        while now - self.readings[0][0] > RATE_SECONDS:
            self.readings.popleft()
        then, before = self.readings[0]
        left = (total - done) * (now - then) / (done - before) if total > done > before else None
        self.state.update(stage=stage, done=done, total=total, seconds_left=left)
        replace_file(self.folder / "state", f"{os.getpid()} {json.dumps(self.state)}\n".encode())

    @abstractmethod
    def run(self) -> None:
        """Do the job's work. A failure is recorded, not raised."""


def run_job(request: dict[str, Any], kind: type[NodeJob]) -> None:
    """Run a job in this process. The lock on descriptor 9 lets a shell see that the job runs, without starting a
    process."""
    folder = Path(request["job_folder"])
    (folder / "request").unlink()
    os.dup2(os.open(folder / "lock", os.O_CREAT | os.O_WRONLY, 0o600), 9, inheritable=False)
    fcntl.flock(9, fcntl.LOCK_EX)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    signal.signal(signal.SIGINT, lambda *_: sys.exit(1))  # if it was ignored, restic would ignore it too
    job = kind(request)
    job.show("open")
    try:
        job.run()
    finally:
        remove(job.settings)


def is_job_running(folder: Path) -> bool:
    """Whether a job holds the lock in this folder. A job that is ending still holds it."""
    with (folder / "lock").open("a") as lock:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            return True
    return False


def unit_settings(kind: str, version: str) -> list[str]:
    """Return the systemd properties for a job's unit. `version`: as systemd prints it. If the kernel kills restic for
    its memory, the job has to stay and record that."""
    settings = ["KillMode=mixed", f"TimeoutStopSec={END_SECONDS + 5}"]
    found = re.search(r"\d+", version)
    if found and int(found.group()) >= FIRST_SYSTEMD_WITH_OOM_POLICY:
        settings.append("OOMPolicy=continue")
    if kind == "backup":
        settings += ["Nice=19", "IOSchedulingClass=idle", "CPUWeight=20", "IOWeight=20", "OOMScoreAdjust=500"]
    return settings


def start_job(request: dict[str, Any]) -> dict[str, Any]:
    """Start a job in the background, and return its first state. As a unit of its own, the job outlives SSH sessions
    and the supervisor."""
    folder = Path(request["job_folder"])
    folder.parent.mkdir(exist_ok=True)
    folder.mkdir(0o700, exist_ok=True)
    with (folder / "starting").open("a") as starting:
        fcntl.flock(starting, fcntl.LOCK_EX)
        if is_job_running(folder):
            raise JobError("start", "another backup or restore is running")
        for name in ("state", "settings", "trial", "result"):
            remove(folder / name)
        program, module = sys.argv[:2]  # the job is this same program
        replace_file(folder / "job.pyz", Path(program).read_bytes())
        replace_file(folder / "request", json.dumps(request).encode())
        argv = [sys.executable, "-IS", "-X", "utf8", str(folder / "job.pyz"), module, str(folder / "request")]
        if Path("/run/systemd/system").is_dir():
            settings = unit_settings(request["kind"], run_tool("systemd-run", "--version"))
            unit = f"--unit=orchestrate-{request['kind']}-{int(time.time())}"
            run_tool("systemd-run", "--quiet", "--collect", unit, *(f"--property={one}" for one in settings), *argv)
        else:
            quiet: dict[str, Any] = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.DEVNULL)
            subprocess.Popen(argv, cwd="/", start_new_session=True, **quiet)
        deadline = time.monotonic() + START_SECONDS
        while not (folder / "state").exists():
            if time.monotonic() > deadline:
                raise JobError("start", f"the job has not started within {START_SECONDS} s")
            time.sleep(0.1)  # between two polls
    pid, _, state = (folder / "state").read_text().partition(" ")
    return {**json.loads(state), "pid": int(pid)}


def stop_job(request: dict[str, Any]) -> None:
    """Stop the running job, if there is one, and wait until it has ended."""
    folder = Path(request["job_folder"])
    if is_job_running(folder):
        os.kill(int((folder / "state").read_text().split()[0]), signal.SIGTERM)
        with (folder / "lock").open("a") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)


FORMAT = 1


def stored_record(request: dict[str, Any]) -> dict[str, int]:
    """The format and the serial of this node's record; nothing if it has none, or a damaged one."""
    try:
        found = json.loads(read_word(Path(request["record_file"])))
        return {key: int(found[key]) for key in ("format", "serial")}
    except (ValueError, KeyError, TypeError):
        return {}


def keep_record(request: dict[str, Any]) -> None:
    """Store the request's record on this node. The times of the last successes of [backup] also go into the folder
    that every look reads."""
    record, path = request["record"], Path(request["record_file"])
    found = stored_record(request).get("format", FORMAT)
    if found > FORMAT:
        raise JobError("start", f"{path} has format {found}, and this release knows format {FORMAT}")
    replace_file(path, f"{json.dumps(record)}\n".encode())
    if request.get("place"):
        return
    for work, name in (("backup", "backup"), ("trial", "trial-restore")):
        if record[work]:
            replace_file(Path(request["last_folder"], name), f"{record[work]['at']:.0f}\n".encode(), 0o644)
        else:
            remove(Path(request["last_folder"], name))
