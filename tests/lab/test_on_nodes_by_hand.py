"""A pair that was made by hand, and has served from its own mount, begins to look after itself."""

from __future__ import annotations

import pytest

from fixtures.lab import LabSpec, notes
from tests.lab.cluster import N1, N2, booted
from tests.lab.service_pair import ServicePair

pytestmark = [pytest.mark.long, pytest.mark.timeout(1800)]

DEFINES = """exec 2>&1; set -e
sed -i 's/usage-count yes/usage-count no/' /etc/drbd.d/global_common.conf; modprobe drbd
echo '# the file server
resource r0 {
  device /dev/drbd1; disk /dev/ubdb; meta-disk internal;
  syncer { c-plan-ahead 0; rate 100M; }
  net { ping-timeout 40; ping-int 2; }
  on linux-nas01 { address 10.98.0.11:7788; }
  on linux-nas02 { address 10.98.0.12:7788; }
}' >/etc/drbd.d/files.res
drbdadm create-md --force r0; drbdadm up r0; systemctl enable -q drbd; sync; echo made"""
SERVES = f"""exec 2>&1; set -e
drbdadm wait-connect r0; drbdadm new-current-uuid --clear-bitmap r0; drbdadm primary r0
mkfs.ext4 -q /dev/drbd1; mkdir -p {notes.WHERE}; mount /dev/drbd1 {notes.WHERE}
systemctl start notes; ip addr add {notes.ADDRESS}/24 dev vec0; echo made"""


def test_it_takes_over_and_comes_back_after_a_blackout(tmp_path):
    with booted(tmp_path / "lab", LabSpec(disk=48, memory=400, flavour="full")) as lab:
        pair = ServicePair(lab, tmp_path, at=lab.config_path.with_name("by-hand.toml"))
        notes.install(lab)
        assert all(said.endswith("made\n") for said in pair.both(DEFINES).values())
        assert pair.sh(N1, SERVES).endswith("made\n")
        nodes = lab.config_path.read_text().partition("[resource.r0]")[0]
        pair.at.write_text(f"{nodes}[resource.r0]\n{notes.SERVICE}\n[supervise]\non_nodes = true\n")
        started = pair.sh(N1, "systemctl show -p MainPID notes")
        with notes.writing(lab, 400) as writer:
            assert "--apply-config" in pair.up(code=3).err
            pair.up("--apply-config", timeout=900)
            assert pair.sh(N1, "systemctl show -p MainPID notes") == started
            assert all("# the file server" in text for text in pair.both("cat /etc/drbd.d/files.res").values())
            pair.until(pair.looks_after_itself, "the pair is at rest", 240)
            lab.power_off(N1)
            pair.until(lambda: pair.serves_alone(N2), "the other node serves", 240)
            lab.power_on(N1)
            pair.until(lambda: pair.whole() and pair.looks_after_itself(), "the first one has rejoined", 400)
            for switch in (lab.power_off, lab.power_on):
                for node in (N1, N2):
                    switch(node)
        (node,) = pair.serves()
        assert writer.answered.keys() <= pair.written(node)
        assert pair.whole()
