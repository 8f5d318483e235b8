"""What clients do not get although Samba runs: a silent address, NFS, a share that refuses them, or files that hang."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from attrs import evolve

from states.health.outage_alarms import STATUS_ADVICE
from states.health.unfit_disks import DISK_FAILING, facts_with_failing_disk
from states.machines.addresses import address_holders, recorded_move
from states.model.address_move import Unreached
from states.model.clients_network import advise_move_back, advise_network_repair, nodes_cut_off
from states.model.facts import ClusterFacts
from states.model.layer_names import layer_id
from states.model.problem import Depth, LayerOnNode, Problem, ProblemKind, Severity
from states.model.remedy import CHECK, Advice, advise_repair, orchestrate_command
from states.model.service_checks import PartlyServingLayer, facts_with_unserved
from states.model.state_enums import Layer

ADDRESS_UNSERVED = ProblemKind("address-unserved", Severity.CRITICAL, immediate=True, only_leader_knows=True)
ADDRESS_ON_NO_NODE = ProblemKind("address-on-no-node", Severity.CRITICAL, comes_first=True)
ADDRESSES_TAKEN_AWAY = ProblemKind("addresses-taken-away", Severity.WARNING)
CLIENTS_NETWORK_LOST = ProblemKind("clients-network-lost", Severity.WARNING, depth=Depth.NETWORK)
NFS_UNSERVED = ProblemKind("nfs-unserved", Severity.CRITICAL, must_last_seconds=45.0)
"""The NFS server starts with each move of its address, and a supervisor tries to start it again."""
SHARE_REFUSES = ProblemKind("share-refuses", Severity.CRITICAL)
SHARES_UNTRIED = ProblemKind("shares-untried", Severity.NOTICE)
USUAL_CLIENTS_REFUSED = ProblemKind("usual-clients-refused", Severity.NOTICE)
"""No alarm, because all clients may be behind a router, or set up for this server."""
WRITES_WAIT = ProblemKind("writes-wait", Severity.CRITICAL, depth=Depth.COPIES)
LOCKS_WAIT = ProblemKind("locks-wait", Severity.CRITICAL)
HEADLINES_OF_WAITS = {WRITES_WAIT.code: "Writes hang.", LOCKS_WAIT.code: "Some files hang."}
SEEN_BEFORE_MOVE = {
    Unreached.SMB: "Samba was running there, but the other node could not connect to it",
    Unreached.NFS: "the NFS server could not be started there",
}


def address_alarms(facts: ClusterFacts, kept: frozenset[str]) -> Iterator[Problem]:
    """Yield the alarms about ctdb's addresses. A service with a silent address has the alarm `not-served` instead.
    `kept`: nodes in maintenance."""
    for node in (one for one in facts.nodes if one.name not in kept):
        fact = node.layer("addresses")
        if isinstance(fact, PartlyServingLayer):
            for address, seen in fact.unserved:
                yield Problem(ADDRESS_UNSERVED, address, f"clients of {address} are not served", seen, fact.advice)
        if address := node.layer("exports").without_nfs:
            seen = f"{node.name} has that address, and its NFS server does not run"
            yield Problem(NFS_UNSERVED, address, f"NFS clients of {address} are not served", seen, STATUS_ADVICE)
    for name in (name for name in nodes_cut_off(facts) if name not in kept):
        yield Problem(
            CLIENTS_NETWORK_LOST,
            name,
            f"{name} has lost the network of its clients",
            "the other node reaches the router or other machines there, and this one does not",
            advise_network_repair(name),
        )
    if (move := recorded_move(facts)).unreached and (name := move.node) not in kept:
        yield Problem(
            ADDRESSES_TAKEN_AWAY,
            name,
            f"clients did not reach {name}, so the supervisor has moved its addresses",
            SEEN_BEFORE_MOVE[move.unreached],
            advise_move_back(move),
        )


def address_on_no_node_problem(address: str, node: str) -> Problem:
    """Return the problem that ctdb has put an address on no node. `node`: where the owner is to type the commands."""
    task = (
        f"on {node}, type `ctdb reloadips all`. If `ctdb ip all` then shows no node for it, "
        "look for a link that is down in `ctdb ifaces` on both nodes"
    )
    return Problem(
        ADDRESS_ON_NO_NODE,
        address,
        f"clients of {address} are not served, because no node has that address",
        "ctdb is healthy on both nodes, and its file lists the address",
        advise_repair(node, task, orchestrate_command("status")),
    )


def refusing_share_problem(share: str, node: str, status: str, logged: str, *, serves: bool) -> Problem:
    """Return the problem that a share refuses every client on a node. `status`: what a client gets. `logged`: Samba's
    reason. `serves`: False on a standby."""
    task = f"on {node}, put back what Samba misses, or correct the `options` of [share.{share}] in cluster.toml"
    seen = f"a client gets {status}" + (f'. Samba says: "{logged}"' if logged else "")
    advice = advise_repair(node, task, orchestrate_command("up", "--apply-config"))
    return unreached_share_problem(share, node, seen, advice, is_now=serves)


def unreached_share_problem(share: str, node: str, seen: str, advice: Advice, *, is_now: bool) -> Problem:
    """Return the problem that no client opens a share on a node. `is_now`: False if that shows only after a move."""
    return Problem(
        SHARE_REFUSES,
        LayerOnNode(f"share {share}", node),
        f"the share {share} refuses every client on {node}"
        if is_now
        else f"the share {share} would refuse every client if {node} took over",
        seen,
        advice,
        Severity.CRITICAL if is_now else Severity.WARNING,
    )


def refusing_export_problem(export: str, node: str, seen: str) -> Problem:
    """Return the problem that no client can mount an export from the node that serves it."""
    task = f"on {node}, type `exportfs -r`, and correct what that and `journalctl -u nfs-mountd -u nfs-server` show"
    what = f"the export {export} refuses every client on {node}"
    return Problem(SHARE_REFUSES, LayerOnNode(f"export {export}", node), what, seen, advise_repair(node, task, CHECK))


def usual_clients_refused_problem(node: str, which: str, seen: str, advice: Advice) -> Problem:
    """Return the problem that Samba admits no client of the usual kind. `which`: such as "from 192.0.2.0/24"."""
    what = f"Samba on {node} admits no client {which}"
    return Problem(USUAL_CLIENTS_REFUSED, LayerOnNode("samba", node), what, seen, advice)


def closed_folder_problem(share: str, node: str, folder: str) -> Problem:
    """Return the problem that only root may enter a folder above a share, on a node that serves."""
    return Problem(
        SHARE_REFUSES,
        LayerOnNode(f"share {share}", node),
        f"the share {share} refuses its users on {node}",
        f"only root may enter {folder}, which is above the share's folder",
        Advice("to let users pass through that folder", ("chmod", "a+x", folder), node),
    )


def share_that_a_move_breaks(found: Iterable[Problem], there: str) -> Problem | None:
    """Return the problem of a share that refuses clients only on the node `there`; None if there is no such share."""
    kinds = (SHARE_REFUSES, USUAL_CLIENTS_REFUSED)
    refusing = {one.subject: one for one in found if one.kind in kinds and isinstance(one.subject, LayerOnNode)}
    at_present = (subject for subject, one in refusing.items() if one.severity is not Severity.WARNING)
    elsewhere = {subject.layer for subject in at_present if subject.node != there}
    return next((one for at, one in refusing.items() if at.node == there and at.layer not in elsewhere), None)


def untried_shares_problem(node: str, why: str) -> Problem:
    """Return the problem that the trial of the shares has no result."""
    advice = advise_repair(node, f"on {node}, install or repair what is named", CHECK)
    return Problem(SHARES_UNTRIED, node, f"it is not known whether the shares open on {node}", why, advice)


def facts_with_probed_outages(facts: ClusterFacts, probed: Iterable[Problem]) -> ClusterFacts:
    """Add the outages that probes have found to the facts, for display. The layer of a share that refuses its clients
    is then not Up, an address that no node has is not served, and files that hang and disks that fail are named."""
    for one in probed:
        if (headline := HEADLINES_OF_WAITS.get(one.code)) and headline not in facts.waits:
            facts = evolve(facts, waits=(*facts.waits, headline))
        elif one.code == DISK_FAILING.code:
            facts = facts_with_failing_disk(facts, one)
        elif one.code == ADDRESS_ON_NO_NODE.code and one.about not in address_holders(facts):
            facts = evolve(facts, addresses_on_no_node=(*facts.addresses_on_no_node, one.about))
        elif (
            one.code == SHARE_REFUSES.code
            and one.severity is Severity.CRITICAL
            and isinstance(one.subject, LayerOnNode)
            and any(node.name == one.subject.node for node in facts.nodes)  # a stored alarm may name a former node
        ):
            node = facts.node(one.subject.node)
            kind = "exports" if one.subject.layer.startswith("export ") else "shares"
            layer = next((fact.name for fact in node.layers if fact.kind == kind), kind)
            if node.reachable and node.layer(layer).state is not Layer.DOWN:
                share = layer_id(one.subject.layer).subject
                facts = facts_with_unserved(facts, node.name, layer, (share, one.what), one.advice)
    return facts
