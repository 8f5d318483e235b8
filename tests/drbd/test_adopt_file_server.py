"""What `init` makes of a file server with GFS2, and whether the owner's corosync.conf fits cluster.toml."""

from __future__ import annotations

import re
import subprocess

import pytest
from attrs import evolve

from orchestrator.config import ClusterSection, Config, NodeSection, ResourceSection, load
from orchestrator.errors import ConfigError
from orchestrator.layers.node_file import COROSYNC_CONF, why_own_file_does_not_fit
from orchestrator.subjects.adoption.generate_config import render_minimal_toml
from orchestrator.subjects.adoption.node_survey import NodeSurvey
from orchestrator.subjects.adoption.suggest_file_server import describe_file_server
from orchestrator.text.output_sections import OutputSections
from orchestrator.text.read_shell_scripts import read_scripts

CONFIG = Config(
    ClusterSection("office"),
    {"a": NodeSection("192.0.2.1"), "b": NodeSection("192.0.2.2")},
    {"data": ResourceSection(disk="/dev/vdb", minor=3, port=7790)},
)
SURVEYS = {
    name: NodeSurvey(name, name, addresses=frozenset({node.address}), volumes=(("drbd3", "vg--office-main"),))
    for name, node in CONFIG.node.items()
}
COROSYNC = """totem {
  cluster_name: office
  token: 9000
}
nodelist {
  node {
    ring0_addr: 192.0.2.1
    nodeid: 2  # nodeid: 1
  }
  node {
    name: b
    nodeid: 1
  }
}"""
SAID = {
    "gfs2": "/dev/mapper/vg--office-main /srv/office rw,noatime,rgrplvb office:files",
    "lockspaces": "lvm_vg-office\nfiles",
    "corosync": COROSYNC,
    "dlm": "device bmc /usr/sbin/fence_ipmilan password= \nconnect bmc node=1 ip=192.0.2.22\nconnect bmc node=2 ip=192.0.2.21",
    "samba": "[global]\n[Office Files]\n\tpath = /srv/office/docs\n[other]\n\tpath = /srv/office2",
    "running": "smbd",
}


def described(manager="", **changes):
    answers = {"a": OutputSections(SAID | changes), "b": OutputSections(SAID | changes | {"running": ""})}
    return describe_file_server(CONFIG, SURVEYS, answers, manager)


def used(tmp_path, told):
    """The file after the owner has removed the signs of comments."""
    ordered = evolve(CONFIG, node=told.nodes)
    text = render_minimal_toml(ordered, {"data": 2}, "init", told.cluster_keys) + "\n".join(told.sections)
    text = text.replace("primaries = 2", 'primaries = 2\ndisk = "/dev/vdb"\nminor = 3\nport = 7790')
    (tmp_path / "cluster.toml").write_text(re.sub(r"^#(?! )", "", text, flags=re.MULTILINE))
    (tmp_path / "secrets").mkdir()
    for node in "ab":
        (tmp_path / f"secrets/{node}-password").touch(0o600)
        (tmp_path / f"secrets/{node}-password").write_text(f"of {node}")
    return load(tmp_path / "cluster.toml")


def test_the_lines_are_a_configuration_that_fits_the_owners_files(tmp_path):
    told = described()
    config = used(tmp_path, told)
    system = config.filesystem["files"]
    assert (system.vg, system.lv, system.mount, system.options) == ("vg-office", "main", "/srv/office", "noatime")
    assert ({name: one.path for name, one in config.share.items()}, config.samba.serve_on) == (
        {"Office Files": "docs"},
        ["a"],
    )
    assert (config.node["a"].fence, config.cluster.accept_no_fencing) == (None, True)
    assert {COROSYNC_CONF, "/etc/samba/smb.conf"} < set(config.cluster.own_files)
    assert (told.left_out, why_own_file_does_not_fit(config, COROSYNC_CONF, COROSYNC)) == ([], "")
    swapped = evolve(config, node=dict(reversed(config.node.items())))
    assert "nodeid 1" in why_own_file_does_not_fit(swapped, COROSYNC_CONF, COROSYNC)
    assert "token is 500" in why_own_file_does_not_fit(config, COROSYNC_CONF, COROSYNC.replace("9000", "500"))
    assert "missing" in why_own_file_does_not_fit(config, COROSYNC_CONF, None)


def test_files_that_we_wrote_stay_ours(tmp_path):
    shares = "[global]\n\n[Office Files]\n\tpath = /srv/office\n\tread only = no\n\tguest ok = yes"
    config = used(tmp_path, described(**{"ours": f"{COROSYNC_CONF}\n/etc/dlm/dlm.conf", "our-shares": shares}))
    assert config.cluster.own_files == ("/etc/lvm/lvmlocal.conf",)
    assert config.node["a"].fence.options == {"password": "of a", "ip": "192.0.2.21"}
    assert not config.cluster.accept_no_fencing
    assert config.share["Office Files"].options == {"guest ok": "yes"}


def test_no_risk_is_accepted_for_an_owner_without_fencing(tmp_path):
    told = described(dlm="enable_fencing=0")
    assert (used(tmp_path, told).cluster.accept_no_fencing, "no fence agent" in told.left_out[0]) == (False, True)


def test_two_programs_do_not_fence_side_by_side(tmp_path):
    told = described()
    told.sections = [re.sub(r"^# (?=\[|\w+ = )", "", line) for line in told.sections]
    with pytest.raises(ConfigError, match="either your"):
        used(tmp_path, told)


def test_the_program_that_fences_cannot_be_the_owners(tmp_path):
    told = described()
    told.cluster_keys = ['#own_files = ["/etc/orchestrate/fence/nodes"]']
    with pytest.raises(ConfigError, match="own_files"):
        used(tmp_path, told)


@pytest.mark.parametrize(
    ("changes", "why"),
    [
        ({"manager": "Pacemaker"}, "Pacemaker runs it"),
        ({"corosync": COROSYNC.replace("nodeid: 2", "nodeid: 7")}, "nodeid 1 to 2"),
        ({"lockspaces": "files"}, "not shared"),
        ({"gfs2": "/dev/drbd3 /srv/office rw office:files"}, "not on a logical volume"),
        ({"gfs2": SAID["gfs2"].replace(":files", ":Files")}, "lock table"),
    ],
)
def test_what_is_left_out_is_named(changes, why):
    told = described(**changes)
    assert (told.sections, told.nodes, [why in one for one in told.left_out]) == ([], CONFIG.node, [True])


def test_no_password_leaves_the_node():
    script = f"{read_scripts('subjects/adoption/survey_file_server.sh')}\nwithout_secrets"
    line = 'device bmc fence_x ip=192.0.2.21 passwd="two hidden words" community=hidden # hidden\n'
    said = subprocess.run(["sh", "-c", script], input=line, capture_output=True, text=True, check=True).stdout
    assert said.split() == ["device", "bmc", "fence_x", "ip=192.0.2.21", "passwd=", "community="]


def test_a_share_whose_path_is_in_quotes_is_found(tmp_path):
    told = described(samba='[global]\n[docs]\n\tpath = "/srv/office/My Files"')
    assert used(tmp_path, told).share["docs"].path == "My Files"
