"""[versions] in cluster.toml, what the nodes get from it, and what they answer."""

from __future__ import annotations

import os
import subprocess
import time

import pytest

from orchestrator.config import drbd_net_settings
from orchestrator.errors import ConfigError
from orchestrator.subjects.installation.settings import settings_files
from orchestrator.subjects.samba.share_lines import share_lines
from orchestrator.subjects.versions import take
from orchestrator.subjects.versions.convert import parse_backing_volume
from orchestrator.subjects.versions.files import guard_settings
from orchestrator.subjects.versions.full_copy import parse_full_copy_problems
from orchestrator.subjects.versions.paths import PathInMount, parse_path, version_at
from orchestrator.subjects.versions.reports import SCRIPT, parse_answer
from orchestrator.subjects.versions.settings import GuardSettings
from orchestrator.subjects.versions.writers import is_clients_file, writable_exports
from states.subjects.preparation.plan import plan_preparation
from states.subjects.preparation.steps import ServerFacts
from tests.support.stack_cluster import loaded

PAIR = """
[cluster]
name = "nas"
[node.nas01]
address = "10.0.0.1"
[node.nas02]
address = "10.0.0.2"
[resource.r0]
disk = "/dev/mapper/my--group-r0"
[service.files]
resource = "r0"
mount = "/srv/files"
address = "10.0.0.50/24"
[share.Office]
path = "a/office"
options = {"comment" = "ours"}
[supervise]
on_nodes = true
[versions]
"""


def test_an_empty_section_reaches_samba_drbd_and_the_nodes(tmp_path):
    config = loaded(tmp_path, PAIR)
    lines = list(share_lines(config, config.share["Office"]))
    assert "shadow:snapdir = /run/orchestrate-versions/files" in lines
    assert lines[-1] == "include = /var/lib/orchestrate/writes-stopped.conf"
    assert ("csums-alg", "sha256") in drbd_net_settings(config.resource["r0"])
    files = {one.name: one.content.decode() for one in settings_files(config)}
    assert GuardSettings.from_json(files["versions.json"]) == guard_settings(loaded(tmp_path, files["cluster.toml"]))
    assert guard_settings(config).volumes["nas02"] == "my-group/r0"


def test_without_the_section_nothing_is_added(tmp_path):
    config = loaded(tmp_path, PAIR.replace("[versions]", ""))
    texts = [
        *share_lines(config, config.share["Office"]),
        *(one.name + one.content.decode() for one in settings_files(config)),
    ]
    assert not [text for text in texts if "versions" in text or "stopped" in text or "csums" in text]


@pytest.mark.parametrize(
    ("old", "new", "words"),
    [
        ("on_nodes = true", "", "needs on_nodes"),
        ("[versions]", "[versions]\nkeep_hours = 0", "1 to 168"),
        ("[versions]", '[versions]\nwhen_full = "wait"', "stop-writes"),
        ('mount = "/srv/files"', 'mount = "/srv/files"\ntype = "btrfs"', "not with btrfs"),
        ("[versions]", '[versions]\n[resource.r0.volume.1]\nminor = 1\ndisk = "/dev/sdc"', "one disk"),
    ],
)
def test_mistakes(tmp_path, old, new, words):
    with pytest.raises(ConfigError, match=words):
        loaded(tmp_path, PAIR.replace(old, new))


def test_a_path_begins_with_a_share_and_stays_in_it(tmp_path):
    config = loaded(tmp_path, PAIR)
    assert parse_path(config, "office/./b c/") == PathInMount("files", ("a", "office", "b c"))
    for wrong in ("office/../../.orchestrate", "ofice/b", ""):
        with pytest.raises(ConfigError):
            parse_path(config, wrong)


def test_a_time_includes_its_whole_day_or_minute():
    noon = int(time.mktime((2030, 5, 17, 12, 0, 7, 0, 0, -1)))
    versions = [noon - 3600, noon, noon + 86400]
    assert [version_at(versions, text) for text in ("2030-05-17", "2030-05-17 12:00", "2030-05-17 12:00:06")] == [
        noon,
        noon,
        noon - 3600,
    ]
    for wrong in ("2030-05-16", "yesterday", "2030-02-30", "2030-05-17 25:00"):
        with pytest.raises(ConfigError):
            version_at(versions, wrong)


def test_a_new_volume_is_thin_unless_its_disk_has_no_room_for_that():
    def made(*servers):
        return [item.step.args for item in plan_preparation(servers, "r0", has_gfs2=True, has_versions=True).items]

    blank = ServerFacts("nas02", volume="/dev/pair/r0", disk="/dev/sdb", disk_kib=100 << 20)
    assert [(one.kib, bool(one.pool)) for one in made(blank)] == [(80 << 20, True)]
    assert [(one.kib, one.pool) for one in made(ServerFacts("nas01", volume_kib=99 << 20), blank)] == [(99 << 20, None)]


def test_only_the_clients_files_and_exports_are_closed():
    mounts = ["/srv/my files"]
    paths = ("/srv/my files/a/.ctdb", "/srv/my files/.orchestrate/samba/x.tdb", "/srv/my files2/a")
    assert [is_clients_file(path, mounts) for path in paths] == [True, False, False]
    table = "/srv/my\\040files/a\tfd00::/64(rw,sync,sec=sys,rw,secure)\n/srv/my\\040files/b\t*(ro,sync)\n/home\t*(rw)"
    assert writable_exports(table, mounts) == [("ro,sync,sec=sys,ro,secure", "[fd00::/64]:/srv/my files/a")]


def test_a_pool_is_read_from_device_mapper_and_a_damaged_answer_is_none():
    said = "pool my--group-pool-tpool 0 204800 thin-pool 1 20/2048 1440/1600 - rw discard_passdown queue_if_no_space - 512\n"
    (pool,) = parse_answer("nas01", said).pools
    assert (pool.name, pool.use.data_percent) == ("my-group/pool", 90)
    assert parse_answer("nas01", 'report {"volume": 3}\n') is None


def test_volumes_that_fit_into_their_pool_only_one_by_one_are_named():
    pool = "pool vg-pool-tpool 0 204800 thin-pool 1 20/2048 320/1600 - rw discard_passdown queue_if_no_space - 512\n"
    first = f"{pool}volume r0 vg-pool-tpool 0 204800 thin 40960 204799\n"
    second = f"{pool}volume r1 vg-pool-tpool 0 20480 thin 0 -\n"
    assert parse_full_copy_problems("nas01", first) == parse_full_copy_problems("nas01", second) == []
    (problem,) = parse_full_copy_problems("nas01", first + second)
    assert problem.evidence == "the copy needs 90.0 MiB, and 80.0 MiB are free"
    assert "[resource.r0] and [resource.r1]" in problem.remedy


@pytest.mark.parametrize(("age", "said"), [(0, "report {}\n"), (100, "")])
def test_an_old_report_does_not_count(tmp_path, age, said):
    (tmp_path / "report").write_text(f"{int(time.clock_gettime(time.CLOCK_BOOTTIME)) - age} {{}}\n")
    script = f"{SCRIPT}\nreport_file={tmp_path}/report; show_pools {os.devnull}"
    assert subprocess.run(["sh", "-c", script], capture_output=True, text=True, check=True).stdout == said


def test_lvm_describes_a_volume_in_its_pool():
    said = "  LVM version:     2.03.31(2) (2025-02-27)\nhas thin_check\n  pair/r0|614400.00|12288.00|r0_tpool0\n"
    found = parse_backing_volume("nas01", "/dev/pair/r0", f"{said}  pair/r0_tpool0|1015808.00|12288.00|\n")
    assert (found.pool, found.lvm, found.is_ready) == ("pair/r0_tpool0", (2, 3, 31), True)


@pytest.mark.parametrize(("times_open", "code", "said"), [(2, 0, "converts"), (99, 1, "is still in use")])
def test_a_conversion_waits_for_a_reader_of_the_volume_but_not_for_ever(tmp_path, times_open, code, said):
    tools = f"""lvs() {{ echo >>asked; [ "$(wc -l <asked)" -gt {times_open} ] || echo '  open'; }}
        lvconvert() {{ echo converts; }}; sleep() {{ :; }}; lsblk() {{ :; }}"""
    script = f"{take.SCRIPT}\n{tools}\nmake_thin pair/r0 64 8192 2>&1"
    done = subprocess.run(["sh", "-c", script], cwd=tmp_path, capture_output=True, text=True)
    assert (done.returncode, said in done.stdout) == (code, True)
