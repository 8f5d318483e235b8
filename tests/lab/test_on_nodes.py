"""A pair that looks after itself, on real kernels. No supervisor runs on this machine, and a client writes all the
while. The longest pause of each event is printed: `pytest -s`."""

from __future__ import annotations

import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest

from fixtures.lab import LabSpec, notes
from tests.lab.cluster import N1, N2, booted
from tests.lab.on_nodes_support import ALERTS, MARK, OwnPair, later_version
from tests.lab.service_events import other

pytestmark = [pytest.mark.timeout(1200)]

PAGE = "python3 -c 'import urllib.request as r; print(r.urlopen(\"http://localhost:9943/metrics\").read().decode())'"
REMOVE_KEYS = "sed -i /orchestrate-node/d /root/.ssh/authorized_keys"
BREAK_SYSTEM_DISK = "sync; mount -o remount,errors=remount-ro /; echo test >/sys/fs/ext4/ubda/trigger_fs_error"
LEFT_BEHIND = (
    "ls -d /etc/orchestrate/node/key* /etc/orchestrate/node/cluster.toml /usr/local/lib/orchestrate /usr/local/bin/orchestrate "
    "/etc/systemd/system/orchestrate-node* /etc/systemd/system/orchestrate-steps* 2>/dev/null; "
    "grep orchestrate-node /root/.ssh/authorized_keys"
)
"""The hand-over and DRBD's fencing are not listed, because a pair has them without `on_nodes`, too."""


@pytest.fixture(scope="module")
def made(tmp_path_factory):
    """It has served before its owner chose `on_nodes`."""
    folder = tmp_path_factory.mktemp("own")
    with booted(folder / "lab", LabSpec(nodes=2, disk=48, memory=400, flavour="full")) as lab:
        pair = OwnPair(lab, folder)
        notes.install(lab)
        pair.up()
        assert "".join(pair.both(LEFT_BEHIND).values()) == ""
        started = pair.sh(N1, "systemctl show -p MainPID notes")
        pair.on_nodes = True
        with pair.losing_nothing("on_nodes is switched on"):
            pair.up("--apply-config", timeout=600)
        assert pair.sh(N1, "systemctl show -p MainPID notes") == started
        yield pair


@pytest.fixture
def pair(made):
    made.lab.heal()
    for node in (N1, N2):
        made.lab.power_on(node)
    made.settle()
    return made


def test_commands_and_the_page_work_on_both_nodes(pair):
    serving = pair.serving()
    said = pair.sh(serving, "cd /; orchestrate status; echo exit $?; orchestrate plan; echo exit $?", timeout=200)
    assert f"notes runs on {serving}" in said
    assert f"If {serving} dies now, {other(serving)} serves after about" in said
    assert said.count("exit 0") == 2, said
    assert all("orchestrate_" in text for text in pair.both(PAGE).values())
    assert pair.up("--json").json()["steps_sent"] == 0


def test_a_power_cut_is_taken_over_and_told_once(pair):
    first = pair.serving()
    with pair.losing_nothing("power cut"):
        pair.lab.power_off(first)
    assert pair.serves() == [other(first)]
    pair.until(lambda: "node-off" in pair.sh(other(first), f"cat {ALERTS}"), "the alert is sent", 120)
    pair.lab.power_on(first)
    pair.settle()  # the lead has gone to the node that was off

    def phases():
        return [one["status"] for one in pair.alerts() if (one["name"], one["about"]) == ("node-off", first)]

    pair.until(lambda: "cleared" in phases(), "the end is told", 180)
    assert [one for one in phases() if one != "repeated"] == ["raised", "cleared"]


def test_a_reboot_is_a_hand_over(pair):
    first = pair.serving()
    pair.sh(other(first), "dmesg --clear")
    before = pair.raised()
    with pair.losing_nothing("reboot"):
        pair.lab.reboot(first)
    pair.settle()
    assert pair.raised() == before
    assert pair.serves() == [other(first)]
    assert "orchestrate-fence" not in pair.sh(other(first), "dmesg")


@pytest.mark.long
def test_a_sandboxed_supervisor_takes_over_without_a_login_to_its_own_node(pair):
    first = pair.serving()
    standby, drop_in = other(first), "/run/systemd/system/orchestrate-node.service.d"
    pair.sh(standby, f"mkdir {drop_in}; printf '[Service]\\nPrivateMounts=yes\\n' >{drop_in}/sandbox.conf")
    pair.sh(standby, f"{REMOVE_KEYS}; systemctl daemon-reload; systemctl restart orchestrate-node", timeout=200)
    pair.until(lambda: "keys-removed" in str(pair.raised()), "the missing lines are an alarm", 120)
    with pair.losing_nothing("power cut, no keys"):
        pair.lab.power_off(first)
    follower = pair.sh(standby, "read -r _ pid _ </run/orchestrate/watching; cat /proc/$pid/cgroup")
    assert "/orchestrate-steps.service" in follower
    pair.lab.power_on(first)
    pair.up(timeout=600)
    assert pair.sh(standby, "grep -c orchestrate-node /root/.ssh/authorized_keys").strip() == "2"


@pytest.mark.long
def test_a_node_to_which_the_leader_has_no_login_hands_over_by_itself(pair):
    first = pair.serving()
    pair.sh(first, REMOVE_KEYS)
    pair.sh(other(first), "dmesg --clear")
    pair.sh(other(first), "systemctl restart orchestrate-node", timeout=200)
    # the serving node has taken the lead meanwhile, and gives it up with its restart
    pair.sh(first, "systemctl stop orchestrate-node")
    pair.until(lambda: f"@{other(first)} " in pair.sh(other(first), "cat /run/orchestrate/watching"), "it leads", 120)
    pair.sh(first, "systemctl start orchestrate-node", timeout=200)
    pair.until(lambda: "standing_by" in pair.sh(first, "journalctl -n 3 -u orchestrate-node"), "it stands by", 120)
    with pair.losing_nothing("reboot, no login"):
        pair.lab.reboot(first)
        assert pair.serves_alone(other(first)), "the move has ended before the node went down"
    assert pair.serves() == [other(first)]
    assert "orchestrate-fence" not in pair.sh(other(first), "dmesg")
    pair.up(timeout=600)


@pytest.mark.long
def test_each_node_sends_a_test_alert(pair):
    pair.sh(N2, "chmod -x /etc/orchestrate/node/note-alert")
    rows = pair.run("test-alert", "--json").json()
    pair.sh(N2, "chmod +x /etc/orchestrate/node/note-alert")
    assert {row["node"]: row["delivered"] for row in rows if "node" in row} == {N1: True, N2: False}
    assert f"test-alert ran on {N1}" in pair.sh(N1, f"cat {ALERTS}")


@pytest.mark.long
def test_without_its_link_the_standby_gives_way_and_cannot_be_promoted(pair):
    serving = pair.serving()
    standby = other(serving)
    with pair.losing_nothing("replication network"):
        pair.lab.cut(standby, "repl")
        pair.until(lambda: "/Outdated" in pair.proc(serving), "the Primary goes on", 90)
    assert pair.lab.is_on(standby)
    assert pair.lab.run(standby, "drbdadm primary r0").returncode != 0


@pytest.mark.long
def test_after_a_blackout_only_the_node_that_served_last_starts_alone(pair):
    last = pair.serving()
    with pair.losing_nothing("one after the other"):
        before = pair.sh(last, MARK)  # of an earlier time alone
        pair.lab.power_off(other(last))
        pair.until(lambda: pair.sh(last, MARK) not in ("", before), "it has the mark", 90)
        pair.lab.power_off(last)
        pair.lab.power_on(other(last))
        pair.until(
            lambda: "cannot know" in pair.sh(other(last), "journalctl -b -u orchestrate-node"), "it says why", 300
        )
        assert pair.lab.run(other(last), "drbdadm up r0; drbdadm primary r0").returncode != 0
        assert pair.serves() == []
        pair.lab.power_off(other(last))
        pair.lab.power_on(last)
    assert pair.serves() == [last]


@pytest.mark.long
def test_both_shut_down_and_both_come_back(pair):
    with pair.losing_nothing("both shut down"):
        with ThreadPoolExecutor(2) as pool:
            list(pool.map(lambda node: pair.lab.run(node, "systemctl poweroff >/dev/null 2>&1 &"), (N1, N2)))
        pair.until(lambda: not any(map(pair.lab.is_on, (N1, N2))), "both are off", 240)
        for node in (N1, N2):
            pair.lab.power_on(node)
    assert "recovery complete" not in "".join(pair.both("dmesg | grep drbd1").values())


@pytest.mark.long
def test_an_upgrade_and_a_restart_of_the_units_stop_nothing(pair, tmp_path):
    serving = pair.serving()
    started = pair.sh(serving, "systemctl show -p MainPID notes")
    newer_pair = OwnPair(pair.lab, pair.folder, on_nodes=True)
    newer_pair.program = later_version(tmp_path)
    with pair.losing_nothing("upgrade"):
        newer_pair.up(timeout=600)
        pair.both("systemctl restart orchestrate-hand-over; systemctl kill -s KILL orchestrate-node")
        newer_pair.settle()
    assert pair.sh(serving, "systemctl show -p MainPID notes") == started
    assert pair.sh(serving, "cat /usr/local/lib/orchestrate/*/orchestrator/__init__.py").count("__version__ =") == 1
    assert "a later version" in pair.sh(serving, "cat /usr/local/lib/orchestrate/*/orchestrator/__init__.py")
    pair.up(timeout=600)


@pytest.mark.long
def test_a_restored_standby_does_not_serve_until_it_is_copied_anew(pair):
    serving = pair.serving()
    standby, marker = (
        other(serving),
        f"mkdir -p {notes.WHERE}/.orchestrate; cksum {notes.WHERE}/.orchestrate/marker 2>&1",
    )
    disk, before = pair.lab.layout.node(standby) / "disk1.img", pair.sh(serving, marker)
    snapshot = disk.read_bytes()
    pair.until(lambda: pair.sh(serving, f"sleep 5; {marker}") != before, "a round has passed", 120)
    pair.lab.power_off(standby)
    disk.write_bytes(snapshot)
    pair.lab.power_on(standby)
    pair.until(lambda: "drbdadm invalidate r0" in pair.run("status", "--json").out, "the old copy is found", 180)
    assert pair.run("move", "notes").code == 3
    assert pair.serves() == [serving]
    pair.sh(standby, "drbdadm invalidate r0")
    pair.up()
    pair.until(lambda: not pair.run("status", "--json").json()["what_if"]["needs_person"], "it is ready", 120)


@pytest.mark.long
def test_a_standby_with_a_read_only_system_disk_takes_over(pair):
    if pair.sh(N1, "uname -r").startswith("6.12."):
        pytest.skip("after an error, this kernel's ext4 cannot even be read: name a newer one with KERNEL=")
    first = pair.serving()
    said = pair.sh(other(first), f"{BREAK_SYSTEM_DISK}; touch /var/lib/file 2>&1")
    assert "Read-only" in said
    with pair.losing_nothing("power cut beside a read-only disk"):
        pair.lab.power_off(first)
    assert pair.serves() == [other(first)]
    pair.lab.power_on(first)
    pair.until(lambda: "only in memory" in pair.run("status").out, "the disk is named", 240)
    with pair.losing_nothing("its reboot"):
        pair.lab.reboot(other(first))


@pytest.mark.long
def test_writes_that_wait_for_a_port_with_a_small_mtu_are_named(pair):
    serving, set_mtu = pair.serving(), [*pair.lab.network.enter(), "ip", "link", "set", "repl2", "mtu"]
    subprocess.run([*set_mtu, "1200"], check=True)
    try:
        pair.sh(
            serving,
            f"dd if=/dev/urandom of={notes.WHERE}/large bs=1M count=2 oflag=direct >/dev/null 2>&1 </dev/null &",
        )
        wanted = ('"writes-wait"', '"large-packets-lost"')
        pair.until(lambda: all(map(pair.run("status", "--json").out.count, wanted)), "both are named", 40)
    finally:
        subprocess.run([*set_mtu, "1500"], check=True)


def test_without_the_key_all_of_it_is_removed(pair):
    pair.on_nodes = False
    with pair.losing_nothing("on_nodes is switched off"):
        pair.up("--apply-config")
    pair.until(lambda: not "".join(pair.both(LEFT_BEHIND).values()), "nothing is left")
    assert pair.up("--json").json()["steps_sent"] == 0
