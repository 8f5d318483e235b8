"""From the kernel's own DRBD 8.4 to a real DRBD 9, whose modules are in the folder ORCHESTRATE_DRBD9."""

from __future__ import annotations

import base64
import os
import signal
from pathlib import Path

import pytest
from attrs import evolve

from fixtures.conformance.lab_stage import DRBD_9
from fixtures.lab import notes
from tests.lab.cluster import N1, N2, Cluster, booted, drbd_9_spec
from tests.lab.service_pair import ServicePair
from tests.lab.task_page import following
from tests.lab.three_nodes import digest

pytestmark = [pytest.mark.long_run, pytest.mark.long, pytest.mark.timeout(1200)]

NAME = 'name = "NASCluster"'
BY_HAND = """exec 2>&1; set -e
sed -i 's/usage-count yes/usage-count no/' /etc/drbd.d/global_common.conf; modprobe drbd
echo 'resource r0 {
  device /dev/drbd1; disk /dev/ubdb; meta-disk internal;
  disk { c-plan-ahead 0; resync-rate 100M; }
  on linux-nas01 { address 10.98.0.11:7789; }
  on linux-nas02 { address 10.98.0.12:7789; }
}' >/etc/drbd.d/r0.res
drbdadm create-md --force r0; drbdadm up r0; sync; echo made"""
SERVES = "drbdadm wait-connect r0; drbdadm new-current-uuid --clear-bitmap r0; drbdadm primary r0"


@pytest.fixture
def lab(tmp_path):
    """Two nodes with 8.4, on the kernel that the modules were built for."""
    spec = evolve(drbd_9_spec(), nodes=2, modules=(), disk=48, kernel="release")
    with booted(tmp_path / "lab", spec) as made:
        yield made


def install_drbd_9(pair, *nodes):
    """As DKMS does it: the loaded module stays."""
    files = "".join(
        f"base64 -d >{file.name} <<END\n{base64.encodebytes(file.read_bytes()).decode()}END\n"
        for file in Path(os.environ[DRBD_9]).glob("*.ko")
    )
    for node in nodes:
        script = f"mkdir /lib/modules/$(uname -r)/updates; cd /lib/modules/$(uname -r)/updates\n{files}depmod; sync"
        pair.lab.run(node, "sh -e", stdin=script, check=True, timeout=300)


def generations(pair):
    return [said[0] for said in pair.both("cat /sys/module/drbd/version").values()]


def disks(pair):
    return {digest(pair.lab.layout.node(node) / "disk1.img") for node in (N1, N2)}


def write_block(pair, node, block, text, device="/dev/drbd1"):
    script = f"echo {text} | dd of={device} bs=4096 seek={block} conv=sync,fsync oflag=direct"
    pair.lab.run(node, script, check=True)


def served_by_84(lab, folder):
    pair = ServicePair(lab, folder)
    notes.install(lab)
    pair.up()
    assert generations(pair) == ["8", "8"]
    return pair


def test_the_page_is_typed_while_a_client_writes(lab, tmp_path):
    """With fence agents and tickets, under a supervisor."""
    pair = served_by_84(lab, tmp_path)
    pair.resource('fencing = "resource-and-stonith"', "ping_timeout = 50")
    with pair.supervised() as switched, notes.writing(lab, 120) as writer, following("drbd-9-upgrade.md", pair) as page:
        pair.changes[NAME] = f"{NAME}\n{page.line()}"
        install_drbd_9(pair, N2)
        assert f"the running kernel of {N1} has no DRBD 9" in pair.up(code=3).err
        assert generations(pair) == ["8", "8"]
        install_drbd_9(pair, N1)
        assert "cluster.toml wants DRBD 9" in pair.run("status").out
        assert page.type("orchestrate plan", code=10).out.count("convert metadata") == 2
        page.type("orchestrate up")
    print(f"the client waited for {writer.longest:.1f} s at most")
    assert (generations(pair), pair.serves()) == (["9", "9"], [N2])
    assert not [one for one in switched if "off" in one]
    assert all("resource-and-stonith" in said for said in pair.both("drbdsetup show").values())
    assert writer.answered.keys() <= pair.written(N2)
    assert pair.up("--json").json()["steps_sent"] == 0
    assert [claim for claim in pair.claims() if claim[1] == "convert-metadata"] == [
        (node, "convert-metadata", "0") for node in (N1, N2)
    ]
    assert all('version "v08"' in said for said in pair.both("head /var/lib/orchestrate/metadata/*").values())
    assert pair.run("down").code == 0
    assert len(disks(pair)) == 1


def test_up_is_killed_and_the_primary_loses_its_power_while_it_serves_alone(lab, tmp_path):
    pair = served_by_84(lab, tmp_path)
    install_drbd_9(pair, N1, N2)
    pair.changes[NAME] = f"{NAME}\ndrbd_version = 9"
    with notes.writing(lab, 300) as writer:
        with pair.start("up") as process:
            assert any("unload module" in line for line in process.stderr)
            os.killpg(process.pid, signal.SIGKILL)
        lab.power_off(N1)
        lab.power_on(N1)
        pair.up()
    assert (generations(pair), pair.serves()) == (["9", "9"], [N1])
    assert writer.answered.keys() <= pair.written(N1)
    assert pair.run("down").code == 0
    assert len(disks(pair)) == 1


def test_a_pair_made_by_hand_boots_with_drbd_9_after_a_power_cut(lab, tmp_path):
    pair = Cluster(lab, tmp_path, at=lab.config_path.with_name("by-hand.toml"))
    own = lab.config_path.read_text().partition("[resource.r0]")[0] + "[resource.r0]\nprimaries = 1\n"
    pair.at.write_text(own)
    assert all(said.endswith("made\n") for said in pair.both(BY_HAND).values())
    pair.sh(N1, SERVES)
    install_drbd_9(pair, N1, N2)
    files = pair.both("cat /etc/drbd.d/r0.res")
    write_block(pair, N1, 2000, "confirmed")
    write_block(pair, N1, 2001, "under-way", "/dev/ubdb")  # in the same extent of the activity log
    for switch in (lab.power_off, lab.power_on):
        for node in (N1, N2):
            switch(node)
    assert len(disks(pair)) == 2
    assert "write drbd_version = 9" in " ".join(pair.up(code=3).err.split())
    pair.at.write_text(own.replace(NAME, f"{NAME}\ndrbd_version = 9"))
    pair.up()
    assert (generations(pair), pair.both("cat /etc/drbd.d/r0.res")) == (["9", "9"], files)
    assert "confirmed" in pair.sh(N1, "dd if=/dev/drbd1 bs=4096 skip=2000 count=1 iflag=direct | tr -d '\\0'")
    assert pair.run("down").code == 0
    assert len(disks(pair)) == 1
