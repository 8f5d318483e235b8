"""The whole tutorial for a pair in which both serve, in the office."""

from __future__ import annotations

import pytest

from tests.lab.both_serve_support import (
    ADDRESSES,
    PAGE,
    cut_the_power_of_a_writing_clients_node,
    is_spread,
    type_first_steps,
)
from tests.lab.cluster import N1, N2
from tests.lab.office import until
from tests.lab.tutorial_support import blank_office, held_addresses, type_step

pytestmark = pytest.mark.timeout(2400)


@pytest.fixture(scope="module")
def pair(tmp_path_factory):
    with blank_office(tmp_path_factory.mktemp("both"), "256M") as made:
        type_first_steps(made, PAGE)
        yield made


def test_the_node_of_a_writing_client_loses_its_power_and_is_fenced(pair):
    cut_the_power_of_a_writing_clients_node(pair)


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
