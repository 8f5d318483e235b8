"""What the tests of previous versions share: a user at smbclient, a share that is 70 % full, and a client that rewrites all of it."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from contextlib import contextmanager

from fixtures.lab.layout import CLIENT
from orchestrator.subjects.versions.paths import format_time
from orchestrator.subjects.versions.places import stamp_of
from tests.lab.cluster import N1, N2, Cluster
from tests.lab.office import until

STOPPED = "/var/lib/orchestrate/writes-stopped.conf"
FILL = """
import os, random, struct, sys
top, dice = sys.argv[1], random.Random(1)
os.makedirs(f"{top}/data/small", exist_ok=True)
acl = struct.pack("<I" + "HHI" * 5, 2, 1, 6, 0, 2, 4, 1234, 4, 6, 0, 16, 6, 0, 32, 0, 0)
def write(name, size):
    with open(f"{top}/data/{name}", "wb") as file:
        file.write(dice.randbytes(size))
        os.fchown(file.fileno(), 70000, 60999)
        os.setxattr(file.fileno(), "system.posix_acl_access", acl)
        os.setxattr(file.fileno(), "user.note", name.encode())
for number in range(20):
    write(f"small/Übersicht {number}.txt", dice.randrange(20000))
room = os.statvfs(top)
for number in range(int((room.f_bfree - 0.3 * room.f_blocks) * room.f_frsize) >> 23):
    write(f"large-{number}", 8 << 20)
for folder in ("data", "data/small"):
    os.chown(f"{top}/{folder}", 70000, 60999)
    os.chmod(f"{top}/{folder}", 0o2770)
os.sync()
"""
DESCRIBE = """
import hashlib, json, os, pathlib, sys
def describe(path):
    found, attributes = path.stat(), {name: os.getxattr(path, name).hex() for name in os.listxattr(path)}
    content = path.is_file() and [hashlib.sha1(path.read_bytes()).hexdigest(), found.st_mtime_ns]
    return [found.st_uid, found.st_gid, found.st_mode, attributes, content]
print(json.dumps({str(path): describe(path) for path in pathlib.Path(sys.argv[1], "data").rglob("*")}))
"""
REWRITE = """
import itertools, os, pathlib, random, sys, threading, time
how, garbage = sys.argv[1], b"%PDF" + random.Random(2).randbytes((1 << 20) - 4)
def rewrite(path):
    before, locked = path.stat(), path.with_suffix(f".{time.monotonic_ns()}")
    with open(path if how != "renames" else locked, "r+b" if how != "renames" else "wb", buffering=0) as file:
        for offset in range(0, before.st_size, 1 << 20):
            file.write(garbage[: before.st_size - offset])
    if how == "renames":
        path.unlink()
    else:
        os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))
def work(part):
    while True:
        try:
            files = (path for path in pathlib.Path("/mnt/data").rglob("*") if path.is_file())
            for path in sorted(path for path in files if sum(os.fsencode(path.stem)) % 3 == part):
                rewrite(path)
        except OSError as error:
            print(error, flush=True)
            time.sleep(0.2)  # it keeps trying while writes are refused, and must not take the processor
for part in range(3):
    threading.Thread(target=work, args=(part,)).start()
"""


def run_well(pair: Cluster, *words: str) -> str:
    """What `orchestrate WORDS` prints."""
    said = pair.run(*words, timeout=900)
    assert said.code == 0, said
    return said.out


def take(pair: Cluster) -> int:
    """The time of a new version, which both nodes have got."""
    taken = json.loads(run_well(pair, "versions", "take", "--json"))
    assert taken["version"]["nodes"] == [N1, N2], taken
    print(f"a version froze the file system for {taken['frozen_seconds']} s")
    return int(taken["version"]["at"])


def listed(pair: Cluster) -> dict[int, list[str]]:
    """The nodes of each version."""
    return {one["at"]: one["nodes"] for one in json.loads(run_well(pair, "versions", "list", "--json"))["versions"]}


def alarms(pair: Cluster) -> set[str]:
    """Their codes, as `status` has them."""
    return {one["code"] for one in pair.run("status", "--json").json()["alarms"]}


def smbclient(pair: Cluster, node: str, commands: str, user: str = "anna%her-word") -> str:
    """At the clients' address. It runs on a node, because those have the program."""
    return pair.sh(node, f"smbclient //10.99.0.50/files -U {user} -c '{commands}'")


def previous_versions(pair: Cluster, node: str, name: str) -> list[str]:
    """As Windows lists them, the newest first."""
    return list(dict.fromkeys(re.findall(r"@GMT-[\d.-]+", smbclient(pair, node, f"allinfo {name}"))))


def overwrite_and_delete_after_a_version(pair: Cluster) -> int:
    """The client does that to two new files. Returns the version that has them."""
    pair.lab.run(CLIENT, "cd /mnt && echo first draft >letter && echo minutes >notes && sync", check=True)
    at = take(pair)
    pair.lab.run(CLIENT, "cd /mnt && echo a slip >letter && rm notes && sync", check=True)
    return at


def assert_user_gets_both_back(pair: Cluster, node: str, at: int) -> None:
    """Over SMB, as Windows does: it lists the versions of a file, and opens the file in one of them."""
    version = f"@GMT-{stamp_of(at)}"
    commands = f"allinfo letter; get {version}/letter -; get {version}/notes -; get letter -; ls notes"
    said = smbclient(pair, node, commands)
    for words in (f"{version}\n", "first draft\n", "minutes\n", "a slip\n", "NT_STATUS_NO_SUCH_FILE"):
        assert words in said, said


def serving(pair: Cluster) -> str:
    """The first node that has the mount."""
    return next(node for node in (N1, N2) if pair.lab.is_on(node) and pair.sh(node, "grep ' /srv/files ' /proc/mounts"))


def _on_share(pair: Cluster, script: str) -> str:
    return pair.lab.run(serving(pair), "python3 - /srv/files/files", stdin=script, check=True, timeout=900).stdout


def fill(pair: Cluster) -> None:
    """To 70 %."""
    _on_share(pair, FILL)


def describe_files(pair: Cluster) -> dict[str, object]:
    """Checksum, owner, mode, ACL and other attributes of each one that `fill` has made."""
    return dict(json.loads(_on_share(pair, DESCRIBE)))


@contextmanager
def mass_rewrite(pair: Cluster, how: str) -> Iterator[None]:
    """`how`: "in-place", which also sets the files' times back, or "renames". It never gives up."""
    pair.lab.run(CLIENT, "cat >/run/rewrite.py", stdin=REWRITE, check=True)
    pair.lab.run(CLIENT, f"systemd-run --collect --unit rewrite python3 /run/rewrite.py {how}", check=True)
    try:
        yield
    finally:
        pair.lab.run(CLIENT, "systemctl stop rewrite", check=True, timeout=300)


def until_stopped(pair: Cluster) -> None:
    """On both nodes, and the client has been refused often."""
    until(lambda: all(pair.both(f"cat {STOPPED} 2>/dev/null").values()), "writes are stopped on both nodes")
    refusals = "journalctl -q -I -u rewrite | grep -ciE 'permission denied|read-only'"
    until(lambda: int(pair.sh(CLIENT, refusals)) > 50, "the client is refused")
    until(lambda: "writes-stopped" in alarms(pair), "`status` has the alarm")


def can_write(pair: Cluster) -> bool:
    """The client, through its mount."""
    return "written" in pair.sh(CLIENT, "date | dd of=/mnt/probe conv=fsync && echo written")


def assert_disks_are_attached(pair: Cluster) -> None:
    """And no pool has run out since the kernels' logs were cleared."""
    for node, said in pair.both("cat /proc/drbd; dmesg | grep -iE 'out-of-data|no free|-> Diskless'").items():
        assert "Diskless" not in said, (node, said)
        assert not re.search("out-of-data|no free", said), (node, said)


def restore_and_resume(pair: Cluster, at: int, wanted: dict[str, object]) -> None:
    """By the steps of the manual."""
    words = ("versions", "restore", "files/data", "--at", format_time(at), "--delete", "--yes")
    refused = pair.run(*words, timeout=900)
    assert (refused.code, "--discard-newer" in refused.err) == (3, True), refused
    print(run_well(pair, *words, "--discard-newer"))
    assert describe_files(pair) == wanted
    print(run_well(pair, "versions", "resume", "--yes"))
    until(lambda: can_write(pair), "the client writes again")
