"""A pair with a witness and no fence agent, on real kernels. No supervisor runs on this machine, and a client writes
all the while. The longest pause of each event is printed: `pytest -s`."""

from __future__ import annotations

import os
import shlex
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

import pytest

from fixtures.lab import LabSpec, notes
from fixtures.lab.system import wait_until
from fixtures.torture.events import heavy_load_script
from tests.lab.cluster import N1, N2, booted
from tests.lab.on_nodes_support import ALERTS, MARK, later_version
from tests.lab.service_events import other
from tests.lab.witness_support import ROUND, WITNESS, WitnessedPair

pytestmark = [pytest.mark.timeout(1200)]

HEAVY_LOAD_SECONDS = int(os.environ.get("ORCHESTRATE_BUSY_SECONDS", "240"))
PATIENT_SECONDS = 30
"""On a busy node each answer takes over a second. A client that gives up sooner takes a slow service for a dead one."""
LONGEST_WAIT_SECONDS = 180
HAS_WATCHDOG = "ls -l /proc/$(systemctl show -P MainPID orchestrate-guard)/fd | grep -c /dev/watchdog"
GUARD_AS_AFTER_A_BOOT = """
set -e
systemctl stop orchestrate-guard
cd /sys/fs/cgroup
echo +cpu | tee cgroup.subtree_control system.slice/cgroup.subtree_control
systemctl start orchestrate-guard
grep . system.slice/*/cpu.weight | sort -t : -k 2 -n | tail -n 1
"""
"""The cpu controller is then on before the guard starts, and some kernels refuse it the real-time priority.
The script prints the unit with the most weight."""
LEFT_BEHIND = "ls /etc/systemd/system/orchestrate-[gw]* /etc/orchestrate/node/[gw]* /run/orchestrate/round 2>/dev/null"


@pytest.fixture(scope="module")
def made(tmp_path_factory):
    """It has served before its owner chose a witness."""
    folder = tmp_path_factory.mktemp("witness")
    with booted(folder / "lab", LabSpec(nodes=2, disk=48, memory=400, witness=True, flavour="full")) as lab:
        pair = WitnessedPair(lab, folder)
        notes.install(lab)
        pair.up()
        pair.on_nodes = pair.witnessed = True
        with pair.losing_nothing("the witness is switched on"):
            pair.up("--apply-config", timeout=600)
        yield pair


@pytest.fixture
def pair(made):
    made.mend()
    return made


def test_a_power_cut_that_takes_the_bmc_is_taken_over(pair):
    first = pair.serving()
    assert pair.up("--json").json()["steps_sent"] == 0
    assert "the witness fails" in pair.run("check").out
    with pair.resetting(first):
        with pair.losing_nothing("power cut with the BMC"):
            pair.lab.power_off(first, with_bmc=True)
        assert pair.serves() == [other(first)]


@pytest.mark.long
def test_a_node_key_can_do_nothing_else_on_the_witness(pair):
    said = pair.sh(N1, "ssh -F /etc/orchestrate/node/witness.ssh witness 'touch /tmp/x; cat /etc/passwd'")
    assert said.split()[:2] == ["round", "gone"]
    assert pair.lab.run(WITNESS, "ls /tmp/x").returncode != 0


@pytest.mark.long
def test_the_standby_dies_and_then_the_one_that_went_on(pair):
    first = pair.serving()
    with pair.resetting(N1, N2), pair.losing_nothing("one after the other, and the older one is back first") as writer:
        before = pair.sh(first, MARK)
        pair.lab.power_off(other(first), with_bmc=True)
        pair.until_written(writer)
        pair.until(lambda: pair.sh(first, MARK) not in ("", before), "it has the mark", 90)
        pair.lab.power_off(first, with_bmc=True)
        pair.lab.power_on(other(first))
        pair.until(
            lambda: "is not registered at the witness" in pair.sh(other(first), "journalctl -b -u orchestrate-node"),
            "it says why",
            300,
        )
        assert pair.lab.run(other(first), "drbdadm up r0; drbdadm primary r0").returncode != 0
        assert pair.serves() == []
        pair.lab.power_off(other(first))
        pair.lab.power_on(first)


@pytest.mark.long
def test_without_the_replication_link_the_primary_goes_on(pair):
    first = pair.serving()
    with pair.resetting():
        with pair.losing_nothing("replication network"):
            pair.lab.cut(other(first), "repl")
            pair.until(lambda: "/Outdated" in pair.proc(first), "the Primary goes on", 90)
        assert pair.lab.run(other(first), "drbdadm primary r0").returncode != 0
        assert pair.serves() == [first]


@pytest.mark.long
def test_a_standby_that_was_cut_off_while_the_primary_wrote_does_not_take_over(pair):
    first = pair.serving()
    with pair.resetting(first), pair.losing_nothing("the Primary goes on alone, then dies") as writer:
        pair.lab.cut(other(first), "mgmt")
        pair.lab.cut(other(first), "repl")
        pair.until(lambda: "/Outdated" in pair.proc(first), "the Primary goes on", 90)
        pair.until_written(writer)
        pair.lab.power_off(first, with_bmc=True)
        pair.lab.heal()
        pair.until(lambda: pair.sh(other(first), ROUND).split()[1] == "lost", "it learns that it has lost", 120)
        assert pair.run("up", "--degraded").code != 0
        assert pair.serves() == []
        pair.lab.power_on(first)


@pytest.mark.long
def test_a_primary_that_is_cut_off_from_all_loses_and_resets_itself(pair):
    first = pair.serving()
    with pair.resetting(first), pair.losing_nothing("all cables"):
        pair.lab.cut(first, "mgmt")
        pair.lab.cut(first, "repl")
        pair.until_taken_over_and_reset(first)
    assert pair.serves() == [other(first)]


@pytest.mark.long
def test_a_primary_without_its_clients_is_forced_out(pair):
    first = pair.serving()
    with pair.resetting(first), pair.losing_nothing("clients' cable"):
        pair.lab.cut(first, "mgmt")
        pair.until_taken_over_and_reset(first)


@pytest.mark.long
def test_a_kernel_that_hangs_is_reset_by_its_watchdog(pair):
    first = pair.serving()
    resets = pair.lab.watchdog_resets(first)
    with pair.resetting(first), pair.losing_nothing("hanging kernel"):
        pair.lab.hang(first)
        pair.until(lambda: pair.lab.watchdog_resets(first) > resets, "it is reset", 60)
        pair.lab.wait_ready(first)


@pytest.mark.long
def test_a_standby_that_stalls_is_not_reset(pair):
    first = pair.serving()
    assert pair.both(HAS_WATCHDOG) == {first: "1\n", other(first): "0\n"}
    with pair.resetting(), pair.losing_nothing("the standby stalls") as writer:
        pair.lab.hang(other(first))
        pair.until(lambda: "/Outdated" in pair.proc(first), "the Primary goes on", 90)
        count = len(writer.answered) + 10 / notes.PACE
        pair.until(lambda: len(writer.answered) > count, "twice the watchdog's time has passed", 300)
        pair.lab.resume(other(first))


@pytest.mark.long
def test_the_watchdog_moves_with_the_service_even_to_a_stuck_guard(pair):
    first = pair.serving()
    with pair.resetting(), pair.losing_nothing("move to a stuck guard"):
        pair.sh(other(first), "systemctl kill -s STOP orchestrate-guard")
        assert pair.run("move", "notes").code == 0
        assert pair.both(HAS_WATCHDOG) == {first: "0\n", other(first): "1\n"}


@pytest.mark.long
def test_a_witness_that_cannot_write_counts_as_lost(pair):
    first = pair.serving()
    with pair.resetting(), pair.losing_nothing("the witness cannot write"):
        pair.lab.run(WITNESS, "chmod 500 /tmp/orchestrate-*", check=True)
        pair.until(lambda: pair.rounds() == {first: ["given", "won"], other(first): []}, "it has the round", 120)
        assert "the witness cannot record" in pair.run("check").out
        pair.lab.run(WITNESS, "chmod 700 /tmp/orchestrate-*", check=True)


@pytest.mark.long
def test_a_restart_of_the_switch_resets_nobody(pair):
    first = pair.serving()
    with pair.resetting(), pair.losing_nothing("all are apart"):
        pair.lab.cut(WITNESS, "mgmt")
        for network in ("mgmt", "repl"):
            pair.lab.cut(other(first), network)
        pair.until(lambda: pair.has_withdrawn(first), "the Primary withdraws", 90)
        pair.until(lambda: "witness does not answer" in pair.sh(first, "cat /run/orchestrate/failed.*"), "it asks", 90)
        pair.lab.heal()
    assert pair.serves() == [first]


@pytest.mark.long
def test_without_the_witness_the_primary_gets_the_round(pair):
    first = pair.serving()
    with pair.resetting(other(first)), pair.losing_nothing("the witness, and later the standby"):
        pair.lab.power_off(WITNESS)
        pair.until(lambda: pair.rounds() == {first: ["given", "won"], other(first): []}, "it has the round", 120)
        assert pair.run("status", "--json").json()["what_if"]["needs_person"]
        pair.until(lambda: "no-witness" in "".join(pair.both(f"cat {ALERTS}").values()), "the alert is sent", 120)
        pair.lab.power_off(other(first), with_bmc=True)


@pytest.mark.long
def test_without_link_and_witness_the_standby_gives_way_over_ssh(pair):
    first = pair.serving()
    with pair.resetting():
        with pair.losing_nothing("replication network and witness"):
            pair.lab.cut(other(first), "repl")
            pair.lab.power_off(WITNESS)
            pair.until(lambda: "/Outdated" in pair.proc(first), "the Primary goes on", 90)
        assert "Outdated/" in pair.proc(other(first))


@pytest.mark.long
def test_without_standby_and_witness_a_person_decides(pair):
    first = pair.serving()
    with pair.resetting(other(first)), pair.losing_nothing("the standby and the witness at once"):
        pair.lab.power_off(other(first), with_bmc=True)
        pair.lab.power_off(WITNESS)
        pair.until(lambda: pair.has_withdrawn(first), "the Primary withdraws", 90)
        advice = pair.run("status", "--json").json()["advice"]
        assert ("fence-ack" in advice["argv"], advice["task"]["kind"]) == (True, "decide")
        assert pair.is_frozen(first)
        assert pair.run("fence-ack", other(first), "--yes").code == 0


@pytest.mark.long
def test_a_witness_that_forgets_everything_gets_a_new_round(pair):
    before = pair.rounds()[N1]
    with pair.resetting(), pair.losing_nothing("the witness forgets"):
        pair.lab.run(WITNESS, "rm -r /tmp/orchestrate-*", check=True)
        pair.until(lambda: pair.has_open_round() and pair.rounds()[N1] != before, "they have a new round", 120)


@pytest.mark.long
def test_after_a_blackout_no_witness_is_needed(pair):
    with pair.resetting(N1, N2), pair.losing_nothing("blackout"):
        for name in (N1, N2, WITNESS):
            pair.lab.power_off(name)
        for node in (N1, N2):
            pair.lab.power_on(node)


@pytest.mark.long
def test_a_reboot_is_a_hand_over(pair):
    first = pair.serving()
    resets = pair.lab.watchdog_resets(first)
    with pair.resetting(first), pair.losing_nothing("reboot"):
        pair.lab.reboot(first)
    assert (pair.serves(), pair.lab.watchdog_resets(first)) == ([other(first)], resets)


@pytest.mark.long
def test_without_supervisors_the_primary_outlives_the_standby(pair):
    first = pair.serving()
    with pair.resetting(other(first)):
        with pair.losing_nothing("no supervisor, and the standby dies"):
            pair.both("systemctl kill -s KILL orchestrate-node orchestrate-guard; systemctl stop orchestrate-node")
            pair.lab.power_off(other(first), with_bmc=True)
        pair.sh(first, "systemctl start orchestrate-node")


@pytest.mark.long
def test_an_upgrade_resets_nobody(pair, tmp_path):
    newer = WitnessedPair(pair.lab, pair.folder, on_nodes=True, witnessed=True)
    newer.program = later_version(tmp_path)
    with pair.resetting(), pair.losing_nothing("upgrade"):
        newer.up(timeout=600)
        newer.settle()
        assert "a later version" in pair.sh(N1, "cat /usr/local/lib/orchestrate/*/orchestrator/__init__.py")
        pair.up(timeout=600)


@pytest.mark.long
@pytest.mark.timeout(HEAVY_LOAD_SECONDS + 1200)
def test_heavy_load_resets_nobody(pair):
    def load(node):
        script = f"{heavy_load_script(HEAVY_LOAD_SECONDS)}; cat /proc/loadavg"
        return pair.lab.run(node, script, timeout=HEAVY_LOAD_SECONDS + 600, check=True).stdout

    with pair.resetting(), pair.losing_nothing("heavy load") as writer, ThreadPoolExecutor() as pool:
        writer.patience = writer.connect_seconds = PATIENT_SECONDS
        loads = [float(said.split()[0]) for said in pool.map(load, (N1, N2))]
        print(f"\nthe nodes' load over the last minute: {loads}")
    assert min(loads) > 10
    assert writer.longest < LONGEST_WAIT_SECONDS


@contextmanager
def fifth_of_a_core(lab, node):
    kernel, over = lab._node(node).process(), threading.Event()

    def throttle():
        while not over.wait(0.04):
            kernel.hold()
            over.wait(0.16)
            kernel.resume()

    with ThreadPoolExecutor() as pool:
        pool.submit(throttle)
        try:
            yield
        finally:
            over.set()


@pytest.mark.long
def test_a_slow_and_busy_primary_ends_its_freeze(pair):
    first = pair.serving()
    assert "orchestrate-guard" in pair.lab.run(first, GUARD_AS_AFTER_A_BOOT, check=True).stdout
    with pair.resetting(other(first)), pair.losing_nothing("the standby dies beside a busy Primary") as writer:
        writer.patience = writer.connect_seconds = PATIENT_SECONDS
        pair.sh(first, f"systemd-run -u load sh -c {shlex.quote(heavy_load_script(2 * LONGEST_WAIT_SECONDS))}")
        with fifth_of_a_core(pair.lab, first):
            pair.lab.power_off(other(first), with_bmc=True)
            count = len(writer.answered)
            assert wait_until(lambda: len(writer.answered) > count + 2, LONGEST_WAIT_SECONDS)
        pair.sh(first, "systemctl stop load; rm -f /var/tmp/load")


@pytest.mark.long
def test_without_the_section_all_of_it_is_removed(pair):
    pair.witnessed = False
    boots = [pair.lab.boots(node) for node in (N1, N2)]
    with pair.losing_nothing("the witness is taken out"):
        pair.up("--apply-config", timeout=600)
    assert "".join(pair.both(LEFT_BEHIND).values()) == ""
    assert "orchestrate" not in pair.lab.run(WITNESS, "cat .ssh/authorized_keys | grep -v ^ssh-; ls /tmp").stdout
    assert pair.up("--json").json()["steps_sent"] == 0
    assert boots == [pair.lab.boots(node) for node in (N1, N2)]
