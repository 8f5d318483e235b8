"""The whole tutorial for a pair in which both serve."""

from __future__ import annotations

import pytest

from tests.lab.cluster import N1, N2
from tests.lab.long_copy_support import with_rate
from tests.lab.office import Writer, until
from tests.lab.tutorial_support import BOTH_SERVE, blank_office, held_addresses, steps, type_step
from tests.lab.update_support import update_while_a_client_writes

pytestmark = pytest.mark.timeout(2400)

PAGE = steps(BOTH_SERVE)
ADDRESSES = ["10.99.0.50", "10.99.0.51"]
SLOW_RATE = "250K"
"""The copy of a small disk then outlasts the first steps, as that of a real disk does."""


@pytest.fixture(scope="module")
def pair(tmp_path_factory):
    """After the client's first file, which it wrote during the copy, and after the `up` that waits for that copy."""
    with blank_office(tmp_path_factory.mktemp("both"), "256M") as made:
        type_step(made, PAGE[0], patiently=False)
        written = made.at.read_text()
        with_rate(made.at, SLOW_RATE)
        type_step(made, "".join(PAGE[1:4]), patiently=False)
        assert [held_addresses(made, node) for node in (N1, N2)] == [ADDRESSES, []]
        assert made.sh(N2, "systemctl is-active smbd nmbd lvmlocks").split() == ["inactive"] * 3
        made.at.write_text(written)
        type_step(made, "```console\n$ orchestrate up --apply-config\n```", patiently=False)
        yield made


def test_the_node_of_a_writing_client_loses_its_power_and_is_fenced(pair):
    until(lambda: is_spread(pair), "each node has an address")
    writer = Writer(pair, "/mnt")
    writer.start()
    lost, left = (N1, N2) if ADDRESSES[0] in held_addresses(pair, N1) else (N2, N1)
    assert held_addresses(pair, left) == ADDRESSES[1:]
    pair.lab.power_off(lost)
    print(f"power cut: the client waited for {writer.longest_pause():.1f} s")
    writer.assert_nothing_is_lost(left)
    assert held_addresses(pair, left) == ADDRESSES
    assert f"{lost} is off (fence_ipmilan" in pair.sh(left, "journalctl -q -t orchestrate-fence")


def test_the_rest_of_the_page_with_a_move_a_power_cut_and_the_return(pair):
    pair.lab.up()
    until(lambda: is_spread(pair), "each node has an address")
    boots = [pair.lab.boots(N1), pair.lab.boots(N2) + 1]
    type_step(pair, PAGE[4], patiently=False)
    assert held_addresses(pair, N2) == ADDRESSES
    pair.lab.power_off(N2)
    type_step(pair, PAGE[5], patiently=True)
    pair.lab.power_on(N2)
    type_step(pair, PAGE[6], patiently=True)
    assert is_spread(pair)
    assert [pair.lab.boots(node) for node in (N1, N2)] == boots


def test_a_month_of_updates(pair):
    pair.lab.up()
    until(lambda: is_spread(pair), "each node has an address")
    update_while_a_client_writes(pair)
    assert is_spread(pair)


def is_spread(pair):
    return [len(held_addresses(pair, node)) for node in (N1, N2)] == [1, 1]
