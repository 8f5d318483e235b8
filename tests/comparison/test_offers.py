"""What `check` says of the owner's own shares and exports, with the real testparm, exportfs and smbd."""

from __future__ import annotations

import anyio
import pytest

from orchestrator.config import load
from orchestrator.subjects.comparison.findings import check_offers
from orchestrator.subjects.comparison.parse import parse_exports
from orchestrator.subjects.comparison.run import ComparedServer
from tests.config.config_support import GOOD, written
from tests.support.container_transport import ContainerTransport
from tests.support.containers import started

pytestmark = pytest.mark.timeout(1200)  # the image may have to be built

SERVICE = '[service.files]\nresource = "r0"\nmount = "/srv/files"\n'
EXPORTS = "/var/spool/jobs *(rw,no_root_squash)\n/srv/files/a *(rw, sync)\n/srv/files/b *(ro)\n"
OWN_SHARES = """
[Büro]
path = /srv/files/büro
read only = no
vfs objects = recycle
[homes of all]
path = /srv/files/%U
[scans]
path = /var/scans
writeable = yes
guest ok = yes
valid user = anna
[gone]
path = /srv/files/gone
"""
HEALTHY_SHARES = """
[global]
[homes]
read only = no
[quoted]
path = "/srv/files/My Share"
[made]
path = /srv/files/made
root preexec = mkdir -p /srv/files/made
"""
HEALTHY_EXPORTS = "/srv/nfs4 *(rw,fsid=0,crossmnt)\n/srv/nfs4/a 192.0.2.7\n"


@pytest.fixture
def nodes(tmp_path):
    with started(tmp_path, ["a", "b"]) as (serving, standby):
        standby.run("umount /srv/files", check=True)
        yield serving, standby


def findings(folder, nodes, unit, more=""):
    config, served = (
        load(written(folder, GOOD + SERVICE + more)),
        ComparedServer(("a", "b"), (unit,), "a", "/srv/files"),
    )
    found = anyio.run(check_offers, config, ContainerTransport(nodes), served, ["a"])
    return [(one.code, one.where, f"{one.what}: {one.evidence}") for one in found]


def assert_found(found, *wanted):
    assert sorted(one[:2] for one in found) == sorted(one[:2] for one in wanted), found
    for code, where, words in wanted:
        assert any(one[:2] == (code, where) and words in one[2] for one in found), (words, found)


def test_exports_with_a_slip(tmp_path, nodes):
    serving, _ = nodes
    for node in nodes:
        node.write("/etc/exports", EXPORTS)
    serving.run("mkdir /var/spool/jobs /srv/files/a /srv/files/b '/srv/files/by hand'", check=True)
    serving.write("/var/lib/nfs/etab", table := "/srv/files/by\\040hand\t*(rw,sync)\n")
    assert_found(
        findings(tmp_path, nodes, "nfs-server"),
        *(("server-settings-refused", node, "/etc/exports:2: syntax error") for node in "ab"),
        ("offer-not-replicated", "clients", "/var/spool/jobs"),
        ("offer-folder-missing", "b", "/var/spool/jobs"),
        ("offer-on-one-node", "a", "/srv/files/by hand"),
    )
    assert serving.read("/var/lib/nfs/etab") == table
    serving.run(": >/var/lib/nfs/etab; mount --bind /srv/files/b /var/spool/jobs", check=True)
    for node in nodes:
        node.write("/etc/exports", EXPORTS.replace(", ", ","))
    assert not findings(tmp_path, nodes, "nfs-server")


def test_shares_of_smb_conf(tmp_path, nodes):
    serving, standby = nodes
    for node in nodes:
        node.run("cp /usr/share/samba/smb.conf /etc/samba", check=True)
    assert not findings(tmp_path, nodes, "smbd")
    for node in nodes:
        node.run("cat >>/etc/samba/smb.conf", stdin=OWN_SHARES, check=True)
    serving.run("mkdir /srv/files/büro /var/scans && net usershare add quick /srv/files/büro", check=True)
    standby.run("rm /usr/lib/*/samba/vfs/recycle.so", check=True)
    assert_found(
        findings(tmp_path, nodes, "smbd", "[share.files]\n[samba]\nstreams = true\nguest_fallback = false\n"),
        *(("server-settings-refused", node, '"valid user"') for node in "ab"),
        ("offer-not-replicated", "clients", "the share scans"),
        ("offer-folder-missing", "a", "/srv/files/gone"),
        ("offer-folder-missing", "b", "/var/scans"),
        ("own-share-refuses", "b", "recycle.so"),
        ("offer-on-one-node", "a", "the share quick"),
        ("own-share-unlike-others", "samba", "büro, homes of all, scans, gone"),
        ("own-share-unlike-others", "samba", "unknown name: scans"),
    )


def test_usual_ways_to_write_a_healthy_share(tmp_path, nodes):
    serving, _ = nodes
    serving.run("mkdir '/srv/files/My Share' /srv/files/anna && useradd -M -d /srv/files/anna anna", check=True)
    for node in nodes:
        node.write("/etc/samba/smb.conf", HEALTHY_SHARES)
    assert not findings(tmp_path, nodes, "smbd")
    serving.run("usermod -d /home/anna anna", check=True)
    assert_found(findings(tmp_path, nodes, "smbd"), ("offer-not-replicated", "clients", "the share homes"))
    serving.run("cat >>/etc/samba/smb.conf", stdin="[global]\ntemplate homedir = /srv/files/%U\n", check=True)
    assert not findings(tmp_path, nodes, "smbd")


def test_usual_ways_to_write_a_healthy_export(tmp_path, nodes):
    serving, standby = nodes
    for node in nodes:
        node.run("mkdir -p /srv/nfs4/a /srv/own", check=True)
        node.write("/etc/exports", HEALTHY_EXPORTS)
    serving.run("mkdir /srv/files/a && mount --bind /srv/files/a /srv/nfs4/a", check=True)
    assert not findings(tmp_path, nodes, "nfs-server")
    standby.run("rm -r /srv/nfs4", check=True)
    standby.run("cat >>/etc/exports", stdin="/srv/own *(rw,fsid=root)\n/srv/files/a 192.0.2.7 (rw)\n", check=True)
    assert_found(
        findings(tmp_path, nodes, "nfs-server"),
        ("offer-folder-missing", "b", "/srv/nfs4"),
        ("offer-not-replicated", "clients", "/srv/own"),
        ("server-settings-refused", "b", "No host name given"),
    )


def test_a_backslash_continues_an_export_and_no_comment():
    text = '# old \\\n"/srv/a #1" one(rw) \\\n two(ro) # three(rw) \\\n/srv/b *(ro)\n'
    assert parse_exports(text) == {"/srv/a #1": {"one": "rw", "two": "ro"}, "/srv/b": {"*": "ro"}}
