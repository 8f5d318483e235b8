"""`move`, the forecast and `drill` where both nodes serve, on real kernels with supervisors on the nodes. `pytest -s`
prints what they say."""

from __future__ import annotations

import pytest

from fixtures.torture.decay import all_decays
from tests.lab.cluster import N1, N2
from tests.lab.kinds import CTDB, on_pair
from tests.lab.smb_client import writing_to

pytestmark = [on_pair(CTDB), pytest.mark.long, pytest.mark.timeout(1800)]

A, B, SHARE = "10.99.0.50", "10.99.0.51", "share0"
OFFERED = '[share.team]\npath = "team"\nguests = "write"\n\n[export.work]\npath = "work"\nwrite = ["10.99.0.0/24"]\n'
ON_NODES = {"[ssh]": f"{OFFERED}\n[supervise]\nwithout = ['alerts', 'backup']\non_nodes = true\n\n[ssh]"}
HELPER = "$(find /usr/lib* -name 'ctdb_takeover_helper*')"
MODULE = "$(modinfo -n gfs2)"


@pytest.fixture(scope="module")
def pair(finished):
    finished.changes = dict(ON_NODES)
    finished.up("--apply-config", timeout=900)
    return finished


def typed(pair, *words):
    said = pair.run(*words, timeout=1200)
    print(f"$ orchestrate {' '.join(words)}\n{said.err}{said.out}")
    assert said.code == 0, said.err
    return said


def status(pair):
    return pair.run("status", "--json").json()


def wait_for_promises(pair, *promised):
    """Whether `status` promises a take-over if the first node dies, and if the second one does."""

    def promises():
        return tuple(not one["needs_person"] for one in status(pair)["what_if_each"])

    pair.until(lambda: promises() == promised, f"the promises {promised}", 300)


def holders(pair):
    """By the nodes' own word."""
    said = pair.both("ip -o addr")
    return {address: node for address in (A, B) for node in said if f" {address}/" in said[node]}


def test_a_move_takes_the_addresses_away_and_gives_them_back(pair):
    pair.until(lambda: len(set(holders(pair).values())) == 2, "each node has an address")
    before, running = holders(pair), pair.both("cat /run/samba/smbd.pid /run/ctdb/ctdbd.pid")
    with writing_to(pair.lab, A, SHARE), writing_to(pair.lab, B, SHARE):
        typed(pair, "move", "--from", N1)
        assert pair.up("--json").json()["steps_sent"] == 0
        assert holders(pair) == {A: N2, B: N2}
        assert "orchestrate move --back" in typed(pair, "status").out
        assert typed(pair, "move", "--back", "--json").json()["addresses"] == holders(pair) == before
    assert pair.both("cat /run/samba/smbd.pid /run/ctdb/ctdbd.pid") == running


def test_decay_withdraws_the_forecast_and_a_lost_module_is_named(pair):
    wait_for_promises(pair, True, True)
    module = pair.sh(N1, f"echo {MODULE}").strip()
    pair.sh(N1, f"mv {module} /root/module")
    pair.sh(N2, f"chmod -x {HELPER}")
    try:
        wait_for_promises(pair, False, True)
        pair.until(lambda: f"{N1} may not serve after its next boot" in str(status(pair)["alarms"]), "the alarm", 300)
        said = typed(pair, "status").out
        assert f"If {N1} dies now, clients may have no server" in said
        assert "ctdb_takeover_helper" in said
        assert f"{module} is missing" in said
        plugin = pair.run("status", "--plugin", "--timeout", "120")
        assert (plugin.code, "ready=0" in plugin.out) == (1, True), plugin
        assert pair.run("drill", "--node", N1, "--yes").code == 3
    finally:
        pair.sh(N1, f"mv /root/module {module}; sync")
        pair.sh(N2, f"chmod +x {HELPER}; sync")
    typed(pair, "up")
    wait_for_promises(pair, True, True)


@pytest.mark.parametrize(
    ("name", "named"),
    [
        ("data-parent-root-only", "refuses its users"),
        ("samba-loopback-option", "in /etc/default/samba"),
        ("smbd-sandbox-hides-data", "80-baseline.conf"),
        ("leftover-mount-helper", "cannot mount GFS2"),
        ("nobody-account-removed", "nobody is not in /etc/passwd"),
        ("test-listener-on-nfs-port", ":2049 is taken"),
    ],
)
def test_decay_of_a_node_that_serves_is_named_until_it_is_undone(pair, name, named):
    (decay,) = (one for one in all_decays() if one.name == name)
    head = f"MOUNT=/srv/{SHARE} FSTYPE=gfs2 KEEP=/root/{name}; mkdir -p $KEEP\n"

    def not_ready():
        return [one["about"] for one in status(pair)["alarms"] if one["code"] == "not-ready"]

    wait_for_promises(pair, True, True)
    node = N2 if holders(pair)[A] == N1 else N1
    pair.lab.run(node, "sh", stdin=head + decay.do, check=True)
    try:
        record = "sleep 3; cat /run/orchestrate/rehearsal"  # `status` would take the trials' processor
        pair.until(lambda: '"failures": []' not in pair.sh(node, record), "a trial has failed", 150)
        assert not_ready() == [node]
        said = pair.run("status").out
        print(said)
        assert named in said
        assert "type next" in said
    finally:
        pair.sh(node, head + decay.undo)
    pair.up()
    assert not_ready() == []


def test_the_emptied_node_serves_through_a_drill_of_the_other_one_and_is_emptied_again(pair):
    wait_for_promises(pair, True, True)
    typed(pair, "move", "--from", N1)
    boots = {node: pair.lab.boots(node) for node in (N1, N2)}
    with writing_to(pair.lab, A, SHARE) as first, writing_to(pair.lab, B, SHARE) as second:
        result = typed(pair, "drill", "--node", N2, "--yes", "--json").json()
    print(f"the clients waited {first.longest:.1f} s and {second.longest:.1f} s")
    assert (result["result"], result["crashed"], set(result["address_pauses"])) == ("passed", N2, {A, B})
    assert pair.lab.boots(N1) == boots[N1]
    assert pair.lab.boots(N2) > boots[N2]
    assert holders(pair) == {A: N2, B: N2}
    wait_for_promises(pair, True, True)
    assert status(pair)["what_if_each"][1]["seconds"] == result["pause_seconds"]
    told = typed(pair, "history").out
    assert "Drill, passed" in told
    typed(pair, "move", "--back")
    assert len(set(holders(pair).values())) == 2
