"""Finds another machine that has the IPv4 address of a service. For IPv6 the kernel does that by itself."""

from __future__ import annotations

import re
from collections.abc import Sequence
from ipaddress import IPv4Address, IPv4Interface

from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.subjects.symptoms.kernel_lines import ask_node, ask_nodes
from orchestrator.transport import Transport
from states.model.facts import ClusterFacts
from states.model.problem import Problem
from states.model.state_enums import Layer
from states.subjects.symptoms.problems import address_taken_problem


async def find_taken_addresses(remote: NodeScriptRunner, facts: ClusterFacts) -> list[Problem]:
    """Nothing is asked while a node cannot be reached, because the answer may be that node's."""
    nodes, found = remote.config.storage_nodes, []
    for name, service in remote.config.service.items():
        address = service.address.partition("/")[0]
        if not address or ":" in address or not all(facts.node(node).reachable for node in nodes):
            continue
        asker = next((node for node in nodes if facts.node(node).layer(f"address {name}").state is Layer.UP), nodes[0])
        if mac := await find_other_owner(remote.transport, address, asker, nodes):
            found.append(address_taken_problem(name, address, asker, mac))
    return found


async def find_other_owner(transport: Transport, address: str, asker: str, nodes: Sequence[str]) -> str:
    """The MAC address of a machine that is none of the nodes and answers for the address; "" if none does."""
    mac = await _who_has(transport, asker, address)
    if not mac:
        return ""
    own = await ask_nodes(transport, {node: [("show_own_addresses",)] for node in nodes})
    if any(not one.whole or mac in (one.get("macs") or "") for one in own.values()):
        return ""
    # with proxy ARP, as in many clouds, a router answers for every address, and so also for that of the other node
    listed = "\n".join(one.get("addresses") or "" for node, one in own.items() if node != asker)
    for peer in map(IPv4Interface, re.findall(r" inet ([0-9.]+/[0-9]+)", listed)):
        if IPv4Address(address) in peer.network and await _who_has(transport, asker, str(peer.ip)) == mac:
            return ""
    return mac


async def _who_has(transport: Transport, asker: str, address: str) -> str:
    answer = await ask_node(transport, asker, [("ask_who_has", address)])
    found = re.search(r"lladdr (\S+) .*REACHABLE", answer.get(f"answer {address}") or "")
    return found[1] if found else ""
