"""Progress as lines, and the bar of a stage on a terminal."""

import io
import re
from types import SimpleNamespace

import structlog

from fixtures.lab.system import wait_until
from orchestrator.cli import progress_bars
from orchestrator.render import progress_screen
from orchestrator.render.progress_screen import ProgressScreen
from states.watch.resync_stall import ResyncProgress


def test_a_line_has_the_time_left_once_that_is_known(monkeypatch, capsys):
    monkeypatch.setattr(progress_bars, "LINE_INTERVAL_SECONDS", -1)
    with progress_bars.progress_bars() as progress:
        for done in (0, 10, 20):
            progress("into /srv/[a]", done, 100)
    first, _, last = capsys.readouterr().err.splitlines()
    assert first == "into /srv/[a]: 0 %"
    assert re.fullmatch(r"into /srv/\[a]: 20 %, \d+:\d\d:\d\d left", last)


def test_a_copy_runs_backwards_only_if_it_has_begun_again(capsys):
    screen, progress = ProgressScreen(quiet=False, log=structlog.get_logger()), ResyncProgress()
    for second, left in enumerate((1000, 490, 520, 460, 390, 2000)):
        progress = progress.with_sample(10.0 * second, left)
        screen.on_progress("r0", progress)
    assert re.findall(r"(\d+) %", capsys.readouterr().err) == ["0", "51", "61", "0"]


class Terminal(io.StringIO):
    def isatty(self):
        return True


def test_a_terminal_shows_how_long_a_stage_has_lasted(monkeypatch):
    terminal, now = Terminal(), [1000.0]
    monkeypatch.setenv("TERM", "xterm")
    monkeypatch.setattr("sys.stderr", terminal)
    monkeypatch.setattr(progress_screen, "time", SimpleNamespace(monotonic=lambda: now[0]))
    with ProgressScreen(quiet=False, log=structlog.get_logger(), in_stages=True) as screen:
        screen.show_stage("First ...")
        now[0] += 75
        assert wait_until(lambda: " 1:15" in terminal.getvalue(), 60, 0.05)
        screen.show_stage("Second ...")
    assert re.search(r"First \.\.\..* 1:15.*Second \.\.\..* 0:00", terminal.getvalue(), re.DOTALL)
    screen.show_stage("After the run ...")
    assert terminal.getvalue().endswith("After the run ...\n")
