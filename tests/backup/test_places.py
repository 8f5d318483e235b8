"""Several places, disks that take turns, and the deletion of old backups."""

from __future__ import annotations

from unittest import mock

import anyio
import pytest
from click.testing import CliRunner

from orchestrator.cli import cli
from orchestrator.config import load
from orchestrator.errors import ConfigError, StepFailedError
from orchestrator.subjects.backup.get_back import NotInBackupError, first_plan
from orchestrator.subjects.backup.on_node.expiry import times_to_keep
from orchestrator.subjects.backup.sheet import render_sheet
from tests.backup.office_support import BACKUP, assert_all_is_back, describe_from_sheet, fill, started_office
from tests.users.pair_support import CLUSTER

DAY = 86400
USB = '[backup_to.usb]\nrepository = "/media/usb/nas"\npassword = "another-horse-8"\nnode = "{node}"\n'
UNPLUGS = '#!/bin/sh\ncase " $* " in *" backup "*) umount -l /media/* ;; esac\nexec /usr/bin/restic "$@"\n'
PLUG_IN = "mkdir -p /media/usb /mnt/.ctdb/$1; umount /media/usb; mount --bind /mnt/.ctdb/$1 /media/usb"


def at(*days):
    return [f"2030-{day}T21:00:00Z" for day in days]


def test_all_backups_of_the_last_days_stay_and_the_last_one_of_each_month():
    times = [*at("01-03", "01-31", "02-11", "02-27", "03-01", "03-02", "03-03"), "2030-03-03T09:00:00Z"]
    assert times_to_keep(times, 1, 0) == {*at("03-03"), "2030-03-03T09:00:00Z"}
    assert times_to_keep(times, 2, 3) == {*at("01-31", "02-27", "03-02", "03-03"), "2030-03-03T09:00:00Z"}


def test_a_clock_that_jumps_ahead_costs_only_one_day():
    assert times_to_keep([*at("03-01", "03-02", "03-03"), "2099-01-01T00:00:00Z"], 3, 0) >= {*at("03-02", "03-03")}


@pytest.mark.parametrize(
    ("text", "said"),
    [
        (USB.format(node=""), "the first one was expected in"),
        (BACKUP + USB.format(node="nas9"), "backup_to.usb.node: one of"),
        (BACKUP + USB.format(node="").replace("usb]", '"a b"]'), "names of up to 32"),
        (BACKUP + '[backup_to.usb]\nrepository = "/media/usb"\n', "backup_to.usb.password: "),
        (BACKUP + BACKUP.replace("[backup]", "[backup_to.same]"), "a place of its own"),
        (BACKUP + "keep_months = 12\n", "`keep_days` was expected"),
        (BACKUP + 'restore_from = "usb"\n', "backup.restore_from: "),
    ],
)
def test_mistakes(tmp_path, text, said):
    (tmp_path / "cluster.toml").write_text(CLUSTER + text)
    with pytest.raises(ConfigError, match=said):
        load(tmp_path / "cluster.toml")


@pytest.mark.long
@pytest.mark.timeout(1800)
def test_disks_take_turns_beside_a_server_and_rebuild_the_pair(tmp_path):
    with started_office(tmp_path / "old") as old:
        old.serve(old.first)
        users, files = fill(old), old.files()
        old.path.write_text(CLUSTER + BACKUP + USB.format(node=old.second.name))
        old.type("backups now")
        assert "mount its disk" in str(old.type("backups now --place usb", code=4))
        assert old.alarms() == [("backup-failed", "missing")]

        old.second.run(PLUG_IN, "odd", check=True)
        assert "backups now --place usb" in str(old.type("backups now --place usb", code=4))
        assert old.alarms() == [("backup-failed", "blank-disk")]
        old.type("backups now --place usb --new-disk")
        old.second.run(PLUG_IN, "even", check=True)
        with (
            mock.patch("click.testing._NamedTextIOWrapper.isatty", return_value=True),
            mock.patch("orchestrator.cli.common.make_transport", return_value=old),
        ):
            ran = CliRunner().invoke(cli, ["-c", str(old.path), "backups", "now", "--place", "usb"], input="y\n")
        assert "Use the disk that is mounted there" in ran.output, ran
        assert "Disk 2 has its last backup" in ran.output

        old.second.run(PLUG_IN, "odd", check=True)
        odd, even = old.type("backups now --place usb")["disks"]
        assert odd["at"] > even["at"]
        assert [len(old.type(f"backups list{place}")["backups"]) for place in ("", " --place usb")] == [1, 2]
        assert old.alarms() == []
        assert any(one.startswith("the last backup to usb was made 2 h") for one in old.answer(later=7300).activities)
        assert old.alarms(later=3 * DAY) == [("backup-old", "")] * 2
        assert not [text for text in old.visible if "another-horse-8" in text]
        assert f"--to {old.second.name}" in str(old.type("backups restore described/diary --place usb", code=4))
        time = old.type("backups list --place usb")["backups"][-1]["time"]

        with started_office(tmp_path / "new") as new:
            old.second.run("tar -cC /media/usb -f /mnt/.ctdb/disk.tar nas", check=True)
            (new.folder / "shared/.ctdb/odd").mkdir(parents=True)
            (old.folder / "shared/.ctdb/disk.tar").rename(new.folder / "shared/.ctdb/disk.tar")
            new.first.run(f"{PLUG_IN}; tar -xC /media/usb -f /mnt/.ctdb/disk.tar", "odd", check=True)
            new.server = new.first
            new.first.run("mount --bind /mnt /srv/files", check=True)
            describe_from_sheet(new, render_sheet(load(old.path), None, "usb"), time)
            assert load(new.path).backup.repository == load(old.path).backup.repository
            assert new.restore()
            new.serve(new.second)
            assert_all_is_back(new, users, files)


@pytest.mark.long
@pytest.mark.timeout(1800)
def test_old_backups_expire_unless_the_repository_is_append_only(tmp_path):
    def back_up(days_later):
        with mock.patch("orchestrator.cli.invocation.wall_clock", return_value=start + days_later * DAY):
            office.type("backups now")
        return len(office.type("backups list")["backups"])

    with started_office(tmp_path) as office:
        office.serve(office.first)
        office.path.write_text(f"{CLUSTER}{BACKUP}keep_days = 2\ntrial_days = 0\n")
        office.first.run("head -c 3000000 /dev/urandom >/srv/files/all/large; echo a >/srv/files/all/a", check=True)
        start = office.type("backups now")["last_backup"]["at"]
        office.first.run("rm /srv/files/all/large", check=True)
        assert [back_up(1), back_up(2)] == [2, 3]
        office.serve_repository("--append-only=false")
        assert back_up(3) == 2
        assert int(office.vault.run("du -sk /root/store/nas/data").stdout.split()[0]) < 2500
        assert office.type("backups now --trial")["last_trial"]["files"] == 1


def test_a_disk_that_goes_away_during_a_backup_is_named_and_leaves_nothing_on_the_root_disk(tmp_path):
    with started_office(tmp_path) as office:
        office.serve(office.first)
        office.path.write_text(CLUSTER + BACKUP + USB.format(node=(node := office.second).name))
        node.run(PLUG_IN, "odd", check=True)
        office.first.run("echo a >/srv/files/all/a", check=True)
        office.type("backups now --place usb --new-disk")
        node.write("/usr/local/bin/restic", UNPLUGS, 0o755)
        assert "went away" in str(office.type("backups now --place usb", code=4))
        assert node.run("find /media -type f").stdout == ""


def test_a_restore_asks_each_place_until_one_has_the_path():
    async def plan_from(place):
        if place != "usb":
            raise NotInBackupError("no backup has it") if place != "away" else StepFailedError("no answer")
        return place

    assert anyio.run(first_plan, plan_from, ["", "away", "usb"]) == "usb"
    with pytest.raises(NotInBackupError, match="could not be asked: away"):
        anyio.run(first_plan, plan_from, ["", "away"])
