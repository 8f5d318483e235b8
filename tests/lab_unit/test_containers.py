"""Containers share one folder and a network, and nothing else."""

from __future__ import annotations

import pytest

from fixtures.lab import Lab
from fixtures.lab.layout import MGMT_HOST
from fixtures.lab.system import wait_until
from tests.support.containers import started

pytestmark = pytest.mark.timeout(1200)  # the image may have to be built


def test_one_serves_a_file_to_the_other(tmp_path):
    with started(tmp_path) as (first, second):
        first.write("/etc/samba/smb.conf", "[files]\npath = /srv/files\n")
        first.run("useradd anna && smbpasswd -s -a anna && smbd", stdin="secret\nsecret\n", check=True)
        second.write("/srv/files/hello", "from the second")
        get = f"smbclient -E -U anna%secret //{first.name}/files -c 'get hello -'"
        assert wait_until(lambda: second.run(get).stdout == "from the second", 120)
        assert second.run("id anna").returncode == 1


def test_a_power_cut_ends_processes_and_keeps_files(tmp_path):
    with started(tmp_path, ["one"]) as (one,):
        one.run("touch /etc/kept /run/lost; sleep 1000 &", check=True)
        one.power_off()
        one.power_on()
        assert one.run("ls /etc/kept /run/lost; pgrep sleep; hostname").stdout.split() == ["/etc/kept", "one"]


def test_a_container_can_join_the_network_of_a_lab(tmp_path):
    network = Lab(tmp_path / "lab").network
    with started(tmp_path, ["apart"]) as (apart,):
        network.create(())
        try:
            with started(tmp_path, ["joined"], network=network) as (joined,):
                assert joined.run(f"ping -c1 {MGMT_HOST}").returncode == 0
                assert apart.run(f"ping -c1 -W0.2 {MGMT_HOST}").returncode == 1
        finally:
            network.delete()


def test_only_the_settings_of_its_own_network_are_writable(tmp_path):
    with started(tmp_path, ["one"]) as (one,):
        writable = one.run("find /proc/sys/vm/swappiness /proc/sys/net/ipv4/ip_forward -writable; find /dev -type b")
        assert writable.stdout.split() == ["/proc/sys/net/ipv4/ip_forward"]
