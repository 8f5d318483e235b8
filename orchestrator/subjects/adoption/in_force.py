"""Asks the nodes what they run with, where cluster.toml leaves that to a default. The script is `in_force.sh`."""

from __future__ import annotations

from collections.abc import Mapping

import anyio
from attrs import define, field, frozen

from orchestrator.config import Config
from orchestrator.drbd.definitions.checksum_line import is_unchanged
from orchestrator.drbd.definitions.parse_dump import DefinedResource, Option, parse_definitions
from orchestrator.node_call import call_node, complaint_of, output_of
from orchestrator.text.config_syntax_helpers import GENERATED_FILE_NOTICE
from orchestrator.text.node_parts import PLACES
from orchestrator.text.output_sections import OutputSections
from orchestrator.text.read_shell_scripts import read_scripts
from orchestrator.transport import Transport

SCRIPT = read_scripts("node/look.sh", "drbd/look_generation.sh", "subjects/adoption/in_force.sh")
LATER_ANSWER_SECONDS = 1.0
"""For which the other nodes are waited for, after a node that knows the pair has answered."""


@frozen
class ResourceInForce:
    """One node's definition of a resource. `is_ours`: `orchestrate` wrote it. `is_edited`: its checksum does not fit.
    `connections`: their states, as `drbdadm cstate` names them. `endpoints`: the address and port of each node."""

    options: Mapping[Option, str] = field(repr=False)
    is_ours: bool
    is_edited: bool
    connections: frozenset[str]
    endpoints: frozenset[str]

    @property
    def is_at_rest(self) -> bool:
        """Whether the resource is down, or connected without a resync or a verify."""
        return self.connections <= {"Connected", "Unconfigured"}


@frozen
class NodeInForce:
    """`shares`: the text of our file for Samba; "" if the node has none. `resources`: those that it defines."""

    shares: str
    resources: Mapping[str, ResourceInForce]


@define
class NodesInForce:
    """The answers by node. `silent`: why a node has not answered."""

    answers: dict[str, NodeInForce] = field(factory=dict)
    silent: dict[str, str] = field(factory=dict)

    def is_new_pair(self, config: Config) -> bool:
        """Whether all nodes with disks have answered, and none defines a resource of cluster.toml."""
        return self.answers.keys() >= set(config.storage_nodes) and not any(map(self.definitions_of, config.resource))

    def definitions_of(self, resource: str) -> list[ResourceInForce]:
        """The definitions of the nodes that have one."""
        return [one.resources[resource] for one in self.answers.values() if resource in one.resources]


def endpoints_of(defined: DefinedResource) -> frozenset[str]:
    """Return each address of a definition, with its port."""
    return frozenset(address for host in defined.hosts for address in host.addresses)


def parse_node_in_force(config: Config, text: str) -> NodeInForce:
    """Read a node's answer. The resource's own file counts if drbdadm cannot read its files."""
    said, resources = OutputSections.parse(text), {}
    for name in config.resource:
        file, dump, states = (said.get(f"{part} {name}") or "" for part in ("file", "dump", "connection"))
        is_ours = GENERATED_FILE_NOTICE in file.partition("\n")[0]
        for one in parse_definitions(file if is_ours else dump or file):
            if one.name == name:
                connections = frozenset(states.split())
                resources[name] = ResourceInForce(
                    one.options, is_ours, not is_unchanged(file), connections, endpoints_of(one)
                )
    return NodeInForce(said.get("shares") or "", resources)


async def read_nodes_in_force(config: Config, transport: Transport) -> NodesInForce:
    """Ask all nodes at once. A node that knows the pair answers for a silent one, so that a lost node holds nothing up.
    The others are waited for as long as that node is connected to them."""
    found = NodesInForce()

    async def ask(node: str) -> None:
        outcome = await call_node(transport, node, SCRIPT, ("in_force", PLACES["SHARES_CONF"], *config.resource))
        if (text := output_of(outcome)) is None:
            found.silent[node] = complaint_of(outcome)
            return
        answer = found.answers[node] = parse_node_in_force(config, text)
        is_enough = not all(one.is_at_rest for one in answer.resources.values())
        if answer.resources and is_enough and node in config.storage_nodes:
            scope = group.cancel_scope
            scope.deadline = min(scope.deadline, anyio.current_time() + LATER_ANSWER_SECONDS)

    async with anyio.create_task_group() as group:
        for name in config.node_names:
            group.start_soon(ask, name)
    return found
