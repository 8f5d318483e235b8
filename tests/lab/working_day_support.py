"""A pair as `init` makes it, one plain Samba beside it, and a client whose cost on the disks is counted."""

from __future__ import annotations

import random
import subprocess
import sys
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path

from attrs import evolve, frozen

from fixtures.lab import Lab
from tests.lab import explorer_client
from tests.lab.cluster import DISK, N1, N2, Cluster, write_ssh_config
from tests.lab.office import until
from tests.lab.task_pages import type_here

USER, PASSWORD = "anna", "her-word"
BOTH_SERVE, ONE_SERVES = "both-serve", "one-serves"
ADDRESSES = {BOTH_SERVE: ("10.99.0.50", "10.99.0.51"), ONE_SERVES: ("10.99.0.50",)}
NAMES_LATER = "sync_names = false"
PLAIN_DISK, PLAIN_PORT = "/dev/ubdc", 4450
START_PLAIN_SAMBA = f"""
set -e
mkfs.ext4 -q -E lazy_itable_init=0,lazy_journal_init=0 {PLAIN_DISK}
mount --mkdir {PLAIN_DISK} /srv/plain && chown {USER} /srv/plain && mkdir /run/plain
{{
    printf '%s\\n' '[global]' 'smb ports = {PLAIN_PORT}' 'read only = no' 'path = /srv/plain'
    printf '%s = /run/plain\\n' 'private dir' 'lock directory' 'state directory' 'cache directory' 'pid directory' 'ncalrpc dir'
    printf '%s\\n' '[defaults]' '[flushing]' 'sync always = yes' '[encrypted]' 'sync always = yes' 'smb encrypt = desired'
}} >/run/plain/smb.conf
printf '%s\\n' {PASSWORD} {PASSWORD} | smbpasswd -c /run/plain/smb.conf -s -a {USER}
cp /usr/sbin/smbd /usr/sbin/plaind # the pair would take a second smbd for its own
systemd-run -q -u plain --service-type=notify /usr/sbin/plaind -F --no-process-group -s /run/plain/smb.conf
chmod 777 /srv/plain && exportfs -o rw,fsid=77 10.99.0.0/24:/srv/plain
"""
UP_ALONE = "drbdadm up r0; drbdadm disconnect r0; drbdadm disk-options --fencing=dont-care r0\n"
MOUNT_BY_HAND = """
options=rw
[ "$(blkid -p -o value -s TYPE /dev/drbd0)" != LVM2_member ] || options=loop,offset=1M,lockproto=lock_nolock
mount -o "$options" /dev/drbd0 /mnt
"""


@frozen
class Server:
    """A share and an export, with the share's folder and the disk on the nodes."""

    addresses: tuple[str, ...]
    share: str = "files"
    folder: str = "/srv/files/files"
    port: int = 445
    disk: str = DISK
    nodes: tuple[str, ...] = (N1, N2)
    user: str = USER
    password: str = PASSWORD
    export: str = "/srv/files/export"


def start_plain_server(pair: Cluster, node: str) -> tuple[Server, Server]:
    """Return one Samba with its defaults, and the same with `sync always`. `node`: the one that serves NFS."""
    pair.lab.run(node, START_PLAIN_SAMBA, check=True, timeout=300)
    address = {N1: "10.99.0.11", N2: "10.99.0.12"}[node]
    defaults = Server((address,), "defaults", "/srv/plain", PLAIN_PORT, PLAIN_DISK, (node,), export="/srv/plain")
    return defaults, evolve(defaults, share="flushing")


@frozen
class Cost:
    """Of one piece of work. The counts are those of the disk that had more."""

    seconds: float
    flushes: int
    reads: int
    writes: int


def type_and_succeed(pair: Cluster, line: str) -> str:
    said = type_here(pair, line, timeout=1200)
    assert said.code == 0, (line, said)
    return said.out + said.err


def describe_pair(lab: Lab, folder: Path, layout: str, disk: str = DISK) -> Cluster:
    pair = Cluster(lab, folder, at=folder / "cluster.toml", is_at_home=True)
    write_ssh_config(lab, folder, "10.99.0.11", "10.99.0.12")
    type_init(pair, layout, disk)
    return pair


def type_init(pair: Cluster, layout: str, disk: str = DISK) -> None:
    addresses = " ".join(f"--address {one}" for one in ADDRESSES[layout])
    bmcs = "--bmc 10.99.0.1:6231 --bmc 10.99.0.1:6232 --bmc-user admin --password-stdin"
    options = f"--{layout} --disk {disk} {addresses} {bmcs} --alerts nowhere --backup-to nowhere"
    type_and_succeed(pair, f"echo lab | orchestrate init {options} 10.99.0.11 10.99.0.12")
    pair.accept_any_kernel()


def start_pair(pair: Cluster) -> str:
    """Returns what `up` said, once the pair has a user and its first version."""
    said = type_and_succeed(pair, "orchestrate up")
    type_and_succeed(pair, f"echo {PASSWORD} | orchestrate user add --password-stdin {USER}")
    take_version(pair)
    return said


def take_version(pair: Cluster) -> None:
    until(lambda: type_here(pair, "orchestrate versions take").code == 0, "a version is taken")


def split(pair: Cluster, change: Callable[[str], object]) -> None:
    """Cause a split brain. `change` is called for each node, while that node has the file system at /mnt."""
    type_and_succeed(pair, "orchestrate down")
    pair.lab.cut(N2, "repl")
    for node in (N1, N2):
        pair.lab.run(node, f"set -e\n{UP_ALONE}drbdadm primary --force r0{MOUNT_BY_HAND}", check=True, timeout=300)
        change(node)
        pair.lab.run(node, "umount /mnt", check=True, timeout=300)
        # Linux takes the loop device away only some time after the unmount, and udev then reads it once more
        until(lambda node=node: not pair.lab.run(node, "drbdadm secondary r0").returncode, "the device is free", 0.2)
    pair.lab.heal()


def choose_names_later(pair: Cluster) -> None:
    """As the manual and the messages say."""
    pair.at.write_text(pair.at.read_text().replace("[samba]\n", f"[samba]\n{NAMES_LATER}\n"))
    if "orchestrate move files" in type_and_succeed(pair, "orchestrate up --apply-config"):
        type_and_succeed(pair, "orchestrate move files")
    options = "".join(pair.both("findmnt -no OPTIONS /srv/files").values())
    assert ("commit=1" in options, "sync" in options) == (True, False), options


def smbclient(pair: Cluster, server: Server, commands: list[str]) -> str:
    """It runs on this machine, in the lab's network, where it takes little time from the nodes."""
    argv = ["smbclient", f"//{server.addresses[0]}/{server.share}", f"-p{server.port}", "-t600"]
    argv = [*pair.lab.network.enter(), *argv, f"-U{server.user}%{server.password}", "-c", "; ".join(commands)]
    done = subprocess.run(argv, cwd=pair.folder, capture_output=True, text=True, timeout=1200, check=False)
    assert (done.returncode, "NT_STATUS" in done.stdout + done.stderr) == (0, False), (done.stdout[-500:], done.stderr)
    return done.stdout


def copy_as_explorer(pair: Cluster, server: Server, source: str, targets: list[str]) -> float:
    """Returns the seconds without the login, which is slow in Python."""
    login = server.addresses[0], str(server.port), server.share, server.user, server.password
    argv = [*pair.lab.network.enter(), sys.executable, explorer_client.__file__, *login, source, *targets]
    done = subprocess.run(argv, cwd=pair.folder, capture_output=True, text=True, timeout=1200, check=False)
    assert done.returncode == 0, done.stderr
    return float(done.stdout)


def local_file(pair: Cluster, kib: int) -> str:
    """The name of a file of that size, for `put`."""
    path = pair.folder / f"{kib}-kib"
    if not path.exists():
        path.write_bytes(random.Random(kib).randbytes(kib << 10))
    return path.name


def cost_of(pair: Cluster, server: Server, work: Callable[[], object]) -> Cost:
    def counters() -> list[list[int]]:
        command = f"cat /sys/block/{Path(server.disk).name}/stat"
        return [list(map(int, pair.sh(node, command).split())) for node in server.nodes]

    before, began = counters(), time.monotonic()
    work()
    seconds, readings = time.monotonic() - began, list(zip(before, counters(), strict=True))
    return Cost(seconds, *(max(last[column] - first[column] for first, last in readings) for column in (15, 0, 4)))


def assert_few_flushes(pair: Cluster, *, per_small_file: float, per_mib: float) -> None:
    """The lowest of three counts is taken, because a version that falls into one adds flushes of its own. A disk that
    writes through gets no flushes, so the caches are on meanwhile."""
    switch = f"/sys/block/{Path(DISK).name}/queue/write_cache"
    pair.both(f"cat {switch} >/run/write-cache; echo write back >{switch}")
    server, counts = Server(ADDRESSES[ONE_SERVES]), {}
    loads = {
        "a small file": (10, [f"put {local_file(pair, 4)} counted/{number}" for number in range(10)]),
        "a MiB": (16, [f"put {local_file(pair, 16 << 10)} counted/large"]),
    }
    for _ in range(3):
        smbclient(pair, server, ["mkdir counted"])
        for name, (units, commands) in loads.items():
            flushes = cost_of(pair, server, partial(smbclient, pair, server, commands)).flushes / units
            counts[name] = min(flushes, counts.get(name, flushes))
        smbclient(pair, server, ["deltree counted"])
    pair.both(f"cat /run/write-cache >{switch}")
    print("flushes:", counts)
    assert 1 <= counts["a small file"] <= per_small_file, counts
    assert 0 < counts["a MiB"] <= per_mib, counts
