"""Ransomware, a full volume, and the questions of each day, on a pair as `init` makes it."""

from __future__ import annotations

import re
import time

import pytest

from fixtures.lab.layout import CLIENT
from orchestrator.subjects.versions.paths import format_time
from tests.lab.cluster import N1, N2
from tests.lab.kinds import in_both_layouts, where_both_serve
from tests.lab.office import ALERTS, alerts, until
from tests.lab.ransomware_support import (
    DOCUMENTS,
    OF_A_FULL_POOL,
    add_bob,
    assert_no_node_has_lost_its_disk,
    assert_open_file_is_named_and_not_restored,
    attack_and_restore,
    fill_to,
    incidents,
    mapped_mib,
    mount_as_bob,
    office_work,
)
from tests.lab.versions_support import alarms, can_write, listed, run_well, serving, take
from tests.lab.working_day_support import type_and_succeed

pytestmark = [where_both_serve, pytest.mark.timeout(2400)]


@pytest.fixture(scope="module")
def pair(finished):
    finished.edit('"alerts", ', "")
    finished.apply(ALERTS)
    add_bob(finished)
    office_work(finished, serving(finished), "documents", DOCUMENTS, "400")
    return finished


def until_whole(pair):
    until(lambda: pair.run("up", timeout=900).code == 0, "`up` succeeds")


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


@pytest.mark.parametrize("how", ["overwrite", "replace"])
def test_ransomware_on_a_full_volume_without_supervisors(pair, how):
    fill_to(pair, 85)
    pair.both("systemctl stop orchestrate-node")
    try:
        assert attack_and_restore(pair, how) <= 200
    finally:
        pair.both("systemctl start orchestrate-node")
    assert_no_node_has_lost_its_disk(pair)


@in_both_layouts
def test_a_full_volume_can_be_emptied_and_filled_again(pair):
    fill_to(pair, 85)
    at = take(pair)
    pair.sh(serving(pair), "rm -r /srv/files/files/scans")
    script = "for n in $(seq 45); do dd if=/dev/urandom of=/mnt/new-$n bs=4M count=2 status=none || exit; done"
    pair.lab.run(CLIENT, script, check=True, timeout=1500)
    assert at not in listed(pair)
    assert format_time(at) in run_well(pair, "versions", "list")
    assert {"versions-short"} <= alarms(pair) <= OF_A_FULL_POOL
    pair.lab.run(CLIENT, "rm /mnt/new-*", check=True)


@in_both_layouts
def test_the_lock_out_outlasts_a_take_over(pair):
    def cut_the_power():
        until(lambda: "bob at" in alerts(pair), "the alert")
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
