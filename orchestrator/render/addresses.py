"""Which node has which address, where both nodes serve."""

from __future__ import annotations

from collections.abc import Iterator
from ipaddress import ip_interface

from orchestrator.config import Config
from orchestrator.subjects.exports.validate import path_to_mount
from states.health.serving_summary import list_names
from states.machines.addresses import address_holders, node_awaiting_failback, recorded_move
from states.model.address_move import ADDRESSES_LAYER
from states.model.facts import ClusterFacts
from states.model.state_enums import Layer

MOST_NAMED_SHARES = 5


def _holder_of_each_address(config: Config, facts: ClusterFacts) -> dict[str, str | None]:
    holders = address_holders(facts)
    return {address: holders.get(address) for address in (str(ip_interface(one).ip) for one in config.samba.addresses)}


def addresses_to_json(config: Config, facts: ClusterFacts) -> dict[str, object]:
    """Return the node of each address, and the node that they were moved from, as JSON data. Empty if cluster.toml has
    no such addresses. An address that was seen on no node has None."""
    if not config.samba.addresses:
        return {}
    return {"addresses": _holder_of_each_address(config, facts), "moved_from": recorded_move(facts).node or None}


def address_lines(config: Config, facts: ClusterFacts) -> Iterator[str]:
    """Yield the lines that say where the addresses are, and how to undo a move."""
    holders = _holder_of_each_address(config, facts)
    nodes = (node for node in config.storage_nodes if node in holders.values())
    each = [_describe_holder(facts, node, [one for one in holders if holders[one] == node]) for node in nodes]
    states = {facts.node(node).layer(ADDRESSES_LAYER).state for node in config.storage_nodes}
    unheld = " or ".join(one for one in holders if holders[one] is None)
    if unheld and (each or Layer.UP in states):  # otherwise the layer's own state says it
        is_known = Layer.UNKNOWN not in states
        each.append(f"No node has {unheld}." if is_known else f"It is not known which node has {unheld}.")
    if each:
        yield " ".join(each)
    if moved := describe_move(config, facts):
        yield moved


def _describe_holder(facts: ClusterFacts, node: str, addresses: list[str]) -> str:
    count = facts.node(node).sessions
    clients = f", with {count} SMB session{'s' * (count != 1)}" if count else ""
    return f"{node} has {list_names(addresses)}{clients}."


def describe_move(config: Config, facts: ClusterFacts) -> str:
    """Why a node that serves has no address, with the command that ends that; "" if there is no such node."""
    emptied = recorded_move(facts).node
    if not emptied and (waiting := node_awaiting_failback(facts)):
        return (
            f"{waiting} gets its addresses back when no client would lose an open file by that. "
            "To move them now: orchestrate move --back"
        )
    if not (emptied and config.samba.addresses):
        return ""
    other = next(name for name in config.storage_nodes if name != emptied)
    return (
        f"The addresses were moved away from {emptied}. It takes them only while {other} cannot serve. "
        "To give them back: orchestrate move --back"
    )


def places_of_clients(config: Config) -> list[str]:
    """Each share and export with its address, and the addresses of the other services. For many shares, it is only the
    server's address, at which a client sees the list of them."""
    samba, nfs = next(iter(config.samba_addresses), ""), config.nfs_address
    others = [one.address.partition("/")[0] for one in config.service.values()]
    shares = [f"//{samba}/{share}" for share in config.share if samba]
    return [
        *(shares if len(shares) <= MOST_NAMED_SHARES else [f"//{samba}"]),
        *(f"{f'[{nfs}]' if ':' in nfs else nfs}:{path_to_mount(config, one)}" for one in config.export.values() if nfs),
        *(address for address in others if address not in ("", samba, nfs)),
    ]
