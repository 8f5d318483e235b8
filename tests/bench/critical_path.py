"""`make bench`: how near `up` comes to its critical path, and what a look costs. Prints ratios, since machines are
noisy.

The critical path is the longest chain over the *plan's* declared needs, each item at the time its node itself counted
for it: a step from its first line to the end of the look that shows it done (a step after which the kernel works on,
only to its own end), an awaited event by the kernel's own log. Serialising everything would make it no longer.
"""

from __future__ import annotations

import getpass
import json
import re
import statistics
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import click
from attrs import frozen

from fixtures.lab import Lab, LabSpec
from fixtures.sshd import Sshd
from tests.bench.progress import Progress, table

NODES = ("linux-nas01", "linux-nas02")

BLANK = """
setup=/lib/drbd/drbdsetup-84; [ -x $setup ] || setup=drbdsetup
$setup secondary 1; drbdadm disconnect r0; $setup down r0
rm -rf /var/lib/orchestrate /etc/drbd.d/r0.res*
head -c $(($(cat /sys/class/block/ubdb/size) * 512)) /dev/zero > /dev/ubdb
dmesg -C; sync /etc/drbd.d; rmmod drbd
"""

BY_HAND = """
set -e
on() {{ n=$1; shift; {ssh} root@$n "$@"; }}
both() {{ on {one} "$@" & first=$!; on {two} "$@"; wait $first; }}
for n in {one} {two}; do on $n 'cat > /etc/drbd.d/r0.res' < {res} & done; wait
both 'modprobe drbd && drbdadm create-md --force r0 && drbdadm up r0'
on {one} 'until grep -q "cs:Connected" /proc/drbd; do read -t 0.1 x <> /run/fifo || :; done; drbdadm primary --force r0'
on {two} 'until grep -q "cs:Connected.*ds:UpToDate/UpToDate" /proc/drbd; do read -t 0.1 x <> /run/fifo || :; done; drbdadm primary r0'
"""
"""What a skilled person would write for this one case: hand-parallelised, no looks, no rules, no journal."""


@frozen
class Run:
    """One `up` from blank disks, seconds."""

    wall: float  # the whole process
    engine: float  # from the first record of the journal to the last
    critical: float  # the longest chain over the plan's needs
    greeting: float  # SSH connections made and shells started, before the first look could begin


def orchestrate(lab: Lab, journal: Path, *words: str) -> subprocess.CompletedProcess[str]:
    """Run the command line on the lab, with a journal of its own."""
    text = lab.config_path.read_text().replace('journal = "journal.jsonl"', f'journal = "{journal}"')
    config = lab.config_path.with_name("bench.toml")
    config.write_text(text)
    return subprocess.run(
        [sys.executable, "-m", "orchestrator", "-c", str(config), *words], capture_output=True, text=True
    )


def blank(lab: Lab) -> None:
    """Both nodes as they come from the shop."""
    with ThreadPoolExecutor(2) as pool:
        list(pool.map(lambda node: lab.run(node, "bash", stdin=BLANK, timeout=120), NODES))


def one_run(lab: Lab, state: Path) -> Run:
    """Measure one bring-up from blank disks."""
    blank(lab)
    return measured(lab, state)


def measured(lab: Lab, state: Path) -> Run:
    """Measure one bring-up of nodes that are blank."""
    items = json.loads(orchestrate(lab, state, "plan", "--json").stdout)["items"]
    began = time.monotonic()
    done = orchestrate(lab, state, "up", "-q")
    wall = time.monotonic() - began
    if done.returncode:
        raise SystemExit(f"up failed: {done.stderr}")
    records = [json.loads(line) for line in orchestrate(lab, state, "journal", "--json").stdout.splitlines()]
    logs = {node: lab.run(node, "dmesg", timeout=30).stdout for node in NODES}
    looks = max(record["ended"] - record["began"] for record in records if record["kind"] == "looked")
    steps = durations(records, items, logs)
    first = next(record for record in records if record["kind"] == "looked")
    greeting = first["at"] - records[0]["at"] - looks
    engine = records[-1]["at"] - records[0]["at"]
    return Run(wall, engine, looks + longest(items, steps), greeting)


def durations(records: list[dict[str, Any]], items: list[dict[str, Any]], logs: dict[str, str]) -> dict[str, float]:
    """Node-side seconds of every item of the plan."""
    followed = {need for item in items if item["node"] is None for need in item["needs"]}
    found = {}
    ends: dict[str, float] = {}
    for record in records:
        if record["kind"] == "outcome" and record["said"] == "exited":
            end = record["looked"] if record["key"] not in followed else record["ended"]
            found[record["key"]] = end - record["began"]
            ends.setdefault(record["node"], 0.0)
            if record["key"].startswith("connect:"):
                ends[record["node"]] = record["ended"]
    for item in items:
        if item["node"] is None:
            found[item["key"]] = kernel_seconds(item["key"], logs, ends)
    return found


def kernel_seconds(key: str, logs: dict[str, str], connected: dict[str, float]) -> float:
    """How long the kernels themselves took for an awaited event."""
    if key.startswith("synced"):
        log = logs[NODES[0]]
        return stamp(log, r"Resync done") - stamp(log, r"Began resync as")
    return max(0.0, *(stamp(logs[node], r"conn\( WFReportParams -> Connected") - connected[node] for node in NODES))


def stamp(log: str, pattern: str) -> float:
    """The kernel's time stamp of the last line with this pattern."""
    return float(re.findall(rf"^\[ *([\d.]+)\].*{pattern}", log, re.MULTILINE)[-1])


def longest(items: list[dict[str, Any]], seconds: dict[str, float]) -> float:
    """The longest chain of needs. What an earlier step brought along (vgcreate starts its own locks) was never sent: no
    time."""
    ends: dict[str, float] = {}
    for item in items:
        ends[item["key"]] = max((ends[need] for need in item["needs"]), default=0.0) + seconds.get(item["key"], 0.0)
    return max(ends.values())


def by_hand(lab: Lab, res: Path) -> float:
    """The same by the hand-parallelised script, seconds."""
    blank(lab)
    for node in NODES:
        lab.run(node, "[ -p /run/fifo ] || mkfifo /run/fifo")
    folder = Path(tempfile.mkdtemp(prefix="bench-ssh-"))
    argv = lab.ssh_argv(NODES[0])
    ssh = " ".join(f"'{word}'" if " " in word else word for word in argv[:-1])
    ssh += f" -o ControlMaster=auto -o ControlPath={folder}/%h -o ControlPersist=60"
    script = BY_HAND.format(ssh=ssh, one="10.99.0.11", two="10.99.0.12", res=res)
    began = time.monotonic()
    subprocess.run(["bash", "-c", script], check=True, capture_output=True)
    return time.monotonic() - began


LOOPBACK = """
[cluster]
name = "bench"
journal = "journal.jsonl"
[ssh]
user = "{user}"
key = "{key}"
known_hosts = "known_hosts"
proxy_command = ""
sudo = false
[node.one]
address = "127.0.0.1"
port = {first}
[node.two]
address = "127.0.0.2"
port = {second}
[resource.r0]
disk = "/dev/none"
"""


def loopback_status(runs: int) -> tuple[float, float]:
    """Median seconds of `status` of two sshds on loopback: the program itself, without a slow node. Beside it, of `ssh
    true` on both."""
    with tempfile.TemporaryDirectory() as scratch:
        folder = Path(scratch)
        with Sshd.start(folder / "one") as one, Sshd.start(folder / "two", "ListenAddress 127.0.0.2") as two:
            (two.folder / "authorized_keys").write_text(one.client_key.with_suffix(".pub").read_text())
            (folder / "known_hosts").write_text(one.known_line() + two.known_line().replace("127.0.0.1", "127.0.0.2"))
            user = getpass.getuser()
            config = folder / "cluster.toml"
            config.write_text(LOOPBACK.format(user=user, key=one.client_key, first=one.port, second=two.port))
            argv = [sys.executable, "-m", "orchestrator", "-c", str(config), "status", "--json"]
            known = f"UserKnownHostsFile={folder / 'known_hosts'}"
            ssh = [
                [
                    "ssh",
                    "-F",
                    "none",
                    "-i",
                    str(one.client_key),
                    "-o",
                    known,
                    "-p",
                    str(server.port),
                    f"{user}@{address}",
                    "true",
                ]
                for server, address in ((one, "127.0.0.1"), (two, "127.0.0.2"))
            ]
            ours, theirs = [], []
            for _ in range(runs):
                began = time.monotonic()
                subprocess.run(argv, capture_output=True)
                ours.append(time.monotonic() - began)
                began = time.monotonic()
                for started in [subprocess.Popen(words) for words in ssh]:
                    started.wait()
                theirs.append(time.monotonic() - began)
    return statistics.median(ours), statistics.median(theirs)


@click.command()
@click.option(
    "--dir",
    "folder",
    type=click.Path(path_type=Path),
    default=None,
    help="An existing lab; else one is made and taken down.",
)
@click.option("--runs", type=click.IntRange(1), default=3, show_default=True)
def main(folder: Path | None, runs: int) -> None:
    """Bring a lab's r0 up from blank disks a few times and compare."""
    lab = Lab(folder or Path(tempfile.mkdtemp(prefix="bench-")) / "lab")
    with Progress(
        f"Bring a pair on real kernels up from blank disks, {runs} times with `up` and a script", 45 + 35 * runs
    ) as progress:
        loopback = loopback_status(5 * runs)
        progress.now("starting two virtual servers")
        try:
            lab.up(LabSpec())
            measure(lab, runs, loopback, progress)
        finally:
            if folder is None:
                lab.down()


def measure(lab: Lab, runs: int, loopback: tuple[float, float], progress: Progress) -> None:
    """Run everything and print the table."""
    found, hand = [], []
    with tempfile.TemporaryDirectory() as scratch:
        for number in range(runs):
            progress.now(f"`up`, run {number + 1} of {runs}")
            found.append(one_run(lab, Path(scratch) / str(number)))
        res = Path(scratch) / "r0.res"
        res.write_text(lab.run(NODES[0], "cat /etc/drbd.d/r0.res").stdout)
        for number in range(runs):
            progress.now(f"the script, run {number + 1} of {runs}")
            hand.append(by_hand(lab, res))
    progress.now("`status`")
    status, ssh = status_times(lab)
    best = min(found, key=lambda run: run.engine / run.critical)
    click.echo(
        table(
            ("a pair from blank disks, on real kernels", "seconds"),
            (f"`up`, median of {runs}", f"{statistics.median(run.wall for run in found):.2f}"),
            ("a shell script for this one case, which checks nothing", f"{statistics.median(hand):.2f}"),
            ("`status` of both servers", f"{status:.2f}"),
            ("`ssh SERVER true`", f"{ssh:.2f}"),
            ("`status` of two sshds on this machine", f"{loopback[0]:.2f}"),
            ("`ssh true` on both", f"{loopback[1]:.2f}"),
        )
    )
    click.echo(f"Best `up`: {words(best)}")


def words(run: Run) -> str:
    """One run in a line."""
    return (
        f"{run.engine:.2f} s, {run.engine / run.critical:.2f} times its critical path of {run.critical:.2f} s; "
        f"without the time for SSH connections {(run.engine - run.greeting) / run.critical:.2f} times."
    )


def status_times(lab: Lab) -> tuple[float, float]:
    """Median seconds of `status`, and of `ssh SERVER true`."""
    with tempfile.TemporaryDirectory() as scratch:
        status, ssh = [], []
        for _ in range(5):
            began = time.monotonic()
            orchestrate(lab, Path(scratch) / "journal", "status", "--json")
            status.append(time.monotonic() - began)
            began = time.monotonic()
            lab.run(NODES[0], "true")
            ssh.append(time.monotonic() - began)
    return statistics.median(status), statistics.median(ssh)


if __name__ == "__main__":
    main()
