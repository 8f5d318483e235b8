"""Says whether files are served, and by which node. `status` answers this before anything else.

What could not be seen is never called served. A node that cannot be reached may be serving, and the answer says so.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from enum import Enum

from attrs import evolve, frozen

from states.health.service_status import ServiceStatus, service_statuses, why_unseen_node_may_not_serve
from states.health.usability import (
    Obstacle,
    is_fenced_since_its_look,
    is_given_up_by_frozen_peer,
    obstacle_in_drbd,
    obstacle_in_layers,
)
from states.machines.resource import classify_pair, worst_pair
from states.model.clients_network import nodes_cut_off
from states.model.facts import ClusterFacts, NodeFacts
from states.model.goal import Goal, RunLedger, WantedResource
from states.model.profiles import FILE_SERVER_LAYERS, LayerStack
from states.model.quorum import tie_breaker_is_primary
from states.model.service_checks import PartlyServingLayer
from states.model.state_enums import Resource


class ServingState(Enum):
    """Whether files are served, or where there is no stack, whether the data can be used."""

    __hash__ = object.__hash__

    YES = "yes"
    PARTLY = "partly"
    NO = "no"
    UNKNOWN = "unknown"


@frozen
class ServingSummary:
    """Whether files are served, and by which nodes. `nodes`: the nodes that serve all files, or run a service.
    `summary`: the answer in plain words. `obstacles`: each node that is meant to serve, and why clients do not get
    everything from it; "" if they do. `only_hangs`: the answer would be YES if no files hung."""

    answer: ServingState
    nodes: tuple[str, ...]
    summary: str
    obstacles: Mapping[str, str]
    services: tuple[ServiceStatus, ...] = ()
    only_hangs: bool = False

    @property
    def is_running(self) -> bool:
        """Whether clients reach all files, although they may have to wait."""
        return self.answer is ServingState.YES or self.only_hangs


@frozen
class SummaryTemplates:
    """The sentences of a summary. With a stack they speak of files, and with DRBD alone of data."""

    yes: str
    partly: str
    no: str
    unknown: str
    not_here: str
    maybe: str


SERVED_FILES_TEMPLATES = SummaryTemplates(
    yes="Files are served by {}",
    partly="Only some files are served: {}",
    no="No files are served: {}",
    unknown="Whether files are served is not known: {}",
    not_here="{} does not serve them: {}.",
    maybe="{}, so {} may be serving files, too.",
)
MOUNTED_FILES_TEMPLATES = SummaryTemplates(
    yes="Files can be used on {}",
    partly="Only some files can be used: {}",
    no="No files can be used: {}",
    unknown="Whether files can be used is not known: {}",
    not_here="They cannot be used on {}: {}.",
    maybe="{}, so {} may be using them, too.",
)
DRBD_ONLY_TEMPLATES = SummaryTemplates(
    yes="The data can be used on {}",
    partly="Only some data can be used: {}",
    no="The data cannot be used: {}",
    unknown="Whether the data can be used is not known: {}",
    not_here="It cannot be used on {}: {}.",
    maybe="{}, so {} may be using the data, too.",
)


@frozen
class UsabilityOnNode:
    """Whether one file system, or one DRBD resource, can be used on one node. `usable`: None if that could not be seen.
    `why`: what is in the way. `away`: the node does not answer, and `why` follows its name."""

    part: str
    node: str
    usable: bool | None
    why: str = ""
    away: bool = False

    @property
    def clause(self) -> str:
        """`why` with a subject, to stand behind "because"."""
        return f"it {self.why}" if self.away else self.why


def summarize_serving(goal: Goal, facts: ClusterFacts) -> ServingSummary:
    """Whether files are served now, and by which nodes."""
    found = _summarize_nodes(goal, facts)
    unserved = [f"Clients of {address} are not served." for address in facts.addresses_on_no_node]
    unserved += [
        f"NFS clients of {address} are not served."
        for node in facts.nodes
        if (address := node.layer("exports").without_nfs)
    ]
    unserved += [
        f"Clients of {name} are not served."
        if fact.kind == "addresses"
        else f"The {'export' if fact.kind == 'exports' else 'share'} {name} refuses every client on {node.name}."
        for node in facts.nodes
        for fact in node.layers
        if isinstance(fact, PartlyServingLayer)
        for name, _ in fact.unserved
    ]
    if facts.waits and not unserved and found.answer is ServingState.YES:
        summary = " ".join((*facts.waits, found.summary))
        return evolve(found, answer=ServingState.PARTLY, summary=summary, only_hangs=True)
    if not unserved:
        return found
    answer = ServingState.PARTLY if found.answer is ServingState.YES else found.answer
    return evolve(found, answer=answer, summary=" ".join((*unserved, found.summary)))


def _summarize_nodes(goal: Goal, facts: ClusterFacts) -> ServingSummary:
    if services := service_statuses(goal, facts):
        return _summarize_services(goal, services)
    uses = _usability_with_stack(goal.stack, facts) if goal.stack is not None else _usability_without_stack(goal, facts)
    parts = {use.part: tuple(one.node for one in uses if one.part == use.part and one.usable) for use in uses}
    obstacles = {
        use.node: next((one.clause for one in uses if one.node == use.node and not one.usable), "") for use in uses
    }
    everywhere = tuple(node for node in obstacles if all(node in nodes for nodes in parts.values()))
    answer, sentences = _answer_and_sentences(goal, facts, uses, parts)
    meant = {node: why for node, why in obstacles.items() if any(node in one.nodes for one in goal.resources)}
    return ServingSummary(answer, everywhere, " ".join(sentences), meant)


def _answer_and_sentences(
    goal: Goal, facts: ClusterFacts, uses: list[UsabilityOnNode], parts: dict[str, tuple[str, ...]]
) -> tuple[ServingState, list[str]]:
    """Return the serving state and the sentences that describe it. `parts`: the nodes on which each file system or
    resource can be used."""
    words = (
        DRBD_ONLY_TEMPLATES
        if goal.stack is None
        else SERVED_FILES_TEMPLATES
        if any(placed.name in FILE_SERVER_LAYERS for placed in goal.stack.layers)
        else MOUNTED_FILES_TEMPLATES
    )
    unknown = _first_of_each_node(use for use in uses if use.usable is None)
    if not any(parts.values()):
        why = f"{_describe_unusable_reasons([*unknown.values(), *uses])}."
        return (
            (ServingState.UNKNOWN, [words.unknown.format(why)])
            if unknown
            else (ServingState.NO, [words.no.format(why)])
        )
    later = [words.maybe.format(_describe_unusable_reasons([use]), node) for node, use in unknown.items()]
    nodes, *others = set(parts.values())
    if others:
        each = "; ".join(f"{part} on {list_names(nodes)}" for part, nodes in parts.items())
        whole = goal.stack is None and all(parts.values())  # resources may have their Primaries on different nodes
        said = f"All data can be used: {each}." if whole else words.partly.format(each) + "."
        apart = filter(None, (_diverging_data(facts, one, parts.get(one.name, ())) for one in goal.resources))
        return ServingState.YES if whole else ServingState.PARTLY, [said, *(f"But {one}." for one in apart), *later]
    # With DRBD alone and one Primary, the Secondary is as it should be.
    if goal.stack is not None or all(wanted.primaries == 2 for wanted in goal.resources):
        for node, use in _first_of_each_node(use for use in uses if not use.usable and use.node not in unknown).items():
            later.append(f"{node} {use.why}." if use.away else words.not_here.format(node, use.why))
    but = next((f", but {found}" for one in goal.resources if (found := _diverging_data(facts, one, nodes))), "")
    return ServingState.YES, [f"{words.yes.format(list_names(nodes))}{but}.", *later]


def is_out_of_sight(facts: ClusterFacts) -> bool:
    """Whether no node can be reached. The fault may then be on the way to the nodes, while they serve their clients."""
    return not any(node.reachable for node in facts.nodes)


def why_unreachable(node: NodeFacts) -> str:
    """Return why a node is unreachable, as words that follow "NODE cannot be reached". Prefixes that would repeat those
    words are removed."""
    return node.why.removeprefix("unreachable: ").removeprefix("no answer in time: ").removeprefix(f"{node.name}: ")


def _summarize_services(goal: Goal, found: tuple[ServiceStatus, ...]) -> ServingSummary:
    """Summarize a cluster with services, each of which runs on its own node."""
    running = {one.runs for one in found}
    answer = ServingState.PARTLY if True in running else ServingState.UNKNOWN if None in running else ServingState.NO
    if running == {True}:
        answer = ServingState.YES
    nodes = tuple(dict.fromkeys(node for one in found if one.runs for node in (one.node, one.also) if node))
    obstacles = {
        node: next((one.description for one in found if not one.runs or node not in (one.node, one.also)), "")
        for wanted in goal.resources
        for node in wanted.nodes
    }
    words = "; ".join(one.description for one in found)
    return ServingSummary(
        answer, nodes, f"{words[0].upper() if found[0].runs is None else words[0]}{words[1:]}.", obstacles, found
    )


def _first_of_each_node(uses: Iterable[UsabilityOnNode]) -> dict[str, UsabilityOnNode]:
    found: dict[str, UsabilityOnNode] = {}
    for use in uses:
        found.setdefault(use.node, use)
    return found


def _describe_unusable_reasons(uses: Iterable[UsabilityOnNode]) -> str:
    """The first reason of each node. Nodes with the same one are named together."""
    first = _first_of_each_node(uses).values()
    reasons = {(use.why, use.away): list_names(one.node for one in first if one.why == use.why) for use in first}
    return ", and ".join(f"{nodes} {why}" if away else f"{why} on {nodes}" for (why, away), nodes in reasons.items())


def list_names(names: Iterable[str]) -> str:
    """Join names as "a, b and c". Each name comes once."""
    *first, last = dict.fromkeys(names) or ("no node",)
    return f"{', '.join(first)} and {last}" if first else last


def _diverging_data(facts: ClusterFacts, wanted: WantedResource, nodes: tuple[str, ...]) -> str:
    """Return a warning if all nodes of a resource use it without being connected; "" otherwise."""
    if not set(wanted.nodes) <= set(nodes) or (pair := worst_pair(facts, wanted, RunLedger())).is_connected:
        return ""
    if classify_pair(pair) is Resource.SPLIT_BRAIN:
        return f"each has its own version of the data ({wanted.name} is in split brain)"
    return f"{wanted.name} is not connected: their data may differ"


# -- one node ----------------------------------------------------------------------------------------------------------


def _usability_with_stack(stack: LayerStack, facts: ClusterFacts) -> list[UsabilityOnNode]:
    mounts = [placed for placed in stack.layers if placed.spec.name == "mount"]
    servers = [placed for placed in stack.layers if placed.name in FILE_SERVER_LAYERS]
    nodes = [node for node in stack.nodes if any(node in placed.nodes for placed in servers or mounts)]
    return [
        _usability(
            mount.subject,
            mount.resource,
            facts,
            node,
            obstacle_in_layers(
                node, (*stack.layers_below(mount.name), mount, *(one for one in servers if node.name in one.nodes))
            ),
        )
        for mount in mounts
        for node in map(facts.node, nodes)
        if node.name in mount.nodes
    ]


def _usability_without_stack(goal: Goal, facts: ClusterFacts) -> list[UsabilityOnNode]:
    return [
        _usability(wanted.name, wanted.name, facts, node, obstacle_in_drbd(wanted.name, node.side(wanted.name)))
        for wanted in goal.resources
        for node in map(
            facts.node, (*wanted.nodes, *([wanted.tie_breaker] if tie_breaker_is_primary(facts, wanted) else []))
        )
    ]


def _usability(
    part: str, resource: str, facts: ClusterFacts, node: NodeFacts, obstacle: Obstacle | None
) -> UsabilityOnNode:
    """Judge whether a file system or resource can be used on one node. `obstacle`: what the node's own facts show."""
    if node.name in nodes_cut_off(facts):
        return UsabilityOnNode(part, node.name, False, "has lost the network of its clients", away=True)
    if not node.reachable and isinstance(node.layer("addresses"), PartlyServingLayer):
        return UsabilityOnNode(part, node.name, False, facts.describe_silence(node.name), away=True)
    if not node.reachable:
        usable = False if node.name in (*facts.nodes_fenced, *facts.unpowered) else None
        return UsabilityOnNode(part, node.name, usable, why_unseen_node_may_not_serve(facts, node.name), away=True)
    if obstacle is None and is_fenced_since_its_look(facts, node, resource):
        return UsabilityOnNode(part, node.name, False, facts.describe_off(), away=True)
    if obstacle is None and is_given_up_by_frozen_peer(facts, node, resource):  # it may be dead, or only cut off
        return UsabilityOnNode(part, node.name, False, "has stopped answering the other node", away=True)
    if obstacle:
        return UsabilityOnNode(part, node.name, False if obstacle.certain else None, obstacle.why)
    return UsabilityOnNode(part, node.name, True)
