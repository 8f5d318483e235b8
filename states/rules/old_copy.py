"""A node is to serve without the other one, and its copy may be the older one: the rule, and what a person is told."""

from __future__ import annotations

from states.facts import ClusterFacts, Side
from states.goal import Direction, Goal, Ledger, Wanted
from states.machines.quorum import has_majority
from states.records import is_marked_old, is_older, was_there, went_on_alone
from states.remedy import UP, Advice, ByHand, Task, ours
from states.rules.asked import Asked
from states.rules.managers import manager_of
from states.settings import discarding_policies
from states.vocabulary import DiskState, Role

RULE = "no-start-alone-unsure"
RISK_FLAG = "--risk-old-data"


def unsure(asked: Asked) -> tuple[str, Advice] | None:
    """Rule no-start-alone-unsure: without a person's decision, a node starts alone only if it can know that it has every write."""
    side, other = asked.side, asked.peer.node
    if asked.goal.risks_old_data and not asked.goal.unasked:
        return None
    if asked.wanted.is_link or has_majority(side):  # DRBD's quorum vouches for it
        return None
    if (side.role is Role.PRIMARY and side.attached) or went_on_alone(side) or was_there(side, asked.wanted):
        return None
    seen = f"{side.node} cannot know whether {other} wrote later: nothing shows that they were connected since DRBD last started"
    words = f"if you can, switch {other} on and type `orchestrate up`, which loses nothing"
    return seen, Advice(f"to serve from {side.node} anyway", ours("up", "--degraded", RISK_FLAG), cost=what_is_at_risk(side.node, other),
                        first=Task(ByHand.DECIDE, words, other))


def what_is_at_risk(node: str, other: str) -> str:
    """The cost of serving from a copy of unknown age."""
    return f"If {other} wrote later, {node} lacks those writes, and the two will have a split brain"


def switch_on_newer(other: str, why: str = "") -> Advice:
    """The way on if the copy that is there is known to be old."""
    lost = "If that data is lost for good, see `orchestrate explain 'The newer data is lost for good'`"
    return Advice("when it runs", UP, first=Task(ByHand.SWITCH_ON, f"{why}switch on {other}, which has the newer data. {lost}", other))


def by_hand(goal: Goal, facts: ClusterFacts, lost: str, ledger: Ledger | None = None) -> Advice | None:
    """With DRBD alone: the way on for the first resource that cannot be used while `lost` is away. None if there is none."""
    pairs = [one for one in goal.resources if goal.stack is None and goal.direction is Direction.UP and lost in one.nodes and not one.links]
    found = (promote_by_hand(facts, one, lost, ledger) for one in pairs if manager_of(facts, one.name) is None)
    return next((advice for advice in found if advice is not None), None)


def promote_by_hand(facts: ClusterFacts, wanted: Wanted, lost: str, ledger: Ledger | None = None) -> Advice | None:
    """How to use the data of a resource without fencing while `lost` is away. None if a node that answers is Primary already, or has
    no copy that could serve."""
    sides = [facts.node(name).side(wanted.name) for name in wanted.nodes if name != lost and facts.node(name).reachable]
    if not sides or any(side.role is Role.PRIMARY or side.identifiers is None or side.touched or side.holders for side in sides):
        return None
    side = sides[0]
    if any(is_marked_old(one) or _was_seen_newer(one, wanted, ledger or Ledger(), several=bool(side.volumes)) for one in side.each):
        state = side.disk.value if side.disk in (DiskState.OUTDATED, DiskState.INCONSISTENT) else "old"
        return switch_on_newer(lost, f"the copy on {side.node} is {state}: ")
    if was_there(side, wanted):
        cost = f"If the link broke before {lost} stopped, {side.node} lacks what {lost} wrote in between{_discards(side, wanted, lost)}"
        return Advice(f"to serve without {lost}", ("drbdadm", "primary", wanted.name), side.node, cost,
                      Task(ByHand.DECIDE, f"if you can, switch {lost} on and type `orchestrate up`. If not, make sure that it has no power",
                           lost))
    words = (f"{side.node} has not been connected since its start, so {lost} may have newer data. If you can, switch {lost} on and type "
             f"`orchestrate up`, which loses nothing. If not, make sure that {lost} has no power")
    if not side.attached:
        words += f", and type `drbdadm up {wanted.name}` on {side.node}"
    return Advice(f"to serve without {lost} anyway", ("drbdadm", "primary", wanted.name), side.node,
                  what_is_at_risk(side.node, lost) + _discards(side, wanted, lost), Task(ByHand.DECIDE, words, lost))


def _was_seen_newer(side: Side, wanted: Wanted, ledger: Ledger, *, several: bool) -> bool:
    label = wanted.of_volume(side.volume).label if several else wanted.name
    own = side.identifiers
    return own is not None and any(is_older(own, known) for name, _, known in ledger.newest if name == label)


def _discards(side: Side, wanted: Wanted, lost: str) -> str:
    """A further sentence if DRBD would end that split brain by discarding one side."""
    policies = sorted(discarding_policies(side.running or side.filed))
    if not policies:
        return ""
    named = ", ".join(f"{name} {value}" for name, value in policies)
    return (f". DRBD would then discard one side's writes without asking ({named}). To prevent that, type "
            f"`drbdadm disconnect {wanted.name}` on {side.node} before {lost} starts")
