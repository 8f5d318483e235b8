"""The defaults of DRBD's connection, which depend on what the nodes have. Pure."""

from __future__ import annotations

from ipaddress import ip_address, ip_interface

from attrs import evolve

from orchestrator.config import Config
from orchestrator.config.sections import replication_address
from orchestrator.drbd.definitions.compare_with_config import KEYS, SECRET, VERIFY_ALG
from orchestrator.drbd.definitions.parse_dump import parse_definitions
from orchestrator.drbd.files import render_resource_file
from orchestrator.subjects.adoption.in_force import NodesInForce, ResourceInForce, endpoints_of
from states.model.facts import DrbdGeneration
from states.model.goal import Refused
from states.model.remedy import UP, advise_edit

USUAL_VERIFY_ALG = "sha256"
"""A block that ends with its own CRC32C, as ext4's metadata do, has the same CRC32C whatever it holds."""


def with_connection_defaults(config: Config, nodes: NodesInForce, new_secret: str) -> Config:
    """Give each resource a secret and a checksum for `verify`, unless cluster.toml has these keys. What a node has
    already goes first. Otherwise they are added only if all nodes can get them now, because two nodes with different
    ones do not connect."""
    resources = dict(config.resource)
    for name in _own_resources(config):
        defined = nodes.definitions_of(name)
        follow = all(one.is_ours and not one.is_edited and one.is_at_rest for one in defined)
        follow = follow and not _changes_endpoints(config, name, defined)
        can_add = follow and nodes.answers.keys() == set(config.node_names)
        for option, default in ((SECRET, new_secret), (VERIFY_ALG, USUAL_VERIFY_ALG)):
            if KEYS[option] not in config.given.get(name, ()) and not getattr(resources[name], KEYS[option]):
                found = (one.options[option] for one in defined if one.is_ours and option in one.options)
                value = next(found, default if can_add else "")
                resources[name] = evolve(resources[name], **{KEYS[option]: value})  # type: ignore[arg-type]  # both are text
    return evolve(config, resource=resources)


def _changes_endpoints(config: Config, name: str, defined: list[ResourceInForce]) -> bool:
    """drbdadm finds a running connection by the addresses in the file, so it cannot change one that gets others."""
    if not defined:
        return False
    (wanted,) = parse_definitions(render_resource_file(config, name, DrbdGeneration.V9))
    return any(one.endpoints != endpoints_of(wanted) for one in defined)


def _own_resources(config: Config) -> list[str]:
    """Those that cluster.toml defines. DRBD 8.3 cannot change a connection that runs."""
    return [] if config.cluster.uses_cman else [name for name in config.resource if name not in config.found]


def refuse_copy_among_clients(config: Config, nodes: NodesInForce) -> Refused | None:
    """Refuse a new pair that would replicate where its clients are, only because `replication_address` is left out."""
    served = [*config.samba.addresses, *filter(None, (one.address for one in config.service.values()))]
    if not nodes.is_new_pair(config) or not (served or config.share or config.export):
        return None
    networks = [ip_interface(one).network for one in served]
    for node in (name for name in config.storage_nodes if not config.node[name].replication_address):
        address = replication_address(config, node)
        if not networks or any(ip_address(address) in one for one in networks):
            seen = (
                f"DRBD would use {address}, where the clients are. It sends all files and password hashes unencrypted"
            )
            words = (
                "write `replication_address` into each [node.NAME]: the node's address on a cable between the servers. "
                "To use the clients' network all the same, write the node's address there"
            )
            return Refused("copy-among-clients", f"set up {config.cluster.name}", seen, advise_edit(words, UP))
    return None
