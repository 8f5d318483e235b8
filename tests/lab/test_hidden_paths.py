"""In a new pair of each layout, a hidden path stays hidden through a power cut, a take-over and a boot. The pair also
slows wrong passwords."""

from __future__ import annotations

import json
import time

import pytest

from orchestrator.subjects.versions.paths import format_time
from orchestrator.subjects.versions.places import MOUNTS_DIR, stamp_of, version_folder
from tests.lab.cluster import N1, N2
from tests.lab.kinds import in_both_layouts, where_both_serve
from tests.lab.office import until
from tests.lab.versions_support import alarms, listed, run_well, serving, take
from tests.lab.working_day_support import PASSWORD, USER

pytestmark = [in_both_layouts, pytest.mark.long, pytest.mark.timeout(2400)]
TOP, NAMES = "/srv/files/files", ("salaries", "hr/contract", "menu")


def smbclient(pair, node, commands, password=PASSWORD):
    return pair.sh(node, f"smbclient //127.0.0.1/files -U {USER}%{password} -c '{commands}' 2>&1")


def readable(pair, node, at):
    """What the user reads in a version."""
    said = smbclient(pair, node, "; ".join(f"get @GMT-{stamp_of(at)}/{name} -" for name in NAMES))
    return {name for name in NAMES if f"text of {name}" in said}


def readable_by_root(pair, node, at):
    said = pair.sh(node, f"cd {version_folder('files', at)}/files && cat {' '.join(NAMES)} 2>&1")
    return {name for name in NAMES if f"text of {name}" in said}


@where_both_serve
def test_wrong_passwords_are_slowed(finished):
    pair = finished
    node = serving(pair)
    pair.sh(node, "for try in $(seq 20); do smbclient //127.0.0.1/files -U " + USER + "%wrong -c ls & done; wait")
    assert "127.0.0.1 are slowed" in pair.sh(node, "journalctl -u orchestrate-flusher")
    assert "blocks available" in smbclient(pair, node, "ls")
    assert "flusher-failed" not in alarms(pair)


def test_a_hidden_path_stays_hidden(finished):
    pair = finished
    first = serving(pair)
    second = N2 if first == N1 else N1
    pair.sh(first, "; ".join(f"echo text of {name} >/run/text{number}" for number, name in enumerate(NAMES)))
    smbclient(pair, first, "mkdir hr; " + "; ".join(f"put /run/text{at} {name}" for at, name in enumerate(NAMES)))
    before = take(pair)
    assert readable(pair, first, before) == set(NAMES)
    began = time.monotonic()
    print(run_well(pair, "versions", "hide", "files/salaries"), f"in {time.monotonic() - began:.1f} s")
    later = take(pair)
    for at in (before, later):
        assert readable(pair, first, at) == readable_by_root(pair, second, at) == {"hr/contract", "menu"}

    smbclient(pair, first, "rm salaries; rm menu")
    restore = "versions", "restore", "files", "--at", format_time(before), "--yes"
    print(run_well(pair, *restore))
    assert pair.sh(first, f"ls {TOP}").split() == ["hr", "menu"]
    run_well(pair, *restore, "--with-hidden")
    assert pair.sh(first, f"cat {TOP}/salaries") == "text of salaries\n"

    pair.lab.power_off(first)
    until(lambda: readable(pair, second, before), "the other node serves")
    assert readable(pair, second, before) == {"hr/contract", "menu"}
    print(run_well(pair, "versions", "hide", "files/hr"))
    pair.lab.power_on(first)
    until(lambda: pair.sh(first, "cat /run/orchestrate/versions/covered 2>&1").count("true") == 2, "it has learnt")
    assert not pair.sh(first, "pgrep -x smbd"), "it has learnt before it serves"
    until(lambda: listed(pair)[before] == [N1, N2], "it has mounted its versions")
    assert readable_by_root(pair, first, before) == {"menu"}
    assert [one["not_on"] for one in json.loads(run_well(pair, "versions", "hidden", "--json"))["hidden"]] == [[], []]

    run_well(pair, "versions", "unhide", "files/salaries")
    assert readable(pair, second, before) == readable_by_root(pair, first, before) == {"salaries", "menu"}
    until(lambda: not alarms(pair) & {"hidden-differs", "versions-unguarded"}, "the guards agree")
    until(lambda: pair.run("versions", "delete", "--all", "--yes", timeout=300).code == 0, "the versions are deleted")
    assert not any(pair.both(f"grep {MOUNTS_DIR} /proc/mounts; dmsetup ls | grep version").values())
