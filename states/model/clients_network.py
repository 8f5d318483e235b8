"""Nodes that their clients do not reach."""

from __future__ import annotations

from states.model.address_move import AddressMove, Unreached
from states.model.facts import ClusterFacts
from states.model.remedy import STATUS, Advice, ManualTask, ManualTaskKind, advise_repair, orchestrate_command


def nodes_cut_off(facts: ClusterFacts) -> tuple[str, ...]:
    """Return the running nodes that hear less of the clients' network than the other node, as ctdb's event script has
    found."""
    noted = {name for node in facts.nodes if node.reachable for name in node.layer("addresses").cut_off}
    return tuple(
        node.name for node in facts.nodes if node.name in noted and (node.reachable or facts.sign_of_life(node.name))
    )


def advise_network_repair(node: str) -> Advice:
    """Return the advice to repair the network between a node and its clients."""
    words = (
        f"repair the network between {node} and its clients: cable, switch port, VLAN. It then serves again by itself"
    )
    return Advice(command=STATUS, first=ManualTask(ManualTaskKind.REPAIR_NETWORK, words, node))


def advice_for_cut_off_node(facts: ClusterFacts) -> Advice | None:
    """Return the advice for the first node that is cut off from its clients; None if no node is cut off."""
    return next(map(advise_network_repair, nodes_cut_off(facts)), None)


def advise_move_back(move: AddressMove) -> Advice:
    """Return the advice after a supervisor has moved the addresses: repair the server, then move them back."""
    task = (
        "repair the NFS server. `journalctl -u nfs-server` says why it did not start"
        if move.unreached is Unreached.NFS
        else "open port 445 in the firewall, and check the routes and `interfaces` in smb.conf"
    )
    return advise_repair(move.node, f"on {move.node}, {task}", orchestrate_command("move", "--back"))
