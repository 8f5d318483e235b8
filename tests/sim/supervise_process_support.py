"""The set-up that `test_supervise_process.py` shares with other tests."""

from __future__ import annotations

import json
import os
import signal
import socket
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from fixtures.sim.stage import Staging, staged

ORCHESTRATE = [sys.executable, "-m", "orchestrator"]
PATIENCE = 60.0


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Path]:
    """The cluster.toml of a pair that was brought up."""
    with staged(tmp_path_factory.mktemp("staged"), Staging(cells=4, cell=0.01, fork=0.002)) as (path,):
        text = path.read_text()
        path.write_text(f'{text}\n[supervise]\nlisten = ""\n')
        subprocess.run([*ORCHESTRATE, "-c", str(path), "up", "-q"], check=True, timeout=PATIENCE)
        yield path


class Process:
    """A running supervisor: what it logs, and what it tells systemd."""

    def __init__(self, folder: Path, *configs: Path, options: tuple[str, ...] = ()) -> None:
        self.socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.socket.bind(str(folder / "notify"))
        self.socket.settimeout(PATIENCE)
        self.log = folder / "log"
        env = {**os.environ, "NOTIFY_SOCKET": str(folder / "notify"), "WATCHDOG_USEC": "400000"}
        env.pop("WATCHDOG_PID", None)
        with self.log.open("w") as out:
            named = [word for config in configs for word in ("-c", str(config))]
            self.process = subprocess.Popen(
                [*ORCHESTRATE, "supervise", "--log-format", "json", *named, *options], stderr=out, env=env
            )

    def told(self, word: str) -> str:
        """What systemd is told that has this word in it; TimeoutError if it is not."""
        while True:
            said = self.socket.recv(4096).decode()
            if word in said:
                return said

    def logged(self, fits: Callable[[dict[str, Any]], bool], after: int = 0) -> dict[str, Any]:
        """The first line of the log that fits, `after` so many characters. TimeoutError if there is none in time."""
        end = time.monotonic() + PATIENCE
        while time.monotonic() < end:
            for line in self.log.read_text()[after:].splitlines():
                record: dict[str, Any] = json.loads(line)
                if fits(record):
                    return record
            time.sleep(0.05)
        raise TimeoutError(self.log.read_text())

    def says(self, event: str) -> dict[str, Any]:
        """The first line of an event. TimeoutError if there is none in time."""
        return self.logged(lambda record: record["event"] == event)

    def watches(self) -> None:
        """Until it has seen the cluster."""
        self.logged(lambda record: record.get("machine") == "r0")

    def end(self) -> tuple[int, float]:
        """SIGTERM: its exit code, and the seconds it took. Those in which it only waited for a core, which others had,
        do not count."""
        queued = waited = self._queued()
        peek = os.WEXITED | os.WNOHANG | os.WNOWAIT  # its entry in /proc stays
        began = time.monotonic()
        self.process.send_signal(signal.SIGTERM)
        while not os.waitid(os.P_PID, self.process.pid, peek) and time.monotonic() < began + PATIENCE:
            time.sleep(0.005)  # between two readings of /proc; conda's Python has no pidfd to wait on
            waited = max(waited, self._queued())
        took = time.monotonic() - began
        return self.process.wait(0.1), took - (waited - queued)

    def over(self) -> None:
        """Whatever it does now."""
        self.process.kill()
        self.process.wait()
        self.socket.close()

    def _queued(self) -> float:
        """Seconds for which it was ready to run and had no core, so far (proc/PID/schedstat, second field); 0 where
        nobody counts."""
        try:
            return int(Path(f"/proc/{self.process.pid}/schedstat").read_text().split()[1]) / 1e9
        except (OSError, IndexError):
            return 0.0


@pytest.fixture
def supervisor(cluster: Path, tmp_path: Path) -> Iterator[Process]:
    found = Process(tmp_path, cluster)
    try:
        found.told("READY=1")
        found.watches()
        yield found
    finally:
        found.over()


@pytest.fixture(scope="module")
def folder(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Path]:
    """A folder with the files of two clusters, whose nodes are blank. Each has its journal beside it."""
    place = tmp_path_factory.mktemp("two")
    with staged(place, Staging(pairs=2, cells=4, cell=0.01, fork=0.002)) as paths:
        (place / "clusters").mkdir()
        for path in paths:
            text = path.read_text().replace('"journal.jsonl"', f'"journal-{path.parent.name[-1]}.jsonl"')
            (place / "clusters" / f"{path.parent.name}.toml").write_text(f'{text}\n[supervise]\nlisten = ""\n')
        yield place / "clusters"
