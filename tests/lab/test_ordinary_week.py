"""A working week in the office, in both layouts."""

from __future__ import annotations

import base64
import json
import subprocess
import time

import pytest

from fixtures.clients import own_programs
from fixtures.lab.containers import containers
from fixtures.lab.layout import CLIENT
from fixtures.torture.versioned_server import BACKUP, START_REPOSITORY
from orchestrator.subjects.versions.places import REPORT_FILE
from states.subjects.versions.room import PoolLevel, PoolUse
from tests.lab.kinds import in_both_offices
from tests.lab.office import ALERTS, raised_alerts, until
from tests.lab.ransomware_support import (
    DOCUMENTS,
    OF_A_FULL_POOL,
    add_bob,
    fill_to,
    incidents,
    office_work,
)
from tests.lab.versions_support import alarms, can_write, listed, run_well, serving, take

pytestmark = [pytest.mark.long_run, in_both_offices, pytest.mark.long, pytest.mark.timeout(5400)]
QUOTA = '\n[quota]\neach_user = "2G"\n'


@pytest.fixture
def pair(own_copy):
    """With alerts, quotas, a backup, a second user, and 2,000 documents."""
    with containers(own_copy.folder, ["vault"], network=own_copy.lab.network) as (vault,):
        vault.run(START_REPOSITORY, check=True)
        backup = BACKUP.format(repository=f"rest:http://{vault.address}:8000/nas")
        own_copy.edit('"alerts", "backup"', "")
        if "orchestrate move files" in own_copy.apply(f"{QUOTA}{ALERTS}{backup}at = []\ntrial_days = 0\n"):
            run_well(own_copy, "move", "files")
            run_well(own_copy, "up")
        add_bob(own_copy)
        office_work(own_copy, serving(own_copy), "documents", DOCUMENTS, "2000")
        yield own_copy


def used_percent(pair):
    return int(pair.sh(serving(pair), "df --output=pcent /srv/files").split()[1].rstrip("%"))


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
