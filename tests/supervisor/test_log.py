"""The log: every move with its why, alarms as they come and go, as JSON lines or for people; and a reader that does not
read."""

from __future__ import annotations

import errno
import io
import json
import os
import subprocess
import sys
import threading
import time
from pathlib import Path
from typing import Any

import pytest
from attrs import evolve

from orchestrator.logs import BackgroundLogWriter, LogFormat
from orchestrator.supervisor.daemon import listener_failure_logger
from orchestrator.supervisor.listeners.log import LogListener
from states.model.problem import Severity
from states.model.state_enums import Layer, Node, Resource
from states.watch.cluster_snapshot import ClusterSnapshot, StateTransition
from tests.supervisor.pictures import AWAY, SPLIT, START, cluster, snapshot

SEEN = StateTransition(START, "r0", None, Resource.DUAL_PRIMARY, "seen")
LOST = StateTransition(START + 1, "linux-nas02", Node.REACHABLE, Node.UNREACHABLE, "lost", "no answer for 5 s")
BACK = StateTransition(START + 60, "linux-nas02", Node.UNREACHABLE, Node.REACHABLE, "answers")
ODD = StateTransition(START + 61, "mount opt on linux-nas01", Layer.DOWN, Layer.STOPPING, None, "umount runs")


def told(snapshots: list[ClusterSnapshot], form: LogFormat = LogFormat.JSON, *, priorities: bool | None = None) -> str:
    out = io.StringIO()
    with BackgroundLogWriter(out, form, priorities=priorities) as stream:
        listener = LogListener(snapshots[0].cluster, stream.log)
        for one in snapshots:
            listener.on_snapshot(one)
    return out.getvalue()


def lines(snapshots: list[ClusterSnapshot]) -> list[dict[str, Any]]:
    return [json.loads(line) for line in told(snapshots).splitlines()]


def test_every_move_once_with_its_row_and_its_why(tmp_path: Path) -> None:
    base = snapshot(cluster(tmp_path))
    said = lines([evolve(base, moves=moves) for moves in ((SEEN,), (SEEN, LOST), (SEEN, LOST), (LOST, BACK, ODD))])
    assert [(line["event"], line["machine"], line["before"], line["after"]) for line in said] == [
        ("first_seen", "r0", "", "DualPrimary"),
        ("moved", "linux-nas02", "Reachable", "Unreachable"),
        ("moved", "linux-nas02", "Unreachable", "Reachable"),
        ("surprise", "mount opt on linux-nas01", "Down", "Stopping"),
    ]
    assert {line["cluster"] for line in said} == {"NASCluster"}
    assert (said[1]["row"], said[1]["evidence"], said[1]["at"]) == ("lost", "no answer for 5 s", START + 1)
    assert said[2]["why"] == "the node may be booting", "the table's own words"
    assert (said[3]["level"], said[3]["evidence"]) == ("warning", "umount runs")


@pytest.mark.parametrize("form", LogFormat)
def test_a_listeners_bug_comes_with_its_traceback(form: LogFormat) -> None:
    out = io.StringIO()
    with BackgroundLogWriter(out, form) as stream:
        try:
            json.loads("no json")
        except ValueError as error:
            listener_failure_logger(stream.log, "nas")("Log broke off", error)
    text = json.loads(out.getvalue())["exception"] if form is LogFormat.JSON else out.getvalue()
    assert "Traceback (most recent call last)" in text
    assert "test_log.py" in text


def test_moves_that_fell_out_of_the_snapshot_are_not_told_twice(tmp_path: Path) -> None:
    base = snapshot(cluster(tmp_path))
    assert [line["machine"] for line in lines([evolve(base, moves=(SEEN, LOST)), evolve(base, moves=(ODD,))])][2:] == [
        ODD.machine
    ]


def test_alarms_doing_and_maintenance_are_told_when_they_change(tmp_path: Path) -> None:
    base = snapshot(cluster(tmp_path))
    worse = evolve(AWAY, severity=Severity.CRITICAL)
    said = lines(
        [
            evolve(base, alarms=(AWAY,)),
            evolve(base, alarms=(AWAY, SPLIT), doing="up r0"),
            evolve(base, alarms=(worse, SPLIT)),
            evolve(base, alarms=(SPLIT,), maintenance=frozenset({"linux-nas02"})),
        ]
    )
    assert [(line["event"], line.get("alarm")) for line in said] == [
        ("alarm_raised", "node-away"),
        ("alarm_raised", "split-brain"),
        ("doing", None),
        ("alarm_raised", "node-away"),
        ("doing", None),
        ("alarm_cleared", "node-away"),
        ("maintenance", None),
    ]
    assert [line["level"] for line in said if line["event"] == "alarm_raised"] == ["warning", "error", "error"]
    assert said[1]["remedy"] == SPLIT.remedy
    assert said[4]["what"] == "at rest"


def test_for_people(tmp_path: Path) -> None:
    text = told([evolve(snapshot(cluster(tmp_path)), moves=(SEEN, LOST))], LogFormat.CONSOLE)
    assert len(text.splitlines()) == 2
    assert "linux-nas02" in text
    assert "\x1b" not in text, "colour belongs to terminals"


def test_the_system_journal_is_told_how_bad_it_is(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    path = tmp_path / "journal"
    with path.open("w") as file:
        about = os.fstat(file.fileno())
        monkeypatch.setenv("JOURNAL_STREAM", f"{about.st_dev}:{about.st_ino}")
        with BackgroundLogWriter(file, LogFormat.JSON) as stream:
            LogListener("c", stream.log).on_snapshot(
                evolve(snapshot(cluster(tmp_path)), moves=(SEEN, ODD), alarms=(SPLIT,))
            )
        assert [line[:3] for line in path.read_text().splitlines()] == ["<6>", "<4>", "<3>"]
        monkeypatch.setenv("JOURNAL_STREAM", "1:1")
        with BackgroundLogWriter(file, LogFormat.JSON) as stream:
            stream.log.info("elsewhere")
    assert path.read_text().splitlines()[-1].startswith("{")


def test_a_reader_that_does_not_read_holds_nobody_up() -> None:
    """A pipe that is full: 20,000 lines are told in a moment, and the end waits no longer than it says."""
    reading, writing = os.pipe()
    try:
        with os.fdopen(writing, "w") as pipe:
            began = time.monotonic()
            with BackgroundLogWriter(pipe, LogFormat.JSON) as stream:
                for number in range(20_000):
                    stream.log.info("line", number=number, text="x" * 100)
                told_after = time.monotonic() - began
            ended_after = time.monotonic() - began - told_after
            assert told_after < 10
            assert ended_after < 10
            heard = _drained(reading, until=b"lines_lost")
        numbers = [json.loads(line).get("number") for line in heard.splitlines()[:-1]]
        assert numbers[:5000] == list(range(5000)), "what is told is told in order"
    finally:
        os.close(reading)


class FullDisk(io.StringIO):
    """A file on a disk without room, until somebody makes room."""

    def __init__(self) -> None:
        super().__init__()
        self.room = False
        self.failed, self.told = threading.Event(), threading.Event()

    def write(self, text: str) -> int:
        if not self.room:
            self.failed.set()
            raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
        count = super().write(text)
        if "lines_lost" in text:
            self.told.set()
        return count


def test_a_log_goes_on_when_its_disk_has_room_again() -> None:
    file = FullDisk()
    with BackgroundLogWriter(file, LogFormat.JSON) as stream:
        stream.log.info("lost")
        assert file.failed.wait(10)
        file.room = True
        stream.log.info("kept")
        assert file.told.wait(10)
    kept, lost = map(json.loads, file.getvalue().splitlines())
    assert (kept["event"], lost["event"], lost["lines"]) == ("kept", "lines_lost", 1)


def _drained(reading: int, until: bytes) -> bytes:
    """What the log's thread still had, as far as the line that says how many were lost."""
    heard = b""
    while until not in heard:
        chunk = os.read(reading, 65536)
        assert chunk, "the pipe was closed before that was said"
        heard += chunk
    return heard


def test_a_daemon_does_not_load_the_console_library() -> None:
    """structlog would, for itself; whoever needs it later has it."""
    script = (
        "import sys; from orchestrator.logs import open_log; open_log(None); assert 'structlog' in sys.modules;"
        " assert 'rich' not in sys.modules; from rich.console import Console"
    )
    assert subprocess.run([sys.executable, "-c", script], check=False).returncode == 0
