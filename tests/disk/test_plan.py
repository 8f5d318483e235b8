"""What the disks of [prepare] need, from what LVM says of them."""

import pytest
from attrs import evolve

from states.subjects.disk.plan import (
    NamedDisk,
    VolumeGroup,
    describe_work,
    first_state,
    refuse_disks,
    refuse_new_group,
    wanted_volume_kib,
)
from states.subjects.disk.table import DiskWork
from states.subjects.preparation.plan import new_volume_kib
from states.subjects.versions.layout import MOST_METADATA_KIB, holds_versions, pool_layout

GIB, TIB = 1 << 20, 1 << 30
SSD = NamedDisk("/dev/ssd", 240 * GIB, 512)


def as_made(kib, *more):
    """The group that `up` has made on one disk. `more`: the sizes of further blank disks."""
    pool, first = pool_layout(kib), NamedDisk("/dev/sdb", kib, 512, is_member=True, has_data=True)
    free_kib = kib - 4096 - pool.data_kib - 2 * pool.metadata_kib
    disks = first, *(NamedDisk(f"/dev/new{number}", one, 512) for number, one in enumerate(more))
    volume_kib = new_volume_kib([kib], has_versions=True)
    return VolumeGroup("a", disks, None, volume_kib, free_kib=free_kib, pool=pool, memory_kib=16 * GIB)


def after_growth(group):
    pool, volume_kib = group.larger_pool, wanted_volume_kib([group], has_gfs2=True)
    disks = tuple(evolve(one, is_member=True, has_data=True) for one in group.disks)
    free_kib = group.room_kib - pool.data_kib - 2 * pool.metadata_kib
    return evolve(group, disks=disks, volume_kib=volume_kib, pool=pool, free_kib=free_kib)


@pytest.mark.parametrize("kib", [GIB, 500 * GIB, 4 * TIB, 20 * TIB])
def test_a_second_disk_doubles_the_pair_once(kib):
    before = as_made(kib, kib)
    after = after_growth(before)
    assert after.volume_kib == pytest.approx(2 * before.volume_kib, rel=0.01)
    assert holds_versions(after.pool.data_kib, after.volume_kib)
    assert (after.pool.chunk_kib, after.free_kib > 0) == (before.pool.chunk_kib, True)
    assert before.pool.metadata_kib <= after.pool.metadata_kib <= MOST_METADATA_KIB
    assert (list(describe_work(after)), wanted_volume_kib([after], has_gfs2=True)) == ([], after.volume_kib)


def test_the_smaller_node_decides_and_one_disk_changes_nothing():
    single = as_made(TIB)
    assert wanted_volume_kib([as_made(TIB, TIB), single], has_gfs2=False) == single.volume_kib
    assert (wanted_volume_kib([single, single], has_gfs2=False), list(describe_work(single))) == (0, [])


@pytest.mark.parametrize(("sector_bytes", "gib"), [(512, 8), (4096, 64)])
def test_a_cache_is_as_large_as_the_memory_allows(sector_bytes, gib):
    assert evolve(as_made(4 * TIB), wanted_cache=SSD, sector_bytes=sector_bytes).cache_kib == gib * GIB


def test_a_cache_leaves_for_the_growth_and_comes_back():
    ssd = evolve(SSD, is_member=True, is_cache=True)
    cached = evolve(as_made(TIB), wanted_cache=ssd, cache_disk=ssd.path, is_cached=True)
    assert (cached.loses_cache, cached.gets_cache) == (False, False)
    growing = evolve(cached, disks=as_made(TIB, TIB).disks)
    assert (first_state([cached, growing]), growing.gets_cache) == (DiskWork.OLD_CACHES, True)
    assert (evolve(cached, wanted_cache=None).loses_cache, evolve(cached, is_cached=False).gets_cache) == (True, True)


@pytest.mark.parametrize(
    ("changes", "seen"),
    [
        ({"wanted_cache": evolve(SSD, unfit="has data: ntfs")}, "/dev/ssd on b has data: ntfs"),
        ({"wanted_cache": evolve(SSD, sector_bytes=4096)}, "has sectors of 4096 bytes"),
        ({"wanted_cache": evolve(SSD, kib=GIB)}, "too little"),
        ({"wanted_cache": evolve(SSD, is_member=True, has_data=True)}, "has data of the pair"),
        ({"wanted_cache": SSD, "pool": None}, "thin pool"),
        ({"disks": (evolve(SSD, is_member=True, is_cache=True),)}, "is the cache"),
    ],
)
def test_one_unfit_disk_refuses_the_work_of_both_nodes(changes, seen):
    fit = evolve(as_made(4 * TIB, TIB), wanted_cache=SSD)
    assert refuse_disks([fit]) is None
    assert seen in refuse_disks([fit, evolve(fit, node="b", **changes)]).evidence


def test_a_group_is_not_erased_for_disks_that_are_too_small():
    volume_kib = after_growth(as_made(TIB, TIB)).volume_kib
    assert refuse_new_group(as_made(TIB, TIB), volume_kib) is None
    assert "too small" in refuse_new_group(as_made(TIB, TIB // 2), volume_kib).evidence
