"""Both nodes lose their power right after Samba has confirmed a change. It has to be in the pool of the other node.

The same pair shows what its owner is told about its speed, and that a restore shares its flushes. Run it alone: beside
other work, the nodes' processors are rightly named as the limit.
"""

import json
import re

import pytest

from fixtures.lab import LabSpec
from fixtures.lab.layout import CLIENT
from tests.lab import working_day_support as day
from tests.lab.cluster import N1, N2, booted
from tests.lab.office import until
from tests.lab.pool_support import HOW_TO_MOUNT, MOUNT
from tests.lab.task_pages import type_here
from tests.lab.tutorial_support import held_addresses

pytestmark = [pytest.mark.long, pytest.mark.timeout(3000)]

SPEC = LabSpec(flavour="full", memory=800, disk=2100, client=True, disk_kind="ssd")
RENAME = "echo first >old && echo x >gone && rm gone && mv old new"
WRITE_TO_OPEN_FILE = "{ seq 200000 | dd bs=1M iflag=fullblock >&3 && setsid -f sleep 3000 >/dev/null 2>&1; } 3>>new"
READ_POOL = """
set -e
own='--config global/use_lvmlockd=0'
lvcreate -qq $own -s -kn -n seen pair/r0 && mount {how} /dev/pair/seen /mnt
(cd /mnt/files && ls -d old gone new 2>/dev/null || tail -n 1 new)
umount /mnt && udevadm settle && lvremove -qq -y $own pair/seen
"""
FOLDERS, FILES_EACH = 20, 10
MAKE_TREE = f"for d in $(seq {FOLDERS}); do (mkdir -p tree/$d; for f in $(seq {FILES_EACH}); do echo $f >tree/$d/$f; done) & done; wait"


def serving_node(pair):
    return next(node for node in (N1, N2) if "10.99.0.50" in held_addresses(pair, node))


def other_pool_after_power_cut(pair, layout, change):
    """The other node boots alone, so that no resync brings what its disk has lost."""
    lab, serving = pair.lab, serving_node(pair)
    other = N2 if serving == N1 else N1
    day.take_version(pair)
    lab.run(CLIENT, f"{MOUNT} /mnt && cd /mnt && {change}", check=True, timeout=300)
    for node in (other, serving):  # `power_off` would give the second node time to flush
        lab.hang(node)
    for machine in (N1, N2, CLIENT):
        lab.power_off(machine)
    lab.power_on(other)
    until(lambda: lab.run(other, "test -b /dev/pair/r0").returncode == 0, "the pool is active", 1)
    return lab.run(other, READ_POOL.format(how=HOW_TO_MOUNT[layout]), check=True, timeout=300).stdout.split()


def assert_restore_shares_flushes(pair, most_per_file):
    node, server = serving_node(pair), day.Server(())
    pair.lab.run(node, f"cd {server.folder}; {MAKE_TREE}", check=True, timeout=600)
    day.take_version(pair)
    pair.lab.run(node, f"rm -r {server.folder}/tree", check=True, timeout=600)
    cost = day.cost_of(
        pair, server, lambda: day.type_and_succeed(pair, "orchestrate versions restore files/tree --yes")
    )
    print(f"a restore of {FOLDERS * FILES_EACH} files: {cost}")
    assert int(pair.sh(node, f"cat {server.folder}/tree/*/* | wc -l")) == FOLDERS * FILES_EACH
    assert cost.flushes <= most_per_file * FOLDERS * FILES_EACH


def measured(pair):
    (mount,) = json.loads(day.type_and_succeed(pair, "orchestrate speed --json"))["mounts"]
    return mount


@pytest.mark.parametrize("layout", day.ADDRESSES)
def test_each_level_keeps_what_it_confirms(tmp_path, layout):
    with booted(tmp_path / "lab", SPEC) as lab:
        pair = day.describe_pair(lab, tmp_path, layout)
        said = day.start_pair(pair)
        print(said, day.type_and_succeed(pair, "orchestrate speed"))
        assert float(re.search(r"takes ([\d.]+) ms for a flush", said)[1]) >= 2
        assert day.NAMES_LATER in said
        assert_restore_shares_flushes(pair, most_per_file=50 if layout == day.BOTH_SERVE else 3)
        assert other_pool_after_power_cut(pair, layout, RENAME) == ["new", "first"]

        lab.up()
        until(lambda: type_here(pair, "orchestrate up").code == 0, "`up` succeeds")
        day.choose_names_later(pair)
        lab.limit(30)
        over_slow_link = measured(pair)["large"]
        lab.limit(None)
        assert other_pool_after_power_cut(pair, layout, WRITE_TO_OPEN_FILE) == ["new", "200000"]
        assert over_slow_link["limit"] == "link", over_slow_link
