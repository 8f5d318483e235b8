"""Finds an address that ctdb has put on no node, although both could take it."""

from __future__ import annotations

from ipaddress import ip_interface

import anyio

from orchestrator.config import Config
from orchestrator.node_call import call_node, output_of
from orchestrator.probes.probe import AlarmRule, Answer, Probe, Question
from orchestrator.subjects.ctdb.parse import held_addresses, listed_addresses
from orchestrator.text.output_sections import OutputSections
from orchestrator.text.read_shell_scripts import read_scripts
from states.health.unserved import ADDRESS_ON_NO_NODE, address_on_no_node_problem
from states.machines.addresses import address_holders
from states.model.address_move import ADDRESSES_LAYER
from states.model.facts import ClusterFacts
from states.model.state_enums import Layer

FUNCTIONS = read_scripts("node/look.sh", "subjects/ctdb/held_addresses.sh", "subjects/ctdb/look_unheld.sh")
PAUSES_SECONDS = (0.0, 2.0, 3.0)
"""Before each reading. An address that moves is on no node for a moment."""


def _unseen_addresses(config: Config, facts: ClusterFacts) -> set[str]:
    """Return the addresses that the look has seen on no node. The set is empty unless both nodes can take addresses,
    because another alarm names the cause then."""
    nodes = [facts.node(name) for name in config.storage_nodes]
    if not all(one.reachable and not one.maintenance and one.layer(ADDRESSES_LAYER).state is Layer.UP for one in nodes):
        return set()
    return {str(ip_interface(one).ip) for one in config.samba.addresses} - address_holders(facts).keys()


async def _ask(question: Question) -> Answer:
    """Report the addresses that ctdb lists, but that no node holds in repeated readings. Runs nothing on a node if the
    look has seen every address. An address that ctdb does not list yet waits for `up`."""
    missing, nodes = _unseen_addresses(question.config, question.facts), question.config.storage_nodes
    for pause in PAUSES_SECONDS:
        if not missing:
            break
        await anyio.sleep(pause)
        for node in nodes:
            outcome = await call_node(question.remote.transport, node, FUNCTIONS, ("look_unheld",))
            said = OutputSections.parse(output_of(outcome) or "")
            if not said.whole:
                return Answer(silent=frozenset(missing), unheard=frozenset({node}))
            missing &= set(listed_addresses(said)) - set(held_addresses(said))
    return Answer(address_on_no_node_problem(one, nodes[0]) for one in sorted(missing))


PROBES = (
    Probe(
        "addresses",
        _ask,
        AlarmRule(
            (ADDRESS_ON_NO_NODE,),
            lambda config, facts: config.supervise.policy != "off" and bool(_unseen_addresses(config, facts)),
            every_seconds=20,
            must_last_seconds=20,
            only_at_rest=True,
        ),
    ),
)
