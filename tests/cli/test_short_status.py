"""A healthy file server takes a few lines, and tables appear on request."""

import io

from attrs import evolve

from fixtures.sim.on_nodes.stack import on_nodes_config
from states.model.state_enums import Layer
from tests.states.on_nodes_support import ONE, SERVING, installed, lost, with_tickets
from tests.support.stack_cluster import OTHER, SIZED, facts_of, loaded, with_layer
from tests.support.status_text import print_status_of

PLAIN, WHOLE = on_nodes_config(witness=False), with_tickets(installed(SERVING))
CONFIG = evolve(PLAIN, cluster=evolve(PLAIN.cluster, name="nas"), service={"opt": PLAIN.service["files"]})


def printed(facts, *, brief=True):
    print_status_of(CONFIG, facts, out := io.StringIO(), brief=brief)
    return out.getvalue()


def test_a_healthy_pair_takes_six_lines_and_names_its_address():
    (service,) = CONFIG.service.values()
    assert len(printed(WHOLE).splitlines()) == 6, printed(WHOLE)
    assert f"Clients use {service.address.partition('/')[0]}." in printed(WHOLE)


def test_the_tables_come_only_on_request():
    for text, has_tables in ((printed(WHOLE, brief=False), True), (printed(lost(WHOLE, ONE)), False)):
        assert ("┃ resource" in text, "┃ part" in text) == (has_tables, has_tables)


def test_a_size_that_was_not_read_is_named_only_if_the_volume_is_active(tmp_path):
    config = loaded(tmp_path, SIZED)
    active = with_layer(facts_of(config), "extended opt", Layer.UNKNOWN, nodes=(OTHER,))
    for facts, is_named in ((active, True), (with_layer(active, "active opt", Layer.DOWN, nodes=(OTHER,)), False)):
        print_status_of(config, facts, out := io.StringIO())
        assert ("the enlarged volume of opt is in an unknown state" in out.getvalue()) is is_named, out.getvalue()
