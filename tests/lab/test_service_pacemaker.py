"""A service goes from the real Pacemaker to `orchestrate` and back, as docs/start/migrating.md says, while a client
writes."""

from __future__ import annotations

import re

import pytest

from fixtures.lab import LabSpec
from fixtures.lab.config import cluster_toml
from fixtures.lab.notes import writing
from orchestrator.config import load
from tests.lab.cluster import N1, N2, booted, write_ssh_config
from tests.lab.pacemaker_service import PacemakerService
from tests.lab.power_switch import INSTALL, power_switch

pytestmark = pytest.mark.timeout(1800)
NOTICEABLE = 5.0
"""Seconds that a client may wait on nodes that share a busy core."""
STARTED = "systemctl show -p InvocationID notes"
FENCED = r"""
sed -i '/^resource/a disk { fencing resource-only; }\nhandlers { fence-peer "/usr/lib/drbd/crm-fence-peer.sh"; }' /etc/drbd.d/r0.res
"""
BY_HAND = f"""
cat >/etc/drbd.d/r0.res <<END
resource r0 {{
    device /dev/drbd1; disk /dev/ubdb; meta-disk internal;
    on {N1} {{ address 10.98.0.11:7789; }}
    on {N2} {{ address 10.98.0.12:7789; }}
}}
END
{FENCED}
rm -r /var/lib/orchestrate /etc/orchestrate /usr/local/sbin/orchestrate-fence
"""
"""A pair that has never seen `orchestrate`."""


@pytest.fixture
def pair(tmp_path, monkeypatch):
    """Pacemaker serves from one node, and `ssh NODE` works."""
    with booted(tmp_path / "lab", LabSpec(memory=400, disk=48, flavour="full")) as lab:
        lab.config_path.write_text(cluster_toml(lab.layout, LabSpec()))  # DRBD alone, whatever else the nodes have
        made = PacemakerService(lab, tmp_path)
        made.install()
        made.up()
        assert made.run("down").code == 0
        made.both(INSTALL + BY_HAND)
        write_ssh_config(lab, tmp_path, N1, N2)
        monkeypatch.setenv("HOME", str(tmp_path))
        monkeypatch.delenv("XDG_STATE_HOME", raising=False)
        with power_switch(lab):
            made.take_over()
            made.until(made.ready, "both nodes are members", 400)
            yield made


def test_from_pacemaker_and_back(pair):
    (node,) = pair.serves()
    started = pair.sh(node, STARTED)
    pair.at = pair.folder / "cluster.toml"
    assert pair.run("init", N1, N2).code == 0
    written = pair.at.read_text()
    assert "orchestrate explain pacemaker" in written
    pair.at.write_text(re.sub(r"^#(?=\[service|\w+ = )", "", written, flags=re.MULTILINE))
    assert load(pair.at).service == load(pair.config()).service
    said = pair.run("up")
    assert (said.code, "orchestrate explain pacemaker" in said.err) == (3, True)
    with writing(pair.lab) as writer:
        pair.sh(node, "crm_attribute --name maintenance-mode --update true")
        pair.both("sed -i '/fencing/d; /crm-/d' /etc/drbd.d/r0.res; drbdadm adjust all")
        pair.both("systemctl disable --now pacemaker corosync")
        pair.up()
        assert pair.serves() == [node]
    assert writer.longest < NOTICEABLE
    assert pair.sh(node, STARTED) == started
    assert pair.run("move", "notes").code == 0
    (node,) = pair.serves()
    started = pair.sh(node, STARTED)
    with writing(pair.lab) as writer:
        pair.both("systemctl enable --now corosync pacemaker")
        pair.both(FENCED + "drbdadm adjust all")
        pair.until(lambda: pair.sh(N2, "crm_mon --one-shot").count("Started") >= 3, "Pacemaker finds what runs", 400)
        pair.sh(node, "crm_attribute --name maintenance-mode --delete")
        pair.until(pair.ready, "Pacemaker manages it again", 400)
        assert pair.serves() == [node]
    assert writer.longest < NOTICEABLE
    assert pair.sh(node, STARTED) == started
    assert writer.answered.keys() <= pair.written(node)
    assert pair.run("up").code == 3, "it is Pacemaker's again"
    assert pair.serves() == [node]
