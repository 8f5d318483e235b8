"""Which changes of a machine have the trials repeated, on this kernel's inotify."""

from __future__ import annotations

import socket
import subprocess
from contextlib import closing

import pytest

from orchestrator.subjects.rehearsal.system_changes import SystemChanges
from orchestrator.subjects.rehearsal.trials import LISTENERS, folders_down_to

SYSTEM = """
mkdir -p etc/samba etc/systemd/system usr/sbin usr/lib/x86_64-linux-gnu/samba/vfs var/lib/samba var/log/samba run opt/shop
touch etc/samba/smb.conf usr/sbin/smbd usr/lib/x86_64-linux-gnu/libtalloc.so opt/shop/log
ln -s usr/sbin sbin
"""


@pytest.fixture
def changes_by(tmp_path):
    subprocess.run(["sh", "-ec", SYSTEM], cwd=tmp_path, check=True)
    with closing(SystemChanges(tmp_path)) as changes:

        def changed(script, *, standing_by=True):
            before = changes.count(standing_by=standing_by)
            subprocess.run(["sh", "-ec", script], cwd=tmp_path, check=True)
            return changes.count(standing_by=standing_by) != before

        yield changed


@pytest.mark.parametrize(
    "script",
    [
        "echo 'hosts deny = ALL' >>etc/samba/smb.conf",
        "ln -s /dev/null etc/systemd/system/smbd.service",
        "chmod 600 usr/sbin/smbd",
        ": >usr/lib/x86_64-linux-gnu/libtalloc.so",
        "rmdir usr/lib/x86_64-linux-gnu/samba/vfs",
        "mv var/log/samba var/gone",
        "chmod 0 var/lib/samba",
    ],
)
def test_a_change_counts_once(changes_by, script):
    assert changes_by(script)
    assert not changes_by("true")


def test_reading_logging_and_records_do_not_count(changes_by):
    assert not changes_by("cat etc/samba/smb.conf; echo >>opt/shop/log; touch run/pid var/log/samba/log var/log/syslog")


def test_a_new_folder_is_followed_too(changes_by):
    assert changes_by("mkdir etc/systemd/system/smbd.service.d")
    assert changes_by("touch etc/systemd/system/smbd.service.d/hardening.conf")


def test_the_state_of_a_service_counts_only_while_it_does_not_run(changes_by):
    assert not changes_by("echo >>var/lib/samba/share_info.tdb", standing_by=False)
    assert changes_by("echo >>var/lib/samba/share_info.tdb")


def test_a_new_listener_is_another_state():
    changes = SystemChanges()
    with socket.create_server(("127.0.0.1", 0)) as server:
        own = f"0100007F:{server.getsockname()[1]:04X}"
        assert own in str(changes.state_of(LISTENERS[0]))
    assert own not in str(changes.state_of(LISTENERS[0]))


def test_the_rights_of_a_folder_are_its_state_and_its_content_is_not(tmp_path):
    changes = SystemChanges()
    folders = folders_down_to(f"{tmp_path}/files")
    before = list(map(changes.state_of, folders))
    (tmp_path / "file").touch()
    assert list(map(changes.state_of, folders)) == before
    tmp_path.chmod(0o711)
    assert list(map(changes.state_of, folders)) != before
