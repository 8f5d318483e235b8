"""Debian 13's own unattended-upgrades, needrestart and apt in a container, with packages that only note their
installation."""

from __future__ import annotations

import time

import anyio
import pytest

from fixtures.sim.layers.stage import stack_config
from orchestrator.subjects.updates import apt, hold_back
from orchestrator.subjects.updates.hold_back import read_held_updates
from tests.support.container_transport import ContainerTransport
from tests.support.containers import started

pytestmark = pytest.mark.long

OFFER = r"""set -e
version=$1; mkdir -p /offer; cd /offer; : >Packages
for name in corosync corosync-doc samba samba-libs other; do
	root=/tmp/$name-$version; mkdir -p $root/DEBIAN $root/usr/sbin $root/etc/init.d
	printf 'Package: %s\nVersion: %s\nArchitecture: all\nMaintainer: test\nDescription: test\n' $name $version >$root/DEBIAN/control
	[ $name != samba ] || echo "Depends: samba-libs (= $version)" >>$root/DEBIAN/control
	cp /usr/bin/sleep $root/usr/sbin/$name
	printf '#!/bin/sh\n### BEGIN INIT INFO\n# Provides: %s\n# Default-Start: 2 3 4 5\n### END INIT INFO\n' $name >$root/etc/init.d/$name
	printf '# /run/%s.pid\necho %s >>/restarted\n' $name $name >>$root/etc/init.d/$name; chmod 755 $root/etc/init.d/$name
	dpkg-deb -Znone --build $root $name.deb >/dev/null
	{ cat $root/DEBIAN/control; echo "Filename: ./$name.deb"; echo "Size: $(stat -c %s $name.deb)"
		echo "SHA256: $(sha256sum <$name.deb | cut -d ' ' -f 1)"; echo; } >>Packages
done
printf 'Origin: Debian\nLabel: Debian\nCodename: trixie\nSuite: stable\nDate: %s\nSHA256:\n %s %s Packages\n' \
	"$(date -Ru -d "$version seconds")" "$(sha256sum <Packages | cut -d ' ' -f 1)" "$(stat -c %s Packages)" >Release
echo 'deb [trusted=yes check-date=no] copy:/offer ./' >/etc/apt/sources.list
apt-get update
"""
NAMES = ("corosync", "corosync-doc", "samba", "samba-libs", "other")


@pytest.fixture(name="node")
def node_with_packages(tmp_path):
    with started(tmp_path, ("node",), flavour="drbd", packages=("apt", "unattended-upgrades", "needrestart")) as (
        node,
    ):
        node.run(OFFER, "1", check=True)
        node.run(f"NEEDRESTART_SUSPEND=1 apt-get install -y {' '.join(NAMES)}", check=True)
        packages, units = hold_back.daemons_of(stack_config())
        texts = hold_back.render_apt_settings(packages), hold_back.render_needrestart_settings(units)
        node.run(f'{hold_back.SCRIPT}\nhold_back_updates "$1" "$2"', *texts, check=True)
        yield node


def with_version(node, version):
    lines = node.run(f"dpkg-query -W {' '.join(NAMES)}", check=True).stdout.splitlines()
    return {name for name, has in map(str.split, lines) if has == version}


def test_the_daemons_wait_for_update_until_the_settings_are_removed(node):
    assert not node.run(OFFER, "2", check=True).stderr
    assert node.read(hold_back.WAITING_FILE).split() == ["corosync", "samba"]
    assert abs(int(node.read(hold_back.SINCE_FILE)) - time.time()) < 600
    node.write(hold_back.SINCE_FILE, "17")
    node.run("NEEDRESTART_SUSPEND=1 unattended-upgrade", check=True, timeout=600)
    assert (with_version(node, "2"), node.read(hold_back.SINCE_FILE)) == ({"corosync-doc", "other"}, "17")
    assert node.read(hold_back.WAITING_FILE).split() == ["corosync", "samba"]
    node.run(f"{apt.SCRIPT}\nexport NEEDRESTART_SUSPEND=1; install_updates", check=True)
    assert (with_version(node, "2"), node.read(hold_back.WAITING_FILE)) == (set(NAMES), "")
    assert node.run(f"test -e {hold_back.SINCE_FILE}").returncode

    node.run(f"{hold_back.SCRIPT}\nrelease_updates", check=True)
    node.run(OFFER, "3", check=True)
    node.run("NEEDRESTART_SUSPEND=1 unattended-upgrade", check=True, timeout=600)
    assert with_version(node, "3") == set(NAMES)
    assert not node.run("find /etc /var/lib/orchestrate -type f -path '*orchestrate*'", check=True).stdout


def test_needrestart_restarts_only_other_daemons(node):
    def restarted():
        start = "/usr/sbin/$name 600 >/dev/null 2>&1 & echo $! >/run/$name.pid"
        began = 'until [ "$(cat /proc/$!/comm)" = $name ]; do :; done'
        replace = "cp /usr/bin/sleep /usr/sbin/new; mv /usr/sbin/new /usr/sbin/$name"
        loop = f"for name in corosync other; do {start}; {began}; {replace}; done"
        node.run(f": >/restarted; {loop}", check=True)  # a daemon has no parent
        said = node.run("needrestart -v -l -r a", check=True, timeout=600)
        return set(node.read("/restarted").split()), said.stdout + said.stderr

    node.write(
        "/usr/sbin/invoke-rc.d", '#!/bin/sh\nexec "/etc/init.d/$1" "$2"\n', 0o755
    )  # a container has no run level
    found, said = restarted()
    assert found == {"other"}, said
    node.run(f"{hold_back.SCRIPT}\nrelease_updates", check=True)
    found, said = restarted()
    assert found == {"corosync", "other"}, said


def test_automatic_updates_count_as_on_only_while_debian_would_run_them(node):
    def is_automatic():
        (found,) = anyio.run(read_held_updates, ContainerTransport([node]), ["node"])
        assert found.packages == ("corosync", "samba")
        return found.is_automatic

    node.run(OFFER, "2", check=True)
    assert is_automatic()
    for setting in ("Unattended-Upgrade", "Enable"):
        node.write("/etc/apt/apt.conf.d/99owner", f'APT::Periodic::{setting} "0";\n')
        assert not is_automatic()
    node.run("rm /etc/apt/apt.conf.d/99owner; systemctl disable apt-daily-upgrade.timer", check=True)
    assert not is_automatic()
