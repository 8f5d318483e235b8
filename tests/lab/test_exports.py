"""The kernel's NFS clients keep their locks and get no error, through a move, a change and a power cut.

With `-s`, the tests print how long the clients have waited.
"""

from __future__ import annotations

import shlex
from itertools import pairwise

import pytest

from fixtures.lab import LabSpec
from fixtures.lab.layout import CLIENT
from fixtures.lab.notes import ADDRESS
from orchestrator.config.load import load
from orchestrator.subjects.exports.layers import SUBJECT, apply_exports_argv
from orchestrator.text.read_shell_scripts import read_scripts
from tests.lab.cluster import N1, N2, Cluster, booted
from tests.lab.kinds import CTDB, on_pair
from tests.service.scripts_support import SCRIPT

pytestmark = [pytest.mark.long, pytest.mark.timeout(1800)]

VERSIONS, OTHER = ("3", "4.2"), {N1: N2, N2: N1}
FOLDER = "/srv/share0/Büro R&D 19%"
EXPORT = '\n[nfs]\nversion3 = true\n[export."Büro R&D 19%"]\nwrite = ["10.99.0.0/24"]\n'
SERVICE = f'[service.files]\nresource = "r0"\nmount = "/srv/share0"\naddress = "{ADDRESS}/24"\n'
RECORDER = f"orchestrate-connections-{ADDRESS}.service"
HOLDER = """
import fcntl, os, sys, time
with open(f"/mnt/{sys.argv[1]}/held-{sys.argv[1]}", "wb", buffering=0) as file:
    fcntl.lockf(file, fcntl.LOCK_EX)
    while True:
        file.write(b"x")
        os.fsync(file)
        print(time.time(), flush=True)
        time.sleep(0.3)  # the pace of the writer
"""
RIVAL = f"""
import fcntl, glob
for path in glob.glob("{FOLDER}/held-*"):
    with open(path, "rb+") as file:
        try:
            fcntl.lockf(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except (BlockingIOError, PermissionError):
            print("held" if set(file.read()) == set(b"x") else "damaged")
"""
CONTEND = f"""
mount --mkdir -t nfs -o vers=3,nosharecache '{ADDRESS}:{FOLDER}' /mnt/again &&
for mount in 3 again; do systemd-run -q sh -c "while :; do flock /mnt/$mount/turn sleep 2; done"; done
"""
"""One of the two always waits for its lock, so that the kernel keeps their machine when lockd stops."""
IDLE_HOLDER_AND_BUSY_RIVAL = """
import fcntl, time
held, wanted = (open(f"/mnt/{version}/database", "ab+") for version in ("4.2", "4.1"))
fcntl.lockf(held, fcntl.LOCK_EX)
while True:
    try:
        fcntl.lockf(wanted, fcntl.LOCK_EX | fcntl.LOCK_NB)
        print("granted", flush=True)
    except BlockingIOError:
        print("refused", flush=True)
    time.sleep(0.2)  # the pace of the rival, which asks far more often than the idle holder renews its lease
"""
"""Two versions are two clients. After a move, the rival is the first one to reclaim the open file."""
STOP_THAT_TIMES_OUT = """
printf '[Service]\\nTimeoutStopSec=8\\nExecStop=\\nExecStop=/bin/sleep 600\\n' >/etc/systemd/system/nfs-server.service.d/slow.conf
systemctl daemon-reload && systemctl stop nfs-server
"""
HOLD_ADDRESS = """#!/bin/sh
[ "$1" = takeip ] || exit 0
until [ -e /run/go-on ]; do sleep 0.2; done
"""
"""An event script between the start of the server and the arrival of its address."""
START_THAT_HANGS = """
mv /usr/sbin/exportfs /root/exportfs
printf '#!/bin/sh\\n[ "$1" != -au ] || cat /proc/fs/nfsd/threads >/run/threads\\nexec /root/exportfs "$@"\\n' >/usr/sbin/exportfs
chmod +x /usr/sbin/exportfs
printf '[Service]\\nExecStartPost=-/bin/sh -c "mkdir /run/hung && sleep 600"\\n' >/etc/systemd/system/nfs-server.service.d/slow.conf
systemctl daemon-reload && systemctl restart --no-block nfs-server
"""
"""Only once. /run/threads gets the number of threads that run when the exports are removed."""


def start_clients(pair):
    pair.lab.run(CLIENT, "cat >/run/holder.py; systemctl start rpc-statd", stdin=HOLDER, check=True)
    for version in VERSIONS:
        mount = f"mkdir /mnt/{version} && mount -t nfs -o vers={version} '{ADDRESS}:{FOLDER}' /mnt/{version}"
        hold = f"systemd-run -p StandardOutput=append:/run/{version}.log python3 /run/holder.py {version}"
        pair.lab.run(CLIENT, f"{mount} && {hold}", check=True, timeout=200)


def assert_locks_are_kept(pair, serving, event):
    """An error would end a client, and its log would have words in place of times."""

    def times(version):
        return [float(line) for line in pair.sh(CLIENT, f"cat /run/{version}.log").splitlines()]

    now = float(pair.sh(CLIENT, "date +%s.%N"))
    pair.until(lambda: all(max(times(one), default=0) > now for one in VERSIONS), "the clients write", 150)
    pair.until(lambda: pair.sh(serving, "sleep 1; cat /proc/fs/lockd/nlm_end_grace").startswith("Y"), "no grace period")
    assert pair.lab.run(serving, "python3", stdin=RIVAL, check=True).stdout.split() == ["held"] * len(VERSIONS)
    print(event, {one: round(max((b - a for a, b in pairwise(times(one))), default=0), 1) for one in VERSIONS})
    pair.sh(CLIENT, "truncate -s 0 /run/[34]*.log")


def serving_node(pair):
    (node,) = (
        name for name, threads in pair.both("cat /proc/fs/nfsd/threads 2>/dev/null").items() if int(threads or 0)
    )
    return node


def typed(pair, *words):
    said = pair.run(*words)
    assert said.code == 0, said.err
    return said


def test_in_a_service(tmp_path):
    with booted(tmp_path / "lab", LabSpec(memory=400, disk=64, flavour="full", client=True)) as lab:
        lab.config_path.write_text(lab.config_path.read_text().partition("[filesystem.")[0] + SERVICE + EXPORT)
        pair = Cluster(lab, tmp_path)
        pair.up()
        start_clients(pair)
        assert_locks_are_kept(pair, N1, "at rest")

        listed = typed(pair, "move", "files", "--json").json()["open_files"]
        assert {one["path"] for one in listed if one["locked"]} == {f"Büro R&D 19%/held-{one}" for one in VERSIONS}
        assert_locks_are_kept(pair, N2, "move")

        lab.config_path.write_text(lab.config_path.read_text() + '[export.archive]\nread = ["10.99.0.40"]\n')
        lab.run(N2, f"systemctl stop {RECORDER}", check=True)
        pair.up("--apply-config")
        lab.run(N2, f"systemctl is-active {RECORDER}", check=True)
        tried = f"mount {ADDRESS}:/srv/share0/archive /media && touch /media/new 2>&1; umount /media"
        assert "Read-only" in pair.sh(CLIENT, tried)
        assert_locks_are_kept(pair, N2, "change")

        lab.power_off(N2)
        pair.until(lambda: "cs:Connected" not in pair.proc(N1), "DRBD misses its peer")
        typed(pair, "fence", N2, "--yes")
        pair.up("--degraded")
        assert_locks_are_kept(pair, N1, "power cut")

        lab.run(N1, STOP_THAT_TIMES_OUT)
        assert pair.sh(N1, "cat /proc/fs/nfsd/threads").strip() == "0"


def test_a_client_that_is_back_first_does_not_get_the_lock_of_another(tmp_path):
    with booted(tmp_path / "lab", LabSpec(memory=400, disk=64, flavour="full", client=True)) as lab:
        lab.config_path.write_text(lab.config_path.read_text().partition("[filesystem.")[0] + SERVICE + EXPORT)
        pair = Cluster(lab, tmp_path)
        pair.up()
        for version in ("4.2", "4.1"):
            mount = f"mount --mkdir -t nfs -o vers={version} '{ADDRESS}:{FOLDER}' /mnt/{version}"
            lab.run(CLIENT, mount, check=True, timeout=200)
        start = "cat >/run/rival.py && systemd-run -p StandardOutput=append:/run/rival.log python3 /run/rival.py"
        lab.run(CLIENT, start, stdin=IDLE_HOLDER_AND_BUSY_RIVAL, check=True)

        def answers():
            return pair.sh(CLIENT, "cat /run/rival.log").split()

        pair.until(answers, "the rival asks")
        typed(pair, "move", "files")
        count = len(answers())
        pair.until(lambda: len(answers()) > count, "the new server answers the rival")
        assert set(answers()) == {"refused"}
        assert pair.sh(N1, "cat /proc/sys/fs/leases-enable").strip() == "1"


@pytest.fixture
def on_gfs2(own_copy):
    own_copy.changes = {"token = 5000": "token = 10000"}
    own_copy.lab.config_path.write_text(own_copy.lab.config_path.read_text() + EXPORT)
    own_copy.up("--apply-config", timeout=900)
    return own_copy


@on_pair(CTDB)
def test_on_gfs2_the_server_follows_the_first_address(on_gfs2):
    pair, lab = on_gfs2, on_gfs2.lab
    start_clients(pair)
    lab.run(CLIENT, CONTEND, check=True, timeout=200)
    first = serving_node(pair)
    assert_locks_are_kept(pair, first, "at rest")

    lab.run(first, "ctdb disable", check=True)
    pair.until(lambda: ADDRESS in pair.sh(OTHER[first], "ip addr"), "the address has moved")
    assert_locks_are_kept(pair, OTHER[first], "move")
    assert serving_node(pair) == OTHER[first]

    pair.up()
    lab.run(OTHER[first], "ctdb disable", check=True)
    pair.until(lambda: ADDRESS in pair.sh(first, "ip addr"), "the address is back")
    assert_locks_are_kept(pair, first, "back")
    print(pair.sh(first, "dmesg | grep lockd:"))
    assert lab.run(first, "ls /srv/share0/.orchestrate/nfs/statd/sm", check=True).stdout, "a take-over tells it"

    pair.up()
    lost = serving_node(pair)
    assert_locks_are_kept(pair, lost, "both nodes again")
    lab.power_off(lost)
    assert_locks_are_kept(pair, OTHER[lost], "power cut")


@on_pair(CTDB)
def test_neither_a_step_during_a_move_nor_a_cancelled_start_gives_clients_an_error(on_gfs2):
    pair, lab = on_gfs2, on_gfs2.lab
    pair.until(lambda: all("10.99.0.5" in one for one in pair.both("ip -o addr").values()), "both have an address")
    start_clients(pair)
    old = serving_node(pair)
    new = OTHER[old]
    call = shlex.join(apply_exports_argv(load(lab.config_path), new, ""))
    step = f"{SCRIPT}\n{read_scripts(*SUBJECT.layers['exports'].scripts)}\n{call}"
    assert_locks_are_kept(pair, old, "at rest")

    lab.run(new, "install /dev/stdin /etc/ctdb/events/legacy/09.wait.script", stdin=HOLD_ADDRESS, check=True)
    lab.run(old, "systemd-run ctdb disable", check=True)
    wait = "until grep -qs '[1-9]' /proc/fs/nfsd/threads; do sleep 0.1; done"
    said = lab.run(new, f"{wait}; sh && ip -o addr && touch /run/go-on", stdin=step, check=True).stdout
    assert (ADDRESS in said, serving_node(pair)) == (False, new)
    assert_locks_are_kept(pair, new, "move")

    lab.run(new, START_THAT_HANGS, check=True)
    pair.until(lambda: "hung" in pair.sh(new, "ls /run").split(), "the start hangs")
    assert lab.run(new, "rm /run/threads; systemctl stop nfs-server; cat /run/threads").stdout == "0\n"
    lab.run(new, "sh", stdin=step, check=True)
    assert_locks_are_kept(pair, new, "cancelled start")

    lab.run(old, "systemctl start nfs-server && sh", stdin=step, check=True)
    assert serving_node(pair) == new
