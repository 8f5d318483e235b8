"""The calls that start ctdb and its addresses."""

from __future__ import annotations

from orchestrator.layers.layer_driver_types import Call, LayerStep
from orchestrator.subjects.ctdb.files import CTDB_CONF, CTDB_NODES, ctdb_recovery_lock_path, wished_addresses
from states.model.address_move import AddressMove


def start_ctdb_argv(to: LayerStep) -> Call:
    """Start ctdb with the users and the SID that the server had before."""
    samba = to.config.samba
    return (
        "start_ctdb",
        ctdb_recovery_lock_path(to.config),
        samba.smb_conf,
        _seed_argument(to),
        "yes" if samba.addresses else "no",
        samba.name or "-",
        *to.config.storage_nodes,
    )


def _seed_argument(to: LayerStep) -> str:
    """Whose plain Samba gives ctdb its first databases: the one with the most users, else the first one."""
    nodes = to.config.storage_nodes
    users = {
        node: count for node in nodes if (count := to.context.facts.node(node).layer("ctdb").plain_users) is not None
    }
    if not users or {CTDB_CONF, CTDB_NODES} & set(to.config.cluster.own_files):
        return "-"
    source = max(users, key=users.__getitem__)
    return str(nodes.index(source)) if source == to.step.node else "other"


def start_addresses_argv(to: LayerStep) -> Call:
    """Let ctdb put the addresses on this node."""
    return "start_addresses", to.config.samba.interface or "-", *wished_addresses(to.config)


def record_move_argv(to: LayerStep) -> Call:
    """Write the node's record of a move, or remove it."""
    move = to.step.arguments(AddressMove)
    return "record_move", " ".join((move.node, *move.addresses, *([move.unreached.value] if move.unreached else [])))


def take_addresses_argv(to: LayerStep) -> Call:
    """Move addresses to this node."""
    return "take_addresses", *to.step.arguments(AddressMove).addresses
