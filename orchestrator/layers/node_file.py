"""A file that a node has to have, and how the file that is there compares with it."""

from __future__ import annotations

import hashlib
import re
from collections.abc import Callable, Iterable, Iterator, Mapping

from attrs import field, frozen

from orchestrator.config import Config
from orchestrator.text.node_parts import PLACES
from orchestrator.text.node_records import RECORD_PATHS
from states.model.change import Change

TextsOnNode = Callable[[str], str]
"""Gives the text that a node has at a path, or ""."""
MOST_LINES_SHOWN = 3
KEEPS_THE_CLUSTER_WHOLE = re.compile(r"ring\d_addr|cluster_name|nodeid|enable_fencing=1")


def describe_changed_lines(file: NodeFile, on_node: TextsOnNode) -> Iterator[Change]:
    """A file that is new, or one of our programs, needs no words."""
    if file.ours or not on_node(file.path):
        return
    old, new = ([line.strip() for line in text.splitlines()] for text in (on_node(file.path), file.text))
    gets, loses = ([f"`{line}`" for line in one if line not in other] for one, other in ((new, old), (old, new)))
    parts = [
        f"{verb} {', '.join(lines[:MOST_LINES_SHOWN])}{' and more' * (len(lines) > MOST_LINES_SHOWN)}"
        for verb, lines in (("gets", gets), ("loses", loses))
        if lines and not file.secret
    ]
    words = f"{file.path} {', and '.join(parts) or 'changes'}."
    if any(KEEPS_THE_CLUSTER_WHOLE.search(line) for line in loses):
        yield Change(
            f"{words} A node that runs would not agree with one that starts: type `orchestrate down` first.", True
        )
    else:
        yield Change(words)


@frozen
class NodeFile:
    """A file that a node has to have. `mode`: as chmod takes it. `secret`: its lines are never shown. `ours`: a
    program of this package, which a newer one replaces without a question. `describe`: what changes for the owner if a
    node gets this text."""

    path: str
    text: str = field(repr=False)  # with a password in it, some of them
    mode: str = "0644"
    secret: bool = False
    ours: bool = False
    describe: Callable[[NodeFile, TextsOnNode], Iterable[Change]] = field(
        default=describe_changed_lines, repr=False, eq=False
    )

    def matches_text(self, text: str) -> bool:
        """True if the text is as it has to be."""
        return self._as_written(text) == self.text.strip()

    def may_overwrite(self, text: str) -> bool:
        """True if the text differs, and a supervisor may replace it, too."""
        is_free = self.ours or is_package_default_file(self.path, text)
        return (is_free or (self.path == LVM_CONF and self._hides_fewer_disks(text))) and not self.matches_text(text)

    def record_line(self, text: str) -> str:
        """Return the line by which the record of written files knows this text at this path."""
        return f"{hashlib.sha256(self._as_written(text).encode()).hexdigest()} {self.path}"

    def has_our_heading(self, text: str) -> bool:
        """True if the text begins with the comment by which we sign this file."""
        return self.text.startswith("# ") and text.strip().partition("\n")[0] == self.text.partition("\n")[0]

    def _as_written(self, text: str) -> str:
        return (text.replace(f"# {NO_DEVICES_FILE}", NO_DEVICES_FILE) if self.path == LVM_CONF else text).strip()

    def _hides_fewer_disks(self, text: str) -> bool:
        """True for this very file as it was before cluster.toml got another disk."""
        has, wants = (HIDDEN_DISKS.search(one) for one in (text, self.text))
        if has is None or wants is None or not set(has[1].split(", ")) <= set(wants[1].split(", ")):
            return False
        return self.matches_text(text.replace(has[0], wants[0]))


def record_path(layer: str) -> str:
    """Return where a node keeps the digests of the files of a layer, as we have last written them."""
    return f"{RECORD_PATHS['WRITTEN_FILE']}.{layer}"


def record_of_files(layer: str, files: Iterable[NodeFile]) -> NodeFile:
    """The record tells an edit of cluster.toml from an edit on the node. Some digests are of passwords."""
    return NodeFile(record_path(layer), "".join(f"{one.record_line(one.text)}\n" for one in files), "0600", secret=True)


HIDDEN_DISKS = re.compile(r"global_filter = \[ (.*) \]$", re.MULTILINE)
LVM_CONF = "/etc/lvm/lvmlocal.conf"
NO_DEVICES_FILE = "use_devicesfile = 0"
"""Written as a comment for an LVM before 2.03.12, which does not know the setting and would complain."""


def is_package_default_file(path: str, text: str) -> bool:
    """True for a file that only contains the defaults of a distribution's package, so it can be replaced.

    Debian's corosync.conf makes every node a cluster of its own on 127.0.0.1; its lvmlocal.conf has comments only,
    its ctdb.conf logs to syslog.
    """
    said = [line.strip() for line in text.splitlines() if line.strip() and not line.lstrip().startswith("#")]
    if path.endswith("/corosync.conf"):
        return "cluster_name: debian" in said and "ring0_addr: 127.0.0.1" in said
    if path.endswith("/ctdb.conf"):
        return all(line.startswith("[") or line in ("location = syslog", "log level = NOTICE") for line in said)
    return all(line.endswith("{") or line == "}" for line in said)  # sections, and nothing in them


def summarize_file_diff(found: str, wanted: str) -> str:
    """The lines that differ between a node's file and the wanted one, in few words."""
    import difflib  # for what differs, which is seldom

    diff = difflib.unified_diff(found.strip().splitlines(), wanted.strip().splitlines(), n=0, lineterm="")
    lines = [line for line in diff if not line.startswith(("---", "+++", "@@"))]
    return " | ".join(line.replace("\t", " ") for line in lines[:6]) + (" ..." if len(lines) > 6 else "")


def files_as_shell_arguments(files: Iterable[NodeFile]) -> tuple[str, ...]:
    """These files as the arguments of `write_files` on a node."""
    return tuple(word for file in files for word in (file.path, file.mode, file.text))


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
