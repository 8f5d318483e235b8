"""The versions of real programs, as a look reads them."""

from __future__ import annotations

import re

import pytest

from fixtures.lab.containers import NAMES
from states.model.program_version import UNKNOWN_VERSION
from tests.ctdb.pair_support import Pair, until, with_ctdb
from tests.support.containers import started
from tests.support.new_samba import NEW_SAMBA


def test_the_running_version_is_told_from_the_installed_one(tmp_path):
    with started(tmp_path, NAMES[:1]) as (node,):
        pair = Pair(tmp_path, node)
        pair.configure(with_ctdb())
        node.run("mkdir -p /run/orchestrate; echo '[global]' >/etc/samba/smb.conf; smbd", check=True)
        until(lambda: node.run("test -s /run/samba/smbd.pid").returncode == 0)
        old = pair.layer(node, "samba").program
        assert re.fullmatch(r"Samba 4\.\d+\.\d+-Debian\S+", old.installed)
        assert old.running == old.installed
        assert re.fullmatch(r"ctdb 4\.\d+", pair.layer(node, "ctdb").program.installed)

        node.run(NEW_SAMBA, check=True)
        new = pair.layer(node, "samba").program
        assert new.running == old.running != new.installed

        node.run("rm /run/orchestrate/version.smbd.running", check=True)
        assert pair.layer(node, "samba").program.running == UNKNOWN_VERSION

        node.run("echo 'allow unsafe cluster upgrade = yes' >>/etc/samba/smb.conf", check=True)
        assert pair.layer(node, "samba").program is None


@pytest.mark.long
def test_smbd_itself_refuses_to_start_beside_another_patch_level(tmp_path):
    with started(tmp_path) as (first, second):
        pair = Pair(tmp_path, first, second)
        pair.configure(with_ctdb())
        second.run(NEW_SAMBA, check=True)
        pair.start("ctdb")
        pair.start("samba", on=first)
        second.write("/etc/samba/smb.conf", first.read("/etc/samba/smb.conf"))
        said = second.run("setsid -w timeout 100 smbd -F --no-process-group --debug-stdout", timeout=120).stdout
        assert "already running, refusing to start" in said
