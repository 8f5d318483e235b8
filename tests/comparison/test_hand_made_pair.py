"""Two nodes that were set up by hand, with Debian's own Samba and accounts, are compared."""

from __future__ import annotations

import shlex

import anyio
import pytest

from orchestrator.config import load
from orchestrator.subjects.comparison.run import ComparedServer, compare_served
from states.model.problem import Severity
from tests.config.config_support import GOOD, written
from tests.support.container_transport import ContainerTransport
from tests.support.containers import started

pytestmark = pytest.mark.timeout(1200)  # the image may have to be built

SERVICE = '[service.files]\nresource = "r0"\nmount = "/srv/files"\n'
SHARE = "[files]\npath = /srv/files\nread only = no\nsync always = yes\n"
SYSTEMCTL = '#!/bin/sh\nprintf "Id=app.service\\nLoadState=loaded\\n"; cat /etc/unit\n'


class Pair:
    """`a` serves. `b` has nothing mounted."""

    def __init__(self, folder, a, b):
        self.a, self.b, self.config = a, b, load(written(folder, GOOD + SERVICE))
        self.transport = ContainerTransport((a, b))
        b.run("umount /srv/files", check=True)
        self.on_both("cat >/usr/local/bin/systemctl; chmod +x /usr/local/bin/systemctl; : >/etc/unit", SYSTEMCTL)

    def on_both(self, script, stdin=""):
        for node in (self.a, self.b):
            node.run(script, stdin=stdin, check=True)

    def problems(self, unit="smbd"):
        return anyio.run(
            compare_served, self.transport, self.config, ComparedServer(("a", "b"), (unit,), "a", "/srv/files")
        )

    def codes(self, unit="smbd"):
        return sorted(one.code for one in self.problems(unit))


@pytest.fixture
def pair(tmp_path):
    with started(tmp_path, ["a", "b"]) as nodes:
        yield Pair(tmp_path, *nodes)


def set_password(node, user, password):
    node.run(f"smbpasswd -s -a {user}", stdin=f"{password}\n" * 2, check=True)


def test_the_user_of_a_unit_has_another_number_and_the_advice_mends_it(pair):
    pair.on_both("echo User=app >/etc/unit")
    pair.a.run("useradd -u 801 app; groupadd -g 2000 data; gpasswd -a app data", check=True)
    pair.b.run("useradd -u 802 app", check=True)
    found = pair.problems("app")
    assert [one.code for one in found] == ["account-missing", "account-number-differs", "account-groups-differ"]
    for one in found:
        assert (one.severity, one.advice.machine) == (Severity.WARNING, "b")
        pair.b.run(shlex.join(one.advice.command), check=True)
    assert pair.codes("app") == []
    pair.b.write("/etc/unit", "User=\n")
    assert pair.codes("app") == ["unit-user-differs"]


def test_an_account_counts_only_once_it_owns_replicated_files(pair):
    pair.a.run("useradd -r postgres; useradd -r chrony; useradd -G sudo admin; install -d -o admin /srv/files/x")
    pair.b.run("useradd -r chrony; useradd -r postgres")
    assert pair.codes() == []
    pair.a.run("install -d -o postgres /srv/files/17/main", check=True)
    (found,) = pair.problems("app")
    assert (found.advice.command[0], found.advice.command[-1], found.advice.first.node) == ("usermod", "postgres", "b")


def test_users_made_in_another_order_with_another_password(pair):
    pair.on_both("cat >>/etc/samba/smb.conf", SHARE + "vfs objects = acl_xattr\n")
    for node, users in ((pair.a, ("anna", "bob")), (pair.b, ("bob", "anna", "gone"))):
        for user in users:
            node.run(f"useradd -N {user}", check=True)
            set_password(node, user, "new" if (node.name, user) == ("a", "anna") else "old")
    pair.a.run("printf '[Büro Daten]\npath = /srv/files\n' >>/etc/samba/smb.conf")
    found = pair.problems()
    assert {one.severity for one in found} == {Severity.WARNING}
    assert [one.code for one in found] == [
        *["account-number-differs"] * 2,
        *("samba-settings-differ", "samba-users-differ", "passwords-differ", "sid-differs"),
    ]
    assert [one.evidence for one in found[3:5]] == ["gone", "anna"]
    hashes = [line.split(":")[3] for line in pair.a.run("pdbedit -Lw").stdout.splitlines()]
    assert len(hashes) == 2
    assert not [one for one in hashes if one[:12] in repr(pair.transport.exchanged).upper()]


@pytest.mark.parametrize(
    ("on_both", "on_server"),
    [
        ("printf '[global]\nprivate dir = /srv/files/state\n' >>/etc/samba/smb.conf", ""),
        ("rm -r /var/lib/samba/private; ln -s /srv/files/state /var/lib/samba/private", ""),
        ("", "mount --bind /srv/files/state /var/lib/samba/private"),
    ],
)
def test_passwords_on_the_replicated_disk_need_only_one_name_and_the_accounts(pair, on_both, on_server):
    pair.a.run(f"mkdir /srv/files/state; useradd -N anna; {on_server}", check=True)
    pair.on_both(on_both)
    set_password(pair.a, "anna", "secret")
    assert pair.codes() == ["account-missing", "sid-differs"]
    pair.on_both("useradd -N anna; printf '[global]\nnetbios name = FILES\n' >>/etc/samba/smb.conf")
    assert pair.codes() == []
    assert pair.b.run("ls -A /srv/files").stdout == ""


def test_settings_on_the_replicated_disk_are_not_missed_on_the_standby(pair):
    pair.a.write("/srv/files/smb.conf", SHARE)
    pair.a.run("echo 'include = /srv/files/smb.conf' >>/etc/samba/smb.conf")
    assert pair.codes() == ["state-stays-behind"]
    pair.b.run("echo 'include = /srv/files/smb.conf' >>/etc/samba/smb.conf")
    assert pair.codes() == []
    pair.on_both("ln -sf /srv/files/smb.conf /etc/samba/smb.conf")
    assert pair.codes() == []


@pytest.mark.parametrize(
    ("settings", "codes"),
    [
        ("[files]\npath = /srv/files\nwriteable = true\n", ["writes-confirmed-early"]),
        ("[global]\nstrict sync = no\n" + SHARE, ["writes-confirmed-early"]),
        ("[global]\nsync always = yes\n[files]\npath = /srv/files\nwriteable = yes\n", []),
        ("[files]\npath = /srv/files\n[own]\npath = /srv/files2\nwriteable = yes\n", []),
        ("[global]\nsecurity = ads\nrealm = EXAMPLE.COM\n", ["domain-numbers-per-node"]),
        ("[global]\nsecurity = ads\nrealm = EXAMPLE.COM\nidmap config WORKGROUP:backend = rid\n", []),
        ("[global]\nsecurity = nonsense\n", ["not-compared"] * 2),
    ],
)
def test_risks_of_equal_settings(pair, settings, codes):
    pair.on_both("cat >/etc/samba/smb.conf", settings)
    assert pair.codes() == codes


def test_exports_are_compared_by_their_meaning(pair):
    pair.a.write("/etc/exports", '"/srv/files/a b/" -rw one(fsid=1,sync) \\\n two(ro) # a comment\n')
    pair.b.write("/etc/exports.d/own.exports", "/srv/files/a\\040b two\n/srv/files/a\\040b one(fsid=1,rw)")
    assert pair.codes("nfs-server") == []
    pair.b.write("/etc/exports.d/own.exports", "/srv/files/a\\040b two one(fsid=2,rw)\n/srv/files/c *(rw,async)\n")
    assert pair.codes("nfs-server") == ["exports-differ", "exports-differ", "writes-confirmed-early"]


def test_with_described_shares_only_the_owners_settings_are_compared(pair, tmp_path):
    pair.config = load(written(tmp_path, f"{GOOD}{SERVICE}[share.team]\n"))
    pair.on_both("printf '[global]\ninclude = /etc/samba/orchestrate.conf\n' >>/etc/samba/smb.conf")
    pair.a.write("/etc/samba/orchestrate.conf", "workgroup = OFFICE\n")
    assert pair.codes() == []
    pair.b.run("echo 'hosts deny = ALL' >>/etc/samba/smb.conf")
    assert pair.codes() == ["samba-settings-differ"]


def test_early_confirmation_is_found_behind_links_and_bind_mounts(pair):
    pair.on_both("ln -s /srv/files/a '/srv/a link'; ln -s /tmp /srv/own; mkdir /srv/bound")
    pair.a.run("mkdir /srv/files/a && mount --bind /srv/files/a /srv/bound", check=True)
    paths = {"link": '"/srv/a link"', "own": "/srv/own", "bound": "/srv/bound/"}
    shares = "".join(f"[{name}]\npath = {path}\nread only = no\n" for name, path in paths.items())
    pair.on_both("cat >/etc/samba/smb.conf", shares)
    assert sorted(one.what.split()[2] for one in pair.problems()) == ["bound", "link"]
    pair.on_both("cat >/etc/exports", "".join(f"{path} *(rw,async)\n" for path in paths.values()))
    assert pair.codes("nfs-server") == ["writes-confirmed-early"] * 2
