"""The power is cut at each step of a backup, or its repository fails, in both layouts, while a client writes."""

from __future__ import annotations

import pytest

from fixtures.lab.containers import containers
from fixtures.torture.versioned_server import (
    BACKUP,
    READ_FROM_BACKUP,
    START_REPOSITORY,
    STOP_REPOSITORY,
    SUSPENDED,
)
from tests.backup.office_support import DAMAGE_REPOSITORY, SERVE
from tests.lab.cluster import N1, N2
from tests.lab.kinds import in_both_layouts, where_both_serve
from tests.lab.office import until
from tests.lab.power_cut_support import WAIT, held_command, start_writer, switch_on_and_wait
from tests.lab.service_events import other
from tests.lab.versions_support import run_well

pytestmark = [where_both_serve, pytest.mark.long, pytest.mark.timeout(3600)]

LEFT = (
    f"lvs --noheadings -o lv_name 2>/dev/null | grep _backup; grep /run/orchestrate/backup/ /proc/mounts; {SUSPENDED}"
)
WHILE_FROZEN = "lvcreate", f'/usr/sbin/lvcreate "$@" || exit; {WAIT}'
BEFORE_THE_SETTINGS = "restic", f'case "$*" in *--tag=pair=*) {WAIT} ;; esac; exec /usr/bin/restic "$@"'
"""The files are stored then, but the backup does not count yet."""


@pytest.fixture(scope="module")
def office(finished):
    with containers(finished.folder, ["vault"], network=finished.lab.network) as (vault,):
        vault.run(START_REPOSITORY, check=True)
        table = BACKUP.format(repository=f"rest:http://{vault.address}:8000/nas")
        finished.edit(', "backup"]', "]")
        finished.apply(f"{table}at = []\ntrial_days = 0\ntrial_percent = 100\n")
        yield finished, vault


def count_backups(pair):
    return len(pair.run("backups", "list", "--json").json()["backups"])


@pytest.fixture(scope="module")
def writer(office):
    return start_writer(office[0])


@in_both_layouts
def test_clients_go_on_and_only_whole_backups_count(office, writer):
    pair, vault = office
    for (program, script), is_own_node in ((WHILE_FROZEN, True), (WHILE_FROZEN, False), (BEFORE_THE_SETTINGS, True)):
        with_snapshot = N2 if pair.both_serve else other(pair.serving())
        lost = with_snapshot if is_own_node else other(with_snapshot)
        with held_command(pair, ("backups", "now"), with_snapshot, program, script):
            pair.lab.power_off(lost)
        print(f"the client waited for {writer.longest_pause():.1f} s")
        switch_on_and_wait(pair, lost)
        assert count_backups(pair) == 0

    last = list(writer.confirmed())[-1]
    run_well(pair, "backups", "now", "--trial")
    assert count_backups(pair) == 1
    assert vault.run(READ_FROM_BACKUP, f"/files/{last}").stdout == last
    until(lambda: not any(pair.both(LEFT).values()), "no snapshot is left, and nothing is suspended")
    writer.assert_nothing_is_lost(pair.serving())
    assert [pair.lab.is_on(node) for node in (N1, N2)] == [True, True]


def test_a_repository_that_fails_is_an_alarm_with_its_cause_and_the_client_goes_on(office, writer):
    pair, vault = office
    boots = [pair.lab.boots(node) for node in (N1, N2)]

    def alarm_after_backup(code, *options):
        said = pair.run("backups", "now", *options, timeout=900)
        assert said.code == 4, said
        print(f"{said.err}the client waited for {writer.longest_pause():.1f} s")
        (alarm,) = (one for one in pair.run("status", "--json").json()["alarms"] if one["code"] == code)
        return alarm["what"]

    vault.run(SERVE, "--max-size", "4000000", check=True)
    assert "is full" in alarm_after_backup("backup-failed")
    vault.run(STOP_REPOSITORY, check=True)
    assert "cannot reach the repository" in alarm_after_backup("backup-failed")
    vault.run(START_REPOSITORY, check=True)
    run_well(pair, "backups", "now")
    vault.run(DAMAGE_REPOSITORY, check=True)
    assert "is damaged" in alarm_after_backup("trial-restore-failed", "--trial")

    until(lambda: not any(pair.both(LEFT).values()), "no snapshot is left, and nothing is suspended")
    writer.assert_nothing_is_lost(pair.serving())
    assert [pair.lab.boots(node) for node in (N1, N2)] == boots
