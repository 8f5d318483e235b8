"""A ticket says that a node's copy has every confirmed write, for as long as its disk stays UpToDate.

With `fencing resource-and-stonith`, a Primary confirms no write without its peer until that peer is off or Outdated.
Both end the ticket: it is kept in /run, and it names the generation identifiers, which every resync changes. An
arbiter that leaves the loser running ends no ticket, so it says itself whether one still counts.
"""

from __future__ import annotations

from states.model.copy_age import has_ticket, is_resync_source
from states.model.generation_identifiers import same_generation
from states.model.remedy import STATUS, UP, Advice, ManualTask, ManualTaskKind, orchestrate_command
from states.model.state_enums import DiskState
from states.model.write_guards import describe_quorum_fencing_drift
from states.rules.fence_running_node import is_synchronous_replica
from states.rules.rule_context_and_violation import RuleContext, SafetyRule


def _refuse_ticket_unless_copies_equal(asked: RuleContext) -> tuple[str, Advice] | None:
    """Refuse a ticket unless both nodes report equal copies. If the link breaks just as a resync ends, one node still
    takes its peer for Inconsistent, and DRBD does not freeze that node."""
    sides = (asked.own_side, asked.peer_side)
    if any(describe_quorum_fencing_drift(side, asked.wanted) for side in sides):
        apply = Advice(command=UP)
        return "DRBD does not freeze a node without its peer yet", apply
    whole = all(is_synchronous_replica(side) and side.peer_disk is DiskState.UP_TO_DATE for side in sides)
    own, theirs = (side.identifiers for side in sides)
    # with such a record, the other node could later be promoted although this one has not been switched off
    whole = whole and asked.step.node not in asked.facts.node(asked.peer_side.node).off
    if whole and own is not None and theirs is not None and same_generation(own.current, theirs.current):
        return None
    wait = ManualTask(ManualTaskKind.WAIT, "wait until both nodes are connected and UpToDate")
    return "the two nodes do not both say that they are connected, with the same data", Advice(command=UP, first=wait)


def _refuse_fencing_without_ticket(asked: RuleContext) -> tuple[str, Advice] | None:
    """Refuse to fence the peer if this node may lack writes. A supervisor on a node misses what happens while that node
    is cut off. Only DRBD's fencing covers that time."""
    side, name, victim = asked.own_side, asked.wanted.name, asked.peer_side.node
    by_hand = Advice(
        f"if {victim} does not come back, to switch it off",
        orchestrate_command("fence", victim),
        cost=f"If {victim} has written alone, {side.node} lacks those writes",
    )
    if asked.wanted.needs_ticket and side.connected and not has_ticket(asked.facts.node(side.node), name):
        return f"{side.node} is not yet known to have all of {name}, so it could not serve afterwards", by_hand
    if asked.goal.on_nodes and not asked.wanted.needs_ticket and not asked.wanted.on_no_quorum:
        return f"DRBD does not freeze {name} without its peer, so {victim} may have written alone", by_hand
    return None


def _refuse_promote_while_on_record_as_off(asked: RuleContext) -> tuple[str, Advice] | None:
    """Refuse to promote a node while its peer has it on record as off, or is still a resync source. With that record
    and a ticket, the peer would take over without switching this node off."""
    node, other = asked.step.node, asked.peer_side.node
    if asked.wanted.needs_ticket and node in asked.facts.node(other).off:
        return f"{other} still has {node} on record as off", Advice("to remove that record", UP)
    if asked.wanted.needs_ticket and is_resync_source(asked.peer_side):  # its mark would still let it start alone
        return f"{other} has not seen the resync end", Advice("to wait for that", UP)
    return None


def _refuse_promote_on_unproven_disk(asked: RuleContext) -> tuple[str, Advice] | None:
    """Refuse a promotion with only one disk left, unless that disk is known to have all writes. Beside a peer without a
    disk, DRBD calls an Outdated disk UpToDate. The lost disk may be too broken to show that it is newer. A bitmap
    identifier shows that the disk that is left was written last."""
    if not asked.wanted.needs_ticket or not asked.resource_pair.has_one_diskless_side:
        return None
    left, lost = sorted(asked.resource_pair.sides, key=lambda side: side.disk is DiskState.DISKLESS)
    written_last = left.identifiers is not None and left.identifiers.bitmap != 0
    unbeaten = not asked.wanted.arbiter.why_ticket_is_void(asked.facts.node(left.node), asked.facts.node(lost.node))
    if written_last or (unbeaten and has_ticket(asked.facts.node(left.node), asked.wanted.name)):
        return None
    return f"{left.node} is not known to have all writes, so the lost disk of {lost.node} may have newer data", Advice(
        "if that disk is lost for good",
        orchestrate_command("explain", "The newer data is lost for good"),
        first=ManualTask(ManualTaskKind.REPLACE_DISK, f"repair the disk of {lost.node}", lost.node),
    )


def _refuse_start_on_leaving_node(asked: RuleContext) -> tuple[str, Advice] | None:
    node = asked.step.node
    wait = ManualTask(ManualTaskKind.WAIT, f"wait until {node} is back", node)
    return (f"{node} is shutting down", Advice(command=STATUS, first=wait)) if asked.facts.node(node).leaving else None


RULES: tuple[SafetyRule, ...] = (
    SafetyRule("ticket-for-equal-copies", _refuse_ticket_unless_copies_equal),
    SafetyRule("take-over-needs-ticket", _refuse_fencing_without_ticket),
    SafetyRule("promote-after-return", _refuse_promote_while_on_record_as_off),
    SafetyRule("one-disk-needs-ticket", _refuse_promote_on_unproven_disk),
    SafetyRule("node-is-leaving", _refuse_start_on_leaving_node),
)
