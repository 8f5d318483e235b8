"""Progress without a terminal."""

import re

import structlog

from orchestrator.cli import progress_bars
from orchestrator.render.progress_screen import ProgressScreen
from states.watch.resync_progress import ResyncProgress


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
