"""A healthy file server takes a few lines, and a table appears if something in it is wrong."""

import io

from attrs import evolve

from fixtures.sim.on_nodes.stack import on_nodes_config
from orchestrator.render import print_cluster_state
from tests.states.on_nodes_support import ONE, SERVING, installed, lost, with_tickets

PLAIN, WHOLE = on_nodes_config(witness=False), with_tickets(installed(SERVING))
CONFIG = evolve(PLAIN, service={"opt": PLAIN.service["files"]})


def printed(facts, *, brief=True):
    print_cluster_state(CONFIG, facts, out := io.StringIO(), brief=brief)
    return out.getvalue()


def test_a_healthy_pair_takes_six_lines_and_names_its_address():
    (service,) = CONFIG.service.values()
    assert len(printed(WHOLE).splitlines()) == 6, printed(WHOLE)
    assert f"Clients use {service.address.partition('/')[0]}." in printed(WHOLE)


def test_the_tables_come_on_request_and_in_an_outage():
    for text in (printed(WHOLE, brief=False), printed(lost(WHOLE, ONE))):
        assert ("┃ resource" in text, "┃ layer" in text) == (True, True)
