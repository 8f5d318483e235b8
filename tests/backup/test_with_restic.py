"""Backups, their failures, and the fire, with the real programs."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from functools import partial
from unittest import mock

import anyio
import pytest

from fixtures.lab import LabError
from orchestrator.cli.init_new_pair import NewPairOptions
from orchestrator.config import load
from orchestrator.errors import LeaseHeldError, RefusedError, StepFailedError
from orchestrator.subjects.adoption.generate_config import SshDestination
from orchestrator.subjects.backup.nodes import BackupNodes
from orchestrator.subjects.backup.section import BackupSection
from orchestrator.subjects.backup.sheet import render_sheet
from orchestrator.subjects.backup.sheet_command import write_rebuilt_pair
from orchestrator.subjects.backup.start import start_backup
from tests.backup.office_support import (
    BACKUP,
    DAMAGE_REPOSITORY,
    LOGIN,
    ODD_FILES,
    PASSWORD,
    REPOSITORY,
    assert_all_is_back,
    describe_from_sheet,
    fill,
    started_office,
)
from tests.ctdb import pair_support as ctdb
from tests.support.containers import started
from tests.users.pair_support import CLUSTER, Pair

pytestmark = [pytest.mark.long, pytest.mark.timeout(1800)]
DAY = 86400
NEW_KEY = 'ssh-keygen -q -t ed25519 -N "" -f "$1" && cat "$1.pub"'
SERVE_SFTP = f"""set -e -- /root/host
{NEW_KEY}
/usr/sbin/sshd -f /dev/null -h /root/host -o AuthorizedKeysFile=/root/keys -o 'Subsystem=sftp internal-sftp'
until ss -Hltn sport 22 | grep -q .; do sleep 0.1; done
"""


def get_a_folder_back(office):
    office.type("backups restore described/diary --to described/former --yes")
    assert [office.can(name, f"{name}s-word", "get former -") for name in ("anna", "bob")] == [True, False]


def test_backups_through_a_take_over_and_the_fire(tmp_path):
    with started_office(tmp_path / "old") as old:
        old.serve(old.first)
        users = fill(old)
        assert old.alarms() == [("backup-old", "")]
        assert old.alarms(leads=True) == []
        first = old.type("backups now")  # after the one that the leader has just begun
        assert (first["last_backup"]["node"], first["last_backup"]["files"]) == (old.second.name, 8)
        assert first["last_trial"]["files"] == 8
        assert old.alarms(leads=True) == []
        assert old.alarms(later=3 * DAY) == [("backup-old", "")]

        old.serve(old.second)
        second = old.type("backups now")["last_backup"]
        assert (second["node"], second["files"], second["read_files"]) == (old.first.name, 8, 0)
        assert all(node.run("cat /var/lib/orchestrate/last/*").stdout.count("\n") == 2 for node in old.nodes)
        assert not [text for text in old.visible if PASSWORD in text or LOGIN in text]
        assert not old.first.run(
            f"grep -rlsE '{PASSWORD}|{LOGIN}' /run/orchestrate/backup-job /var/lib/orchestrate"
        ).stdout
        files, time = old.files(), old.type("backups list")["backups"][-1]["time"]
        get_a_folder_back(old)

        with started_office(tmp_path / "new") as new:
            old.carry_repository_to(new)
            new.server = new.first
            new.first.run("mount --bind /mnt /srv/files", check=True)
            assert "another pair" in str(new.type("backups now", code=4))
            assert new.alarms() == [("backup-failed", "other-pair")]

            describe_from_sheet(new, render_sheet(load(old.path), None), time)
            new.first.run("touch /mnt/all/precious", check=True)
            with pytest.raises(RefusedError, match="has files or users"):
                new.restore()
            new.first.run("rm /mnt/all/precious", check=True)
            new.vault.run(
                "cd /root/store/nas && mv $(ls -S data/*/* | head -n 1 | tee /root/place) /root/pack", check=True
            )
            with pytest.raises(StepFailedError, match="repository is damaged"):
                new.restore()
            assert new.alarms() == [("restore-unfinished", "damaged")]
            with pytest.raises(LabError, match="restore of a backup has not ended"):
                new.serve(new.first)
            new.vault.run("cd /root/store/nas && mv /root/pack $(cat /root/place)", check=True)
            assert new.restore()
            assert not new.restore()
            new.serve(new.second)
            assert_all_is_back(new, users, files)
            new.type("backups now")
            assert len(new.type("backups list")["backups"]) == 4
            assert new.alarms() == []


def test_a_snapshot_with_another_device_number_adds_nothing(tmp_path):
    with started_office(tmp_path) as office:
        office.serve(office.first)
        office.second.run("mkdir /run/files /run/empty && cd /run/files && seq 100 | xargs touch", check=True)
        added = []
        for device in ("/run/one", "/run/two"):
            mount = 'mkdir "$1" && mount -t overlay -o lowerdir=/run/files:/run/empty overlay "$1"'
            office.second.run(mount, device, check=True)
            office.shared = device
            added.append(office.type("backups now")["last_backup"]["added_bytes"])
        assert added[0] > 0
        assert added[1] == 0


def test_each_failure_is_an_alarm_with_its_cause(tmp_path):
    with started_office(tmp_path) as office:
        office.serve(office.first)
        office.first.run(ODD_FILES, "/srv/files/all", check=True)
        office.type("backups now")

        def failure(line="backups now"):
            said = office.type(line, code=4)
            assert PASSWORD not in str(said)
            assert LOGIN not in str(said)
            return office.alarms()

        office.path.write_text(CLUSTER + BACKUP.replace(PASSWORD, "wrong-word"))
        assert failure() == [("backup-failed", "wrong-password")]
        office.path.write_text(CLUSTER + BACKUP)

        office.vault.run("kill $(cat /run/server) && rm /run/server && mv /root/store/nas /root/away", check=True)
        assert failure() == [("backup-failed", "unreachable")]
        office.serve_repository()
        assert failure() == [("backup-failed", "missing")]
        office.vault.run("mv /root/away /root/store/nas", check=True)

        office.first.run("head -c 2000000 /dev/urandom >/srv/files/all/more", check=True)
        office.path.write_text(f"{CLUSTER}{BACKUP}upload_limit = 0.1\n")
        assert office.type("backups now --no-wait")["running"]["node"] == office.second.name
        office.vault.run("until ls /root/store/nas/locks | grep -qx '[0-9a-f]*'; do sleep 0.1; done", check=True)
        assert office.type("backups stop") == {"stopped_on": office.second.name}
        assert not office.second.run("pgrep -r R,S -x restic; ls /run/orchestrate/backup-job/settings").stdout
        office.path.write_text(CLUSTER + BACKUP)

        office.serve_repository("--max-size", "4000000")
        assert failure() == [("backup-failed", "full")]
        office.serve_repository()

        office.vault.write("/root/word", PASSWORD)
        hold = "restic -r /root/store/nas -p /root/word key passwd --new-password-file /root/never"
        office.vault.run(f"mkfifo /root/never; {hold} >/dev/null 2>&1 & echo $! >/run/holder", check=True)
        office.vault.run("until ls /root/store/nas/locks | grep -qx '[0-9a-f]*'; do sleep 0.1; done", check=True)
        assert failure() == [("backup-failed", "locked")]
        office.vault.run("kill -KILL $(cat /run/holder); rm /root/store/nas/locks/*", check=True)

        office.second.run("touch /run/overflows", check=True)
        assert failure() == [("backup-failed", "no-snapshot")]
        assert len(office.type("backups list")["backups"]) == 1
        office.second.run("rm /run/overflowed", check=True)

        office.vault.run(DAMAGE_REPOSITORY, check=True)
        assert failure("backups now --trial") == [("trial-restore-failed", "damaged")]


def back_up_and_restore(office):
    """Both nodes use the repository. The restore goes onto the same file system, after it was emptied."""
    assert office.type("backups now")["last_trial"]["files"] == 7
    assert office.alarms() == []
    files, (backup,) = office.files(), office.type("backups list")["backups"]
    office.first.run("rm -r /mnt/* /mnt/.orchestrate", check=True)
    office.path.write_text(f'{office.path.read_text()}restore = "{backup["time"]}"\n')
    assert office.restore()
    assert office.files() == files


def fill_without_samba(office, repository):
    office.path.write_text(CLUSTER + BACKUP.replace(REPOSITORY, repository))
    office.server = office.first
    office.first.run(f"mount --bind /mnt /srv/files\n{ODD_FILES}", "/srv/files/all", check=True)


def test_a_folder_is_a_repository_only_while_its_disk_is_mounted(tmp_path):
    with started_office(tmp_path) as office:
        fill_without_samba(office, "/media/backups")
        for node in office.nodes:
            node.run("mkdir -p /media/backups", check=True)
        office.type("backups now", code=4)
        assert office.alarms() == [("backup-failed", "missing")]
        assert not office.first.run("ls /media/backups").stdout
        for node in office.nodes:  # the containers share one folder, and a backup leaves this part of it out
            node.run("mkdir -p /mnt/.ctdb && mount --bind /mnt/.ctdb /media/backups", check=True)
        back_up_and_restore(office)


def test_two_callers_at_once_make_one_repository_and_one_mark(tmp_path):
    with started_office(tmp_path) as office, ThreadPoolExecutor() as pool:
        office.serve(office.first)
        call = partial(BackupNodes(office, load(office.path).backup).call, office.first.name, "the backup")
        prepare = partial(call, "prepare_backup", mount="/srv/files", with_ctdb=False)
        (pair,) = {answer["pair"] for answer in pool.map(anyio.run, [prepare] * 2)}
        create = partial(call, "open_for_backup", pair=pair, may_create=True, is_new_disk=False)
        list(pool.map(anyio.run, [create] * 2))
        assert len(office.vault.run("ls /root/store/nas/keys").stdout.split()) == 1


def test_a_person_follows_the_backup_that_a_supervisor_has_just_begun(tmp_path):
    async def lose_the_race(*arguments, **options):
        await start_backup(*arguments, **options)
        raise LeaseHeldError("another backup holds the lease")

    with (
        started_office(tmp_path) as office,
        mock.patch("orchestrator.subjects.backup.start.start_backup", lose_the_race),
    ):
        office.serve(office.first)
        assert office.type("backups now")["last_backup"]["node"] == office.second.name


def test_sftp_is_a_repository_once_the_nodes_can_log_in(tmp_path):
    with started_office(tmp_path) as office:
        vault = office.vault
        fill_without_samba(office, f"sftp:root@{vault.address}:/root/nas")

        def cause():
            office.type("backups now", code=4)
            return office.alarms()[0][1]

        assert cause() == "unreachable"
        host_key = vault.run(SERVE_SFTP, check=True).stdout
        assert cause() == "login-refused"
        for node in office.nodes:
            node.write("/root/.ssh/known_hosts", f"{vault.address} {host_key}")
            key = node.run(NEW_KEY, "/root/.ssh/id_ed25519", check=True).stdout
            vault.run("cat >>/root/keys", stdin=key, check=True)
        back_up_and_restore(office)


def test_with_ctdb_the_passwords_and_the_sid_come_back(tmp_path):
    def described(office, more=""):
        layers = ctdb.Pair(office.folder, *office.nodes)
        layers.configure(ctdb.with_ctdb() + BACKUP + more)
        office.path, office.server = layers.config.path, office.first
        return layers

    with started_office(tmp_path / "old", both_serve=True) as old:
        old.first.run("install -d -m 777 /srv/files/all", check=True)
        described(old).start("ctdb", "users", "samba")
        users = fill(old)
        old.type("backups now")
        files, time = old.files(), old.type("backups list")["backups"][-1]["time"]
        with started_office(tmp_path / "new", both_serve=True) as new:
            old.carry_repository_to(new)
            for node in old.nodes:
                node.power_off()
            layers = described(new, f'restore = "{time}"\n')
            assert new.restore()
            layers.start("ctdb", "users", "samba")
            for new.server in new.nodes:  # noqa: B020 - each node serves in turn
                assert_all_is_back(new, users, files)


def test_init_installs_restic_on_a_blank_server(tmp_path):
    with started(tmp_path, flavour="office-blank") as nodes:
        assert nodes[0].run("command -v restic").returncode
        sheet, typed = BackupSection("/mnt", PASSWORD), {nodes[0].name: SshDestination(nodes[0].address)}
        with (
            mock.patch("orchestrator.subjects.backup.sheet_command.make_transport", return_value=Pair(tmp_path, nodes)),
            pytest.raises(StepFailedError, match="finds no repository there"),
        ):
            write_rebuilt_pair(tmp_path / "new.toml", typed, NewPairOptions(), sheet, None)
