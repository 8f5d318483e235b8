"""`make crash` for the jobs that need real disks: each is killed before and after each step, while a client writes."""

from __future__ import annotations

import sys

import pytest
from attrs import evolve

from states.subjects.disk.table import TABLE
from tests.lab.cluster import DISK, N1, N2
from tests.lab.growing_office_support import typed, write_key
from tests.lab.kinds import where_both_serve
from tests.lab.office import until
from tests.lab.task_pages import type_here
from tests.lab.versions_support import serving

pytestmark = [where_both_serve, pytest.mark.long, pytest.mark.timeout(3600)]
DIES_AT = """
import os, signal, sys
from orchestrator.__main__ import main
from orchestrator.run.job import RunningJob

take, event, moment = RunningJob.take, sys.argv.pop(1), sys.argv.pop(1)

async def take_or_die(running, row, node, work):
    async def work_and_die():
        if moment == "after":
            await work()
        os.kill(os.getpid(), signal.SIGKILL)

    return await take(running, row, node, work_and_die if row.event == event else work)

RunningJob.take = take_or_die
main()
"""
KILLED = 128 + 9


def kill_at(pair, line, event, moment):
    said = type_here(evolve(pair, program=(sys.executable, "-c", DIES_AT, event, moment)), f"{line}; exit $?", 1200)
    assert said.code == KILLED, (event, moment, said)
    until(lambda: "was interrupted" in type_here(pair, "orchestrate status").out, "`status` names the job")
    print(f"killed {moment} {event}")


def test_the_growth_of_a_cached_pair(finished, writer):
    """It takes every row of the table. Each `up` goes on from where the last one was killed."""
    pair = finished
    write_key(pair, "cache", '"/dev/ubdd"')
    typed(pair, "orchestrate up")
    size = "df -m --output=size /srv/files | tail -n 1"
    before = int(pair.sh(serving(pair), size))
    write_key(pair, "disks", f'["{DISK}", "/dev/ubdc"]')
    for event in dict.fromkeys(row.event for row in TABLE):
        for moment in ("before", "after"):
            kill_at(pair, "orchestrate up", event, moment)
    typed(pair, "orchestrate up")
    assert int(pair.sh(serving(pair), size)) > 1.9 * before
    assert all("writecache" in pair.sh(node, "dmsetup table --target writecache") for node in (N1, N2))
    assert "jobs" not in type_here(pair, "orchestrate status --json").json()
    assert type_here(pair, "orchestrate plan").code == 0
    typed(pair, "orchestrate verify r0")
    print(f"the client waited for {writer.longest_pause():.1f} s")
    writer.assert_nothing_is_lost(serving(pair))


def test_the_copy_from_an_old_server(finished):
    pair = finished
    pair.both("mkdir /root/old && seq 9 >/root/old/list")
    line = "orchestrate move-in /root/old files/moved"
    for moment in ("before", "after"):
        kill_at(pair, line, "move_in", moment)
    typed(pair, line)
    assert pair.sh(serving(pair), "cmp /root/old/list /srv/files/files/moved/list") == ""
    assert "jobs" not in type_here(pair, "orchestrate status --json").json()
