"""The office on blank servers, in both layouts: a working week, ransomware, and the questions of each day."""

from __future__ import annotations

import base64
import json
import re
import subprocess
import time

import pytest

from fixtures.clients import own_programs
from fixtures.lab.containers import containers
from fixtures.lab.layout import CLIENT
from fixtures.torture.versioned_server import BACKUP, START_REPOSITORY
from orchestrator.subjects.versions.paths import format_time
from orchestrator.subjects.versions.places import REPORT_FILE
from states.subjects.versions.room import PoolLevel, PoolUse
from tests.lab.cluster import N1, N2
from tests.lab.office import ALERTS, alerts, raised_alerts, until
from tests.lab.ransomware_support import (
    DOCUMENTS,
    add_bob,
    assert_no_node_has_lost_its_disk,
    assert_open_file_is_named_and_not_restored,
    attack_and_restore,
    incidents,
    mapped_mib,
    mount_as_bob,
    office_work,
)
from tests.lab.tutorial_support import BOTH_SERVE, ONE_SERVES, blank_office, steps, type_step
from tests.lab.versions_support import alarms, can_write, listed, run_well, serving, take
from tests.lab.working_day_support import type_and_succeed

pytestmark = [pytest.mark.long, pytest.mark.timeout(5400)]
HOWS = ("overwrite", "replace", "beginning")
QUOTA = '\n[quota]\neach_user = "2G"\n'
OF_A_FULL_POOL = {"versions-short", "marked-version-at-risk"}


def equip(pair, vault):
    """Alerts, a backup, a second user, and 2,000 documents."""
    vault.run(START_REPOSITORY, check=True)
    backup = BACKUP.format(repository=f"rest:http://{vault.address}:8000/nas")
    pair.at.write_text(f"{pair.at.read_text()}{ALERTS}{backup}at = []\ntrial_days = 0\n")
    run_well(pair, "up", "--apply-config")
    add_bob(pair)
    office_work(pair, serving(pair), "documents", DOCUMENTS, "2000")


@pytest.fixture(scope="module", params=[BOTH_SERVE, ONE_SERVES])
def pair(request, tmp_path_factory):
    folder = tmp_path_factory.mktemp("week")
    with (
        blank_office(folder, "1G", memory=1500) as made,  # Linux 7.2 leaks memory with GFS2
        containers(folder, ["vault"], network=made.lab.network) as (vault,),
        pytest.MonkeyPatch.context() as patch,
    ):
        patch.setenv("HOME", str(folder))
        patch.setenv("XDG_STATE_HOME", str(folder))
        type_step(made, steps(request.param)[0], patiently=False)
        made.at.write_text(made.at.read_text().replace("[versions]\n", "[versions]\nevery_hours = 0\n") + QUOTA)
        type_step(made, "".join(steps(request.param)[1:4]), patiently=False)
        equip(made, vault)
        yield made


def fill_to(pair, percent):
    office_work(pair, serving(pair), "fill", "/srv/files/files/scans", str(percent))


def used_percent(pair):
    return int(pair.sh(serving(pair), "df --output=pcent /srv/files").split()[1].rstrip("%"))


def until_whole(pair):
    until(lambda: pair.run("up", timeout=900).code == 0, "`up` succeeds")


@pytest.mark.parametrize("how", HOWS)
def test_ransomware_on_a_roomy_volume(pair, how):
    fill_to(pair, 30)
    named = "bob at"
    assert attack_and_restore(pair, how, then=lambda: until(lambda: named in alerts(pair), "the alert")) <= 200


def test_a_false_alarm_lets_the_user_finish(pair):
    office_work(pair, serving(pair), "documents", "/srv/files/files/secrets", "200")
    take(pair)
    assert mount_as_bob(pair)
    assert int(office_work(pair, CLIENT, "damage", "/bob/secrets", "replace")) < 200
    assert pair.run("versions", "delete", "--all", "--yes").code == 3
    run_well(pair, "ransomware", "false-alarm", "--yes")
    assert mount_as_bob(pair)
    assert int(office_work(pair, CLIENT, "damage", "/bob/secrets", "overwrite")) >= 200
    assert not incidents(pair)
    pair.sh(serving(pair), "rm -r /srv/files/files/secrets")
    pair.both(
        "rm -r /var/lib/orchestrate/ransomware/incidents; systemctl restart orchestrate-versions"
    )  # the hour is over


def test_the_audit_tells_who_deleted_a_folder_and_its_command_brings_it_back(pair):
    pair.lab.run(CLIENT, "mkdir -p '/mnt/Tender [final]' && echo bid >'/mnt/Tender [final]/Größe.txt'", check=True)
    take(pair)
    assert mount_as_bob(pair)
    pair.lab.run(CLIENT, "rm -r '/bob/Tender [final]'", check=True)
    print(said := run_well(pair, "audit", r"\\linux-nas\files\tender [final]\größe.txt"))
    assert re.search(r"bob .*10\.99\.0\.40.* deleted +files/Tender \[final\]/Größe.txt", said)
    type_and_succeed(pair, re.search(r"orchestrate .*", said)[0] + " --yes")
    assert pair.sh(serving(pair), "cat '/srv/files/files/Tender [final]/Größe.txt'") == "bid\n"
    pair.sh(serving(pair), "touch -d @910000000000 '/srv/files/files/Tender [final]/Größe.txt'")
    run_well(pair, "versions", "list", "files/Tender [final]/Größe.txt")


def test_an_open_file_is_not_restored_and_a_vanished_client_loses_its_lock(pair):
    assert_open_file_is_named_and_not_restored(pair)
    node, write = serving(pair), "smbclient //10.99.0.50/files -U bob%his-word -c 'put /etc/hostname budget.xlsx'"
    assert "NT_STATUS" in pair.sh(node, write)
    pair.lab.cut(CLIENT, "mgmt")
    began = time.monotonic()
    try:
        until(lambda: "NT_STATUS" not in pair.sh(node, write), "the lock has ended")
        print(f"the lock ended after {(seconds := time.monotonic() - began):.0f} s")
    finally:
        pair.lab.heal()
    pair.sh(CLIENT, "systemctl kill -s KILL hold; umount -l /held")
    assert seconds < 180


def test_an_emptied_file_leaves_nothing_in_the_next_version(pair):
    take(pair)
    before = mapped_mib(pair)
    scratch = "dd if=/dev/urandom of=/mnt/scratch bs=4M count=25 conv=fsync && truncate -s 0 /mnt/scratch"
    pair.lab.run(CLIENT, scratch, check=True, timeout=900)  # the recycle bin would keep a deleted file
    take(pair)
    print(f"of 100 MiB, the version keeps {(kept := mapped_mib(pair) - before)} MiB")
    assert kept < 25


@pytest.fixture(scope="module")
def editions(tmp_path_factory):
    """Two archives of the same 100 files in each format: before and after an edit."""
    packed = []
    for edition in (0, 1):
        own_programs.save_edition(top := tmp_path_factory.mktemp("formats"), 100, edition)
        assert sum(one.stat().st_size > 0 for one in top.glob("*/*")) == 100 * len(own_programs.SCRIPTS)
        packed.append(base64.b64encode(subprocess.check_output(["tar", "-czC", top, "."])).decode())
    return packed


def save_formats_again(pair, editions):
    """The client saves the kinds at the same time, so that they share their flushes."""
    top, unpack = "/srv/files/files/formats", "mkdir {0} && cd {0} && base64 -d | tar -xzm --no-same-owner"
    for_all = "chgrp -R 60999 . && chmod -R g+rwX ."
    pair.lab.run(serving(pair), f"{unpack.format(top)} && {for_all}", stdin=editions[0], check=True, timeout=900)
    at = take(pair)
    in_place = "ls | xargs -P0 -I KIND cp -r KIND /mnt/formats"
    pair.lab.run(CLIENT, f"{unpack.format('/run/edited')} && {in_place}", stdin=editions[1], check=True, timeout=1500)
    assert at in pair.run("versions", "list", "--json").json()["marked"]
    take(pair)
    assert (incidents(pair), can_write(pair)) == ([], True)
    sums = "sha256sum */* | sort | sha256sum"
    assert pair.sh(serving(pair), f"cd {top} && {sums}") == pair.sh(CLIENT, f"cd /run/edited && {sums}")
    pair.lab.run(serving(pair), f"rm -r {top}", check=True, timeout=900)


def pools_have_room(pair):
    """Before the newest version gives way, a guard may take four minutes to rule out ransomware. A real night is longer."""
    reports = (json.loads(text.partition(" ")[2]) for text in pair.both(f"cat {REPORT_FILE}").values())
    return all(PoolUse(**report["volume"]["use"]).room() < PoolLevel.SHORT for report in reports)


def test_the_working_week(editions, pair):
    save_formats_again(pair, editions)
    fill_to(pair, 62)
    pair.both(": >/root/alerts")
    began = time.monotonic()
    for day in range(6):
        office_work(pair, CLIENT, "day", "/mnt/work", str(day))
        until(lambda: pools_have_room(pair), "the guards have made room")
        take(pair)
        run_well(pair, "backups", "now")
        print(f"day {day}: {used_percent(pair)} % full, {len(listed(pair))} versions, {time.monotonic() - began:.0f} s")
        assert 70 <= used_percent(pair) <= 90
        assert alarms(pair) <= OF_A_FULL_POOL
    assert raised_alerts(pair) <= OF_A_FULL_POOL
    assert "given way" in run_well(pair, "versions", "list")
    used = {one["name"]: one["used_bytes"] for one in pair.run("room", "--json").json()["quotas"]}
    assert used["anna"] > 60 << 20, "her mail counts for her quota"


@pytest.mark.parametrize("how", HOWS)
def test_ransomware_on_a_full_volume_without_supervisors(pair, how):
    fill_to(pair, 85)
    pair.both("systemctl stop orchestrate-node")
    try:
        assert attack_and_restore(pair, how) <= 200
    finally:
        pair.both("systemctl start orchestrate-node")
    assert_no_node_has_lost_its_disk(pair)


def test_a_full_volume_can_be_emptied_and_filled_again(pair):
    at = take(pair)
    pair.sh(serving(pair), "rm -r /srv/files/files/scans")
    script = "for n in $(seq 45); do dd if=/dev/urandom of=/mnt/new-$n bs=4M count=2 status=none || exit; done"
    pair.lab.run(CLIENT, script, check=True, timeout=1500)
    assert at not in listed(pair)
    assert format_time(at) in run_well(pair, "versions", "list")
    assert {"versions-short"} <= alarms(pair) <= OF_A_FULL_POOL
    pair.lab.run(CLIENT, "rm /mnt/new-*", check=True)


def test_the_lock_out_outlasts_a_take_over(pair):
    def cut_the_power():
        lost = N1 if "10.99.0.50/" in pair.sh(N1, "ip -o address") else N2
        pair.lab.power_off(lost)
        until(lambda: can_write(pair), "anna writes again")
        assert not mount_as_bob(pair)
        assert f"{lost} could not be asked" in pair.run("audit", "--user", "bob").out
        assert f"{lost} could not be asked" in pair.run("versions", "restore", "files/only-there").err
        pair.lab.power_on(lost)
        until_whole(pair)

    until_whole(pair)
    attack_and_restore(pair, "replace", then=cut_the_power)
