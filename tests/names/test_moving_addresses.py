"""Which of the addresses that ctdb moves are in the name."""

import pytest

from states.model.state_enums import Layer
from states.watch.cluster_snapshot import NodeLoad
from states.watch.dns_node_choice import LoadLimits, choose_moving_addresses, choose_nodes_to_publish
from tests.ctdb.facts_support import TEXT, A, B, seen
from tests.names.pictures import snapshot
from tests.support.stack_cluster import ONE, OTHER, away, loaded, with_layer

C, LIMITS = "2001:db8::50", LoadLimits(load_high=2, load_low=1, sessions_high=150, sessions_low=120)


@pytest.fixture
def config(tmp_path):
    return loaded(tmp_path, TEXT)


def published(config, facts, sessions=(0, 0), load=0.0, addresses=(A, B), **more):
    loads = tuple(
        NodeLoad(node, averages=(load * (node == ONE),) * 3, sessions=count, cores=1)
        for node, count in zip((ONE, OTHER), sessions, strict=True)
    )
    choice = choose_nodes_to_publish(snapshot(config, facts, loads=loads, **more), LIMITS, None)
    return choose_moving_addresses(addresses, facts, choice)


@pytest.mark.parametrize(
    ("held", "sessions", "wanted"),
    [
        (((A,), (B,)), (150, 150), {A, B}),
        (((A,), (B,)), (200, 100), {B}),
        (((B,), (A,)), (200, 100), {A}),
        (((A,), (B,)), (200, 200), {A, B}),
        (((A, B), ()), (200, 0), {A, B}),
        (((A,), ()), (200, 0), {A, B}),
    ],
)
def test_the_address_of_a_node_with_too_many_sessions_leaves_if_the_other_node_has_one(config, held, sessions, wanted):
    assert published(config, seen(config, held), sessions) == wanted


def test_the_same_holds_for_the_load_and_for_maintenance(config):
    assert published(config, seen(config), load=3) == {B}
    assert published(config, seen(config), maintenance={OTHER: "new memory"}) == {A}


def test_the_last_address_of_an_ip_version_stays(config):
    assert published(config, seen(config, ((A, C), (B,))), (200, 0), addresses=(A, B, C)) == {B, C}


def test_the_address_of_a_failed_node_stays_because_it_is_about_to_move(config):
    for facts in (with_layer(seen(config), "samba", Layer.DOWN, nodes=(OTHER,)), away(seen(config))):
        assert published(config, facts, (200, 0)) == {A, B}
