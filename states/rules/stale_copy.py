"""The rule against serving alone from a copy that may be the older one, and the advice for that case."""

from __future__ import annotations

from states.model.connection_settings import discarding_policies
from states.model.copy_age import (
    attached_since_last_connection,
    has_outdated_peer_in_sight,
    has_served_alone,
    has_ticket,
    is_older_generation,
    is_outdated_or_inconsistent,
    may_take_over_by_ticket,
)
from states.model.facts import ClusterFacts
from states.model.goal import Goal, RunLedger, WantedResource
from states.model.lifetime import LIFETIME_PATH
from states.model.quorum import has_quorum_without_peer
from states.model.remedy import (
    UP,
    Advice,
    ManualTask,
    ManualTaskKind,
    advise_node_before_risk,
    advise_repair,
    advise_script,
    orchestrate_command,
)
from states.model.resource_on_node import ResourceOnNode
from states.model.state_enums import Direction, DiskState, Role
from states.rules.other_cluster_managers import find_resource_manager
from states.rules.rule_context_and_violation import RuleContext

RULE = "no-start-alone-unsure"
RISK_FLAG = "--risk-old-data"


def refuse_start_on_maybe_stale_copy(asked: RuleContext) -> tuple[str, Advice] | None:
    """Rule no-start-alone-unsure: without a person's decision, a node starts alone only if it can know that it has
    every write."""
    side, other = asked.own_side, asked.peer_side.node
    if asked.goal.risks_old_data and not asked.goal.unasked:
        return None
    if old := old_copy(asked.facts, side.node, asked.wanted.name):
        return old[0], _advise_peer_or_risk(side.node, other, f"Files on {side.node} will be missing or damaged")
    if asked.wanted.is_link or has_quorum_without_peer(side):  # DRBD's quorum vouches for it
        return None
    if has_outdated_peer_in_sight(asked.facts, asked.wanted, side.node):
        return None
    if asked.wanted.needs_ticket:
        node = asked.facts.node(side.node)
        current = may_take_over_by_ticket(node, asked.wanted)
        why = (
            asked.wanted.arbiter.why_ticket_is_void(node)
            if has_ticket(node, asked.wanted.name)
            else "its copy has not been confirmed as equal since it last started or caught up"
        )
    else:
        current = attached_since_last_connection(side, asked.wanted)
        why = "nothing shows that they were connected since DRBD last started"
    if current or (side.role is Role.PRIMARY and side.attached) or has_served_alone(side):
        return None
    seen = f"{side.node} cannot know whether {other} wrote later: {why}"
    return seen, _advise_peer_or_risk(side.node, other, describe_stale_data_risk(side.node, other))


def _advise_peer_or_risk(node: str, other: str, cost: str) -> Advice:
    risky = Advice(f"to serve from {node} anyway", orchestrate_command("up", "--degraded", RISK_FLAG), cost=cost)
    return advise_node_before_risk(other, risky)


def describe_stale_data_risk(node: str, other: str) -> str:
    """The cost of serving from a copy of unknown age."""
    return f"If {other} wrote later, {node} lacks those writes, and the two will have a split brain"


def advise_starting_newer_node(other: str, why: str = "") -> Advice:
    """Advise switching on the node with the newer data, when the reachable copy is known to be old."""
    lost = "If that data is lost for good, see `orchestrate explain 'The newer data is lost for good'`"
    return Advice(
        "when it runs",
        UP,
        first=ManualTask(ManualTaskKind.SWITCH_ON, f"{why}switch on {other}, which has the newer data. {lost}", other),
    )


def first_manual_promote_advice(
    goal: Goal, facts: ClusterFacts, lost: str, ledger: RunLedger | None = None
) -> Advice | None:
    """Return advice for the first resource that cannot be used while `lost` is away, or None. Only for clusters with
    DRBD alone."""
    pairs = [
        one
        for one in goal.resources
        if goal.stack is None and goal.direction is Direction.UP and lost in one.nodes and not one.node_pair_links
    ]
    found = (
        advise_manual_promotion(facts, one, lost, ledger)
        for one in pairs
        if find_resource_manager(facts, one.name) is None
    )
    return next((advice for advice in found if advice is not None), None)


def advise_manual_promotion(
    facts: ClusterFacts, wanted: WantedResource, lost: str, ledger: RunLedger | None = None
) -> Advice | None:
    """How to use the data of a resource without fencing while `lost` is away. None if a node that answers is Primary
    already, or has no copy that could serve."""
    sides = [facts.node(name).side(wanted.name) for name in wanted.nodes if name != lost and facts.node(name).reachable]
    if not sides or any(
        side.role is Role.PRIMARY or side.identifiers is None or side.volume.touched or side.volume.holders
        for side in sides
    ):
        return None
    side = sides[0]
    if any(
        is_outdated_or_inconsistent(one)
        or _ledger_knows_newer_data(one, wanted, ledger or RunLedger(), several=bool(side.has_several_volumes))
        for one in side.each
    ):
        state = side.disk.value if side.disk in (DiskState.OUTDATED, DiskState.INCONSISTENT) else "old"
        return advise_starting_newer_node(lost, f"the copy on {side.node} is {state}: ")
    if attached_since_last_connection(side, wanted):
        cost = (
            f"If the link broke before {lost} stopped, {side.node} lacks what {lost} wrote in "
            f"between{_auto_discard_warning(side, wanted, lost)}"
        )
        steps = ""
    else:
        steps = "" if side.attached else f", and type `drbdadm up {wanted.name}` on {side.node}"
        cost = describe_stale_data_risk(side.node, lost) + _auto_discard_warning(side, wanted, lost)
    task = ManualTask(ManualTaskKind.DECIDE, f"make sure that {lost} has no power{steps}", lost)
    risky = Advice(f"to serve without {lost}", ("drbdadm", "primary", wanted.name), side.node, cost, task)
    return advise_node_before_risk(lost, risky)


def _ledger_knows_newer_data(side: ResourceOnNode, wanted: WantedResource, ledger: RunLedger, *, several: bool) -> bool:
    label = wanted.for_volume(side.volume.number).drbdadm_name if several else wanted.name
    own = side.identifiers
    return own is not None and any(is_older_generation(own, known) for name, _, known in ledger.newest if name == label)


def _auto_discard_warning(side: ResourceOnNode, wanted: WantedResource, lost: str) -> str:
    """A further sentence if DRBD would end that split brain by discarding one side."""
    policies = sorted(discarding_policies(side.running or side.filed))
    if not policies:
        return ""
    named = ", ".join(f"{name} {value}" for name, value in policies)
    return (
        f". DRBD would then discard one node's writes without asking ({named}). To prevent that, type "
        f"`drbdadm disconnect {wanted.name}` on {side.node} before {lost} starts"
    )


def was_set_back(facts: ClusterFacts, name: str) -> bool:
    """Whether a node has lived for a shorter time than another one has seen it live."""
    found = {
        one.name: one.installation.lifetime for one in facts.nodes if one.installation and one.installation.lifetime
    }
    return name in found and any(
        found[name].is_behind(one) for other, one in found.items() if other != name or one.is_set_back
    )


def old_copy(facts: ClusterFacts, name: str, resource: str) -> tuple[str, Advice] | None:
    """Return the evidence that this node's disk has gone back in time, and the advice for while its peer runs. None if
    there is no evidence."""
    node = facts.node(name)
    if was_set_back(facts, name):
        script = f"drbdadm invalidate all && rm {LIFETIME_PATH}"
        seen = f"{name} was set back in time, as by a restored snapshot, so its copy is old although DRBD calls it UpToDate"
        return seen, advise_script(name, "to have it copied anew", script)
    found = node.installation.rehearsal if node.installation else None
    for one in found.failures if found else ():
        if one.old_copy_of == resource:
            return f"{node.name} {one.what}", advise_repair(node.name, f"on {node.name}, {one.task}", UP)
    return None
