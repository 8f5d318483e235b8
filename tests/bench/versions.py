"""The price of previous versions and of a backup, beside the same pair before it had them.

    python -m tests.bench.versions [--layout gfs2] [--versions 50] [--files 100000] [--part writes]

The pair is measured on thick volumes, is converted as docs/guide/versions.md says, and is measured again.
"""

from __future__ import annotations

import json
import os
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from statistics import median

import click
from attrs import frozen

from fixtures.clients import judge
from fixtures.clients.crowd import SHARE, Crowd
from fixtures.lab import LabSpec
from fixtures.lab.containers import containers
from fixtures.lab.layout import CLIENT as CLIENT_MACHINE
from fixtures.lab.notes import ADDRESS
from fixtures.lab.system import wait_until
from fixtures.torture.versioned_server import PASSWORD, START_REPOSITORY
from tests.bench.folder import bench_folder
from tests.bench.progress import table
from tests.bench.rounds import median_and_range
from tests.bench.shares import LARGE_MIB, PATIENCE_SECONDS, PREPARE_DESK, SMALL_FILES, Bench
from tests.bench.shares_pairs import EXPORT, MOUNT, DescribedGfs2, DescribedPair
from tests.lab.cluster import N1, N2, booted

SPEC = LabSpec(memory=1500, disk=4096, flavour="full", client=True)
PAIRS = {"service": DescribedPair, "gfs2": DescribedGfs2}
MAKE_VOLUME = "vgcreate -q pair /dev/ubdb && lvcreate -q -y -L 2G -n r0 pair"
WRITES, PAUSES, BACKUP = PARTS = "writes", "pauses", "backup"
RUNS, CLIENT = 3, "cifs-hard"
SMALL, LARGE = "files of 4 KiB per second", "a large file, MiB/s"
TAKE, POWER_CUT = "longest pause at a version, s", "longest pause at a power cut, s"
SECOND_BACKUP = "a second backup of unchanged files, s"
GOAL_TAKE_SECONDS, GOAL_SMALL_RATIO, GOAL_BACKUP_RATIO, GOAL_POWER_CUT_RATIO = 2.0, 0.8, 1.2, 1.2
"""The last one leaves room for the second by which DRBD's own time-out varies."""
MAKE_FILES = """
import os, sys
for number in range(int(sys.argv[2])):
    os.makedirs(folder := f"{sys.argv[1]}/many/{number // 500}", exist_ok=True)
    with open(f"{folder}/{number}", "w") as file:
        file.write(str(number))
os.sync()
"""
FORGET_CACHES = "sync; echo 3 >/proc/sys/vm/drop_caches"
LEAVE_SHARE = f"rm -r /mnt/{CLIENT}/own/of-{CLIENT} && umount --lazy /mnt/{CLIENT}/own"
"""The next client begins in an empty folder."""
Figures = Iterator[tuple[str, float]]


@frozen
class Office:
    bench: Bench

    def type(self, *words: str) -> str:
        said = self.bench.pair.run(*words, timeout=3600)
        assert said.code == 0, said
        return said.out

    def add_to_config(self, text: str, *options: str) -> None:
        path = self.bench.pair.at
        path.write_text(f"{path.read_text()}\n{text}")
        self.type("up", *options)
        self.bench.get_whole()

    def speeds(self, *, has_versions: bool) -> Figures:
        """Each run begins with a new version, after which writing is slowest."""
        self.bench.seconds_of(SHARE, "ls")
        for number in range(RUNS):
            folder = f"{has_versions}-{number}"
            if has_versions:
                self.type("versions", "take")
            small = f"mkdir {folder}; cd {folder}; lcd /run/small; prompt; mput *"
            yield SMALL, SMALL_FILES / self.bench.seconds_of(SHARE, small)
            large = "; ".join(f"put /run/large {folder}/large-{copy}" for copy in range(2))
            yield LARGE, 2 * LARGE_MIB / self.bench.seconds_of(SHARE, large)

    def pauses(self, versions: int) -> Figures:
        """Takes so many versions, and then cuts the power."""
        crowd = Crowd(self.bench.pair.folder, ADDRESS, habits=("save",), pace_seconds=0.2)

        def until_it_saves() -> None:
            now = time.time()
            assert wait_until(lambda: not crowd.stalled(now), PATIENCE_SECONDS, 0.5), crowd.stalled(now)

        def pause_since(moment: float) -> float:
            until_it_saves()
            start, end = judge.longest_pause(crowd.attempts, CLIENT, "save", moment)
            return end - start

        with crowd.on_kernel(self.bench.pair.lab, EXPORT, [CLIENT]):
            until_it_saves()
            for _ in range(versions):
                began = time.time()
                assert json.loads(self.type("versions", "take", "--json"))["version"]["nodes"] == [N1, N2]
                yield TAKE, pause_since(began)
            for _ in range(RUNS):
                yield POWER_CUT, pause_since(self.bench.happen("power cut"))
                self.bench.get_whole()
        self.bench.pair.lab.run(CLIENT_MACHINE, LEAVE_SHARE, timeout=PATIENCE_SECONDS, check=True)

    def second_backups(self, files: int) -> tuple[float, float]:
        """The seconds of `backups now`, and those of restic alone on the node that serves. Both begin without caches."""
        pair, server = self.bench.pair, f"rest:http://{self.bench.desk.address}:8000"
        self.bench.desk.run(START_REPOSITORY, check=True)
        node = pair.serving()
        pair.lab.run(node, f"python3 - {MOUNT}/{SHARE} {files}", stdin=MAKE_FILES, check=True, timeout=3600)
        self.add_to_config(f'[backup]\nrepository = "{server}/nas"\npassword = "{PASSWORD}"\n')
        self.type("backups", "now")
        restic = f"RESTIC_PASSWORD={PASSWORD} restic -q -r {server}/alone"
        alone = f"{restic} backup {MOUNT}/{SHARE}"
        pair.lab.run(node, f"{restic} init && {alone}", check=True, timeout=3600)
        self.type("versions", "take")  # as between any two backups of an office
        seconds = []
        for work in (lambda: self.type("backups", "now"), lambda: pair.lab.run(node, alone, check=True, timeout=3600)):
            pair.both(FORGET_CACHES)
            began = time.monotonic()
            work()
            seconds.append(time.monotonic() - began)
        return seconds[0], seconds[1]


@contextmanager
def office_on_thick_volumes(layout: str, folder: Path) -> Iterator[Office]:
    with booted(folder / "lab", SPEC) as lab, containers(folder, ["desk"], network=lab.network) as (desk,):
        for node in (N1, N2):
            lab.run(node, MAKE_VOLUME, check=True)
        pair = PAIRS[layout](lab, folder)
        pair.make(disk="/dev/pair/r0")
        bench = Bench(pair, desk)
        bench.get_whole()
        desk.run(PREPARE_DESK, check=True)
        yield Office(bench)


def measure(office: Office, parts: tuple[str, ...], versions: int, files: int) -> dict[str, tuple[list[float], ...]]:
    """Each figure with versions, and without."""
    found: dict[str, tuple[list[float], ...]] = {}

    def keep(figures: Figures, *, has_versions: bool) -> None:
        for what, value in figures:
            found.setdefault(what, ([], []))[not has_versions].append(value)
            click.echo(f"{'with' if has_versions else 'without'} versions: {what}: {value:.1f}", err=True)

    for has_versions in (False, True):
        if has_versions:
            office.add_to_config("[versions]\nevery_hours = 0\n", "--apply-config", "--convert-volumes")
        if WRITES in parts:
            keep(office.speeds(has_versions=has_versions), has_versions=has_versions)
        if PAUSES in parts:
            keep(office.pauses(versions * has_versions), has_versions=has_versions)
    if BACKUP in parts:
        found[SECOND_BACKUP] = tuple([seconds] for seconds in office.second_backups(files))
    return found


def report(found: dict[str, tuple[list[float], ...]]) -> tuple[str, list[str]]:
    """The table, and the figures that miss their goals."""
    ratios = {what: median(ours) / median(other) for what, (ours, other) in found.items() if other}
    rows = [
        (what, *(median_and_range(each, "") for each in both), f"{ratios[what]:.2f}" if what in ratios else "")
        for what, both in found.items()
    ]
    missed = {
        TAKE: TAKE in found and median(found[TAKE][0]) > GOAL_TAKE_SECONDS,
        SMALL: ratios.get(SMALL, 1) < GOAL_SMALL_RATIO,
        POWER_CUT: ratios.get(POWER_CUT, 1) > GOAL_POWER_CUT_RATIO,
        SECOND_BACKUP: ratios.get(SECOND_BACKUP, 1) > GOAL_BACKUP_RATIO,
    }
    head = ("median (least to most)", "with versions", "without, or restic alone", "ratio")
    return table(head, *rows), [what for what, is_missed in missed.items() if is_missed]


@click.command()
@click.option("--layout", type=click.Choice(list(PAIRS)), default="service", show_default=True)
@click.option("--versions", type=click.IntRange(1), default=50, show_default=True, help="Before the power cuts.")
@click.option("--files", type=click.IntRange(1, 120_000), default=100_000, show_default=True, help="In the backup.")
@click.option("--part", "parts", type=click.Choice(PARTS), multiple=True, default=PARTS, help="Measure only this.")
def main(layout: str, versions: int, files: int, parts: tuple[str, ...]) -> None:
    """Fails if a goal is missed. Needs root."""
    if os.geteuid() != 0:
        raise click.UsageError("the clients need root to enter the lab's network")
    with bench_folder() as name, office_on_thick_volumes(layout, Path(name)) as office:
        text, missed = report(measure(office, parts, versions, files))
    click.echo(text)
    if missed:
        raise SystemExit("\n  ".join(["the goal is missed:", *missed]))


if __name__ == "__main__":
    main()
