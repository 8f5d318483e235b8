"""`rebuild-pool` in both layouts, with damaged metadata and a client that writes."""

from __future__ import annotations

import re

import pytest

from tests.lab.cluster import N1, N2
from tests.lab.kinds import in_both_layouts
from tests.lab.office import until
from tests.lab.power_cut_support import WAIT, held_command, start_writer
from tests.lab.service_events import other
from tests.lab.versions_support import alarms, listed, run_well, take

pytestmark = [in_both_layouts, pytest.mark.long, pytest.mark.timeout(3600)]

DAMAGE = """sync; dmsetup suspend --nolockfs --noflush pair-r0_pool-tpool &&
dd if=/dev/urandom of=/dev/mapper/pair-r0_pool_tmeta bs=1M count=4 oflag=direct"""
POOL_IS_GONE = f'{WAIT}; exec /usr/sbin/lvcreate "$@"'


@pytest.fixture(scope="module")
def pair(finished):
    run_well(finished, "versions", "delete", "--all", "--yes")
    return finished


@pytest.fixture(scope="module")
def writer(pair):
    return start_writer(pair)


def advised(pair):
    """The next step of `status`, without the program and its file."""
    argv = (pair.run("status", "--json").json()["advice"] or {}).get("argv") or []
    return argv[3:] if "-c" in argv else argv[1:]


def until_advised(pair, *words):
    until(lambda: advised(pair) == list(words), f"`status` advises {words}")
    print(pair.run("status").out)
    return words


def until_discards_stay_in_the_pools(pair):
    table = "dmsetup table pair-r0_pool-tpool"
    until(lambda: all("no_discard_passdown" in said for said in pair.both(table).values()), "the guards have done that")
    assert set(pair.both("lvs --noheadings -o discards pair/r0_pool 2>/dev/null | xargs").values()) == {"nopassdown\n"}


def assert_is_whole_again(pair, writer):
    until(lambda: pair.is_serving() and "thin-pool-inactive" not in alarms(pair), "the alarm clears")
    until_discards_stay_in_the_pools(pair)
    run_well(pair, "verify", "r0")
    print(f"the client waited for {writer.longest_pause():.1f} s")
    writer.assert_nothing_is_lost(pair.serving())


def test_a_damaged_pool_is_rebuilt_in_spite_of_another_power_cut(pair, writer):
    until_discards_stay_in_the_pools(pair)
    at, node = take(pair), pair.serving()
    refused = pair.run("rebuild-pool", node, "--yes")
    assert (refused.code, "works" in refused.err) == (3, True), refused

    pair.lab.run(node, DAMAGE, check=True)
    pair.lab.power_off(node)
    writer.longest_pause()
    pair.lab.power_on(node)
    rebuild = until_advised(pair, "rebuild-pool", node)
    print(unasked := pair.run(*rebuild))
    assert (unasked.code != 0, "not copied back: 1" in unasked.err) == (True, True)
    assert "_version_" in pair.sh(node, "lvs")

    print(f"the take-over made the client wait for {writer.longest_pause():.1f} s")
    with held_command(pair, (*rebuild, "--yes"), node, "lvcreate", POOL_IS_GONE):
        pair.lab.power_off(node)
    pair.lab.power_on(node)
    until(lambda: "the rebuild of that pool was interrupted" in pair.run("status", "--json").out, "the guard tells")
    print(run_well(pair, *until_advised(pair, *rebuild)))
    assert_is_whole_again(pair, writer)
    assert listed(pair) == {at: [other(node)]}
    take(pair)


def test_after_a_blackout_the_good_node_has_to_serve_first(pair, writer):
    pair.lab.run(N2, DAMAGE, check=True)
    for node in (N1, N2):
        pair.lab.power_off(node)
    pair.lab.power_on(N2)
    until(lambda: "Manual repair" in pair.sh(N2, "cat /run/orchestrate/versions/report"), "its guard has tried")
    print(refused := pair.run("rebuild-pool", N2, "--yes"))
    assert (refused.code, "erase-beside-a-good-copy" in refused.err) == (3, True)
    pair.lab.power_on(N1)
    page = run_well(pair, *until_advised(pair, "explain", "A failed pool after a blackout"))
    assert pair.run("rebuild-pool", N2, "--yes").code == 3

    assert re.search(r"fence NODE\s+orchestrate up --degraded\s", page), page
    run_well(pair, "fence", N2, "--yes")
    run_well(pair, "up", "--degraded", "--risk-old-data")
    writer.longest_pause()
    pair.lab.power_on(N2)
    print(run_well(pair, *until_advised(pair, "rebuild-pool", N2), "--yes"))
    assert_is_whole_again(pair, writer)
