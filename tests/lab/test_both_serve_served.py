"""Served means what clients get, where both nodes serve. On real kernels, with supervisors on the nodes. `pytest -s`
prints what `status` says."""

from __future__ import annotations

import json
import time

import pytest

from fixtures.clients.rights import LOOK_UP_SIDS
from fixtures.lab import LabSpec
from tests.lab.cluster import N1, N2, Cluster, booted

pytestmark = [pytest.mark.long, pytest.mark.timeout(1800)]

SPEC = LabSpec(nodes=2, disk=128, flavour="full", ctdb=True, client=True)
ADDRESSES, MOUNT, DISK = ("10.99.0.50", "10.99.0.51"), "/srv/share0", "/dev/mapper/data"
ALERTS = '[supervise.alerts]\ncommand = ["/bin/sh", "-c", "cat >>/root/alerts; echo >>/root/alerts"]\n'
CHANGES = {
    "[ssh]": f"[supervise]\nwithout = ['alerts', 'backup']\non_nodes = true\n{ALERTS}\n[ssh]",
    '"/dev/ubdb"': f'"{DISK}"',
}
KEEP_QUIET = """cat >/usr/local/bin/ctdb <<'END'
#!/bin/sh
[ "$1" = writekey ] || exec /usr/bin/ctdb "$@"
END
chmod +x /usr/local/bin/ctdb"""
"""The node does not tell its partner what it hears. So the address stays for as long as `status` needs."""
BLOCK_SMB = (
    "tc qdisc add dev vec0 ingress && "
    "tc filter add dev vec0 ingress protocol ip u32 match ip protocol 6 0xff match ip dport 445 0xffff action drop"
)
LOOKUP_WORKER = "/usr/libexec/samba/rpcd_lsad"
DELAY_LOOKUP_WORKER = f"""mkdir /run/workers && cp {LOOKUP_WORKER} /run/workers/ && cat >/run/workers/slow <<'END'
#!/bin/sh
case "$*" in *--worker-index*) sleep 11 ;; esac # a samba-dcerpcd that was started on demand waits for 10 s
exec /run/workers/rpcd_lsad "$@"
END
chmod +x /run/workers/slow && mount --bind /run/workers/slow {LOOKUP_WORKER}"""


@pytest.fixture(scope="module")
def pair(tmp_path_factory):
    """DRBD lies on a volume, which a test can suspend."""
    folder = tmp_path_factory.mktemp("served")
    with booted(folder / "lab", SPEC) as lab:
        made = Cluster(lab, folder, dict(CHANGES))
        made.both('dmsetup create data --table "0 $(($(blockdev --getsz /dev/ubdb) - 2048)) linear /dev/ubdb 2048"')
        assert "share" not in made.up(timeout=900).err.partition("warning:")[2]
        yield made


@pytest.fixture(autouse=True)
def _without_old_alerts(pair):
    pair.both(": >/root/alerts")


def unserved(pair):
    """By a client's own word."""
    ask = "timeout 20 smbclient -p 445 -N //{}/share0 -c ls"
    return [one for one in ADDRESSES if pair.lab.run("client", ask.format(one)).returncode]


def held(pair, node):
    said = pair.sh(node, "ip -o addr")
    return [one for one in ADDRESSES if f" {one}/" in said]


def status(pair):
    said = pair.run("status", "--json").json()
    print(json.dumps({key: said[key] for key in ("served", "alarms", "advice")}, indent=1))
    return said


def alarms(said):
    return {(one["code"], one["about"], one["severity"]) for one in said["alarms"]}


def wait_for_alert(pair, words, seconds, nodes=(N1, N2)):
    began = time.monotonic()
    pair.until(lambda: any(words in pair.sh(node, "cat /root/alerts") for node in nodes), words, seconds)
    print(f"{words}: after {time.monotonic() - began:.0f} s")


def test_names_are_looked_up_although_the_worker_starts_slowly(pair):
    listening = "ss -Hltnp | awk '/samba-dcerpcd/ {print $4}'"
    pair.until(lambda: ":135" in pair.sh(N1, listening), "samba-dcerpcd has started")
    assert {one.rpartition(":")[0] for one in pair.sh(N1, listening).split()} <= {"127.0.0.1", "[::1]"}
    assert not pair.sh(N1, "pgrep -f 'rpcd_lsad .*--worker-inde[x]'")
    pair.lab.run(N1, DELAY_LOOKUP_WORKER, check=True)
    try:
        said = pair.lab.run("client", "python3 - 10.99.0.11 % Everyone", stdin=LOOK_UP_SIDS, timeout=120)
    finally:
        pair.lab.run(N1, f"umount -l {LOOKUP_WORKER}", check=True)
    assert said.stdout.split() == ["S-1-1-0"], said.stderr


def test_the_address_leaves_a_node_without_the_network_of_its_clients(pair):
    pair.until(lambda: len(held(pair, N1)) == 1 and not unserved(pair), "each node serves an address")
    boots = [pair.lab.boots(node) for node in (N1, N2)]
    (address,) = held(pair, N1)
    pair.sh(N2, KEEP_QUIET)
    pair.lab.cut(N1, "mgmt")
    try:
        assert unserved(pair) == [address]
        said = status(pair)
        print(pair.run("status").out)
        assert said["served"]["answer"] == "partly"
        assert ("address-unserved", address, "critical") in alarms(said)
        assert said["advice"]["task"]["kind"] == "repair-network"
        assert "repair SSH" not in json.dumps(said)
        pair.sh(N2, "rm /usr/local/bin/ctdb")
        began = time.monotonic()
        pair.until(lambda: len(held(pair, N2)) == 2, "the address moves", 120)
        print(f"the address moved after {time.monotonic() - began:.0f} s")
        assert not unserved(pair)
        said = status(pair)
        print(pair.run("status").out)
        assert (said["served"]["answer"], said["served"]["nodes"]) == ("yes", [N2])
        assert ("clients-network-lost", N1, "warning") in alarms(said)
        assert said["advice"]["task"]["kind"] == "repair-network"
        assert "repair SSH" not in json.dumps(said)
        wait_for_alert(pair, "clients-network-lost", 120, [N2])
    finally:
        pair.lab.heal()
    pair.until(lambda: len(held(pair, N2)) == 1, "the node gets an address again", 180)
    assert not unserved(pair)
    assert [pair.lab.boots(node) for node in (N1, N2)] == boots
    assert pair.lab.is_on(N1)
    assert f"{N1} loses the network of its clients" in pair.run("check").out


def test_an_address_that_stays_silent_is_a_critical_alarm(pair):
    """The node has its address, and smbd answers there. But the clients' packets get lost, which ctdb cannot know."""
    (address,) = held(pair, N1)
    lose = f"ip neigh replace {address} dev vec0 lladdr 02:00:00:00:00:77 nud permanent"
    for machine in (N2, "client"):
        pair.sh(machine, lose)
    try:
        wait_for_alert(pair, f"clients of {address} are not served", 120)
    finally:
        for machine in (N2, "client"):
            pair.sh(machine, f"ip neigh del {address} dev vec0")
    pair.until(lambda: not pair.run("status", "--json").json()["alarms"], "the alarm ends", 120)


def test_the_address_leaves_a_node_whose_port_is_blocked(pair):
    """A filter of the traffic control stands for a firewall, because the faster kernel has none."""
    (address,) = held(pair, N1)
    pair.lab.run(N1, BLOCK_SMB, check=True)
    try:
        began = time.monotonic()
        assert unserved(pair) == [address]
        wait_for_alert(pair, "address-unserved", 120)
        pair.until(lambda: status(pair)["served"]["answer"] == "partly", "status agrees with the alarm")
        pair.until(lambda: len(held(pair, N2)) == 2, "the address moves", 300)
        print(f"the address moved after {time.monotonic() - began:.0f} s")
        assert not unserved(pair)
        wait_for_alert(pair, "addresses-taken-away", 120)
        print(pair.run("status").out)
        assert status(pair)["advice"]["argv"][-2:] == ["move", "--back"]
    finally:
        pair.sh(N1, "tc qdisc del dev vec0 ingress")
    assert pair.run("move", "--back").code == 0
    assert (held(pair, N1), unserved(pair)) == ([address], [])
    pair.until(lambda: not pair.run("status", "--json").json()["alarms"], "the alarm ends", 120)


def test_an_address_on_no_node_is_a_critical_alarm_whose_advice_brings_it_back(pair):
    (address,) = held(pair, N1)
    for node in (N2, N1):
        pair.sh(node, f"ctdb delip {address} && ctdb ipreallocate")
    wait_for_alert(pair, "address-on-no-node", 120)
    assert unserved(pair) == [address]
    assert ("address-on-no-node", address, "critical") in alarms(status(pair))
    print(said := pair.run("status").out)
    assert f"Clients of {address} are not served." in said
    assert "ctdb reloadips all" in " ".join(said.split())
    pair.sh(N1, "ctdb reloadips all")
    pair.until(lambda: not pair.run("status", "--json").json()["alarms"], "the alarm ends", 120)
    assert not unserved(pair)


@pytest.mark.parametrize("leads", [True, False])
def test_a_ctdb_that_hangs_is_started_again(pair, leads):
    pair.until(lambda: len(held(pair, N1)) == 1 and not unserved(pair), "each node serves an address")
    boots = [pair.lab.boots(node) for node in (N1, N2)]
    node = N1 if (pair.sh(N1, "ctdb leader").strip() == "0") == leads else N2
    pid, began = int(pair.sh(node, "cat /run/ctdb/ctdbd.pid")), time.monotonic()
    pair.lab.run(node, f"kill -STOP {pid}", check=True)
    print(said := pair.run("status").out)
    pair.until(lambda: not pair.sh(node, f"sleep 2; ls /proc/{pid} 2>/dev/null"), "it is ended", 240)
    pair.until(lambda: not unserved(pair), "all clients are served", 180)
    print(f"served again after {time.monotonic() - began:.0f} s")
    pair.until(lambda: not pair.run("status", "--json").json()["alarms"], "the alarms end", 240)
    pair.until(lambda: len(held(pair, node)) == 1, "the node gets an address again", 180)
    assert "firewall" not in said
    assert [pair.lab.boots(one) for one in (N1, N2)] == boots


def test_a_share_that_refuses_everybody_is_named(pair):
    module = pair.sh(N2, "ls /usr/lib/*/samba/vfs/fileid.so").strip()
    pair.sh(N2, f"mv {module} /root/module && : >{module}")
    try:
        assert unserved(pair) == held(pair, N2)
        said, up = status(pair), pair.run("up")
        print(up.err, up.out)
    finally:
        pair.sh(N2, f"mv /root/module {module}")
    assert said["served"]["answer"] == "partly"
    assert ("share-refuses", f"share share0 on {N2}", "critical") in alarms(said)
    assert "The share share0 refuses" in up.out
    assert "fileid.so" in json.dumps(said["alarms"])
    assert status(pair)["served"]["answer"] == "yes"


def test_a_full_file_system_is_an_alarm_before_the_next_regular_look(pair):
    pair.sh(N2, f"dd if=/dev/zero of={MOUNT}/large bs=1M conv=fsync")
    try:
        wait_for_alert(pair, "file-system-full", 30)
        assert ("file-system-full", "share0", "critical") in alarms(status(pair))
    finally:
        pair.sh(N2, f"rm {MOUNT}/large")
    pair.until(lambda: not pair.run("status", "--json").json()["alarms"], "both nodes see the room", 150)


@pytest.mark.parametrize("stalled", [N2, N1])
def test_the_node_whose_disk_stands_still_is_named(pair, stalled):
    """DRBD would give up its peer after 42 s."""
    pair.sh(stalled, "dmsetup suspend --nolockfs --noflush data; (sleep 35; dmsetup resume data) >/dev/null 2>&1 &")
    try:
        pair.sh(N1, f"dd if=/dev/zero of={MOUNT}/small bs=8k count=1 conv=fsync >/dev/null 2>&1 &")
        said = status(pair)
    finally:
        pair.sh(stalled, "dmsetup resume data")
    assert f"the disk of {stalled} stands still" in json.dumps(said["alarms"])
    assert said["advice"]["task"]["node"] == stalled


def test_nfs_clients_get_the_other_node_if_their_server_does_not_start(pair):
    """It comes last, because it adds an export."""
    pair.changes["[samba]"] = '[export.work]\nwrite = ["10.99.0.0/24"]\n\n[samba]'
    pair.up("--apply-config", timeout=900)
    node, other = (N1, N2) if ADDRESSES[0] in held(pair, N1) else (N2, N1)
    pair.lab.run("client", f"mount -t nfs4 {ADDRESSES[0]}:{MOUNT}/work /mnt", timeout=200, check=True)
    pair.sh(node, "systemctl mask --now nfs-mountd")
    assert status(pair)["served"]["summary"].startswith(f"NFS clients of {ADDRESSES[0]} are not served.")
    began = time.monotonic()
    pair.lab.run("client", "dd if=/etc/os-release of=/mnt/file conv=fsync", timeout=400, check=True)
    print(f"the client waited for {time.monotonic() - began:.0f} s")
    wait_for_alert(pair, "addresses-taken-away", 120)
    assert held(pair, other) == list(ADDRESSES)
    print(said := pair.run("status").out)
    assert "systemctl unmask" in " ".join(said.split())
    assert "nfs-mountd.service is masked" in " ".join(said.split())
    assert "I/O error" not in pair.sh(node, "journalctl -u nfs-server")
    pair.sh(node, "systemctl unmask nfs-mountd")
    for words in (["up"], ["move", "--back"]):
        assert status(pair)["advice"]["argv"][-len(words) :] == words
        assert pair.run(*words, timeout=400).code == 0
    pair.until(lambda: not pair.run("status", "--json").json()["alarms"], "the alarms end", 120)
    assert ADDRESSES[0] in held(pair, node)
    pair.lab.run("client", "cp /mnt/file /mnt/copy && umount /mnt", timeout=200, check=True)
