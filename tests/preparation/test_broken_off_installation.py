"""An installation of packages that was broken off, with Debian's own apt and dpkg in a container."""

import shlex
from pathlib import Path

import anyio
import pytest

from orchestrator.config import load
from orchestrator.subjects.preparation import look
from orchestrator.text.read_shell_scripts import read_scripts
from tests.support.container_transport import ContainerTransport
from tests.support.containers import started

NODE = "linux-nas01"
# The script named by $1 of the package corosync ends its dpkg once. `postinst` notes whether it may start the daemon.
OFFER = r"""
mkdir -p /srv/debs && cd /srv/debs || exit
for name in libquorum corosync; do
    mkdir -p $name/DEBIAN
    printf 'Package: %s\nVersion: 1\nArchitecture: all\nMaintainer: lab\nDescription: a test\n' $name >$name/DEBIAN/control
done
echo 'Depends: libquorum' >>corosync/DEBIAN/control
install -D /bin/true corosync/usr/sbin/corosync && install -D /dev/null corosync/usr/lib/systemd/system/corosync.service
for script in preinst postinst; do echo '#!/bin/sh' >corosync/DEBIAN/$script && chmod 755 corosync/DEBIAN/$script; done
echo '[ -e /srv/cut ] || { : >/srv/cut; kill -9 $PPID; exit 1; }' >>corosync/DEBIAN/$1
echo '/usr/sbin/policy-rc.d corosync.service start; echo $? >/srv/policy-said' >>corosync/DEBIAN/postinst
for name in libquorum corosync; do
    dpkg-deb -Znone -b $name $name.deb >&2 && cat $name/DEBIAN/control
    printf 'Filename: ./%s\nSize: %s\nSHA256: %.64s\n\n' $name.deb "$(stat -c %s $name.deb)" "$(sha256sum <$name.deb)"
done >Packages
echo 'deb [trusted=yes] file:/srv/debs ./' >/etc/apt/sources.list
rm -f /usr/sbin/policy-rc.d /etc/apt/sources.list.d/*
"""
STEPS = look.SCRIPT + "\n" + read_scripts("subjects/preparation/steps.sh")


@pytest.mark.timeout(1800)  # on a fresh machine it builds the image, beside the other tests
@pytest.mark.parametrize("cut_in", ["postinst", "preinst"])
def test_the_next_up_finishes_it_and_starts_no_new_daemon(tmp_path, monkeypatch, cut_in):
    text = (Path(__file__).parents[2] / "README.md").read_text().split("```toml")[1].split("```")[0]
    (tmp_path / "cluster.toml").write_text(text.replace("on_nodes = true", "").replace("[versions]", ""))
    config = load(tmp_path / "cluster.toml")
    monkeypatch.setattr(look, "needed_programs", lambda *_: ["corosync"])
    with started(tmp_path / "machines", (NODE,), flavour="office-blank") as (node,):

        def up():
            """The exit code of each step that was planned."""
            calls = {NODE: look._call(config, NODE)}
            said = anyio.run(look.ask_servers, ContainerTransport([node]), calls)[NODE]
            missing = look._parse(config, NODE, said).missing_packages
            return [node.run(f"{STEPS}\ninstall_packages corosync {shlex.join(missing)}").returncode] if missing else []

        node.run(OFFER, cut_in, check=True)
        assert up() == [1]
        assert up() == [0]
        assert node.run("dpkg --audit; cat /srv/policy-said").stdout == "101\n"
        node.run("dpkg --unpack /srv/debs/libquorum.deb", check=True)  # the owner's own installation is left alone
        assert up() == []


@pytest.mark.timeout(1800)
@pytest.mark.parametrize("offered", ["libquorum", "smartmontools"])
def test_an_optional_package_is_installed_only_if_apt_finds_it(tmp_path, offered):
    offer = OFFER.replace("echo 'Depends: libquorum'", ":").replace("libquorum", offered)
    with started(tmp_path / "machines", (NODE,), flavour="office-blank") as (node,):
        node.run(f": >/srv/cut\n{offer}", "postinst", check=True)
        node.run(f"{STEPS}\ninstall_packages corosync corosync", check=True)
        assert (node.run("dpkg -s smartmontools").returncode == 0) == (offered == "smartmontools")
