"""A pair as `init` makes it gets a disk and a cache, and loses each again, while a client writes."""

from __future__ import annotations

import pytest

from tests.lab import working_day_support as day
from tests.lab.cluster import DISK, N1, N2
from tests.lab.growing_office_support import blank_disk, typed, write_key
from tests.lab.kinds import in_both_layouts, where_both_serve
from tests.lab.office import until
from tests.lab.task_pages import type_here
from tests.lab.versions_support import serving

pytestmark = [where_both_serve, pytest.mark.long, pytest.mark.timeout(3600)]

SECOND, FAST = "/dev/ubdc", "/dev/ubdd"
SHARE = "/srv/files/files"


@pytest.fixture
def pair(finished):
    return finished


def size_mib(pair):
    return int(pair.sh(serving(pair), f"df -m --output=size {SHARE}").split()[1])


def cached_nodes(pair):
    return {node for node, said in pair.both("dmsetup table --target writecache").items() if "writecache" in said}


def assert_is_whole(pair, writer):
    print(f"the client waited for {writer.longest_pause():.1f} s")
    typed(pair, "orchestrate verify r0")
    assert type_here(pair, "orchestrate plan").code == 0
    writer.assert_nothing_is_lost(serving(pair))


def test_a_used_disk_of_one_node_changes_neither(pair):
    pair.lab.run(N2, f"mkfs.ext4 -q {SECOND}", check=True)
    write_key(pair, "disks", f'["{DISK}", "{SECOND}"]')
    said = type_here(pair, "orchestrate up")
    assert (said.code, f"{SECOND} on {N2} has data: ext4" in " ".join(said.err.split())) == (3, True), said
    assert pair.sh(N1, f"wipefs {SECOND}") == ""
    pair.lab.run(N2, f"wipefs -a {SECOND}", check=True)


@in_both_layouts
def test_the_pair_grows_onto_one_more_disk(pair, writer):
    before = size_mib(pair)
    write_key(pair, "disks", f'["{DISK}", "{SECOND}"]')
    assert "The replicated volume grows to 1.6 GiB" in " ".join(type_here(pair, "orchestrate plan").out.split())
    typed(pair, "orchestrate up")
    assert size_mib(pair) > 1.9 * before
    day.take_version(pair)
    assert_is_whole(pair, writer)


@in_both_layouts
def test_a_cache_keeps_what_was_confirmed_at_a_power_cut(pair, writer):
    assert "The slower cache" in typed(pair, f"orchestrate speed --cache {FAST}")
    write_key(pair, "cache", f'"{FAST}"')
    typed(pair, "orchestrate up")
    assert cached_nodes(pair) == {N1, N2}
    assert set(pair.both("blockdev --getss /dev/pair/r0").values()) == {"512\n"}
    writer.longest_pause()
    pair.lab.power_off(node := serving(pair))
    writer.longest_pause()
    pair.lab.power_on(node)
    until(lambda: type_here(pair, "orchestrate plan").code == 0, "the node is back")
    assert cached_nodes(pair) == {N1, N2}
    assert_is_whole(pair, writer)


@pytest.mark.parametrize("number", [3, 2], ids=["the cache", "the second disk"])
def test_a_node_that_has_lost_a_disk_is_copied_again(pair, writer, number):
    pair.lab.power_off(N2)
    until(lambda: "Outdated" in pair.sh(N1, "cat /proc/drbd"), "the other node has fenced it", 1)
    blank_disk(pair, N2, number)
    pair.lab.power_on(N2)
    until(lambda: f"rebuild-pool {N2}" in type_here(pair, "orchestrate status").out, "`status` names the way on")
    assert pair.sh(N2, "ls /dev/pair/r0 2>/dev/null") == "", "no old data is offered to DRBD"
    typed(pair, f"orchestrate rebuild-pool {N2} --yes")
    assert cached_nodes(pair) == {N1, N2}
    assert_is_whole(pair, writer)


@in_both_layouts
def test_the_cache_goes_with_its_key(pair, writer):
    write_key(pair, "cache", None)
    typed(pair, "orchestrate up")
    assert (cached_nodes(pair), set(pair.both(f"wipefs {FAST}").values())) == (set(), {""})
    assert_is_whole(pair, writer)
