"""`make qemu`: the README's commands and the hardest faults, on Debian's own kernel and on disks that lose writes.

    python -m tests.lab.on_qemu [--layout both-serve] [--story cache] [--processors 2] [--pace 0.2]

Each story of each layout keeps its lab and its passed stages in .test-runs/qemu, so the same command goes on.
"""

from __future__ import annotations

import os
import re
import subprocess
import sys
import time
from itertools import product
from pathlib import Path

import click
from attrs import frozen

from fixtures.lab import Lab, LabSpec
from fixtures.lab.layout import BLANK_OFFICE, CLIENT, GFS2_PACKAGES
from fixtures.lab.system import wait_until
from tests.lab import working_day_support as day
from tests.lab.cluster import N1, N2, Cluster, write_ssh_config
from tests.lab.growing_office_support import blank_disk, write_key
from tests.lab.office import Writer, keep_logs, until
from tests.lab.tutorial_support import (
    BOTH_SERVE,
    FROM_A_PASSWORD_STORE,
    IN_THE_LAB,
    LINK_MBIT,
    ONE_SERVES,
    held_addresses,
    prepare_blank_servers,
    steps,
    type_as_user,
    type_step,
)
from tests.lab.versions_support import run_well, serving, take

RUNS = Path(".test-runs/qemu")
PAGES = {"both-serve": BOTH_SERVE, "one-serves": ONE_SERVES}
DISK, CACHE = LabSpec(qemu=True, disks=2).devices()
CHECK_POOL = """
set -e
pool=$(dmsetup ls --target thin-pool | cut -f 1)
dmsetup message $pool 0 reserve_metadata_snap
trap 'dmsetup message $pool 0 release_metadata_snap' EXIT
thin_check --metadata-snap /dev/mapper/${pool%-tpool}_tmeta
! journalctl -q -t lvm -g 'Check of pool .* failed'
"""


def describe_the_pair(pair, page):
    """Linux names the disks in the order in which they answer, so the page's /dev/sdb may be /dev/sda."""
    if not (pair.folder / ".ssh").exists():
        write_ssh_config(pair.lab, pair.folder, "10.99.0.11", "10.99.0.12")
        pair.lab.limit(LINK_MBIT)
        prepare_blank_servers(pair)
    step = steps(page)[0]
    for node in (N1, N2):
        script = f"realpath {DISK}; uname -r; nproc; findmnt -n -o SOURCE /"
        disk, *system = type_as_user(pair.lab, node, script).out.split()
        print(node, *system)
        step = step.replace(f"/dev/sdb on {node}", f"{disk} on {node}")
    type_step(pair, step, patiently=False, names={ours: lab for ours, lab in IN_THE_LAB.items() if ours != "/dev/sdb"})


def start_it(pair, page):
    type_step(pair, steps(page)[1], patiently=False)


def write_a_file(pair, page):
    type_step(pair, "".join(steps(page)[2:4]), patiently=False)


def wait_for_the_copy_and_move(pair, page):
    type_step(pair, steps(page)[4], patiently=False)


def until_healthy(pair):
    """Nothing is typed but `status`."""
    if not wait_until(lambda: pair.run("status").code == 0, 900, 10):
        raise AssertionError(pair.run("status"))


def start_writer(pair, name):
    """On a healthy pair with a new version, so that the fault meets a pool that allocates."""
    until_healthy(pair)
    take(pair)
    mount = "mountpoint -q /mnt || mount -t cifs -o user=anna,password=her-word,hard //10.99.0.50/files /mnt"
    pair.lab.run(CLIENT, "pkill -f '[/]run/writer.py'", timeout=300)
    pair.lab.run(CLIENT, f"{mount} && mkdir -p /mnt/{name} && ln -sfn /mnt/{name} /{name}", check=True, timeout=300)
    writer = Writer(pair, f"/{name}")
    writer.start()
    return writer


def stop_writer(pair, writer):
    pause = writer.longest_pause()
    pair.lab.run(CLIENT, "pkill -f '[/]run/writer.py'", check=True)
    print(f"the client waited for {pause:.0f} s by the wall clock; {len(writer.confirmed())} files were confirmed")
    writer.assert_nothing_is_lost(serving(pair))


def node_of_the_writer(pair):
    return N1 if "10.99.0.50" in held_addresses(pair, N1) else N2


def cut_the_power(pair, _page):
    writer = start_writer(pair, "power-cut")
    lost = node_of_the_writer(pair)
    pair.lab.power_off(lost)
    stop_writer(pair, writer)
    pair.lab.power_on(lost)
    until_healthy(pair)


def black_out(pair, _page):
    writer = start_writer(pair, "blackout")
    for node in (N1, N2):
        pair.lab.power_off(node)
    pair.lab.up()
    until_healthy(pair)
    stop_writer(pair, writer)


def reboot_one_after_the_other(pair, _page):
    writer = start_writer(pair, "reboot")
    wanted = [pair.lab.boots(node) + 1 for node in (N1, N2)]
    print(run_well(pair, "restart", "--rolling", "--reboot"))
    assert [pair.lab.boots(node) for node in (N1, N2)] == wanted
    stop_writer(pair, writer)


def check_files_pools_and_copies(pair, _page):
    until_healthy(pair)
    for name in pair.lab.run(
        CLIENT, "ls /mnt | grep -xE 'power-cut|blackout|reboot|lost-cache'", check=True
    ).stdout.split():
        Writer(pair, f"/{name}").assert_nothing_is_lost(serving(pair))
    for node in (N1, N2):
        pair.lab.run(node, "sh", stdin=CHECK_POOL, check=True)
    print(run_well(pair, "verify", "r0"))


def start_a_pair_with_a_cache(pair, page):
    if not pair.at.exists():
        layout = next(name for name, one in PAGES.items() if one == page)
        day.describe_pair(pair.lab, pair.folder, layout, disk=DISK)
        write_key(pair, "cache", f'"{CACHE}"')
        pair.at.write_text(re.sub(r"(?m)^announce = .*\n", "", pair.at.read_text()))  # the image lacks its packages
    pair.lab.limit(LINK_MBIT)
    print(day.start_pair(pair))
    assert all("writecache" in said for said in pair.both("dmsetup table --target writecache").values())


def assert_caches_hold_unwritten_data(pair):
    for node, said in pair.both("dmsetup status --target writecache").items():
        _errors, blocks, free = map(int, said.split("writecache ")[-1].split()[:3])
        print(f"{blocks - free} blocks are only in the cache of {node}")
        assert free < blocks


def lose_a_cache(pair, _page):
    writer = start_writer(pair, "lost-cache")
    lost = node_of_the_writer(pair)
    assert_caches_hold_unwritten_data(pair)
    pair.lab.power_off(lost)
    writer.longest_pause()
    blank_disk(pair, lost, 2)
    pair.lab.power_on(lost)
    until(lambda: f"rebuild-pool {lost}" in pair.run("status").out, "`status` names the way on")
    print(run_well(pair, "rebuild-pool", lost, "--yes"))
    stop_writer(pair, writer)


@frozen
class Story:
    """`spec`: the keys of its lab."""

    spec: dict
    stages: tuple


STORIES = {
    "tutorial": Story(
        {"flavour": BLANK_OFFICE, "used": True},
        (
            describe_the_pair,
            start_it,
            write_a_file,
            wait_for_the_copy_and_move,
            cut_the_power,
            black_out,
            reboot_one_after_the_other,
            check_files_pools_and_copies,
        ),
    ),
    "cache": Story(
        {"flavour": "office", "packages": GFS2_PACKAGES, "disks": 2},
        (start_a_pair_with_a_cache, cut_the_power, black_out, lose_a_cache, check_files_pools_and_copies),
    ),
}


def stages_left(folder, story):
    record = folder / "passed"
    passed = record.read_text().split() if record.exists() else []
    return [stage for stage in story.stages if stage.__name__ not in passed]


def play(folder, story, page):
    """This process runs on the lab's clock, so each of its time limits is in the nodes' seconds."""
    os.environ.update(HOME=str(folder), XDG_STATE_HOME=str(folder), **FROM_A_PASSWORD_STORE)
    pair = Cluster(Lab(folder / "lab"), folder, at=folder / "cluster.toml")
    for stage in stages_left(folder, story):
        click.echo(f"== {story.stages.index(stage) + 1} of {len(story.stages)}: {stage.__name__.replace('_', ' ')}")
        began = time.monotonic()
        try:
            stage(pair, page)
        except Exception as error:
            keep_logs(pair)
            error.add_note(f"The logs are in {folder}. The lab still runs: orchestrate lab --dir {folder}/lab status")
            raise
        with (folder / "passed").open("a") as record:
            record.write(f"{stage.__name__}\n")
        click.echo(f"passed after {time.monotonic() - began:.0f} s of the nodes' time")


@click.command()
@click.option("--layout", "layouts", type=click.Choice(list(PAGES)), multiple=True, default=list(PAGES))
@click.option("--story", "stories", type=click.Choice(list(STORIES)), multiple=True, default=list(STORIES))
@click.option("--processors", type=click.IntRange(1), default=2, help="Of each node of a new lab.")
@click.option("--pace", type=float, default=0, help="Of the clocks of a new lab.")
@click.option("--on-the-labs-clock", "slowed", is_flag=True, hidden=True)
def main(layouts, stories, processors, pace, slowed):
    """Play the stages that have not passed."""
    for name, layout in product(stories, layouts):
        folder, story = (RUNS / f"{layout}-{name}").absolute(), STORIES[name]
        if slowed:
            play(folder, story, PAGES[layout])
            continue
        lab = Lab(folder / "lab")
        if stages_left(folder, story):
            spec = LabSpec(qemu=True, processors=processors, pace=pace, disk=1024, client=True, **story.spec)
            lab.up(None if lab.layout.state.exists() else spec)
            options = ("--layout", layout, "--story", name, "--on-the-labs-clock")
            again = (sys.executable, "-u", "-m", "tests.lab.on_qemu", *options)
            if subprocess.run([lab.layout.slowed, *again], check=False).returncode:
                raise click.ClickException(f"{folder.name} has failed. To go on: make qemu")
        lab.down()
        click.echo(f"{folder.name} has passed. To play it again, delete {folder}")


if __name__ == "__main__":
    main()
