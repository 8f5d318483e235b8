"""Reboots and a power cut on Debian as it is installed, where a shutdown ends all logins and refuses new ones.

With `-s`, the tests print how long the client has waited.
"""

from __future__ import annotations

import json
from contextlib import contextmanager

import pytest

from fixtures.lab import LabSpec
from fixtures.lab.layout import CLIENT
from tests.lab.cluster import N1, N2, Cluster, booted
from tests.lab.office import PATIENCE_SECONDS, Writer, keep_logs, reboot, until

pytestmark = pytest.mark.timeout(2400)

OTHER = {N1: N2, N2: N1}
ADDRESS = "10.99.0.50"
ALERTS = "/var/log/alerts"
RECEIVER = json.dumps(["sh", "-c", f'printf "%s\\n" "$(tr -d "\\n")" >>{ALERTS}'])
SHARES = f"""
printf '[files]\\npath = /srv/files\\nread only = no\\nguest ok = yes\\nforce user = root\\nsync always = yes\\n' >>/etc/samba/smb.conf
echo '/srv/files 10.99.0.0/24(rw,fsid=1,no_root_squash,no_subtree_check)' >>/etc/exports
: >{ALERTS}; sync
"""
MOUNTS = {"/cifs": f"-t cifs -o guest //{ADDRESS}/files", "/nfs": f"-t nfs {ADDRESS}:/srv/files"}


@contextmanager
def office(folder, changes, **options):
    with booted(folder / "lab", LabSpec(flavour="office", disk=128, **options)) as lab:
        pair = Cluster(lab, folder, {"[supervise]": f"[supervise]\nalerts = {{command = {RECEIVER}}}", **changes})
        try:
            pair.both(SHARES)
            pair.up(timeout=2 * PATIENCE_SECONDS)
            yield pair
        finally:
            keep_logs(pair)


def serving_when_whole(pair):
    """Wait until the other node would take over, and return the node that serves."""
    until(lambda: "UpToDate/UpToDate" in pair.proc(N1), "two good copies")
    until(lambda: " serves after" in pair.run("status").out, "a node would take over", pause_seconds=10)
    return N1 if "ro:Primary/" in pair.proc(N1) else N2


def alarms(pair):
    """The alerts that have asked the owner to act."""
    lines = "".join(pair.both(f"cat {ALERTS}").values()).splitlines()
    alerts = [alert for line in lines for alert in json.loads(line)["alerts"]]
    return [alert for alert in alerts if alert["severity"] != "notice" and alert["status"] != "cleared"]


@pytest.fixture(scope="module", params=["agents", "witness"])
def pair(request, tmp_path_factory):
    folder, units = tmp_path_factory.mktemp(request.param), {'["smbd"]': '["smbd", "nfs-server"]'}
    with office(folder, units, client=True, witness=request.param == "witness") as made:
        yield made


@pytest.fixture(scope="module")
def writers(pair):
    """The kernel's cifs and nfs, with their defaults."""
    made = [Writer(pair, mount) for mount in MOUNTS]
    for writer in made:
        pair.lab.run(CLIENT, f"mount --mkdir {MOUNTS[writer.mount]} {writer.mount}", check=True)
        writer.start()
    return made


def pauses(writers):
    return ", ".join(f"{writer.mount[1:]} {writer.longest_pause():.1f} s" for writer in writers)


def assert_serves_every_file(pair, writers, node):
    assert serving_when_whole(pair) == node
    for writer in writers:
        writer.assert_nothing_is_lost(node)


@pytest.fixture(scope="module")
def pauses_of_a_move(pair, writers):
    serving_when_whole(pair)
    said = pair.run("move", "files")
    assert said.code == 0, said
    return pauses(writers)


@pytest.mark.long
@pytest.mark.parametrize("command", ["reboot", "shutdown -r +1"])
def test_a_reboot_is_a_hand_over_without_an_alarm(pair, writers, pauses_of_a_move, command):
    first = serving_when_whole(pair)
    pair.both(f": >{ALERTS}")
    reboot(pair, first, command)
    print(f"`{command}`: the client waited for {pauses(writers)}. `move`: {pauses_of_a_move}")
    assert_serves_every_file(pair, writers, OTHER[first])
    assert alarms(pair) == []


@pytest.mark.long
def test_after_a_power_cut_the_other_node_serves(pair, writers):
    first = serving_when_whole(pair)
    pair.both(f": >{ALERTS}; sync")
    pair.lab.power_off(first)
    print(f"power cut: the client waited for {pauses(writers)}")
    pair.lab.power_on(first)
    assert_serves_every_file(pair, writers, OTHER[first])
    assert alarms(pair)
