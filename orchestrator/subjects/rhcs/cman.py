"""Reads what cman and rgmanager say of the cluster, its members and its services."""

from __future__ import annotations

import re

from attrs import frozen

# `cman_tool status` and `fence_tool ls` as values.
#
# Facts: cluster 3's `cman_tool` and `fence_tool` (texts: fixtures/captures/rhcs). A text that is cut off, or is
# something else, is None: it says neither "member" nor "gone".


@frozen
class CmanStatus:
    """One node's own view. `version`: of its cluster.conf. `blocked`: not quorate."""

    cluster: str
    version: int
    member: bool
    nodes: int
    expected: int
    votes: int
    quorum: int
    blocked: bool
    flags: frozenset[str]
    name: str
    node_id: int

    @property
    def has_disallowed_nodes(self) -> bool:
        """True if a node came back with old state. Only a restart of cman on that node helps."""
        return "DisallowedNodes" in self.flags


@frozen
class FenceDomain:
    """`fence_tool ls`. `waits`: none, quorum, messages or fencing. `victim`: the node being fenced now, 0 for none."""

    members: tuple[int, ...]
    victims: int
    victim: int
    master: int
    waits: str


def parse_cman_status(text: str) -> CmanStatus | None:
    """`cman_tool status`; None unless every line that decides is there."""
    said = dict(re.findall(r"^([A-Z][\w ]*):[ \t]*(.*?)[ \t]*$", text, re.MULTILINE))
    quorum = re.fullmatch(r"([0-9]{1,9})(?: +(Activity blocked))?", said.get("Quorum", ""))
    keys = ("Config Version", "Nodes", "Expected votes", "Total votes", "Node ID")
    numbers = [said.get(key, "") for key in keys]
    if quorum is None or not all(re.fullmatch(r"[0-9]{1,9}", number) for number in numbers):
        return None
    version, nodes, expected, votes, node_id = map(int, numbers)
    if not said.get("Cluster Name") or not said.get("Node name") or "Flags" not in said:
        return None
    member = said.get("Membership state") == "Cluster-Member"
    return CmanStatus(
        said["Cluster Name"],
        version,
        member,
        nodes,
        expected,
        votes,
        int(quorum[1]),
        quorum[2] is not None,
        frozenset(said["Flags"].split()),
        said["Node name"],
        node_id,
    )


def parse_fence_domain(text: str) -> FenceDomain | None:
    """`fence_tool ls`; None for anything that is not the whole of it. fenced that does not run prints nothing at
    all."""
    said = dict(
        re.findall(
            r"^(member count|victim count|victim now|master nodeid|wait state|members) +(.*?) *$", text, re.MULTILINE
        )
    )
    numbers = [said.get(key, "") for key in ("member count", "victim count", "victim now", "master nodeid")]
    if not text.startswith("fence domain\n") or not all(re.fullmatch(r"[0-9]{1,9}", number) for number in numbers):
        return None
    members, waits = said.get("members", "").split(), said.get("wait state", "")
    if not waits or not all(re.fullmatch(r"[0-9]{1,9}", one) for one in members) or len(members) != int(numbers[0]):
        return None
    return FenceDomain(tuple(map(int, members)), int(numbers[1]), int(numbers[2]), int(numbers[3]), waits)


# Reads `clustat`: what rgmanager knows of members and of its services. Its exit code adds nothing to its text.
#
# Facts: outputs of RHEL 6 (fixtures/captures/rhcs). Member names are cut off at the width of the terminal, so they do
# not identify a node.


@frozen
class ClusterMember:
    """A line of the upper table. `flags`: Online or Offline, Local, rgmanager, Estranged, ..."""

    name: str
    number: int
    flags: frozenset[str]


@frozen
class RgmanagerService:
    """A line of the lower table. `owner`: the last one, where it does not run now. `state`: started, stopped, failed,
    disabled, ..."""

    name: str
    owner: str
    state: str


@frozen
class ClustatOutput:
    """The whole output. `quorate`: as clustat says."""

    quorate: bool
    members: tuple[ClusterMember, ...]
    services: tuple[RgmanagerService, ...]

    @property
    def has_local_rgmanager(self) -> bool:
        """True if rgmanager runs here and has joined. Only then does the state of a service mean anything."""
        return any({"Local", "rgmanager"} <= one.flags for one in self.members)


MEMBER = re.compile(r" ?(\S+) +([0-9]{1,9}) ((?:Online|Offline)(?:, [\w ]+)*)")
SERVICE = re.compile(r" ?((?:service|vm):\S+) +(\S+|\([^()\n]*\)) +([a-z]+(?: \([a-z]+\))?)")


def parse_clustat(text: str) -> ClustatOutput | None:
    """Parse `clustat`; None if the text is not complete. Without cman it prints a sentence instead."""
    said = re.search(r"^Member Status: (Quorate|Inquorate)\b", text, re.MULTILINE)
    if said is None:
        return None
    lines = [line.rstrip() for line in text.splitlines()]
    members = [row for row in map(MEMBER.fullmatch, lines) if row is not None]
    services = [row for row in map(SERVICE.fullmatch, lines) if row is not None]
    return ClustatOutput(
        said[1] == "Quorate",
        tuple(ClusterMember(row[1], int(row[2]), frozenset(row[3].split(", "))) for row in members),
        tuple(RgmanagerService(row[1], row[2].strip("()"), row[3]) for row in services),
    )
