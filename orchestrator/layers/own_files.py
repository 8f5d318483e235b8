"""Files of the layers that their owner has written, and that `orchestrate` never changes. Pure."""

from __future__ import annotations

import re
from collections.abc import Mapping

from attrs import frozen

from orchestrator.config import Config
from orchestrator.text.node_parts import PLACES

COROSYNC_CONF, OUR_SHARES = "/etc/corosync/corosync.conf", PLACES["SHARES_CONF"]


@frozen
class CorosyncConf:
    """What has to agree with cluster.toml. `nodes`: the keys of each `node` block."""

    cluster: str
    token: int | None
    nodes: tuple[Mapping[str, str], ...]

    def node_id(self, name: str, addresses: frozenset[str]) -> int | None:
        """The number of the node with this name, or with one of these addresses."""
        ids = [
            one.get("nodeid", "") for one in self.nodes if {one.get("name"), one.get("ring0_addr")} & {name, *addresses}
        ]
        return int(ids[0]) if len(ids) == 1 and re.fullmatch(r"[0-9]{1,10}", ids[0]) else None


def parse_corosync_conf(text: str) -> CorosyncConf:
    """Whatever it cannot read is left out."""
    text = re.sub(r"#.*", "", text)
    cluster, token = re.search(r"\bcluster_name:\s*(\S+)", text), re.search(r"\btoken:\s*([0-9]{1,9})\b", text)
    nodes = (dict(re.findall(r"(\w+):\s*(\S+)", block)) for block in re.findall(r"\bnode\s*\{([^{}]*)\}", text))
    return CorosyncConf(cluster[1] if cluster else "", int(token[1]) if token else None, tuple(nodes))


def is_own_file(config: Config, path: str) -> bool:
    """True for a file that is neither written nor compared. With an own smb.conf, that is our file of shares."""
    return (config.samba.smb_conf if path == OUR_SHARES else path) in config.cluster.own_files


def why_own_file_does_not_fit(config: Config, path: str, text: str | None) -> str:
    """ "" if it does. Nodes are fenced and acknowledged by their numbers, so a wrong number would hit the wrong node."""
    if path != COROSYNC_CONF:
        return ""
    found = parse_corosync_conf(text or "")
    if found.cluster != config.cluster.name:
        return f"its cluster_name is {found.cluster or 'missing'}, and cluster.toml has {config.cluster.name}"
    if found.token is not None and found.token != config.corosync.token:
        return f"its token is {found.token}: write that as `token` in [corosync]"
    if len(found.nodes) != len(config.node):
        return f"it has {len(found.nodes)} nodes, and cluster.toml has {len(config.node)}"
    for number, (name, node) in enumerate(config.node.items(), 1):
        drbd = (config.resource_placement(one, name).address for one in config.resource if node.storage)
        if found.node_id(name, frozenset({node.address, node.replication_address, *drbd})) != number:
            return f"{name} is node {number} in cluster.toml, but does not have nodeid {number} there"
    return ""
