"""What `speed` and the first `up` conclude from the counters."""

import subprocess

import pytest
from attrs import evolve

from orchestrator.subjects.speed import measure
from orchestrator.subjects.speed.measure import SCRIPT
from states.subjects.speed.limits import (
    FASTER_DISKS,
    MEND_LINK,
    NAMES_LATER,
    WHY_SYNC,
    DiskWork,
    Limit,
    Load,
    Packets,
    describe_cache,
    describe_slow_disks,
    judge,
)


def load(disk=0.1, processors=0.1, link=0.1, flushes=100):
    disks = (DiskWork("a", "sda", 0.01, 0, 0.0), DiskWork("b", "sdb", disk, flushes, disk))
    return Load(10, 40960, 1.0, disks, {"a": processors, "b": 0.1}, link)


@pytest.mark.parametrize(
    ("measured", "is_sync", "limit", "seen"),
    [
        (load(disk=0.9), False, Limit.DISKS, "sdb on b was busy for 90 %"),
        (load(disk=1.2), True, Limit.SETTINGS, "sdb on b was busy for 100 %"),
        (load(link=0.9), False, Limit.LINK, "for 90 %"),
        (load(link=0.9, processors=0.95), True, Limit.PROCESSORS, "of a"),
        (load(link=None), True, Limit.UNKNOWN, "no part"),
    ],
)
def test_a_limit_is_named_only_with_its_fact(measured, is_sync, limit, seen):
    verdict = judge(measured, is_mounted_sync=is_sync, shares_need_sync=True)
    assert (verdict.limit, seen in verdict.seen) == (limit, True), verdict


def test_a_remedy_is_named_only_if_it_would_help():
    assert judge(load(disk=0.9), is_mounted_sync=False, shares_need_sync=False).remedy == FASTER_DISKS
    assert not judge(load(disk=0.9, flushes=9000), is_mounted_sync=False, shares_need_sync=False).remedy
    assert judge(load(disk=0.9), is_mounted_sync=True, shares_need_sync=True).remedy == WHY_SYNC
    assert "orchestrate check" not in judge(load(disk=0.9), is_mounted_sync=True, shares_need_sync=False).remedy


@pytest.mark.parametrize(
    ("measured", "packets", "limit", "is_named"),
    [
        (load(processors=0.95), Packets(600, 12), Limit.LINK, True),
        (load(link=0.9), Packets(600, 12), Limit.LINK, True),
        (load(disk=0.9), Packets(600, 12), Limit.DISKS, True),
        (load(processors=0.95), Packets(600, 2), Limit.PROCESSORS, False),
        (load(link=0.9), Packets(60000, 12), Limit.LINK, False),
    ],
)
def test_lost_packets_are_named(measured, packets, limit, is_named):
    verdict = judge(evolve(measured, packets=packets), is_mounted_sync=False, shares_need_sync=False)
    assert (verdict.limit, "12 of 600 packets" in verdict.seen, MEND_LINK in verdict.remedy) == (
        limit,
        is_named,
        is_named,
    )


def test_a_packet_that_has_arrived_twice_was_not_lost():
    before = " bytes_retrans:900 data_segs_out:100 retrans:0/2\n data_segs_out:50\n"
    after = " bytes_retrans:9000 data_segs_out:500 retrans:1/12 dsack_dups:3\n data_segs_out:250 retrans:0/1\n"
    assert measure.count_packets([(before, after), (after, before), ("", "")]) == Packets(600, 8)


def test_only_slow_disks_are_described_by_the_slower_one():
    def said(sync_names=True, **flush_ms):
        return list(describe_slow_disks(flush_ms, both_serve=True, sync_names=sync_names))

    assert said() == said(a=0.1, b=0.9) == []
    assert "of b takes 10.0 ms" in said(a=0.1, b=10)[0]
    assert NAMES_LATER in said(a=10)
    assert NAMES_LATER not in said(sync_names=False, a=10)


def test_counters_that_wrap_or_lack_flushes():
    before, after = (f"disk sda  1 2 3 4 5 6 7 8 0 {busy} 11\n" for busy in ((1 << 32) - 500, 1500))
    (work,) = measure.disk_work("a", before, after)
    assert (work.busy_seconds, work.flush_ms) == (2.0, None)


def test_a_slow_disk_that_writes_through_is_timed_by_its_writes():
    before, after = (
        f"disk sda  1 2 3 4 {writes} 6 7 {ms} 0 {ms} 11 0 0 0 0 5 5\n" for writes, ms in ((0, 0), (90, 900))
    )
    (work,) = measure.disk_work("a", before, after)
    assert (work.flush_ms, work.write_through_ms) == (None, 10.0)
    measured = Load(10, 40960, 1.0, (work,), {}, None)
    assert judge(measured, is_mounted_sync=False, shares_need_sync=False).remedy == FASTER_DISKS


def test_the_link_is_not_blamed_while_the_other_node_takes_no_data():
    acks = "bytes_acked:90 segs_out:9 busy:9000ms\n"
    before, after = "bytes_acked:100 busy:100ms\n", "bytes_acked:9999 busy:4100ms rwnd_limited:3000ms(73.2%)\n"
    assert measure.sending_seconds(acks + before, acks + after) == 1.0
    assert measure.sending_seconds(after, before) is measure.sending_seconds("", "sh: ss: not found") is None


def write(folder, stand_in="mountpoint() { :; }"):
    script = f'{SCRIPT}\n{stand_in}\nwrite_flushed "$1" name 4096 3 60'
    return subprocess.run(["sh", "-c", script, "sh", folder], capture_output=True, text=True)


def test_the_writes_leave_no_file(tmp_path):
    written = measure.parse_dd(write(tmp_path).stdout)
    assert (written.blocks, written.total_bytes, list(tmp_path.iterdir())) == (3, 12288, [])


def test_nothing_is_written_through_a_link_or_below_a_mount_point(tmp_path):
    assert "nothing is mounted" in write(tmp_path, stand_in="").stderr
    (tmp_path / "precious").write_text("text")
    (tmp_path / "name").symlink_to("precious")
    assert write(tmp_path).returncode
    assert (tmp_path / "precious").read_text() == "text"


@pytest.mark.parametrize(
    ("disk", "flush_ms", "words"),
    [(0.9, 0.1, "10.6 ms, which is 9.4 times"), (0.9, 15, "little or nothing"), (0.1, 0.1, "little or nothing")],
)
def test_a_cache_gains_only_where_a_slower_disk_is_the_limit(disk, flush_ms, words):
    assert words in " ".join(describe_cache(load(disk=disk), {"a": 0.01, "b": flush_ms}))
