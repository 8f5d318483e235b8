"""Reads addresses and node names as people write them for other programs, if only one meaning is possible."""

from __future__ import annotations

import re
from collections.abc import Callable
from typing import Any

from attrs import evolve

from orchestrator.config.key_locations import Key
from orchestrator.config.sections import Config

ADDRESS = re.compile(
    r"\s*(?:(?P<user>[A-Za-z0-9_][\w.-]*)@)?"
    r"(?P<host>\[[0-9A-Fa-f:.]+(?:%\w+)?\]|[^\s@:/\[\]-][^\s@:/\[\]]*)"
    r"(?::(?P<port>[0-9]{1,5}))?\s*",
    re.ASCII,
)


def split_off_user_and_port(data: dict[str, Any], note: Callable[[Key, str], None]) -> dict[str, Any]:
    """Take user and port out of the nodes' addresses, such as root@192.0.2.11:2222, unless these keys differ."""
    nodes = data.get("node")
    if not isinstance(nodes, dict) or not all(isinstance(one, dict) for one in nodes.values()):
        return data
    split = {
        name: ADDRESS.fullmatch(node["address"]) for name, node in nodes.items() if isinstance(node.get("address"), str)
    }
    found = {name: one for name, one in split.items() if one is not None}
    ssh = data.get("ssh", {})
    users = {one["user"] for one in found.values() if one["user"]}
    user = next(iter(users), None)
    written = ssh.get("user") if isinstance(ssh, dict) else None
    everywhere = len(found) == len(nodes) and all(one["user"] for one in found.values())
    one_user = len(users) == 1 and (written == user or (written is None and everywhere))
    new = {
        name: _with_host_and_port_keys(node, found[name])
        if name in found and (one_user or not found[name]["user"])
        else node
        for name, node in nodes.items()
    }
    for name, node in new.items():
        if node != nodes[name]:
            port = f", port {node['port']}" if found[name]["port"] else ""
            note(
                ("node", name, "address"),
                f"read as address {node['address']}{port}" + (f", user {user}" if found[name]["user"] else ""),
            )
    if one_user and written is None:
        data = {**data, "ssh": {**ssh, "user": user}}
    return {**data, "node": new}


def _with_host_and_port_keys(node: dict[str, Any], parts: re.Match[str]) -> dict[str, Any]:
    """The section with the address alone, and its port as a key. Unchanged if the key `port` says something else."""
    if parts["port"] is None:
        return {**node, "address": parts["host"].strip("[]")}
    port = int(parts["port"])
    if node.get("port", port) != port:
        return node
    return {**node, "address": parts["host"].strip("[]"), "port": port}


def normalize_node_name_case(config: Config) -> Config:
    """Nodes under the name that their section has, where another section writes it in other upper and lower case."""
    spelt = {name.lower(): name for name in config.node}

    def canonical_node_name(name: str) -> str:
        return name if name in config.node else spelt.get(name.lower(), name)

    def with_canonical_keys(table: dict[str, Any]) -> dict[str, Any]:
        new = {canonical_node_name(name): value for name, value in table.items()}
        return new if len(new) == len(table) else table

    names = config.supervise.names
    return evolve(
        config,
        resource={name: evolve(one, disks=with_canonical_keys(one.disks)) for name, one in config.resource.items()},
        samba=evolve(config.samba, serve_on=[canonical_node_name(name) for name in config.samba.serve_on]),
        nfs=evolve(config.nfs, node=canonical_node_name(config.nfs.node)),
        supervise=evolve(config.supervise, names=evolve(names, addresses=with_canonical_keys(names.addresses))),
    )
