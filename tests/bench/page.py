"""How fluent the page is with many clusters: Chromium shows them while some change all the time.

    python -m tests.bench.page [--clusters 500] [--changes 100] [--seconds 10] [--beside FOLDER]

A frame's time is what the page's thread needs to bring it up to date, draw it and lay it out: on the clock, and in
processor time, which other work on the machine hardly changes. `--beside`: the files of another version of the page,
measured in turns with this one.
"""

from __future__ import annotations

import random
import time
from collections.abc import Iterator
from itertools import count
from pathlib import Path
from typing import Any

import click
from attrs import evolve

from fixtures.web.browser import Browser
from fixtures.web.scenes import config, fail, seen
from fixtures.web.serving import Show, serving
from orchestrator.supervisor.listeners.metrics import PublishedSnapshot
from orchestrator.web import site

TURNS = 3
GOAL = 0.05
"""Seconds of processor time for a frame, p99, in the best turn."""
FRAME = "ProxyMain::BeginMainFrame"


class Traced(Browser):
    """It notes what each frame took, from `call("Tracing.start")` on."""

    def __init__(self) -> None:
        self.frames: list[dict[str, Any]] = []
        self.ended = False
        super().__init__()

    def _note(self, said: dict[str, Any]) -> None:
        if said.get("method") == "Tracing.dataCollected":
            self.frames += [one for one in said["params"]["value"] if one["name"] == FRAME and "tdur" in one]
        elif said.get("method") == "Tracing.tracingComplete":
            self.ended = True
        else:
            super()._note(said)


def called(shown: PublishedSnapshot, name: str) -> PublishedSnapshot:
    """The same condition of another cluster."""
    return evolve(shown, snapshot=evolve(shown.snapshot, cluster=name))


def change(show: Show, news: Iterator[PublishedSnapshot], changes: int, seconds: float) -> None:
    """Show the news, one after the other, at an even pace."""
    began = time.monotonic()
    for number in range(int(changes * seconds)):
        time.sleep(max(0.0, began + number / changes - time.monotonic()))  # the pace itself, not a wait for something
        one = next(news)
        show(one.snapshot.cluster, one)


def measure(files: Path, scenes: list[PublishedSnapshot], clusters: int, changes: int, seconds: float) -> float:
    """One turn. Tells both times, and returns the processor time, p99."""
    site.FILES = files
    site.static_file_names.cache_clear()
    chance = random.Random(1)
    names = [f"customer-{number}" for number in range(clusters)]
    news = (called(chance.choice(scenes), chance.choice(names)) for _ in count())
    with (
        serving({name: called(scenes[0], name) for name in names}, lambda: scenes[-1].snapshot.at) as (url, show),
        Traced() as browser,
    ):
        browser.open(url)
        browser.until(f"document.querySelectorAll('.row').length == {clusters}")
        change(show, news, changes, 2)
        browser.call("Tracing.start", categories="cc,benchmark", transferMode="ReportEvents")
        change(show, news, changes, seconds)
        browser.call("Tracing.end")
        while not browser.ended:
            browser.run("0")  # reads what has come meanwhile
    late = 0.0
    for kind, name in (("dur", "on the clock"), ("tdur", "of processor time")):
        found = sorted(one[kind] / 1e6 for one in browser.frames)
        middle, late = found[len(found) // 2], found[int(len(found) * 0.99)]
        click.echo(f"{files}: {len(found)} frames, {middle * 1000:.1f} ms (median), {late * 1000:.1f} ms (p99) {name}")
    return late


@click.command()
@click.option("--clusters", default=500, show_default=True)
@click.option("--changes", default=100, show_default=True, help="A second.")
@click.option("--seconds", default=10.0, show_default=True)
@click.option("--beside", type=click.Path(exists=True, file_okay=False, path_type=Path))
def main(clusters: int, changes: int, seconds: float, beside: Path | None) -> None:
    """Measure, and exit with 1 if a frame takes too long."""
    scenes, ours = list(seen(fail, config()).values()), site.FILES
    late = []
    for _ in range(TURNS):
        if beside:
            measure(beside, scenes, clusters, changes, seconds)
        late.append(measure(ours, scenes, clusters, changes, seconds))
    raise SystemExit(min(late) > GOAL)


if __name__ == "__main__":
    main()
