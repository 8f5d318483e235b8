"""Odd files, a dying node and a changed password, with the real restic."""

from __future__ import annotations

from unittest import mock

import pytest

from orchestrator.subjects.backup.restore import follow_job
from tests.backup.office_support import BACKUP, PASSWORD, started_office
from tests.support.jobs import site_of
from tests.users.pair_support import CLUSTER

pytestmark = [pytest.mark.long, pytest.mark.timeout(1800)]
NEST = """
import os
os.chdir("/mnt/all")
open("letter", "w").write("dear")
for _ in range(300):
    os.mkdir("Application Data")
    os.chdir("Application Data")
    open("ntuser.dat", "w").write("x")
"""
COUNT = "find /mnt/all -name ntuser.dat | wc -l; cat /mnt/all/letter"
LARGE_STREAM = """
import os
open("/run/view/mail", "w").write("x")
os.setxattr("/run/view/mail", "user.DosStream.note:$DATA", bytes(6000))
"""


@pytest.fixture
def office(tmp_path):
    with started_office(tmp_path) as office:
        office.server = office.first
        office.first.run("mount --bind /mnt /srv/files && echo dear >/mnt/all/letter", check=True)
        yield office
        office.first.run("rm -rf /mnt/all", check=True)  # pytest cannot remove a deep tree


def test_300_nested_folders_stop_neither_backup_nor_trial_nor_restore(office):
    office.first.run("python3 -", stdin=NEST, check=True)
    out, err = office.command("backups", "now")
    assert "Last trial restore" in out
    seen = next(line for line in err.splitlines() if "seen:" in line)
    assert seen.startswith("  seen: /srv/files/all/Application Data/")
    assert all(one.endswith(": file name too long") and len(one) < 200 for one in seen.split("; "))
    assert ("move the innermost folders" in err, "dmesg" in err) == (True, False)
    assert office.alarms() == [("backup-lacks-files", "")]

    office.first.run("rm -r /mnt/all/App*", check=True)
    out = office.command("backups", "restore", "described/application data", "--yes", code=4)[0]
    assert ("Restored only a part" in out, "file name too long" in out) == (True, True)
    assert office.first.run(COUNT).stdout == "238\ndear"

    (backup,) = office.type("backups list")["backups"]
    office.first.run("rm -r /mnt/* /mnt/.orchestrate", check=True)
    office.path.write_text(f'{office.path.read_text()}restore = "{backup["time"]}"\n')
    sites = []
    with mock.patch("tests.backup.office_support.site_of", lambda *given: sites.append(site_of(*given)) or sites[0]):
        assert office.restore()
    assert office.first.run(COUNT).stdout == "239\ndear"
    assert "Not restored" in str(sites[0].watch.show_message.mock_calls)


def test_a_stream_that_the_root_disk_cannot_hold_passes_the_trial(office):
    node, office.shared = office.second, "/run/view"
    node.run("mkdir -p /run/view /mnt/.ctdb /var/cache/orchestrate && mount --bind /mnt/.ctdb /var/cache/orchestrate")
    node.run("python3 -", stdin=LARGE_STREAM, check=True)
    if not node.run("cp --preserve=xattr /run/view/mail /var/cache/orchestrate").returncode:
        pytest.skip("the file system of the tests holds large attributes")
    assert office.type("backups now")["last_trial"]["files"] == 1


def test_the_repository_is_checked_although_a_sample_differs(office):
    spy = '#!/bin/sh\necho "$@" >>/run/calls\ncase "$*" in *" restore "*) echo b >/mnt/all/letter ;; esac\n'
    office.second.write("/usr/local/bin/restic", f'{spy}exec /usr/bin/restic "$@"\n', 0o755)
    office.path.write_text(f"{CLUSTER}{BACKUP}download_limit = 8\n")
    office.type("backups now", code=4)
    assert office.alarms() == [("trial-restore-failed", "differs")]
    assert "check --limit-download=977 --read-data-subset=1/1" in office.second.read("/run/calls")


def test_an_unreadable_lock_a_full_root_disk_and_a_lost_node_are_named(office):
    office.type("backups now")
    office.vault.run(f"head -c 150 /dev/zero >/root/store/nas/locks/{'a' * 64}", check=True)
    said = office.command("backups", "now", code=4)[1]
    assert ("lock/aaaaaaaaaa" in said, "restic unlock --remove-all" in said) == (True, True)
    office.vault.run("rm /root/store/nas/locks/*", check=True)

    fill = "for f; do mount -t tmpfs -o size=4k full $f && head -c 4096 /dev/zero >$f/full; done"
    office.second.run(fill, "/var/lib/orchestrate", "/var/cache/orchestrate", "/var/tmp", check=True)
    office.first.run("head -c 2000000 /dev/urandom >/mnt/all/more", check=True)
    assert f"the root disk of {office.second.name} is full" in office.command("backups", "now", code=4)[1]
    assert office.alarms() == [("backup-failed", "node-full")]
    office.second.run("umount /var/lib/orchestrate /var/cache/orchestrate /var/tmp", check=True)

    async def cut_power(*given):
        office.second.power_off()
        office.second.power_on()
        await follow_job(*given)

    office.path.write_text(f"{CLUSTER}{BACKUP}upload_limit = 0.1\n")
    with mock.patch("orchestrator.subjects.backup.command.follow_job", cut_power):
        assert f"{office.second.name} went off during it" in office.command("backups", "now", code=4)[1]
    assert office.alarms() == [("backup-failed", "node-booted")]


def test_the_sheet_says_whether_it_opens_the_repository(office):
    assert office.type("backups sheet")["opens"] is None
    office.type("backups now")
    assert office.command("backups", "sheet")[0].startswith("# The backup of")
    office.path.write_text(CLUSTER + BACKUP.replace(PASSWORD, "another-word"))
    assert all("DOES NOT OPEN" in text for text in office.command("backups", "sheet"))

    change = f"RESTIC_PASSWORD={PASSWORD} restic -r /root/store/nas key passwd --new-password-file /dev/stdin"
    office.vault.run(change, stdin="another-word", check=True)
    assert office.type("backups sheet")["opens"] is True
    office.silent = set(office.nodes)
    assert "was not tried" in office.command("backups", "sheet")[1]


def test_undecided_ransomware_pauses_only_the_scheduled_backups(office):
    office.second.write("/var/lib/orchestrate/ransomware/undecided", "")
    assert office.alarms(leads=True) == []
    assert not office.vault.run("ls /root/store/nas/config").stdout
    assert "may store damaged files" in office.command("backups", "now")[1]
    assert office.command("backups", "list")[0].partition("are paused")[2].endswith(" ransomware\n")
