"""Steps that only write down on a node what is known about its copy, so that no later command needs this one's
journal."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import permutations

from states.machines.node_record import NodeRecord
from states.model.copy_age import (
    Ticket,
    has_served_alone,
    has_ticket,
    is_older_generation,
    is_outdated_or_inconsistent,
    is_resync_source,
    last_shared_generation,
    ticket_words,
)
from states.model.fencing_arbiter import FencingArbiter
from states.model.generation_identifiers import SERVED_ALONE, same_generation
from states.model.goal import ReadySteps, RunState, Step, WantedResource
from states.model.per_volume_facts import facts_per_volume, volume_numbers
from states.model.quorum import has_quorum_and_peer_io_fails, is_primary_without_quorum
from states.model.resource_on_node import ResourceOnNode
from states.model.resync_estimate import estimate_resync
from states.model.state_enums import DiskState, Role
from states.planning.step_safety_gate import admit_optional_steps, steps_to_record
from states.rules.backing_disk_repair import choose_disk_record_row

RECORDED_RESYNC_KIB = 256 * 1024
"""The record of a smaller resync would only hold up the tickets, unless DRBD says that the resync is slow."""


def pending_record_steps(run: RunState) -> ReadySteps | None:
    """Return the steps for the records that the nodes still lack, of all resources; None if there are none."""
    found = (
        record_steps_for_resource(run, wanted)
        for wanted in run.goal.resources
        if wanted.name not in run.goal.left_alone
    )
    steps = tuple(step for one in found if one is not None for step in one.steps)
    return ReadySteps(steps) if steps else None


def record_steps_for_resource(run: RunState, wanted: WantedResource) -> ReadySteps | None:
    """Return the steps for the missing records of one resource. A run tries each record once. With more than two copies
    there are no such steps, because DRBD's quorum keeps an old copy from serving."""
    facts, ledger = run.facts, run.ledger
    nodes = [facts.node(name) for name in wanted.nodes]
    if (
        wanted.node_pair_links
        or ledger.in_flight
        or run.goal.consents
        or any(node.recovery_record(wanted.name) for node in nodes)
    ):
        return None
    strange = {node.name for node in nodes if not node.reachable or node.user or node.hostname not in ("", node.name)}
    untried = (
        step
        for step in _steps_for_missing_records(run, wanted)
        if step.node not in strange and ledger.uptime_when_sent(step.key) is None
    )
    steps: dict[str, Step] = {}
    for step in admit_optional_steps(run, untried):
        steps.setdefault(step.node, step)
    return ReadySteps(tuple(steps.values())) if steps else None


def _steps_for_missing_records(run: RunState, wanted: WantedResource) -> Iterator[Step]:
    facts = run.facts
    views = facts_per_volume(facts, wanted.name)
    for number, view in zip(volume_numbers(facts, wanted.name) if len(views) > 1 else (None,), views, strict=True):
        for side, peer in permutations(view.resource_sides(wanted.name, wanted.nodes)):
            if row := choose_disk_record_row(side):
                yield Step.from_row(row, side.node, wanted.name, volume=number)
            about = wanted.for_volume(number) if number is not None else wanted
            others = [one.node(side.node).side(wanted.name) for one in views if one is not view]
            # the step marks all volumes
            markable = _may_be_marked_outdated(side, peer) and not any(map(_may_have_own_changes, others))
            if markable and (
                _peer_serves_without_this_side(run, side, peer) or _peer_seen_with_newer_data(run, about, side, peer)
            ):
                yield from steps_to_record(
                    NodeRecord.OLD_COPY,
                    side.node,
                    wanted.name,
                    words={"other": peer.node},
                    identifiers=str(side.identifiers or ""),
                )
            if _is_lone_primary_unrecorded(side) and (
                peer.node in facts.nodes_fenced or _peer_cannot_be_promoted(run, wanted, side)
            ):
                yield from steps_to_record(NodeRecord.SERVES_ALONE, side.node, wanted.name, words={"other": peer.node})
    for side, peer in permutations(facts.resource_sides(wanted.name, wanted.nodes)) if wanted.needs_ticket else ():
        if _is_only_good_copy_unrecorded(side):
            yield from steps_to_record(NodeRecord.ONLY_GOOD_COPY, side.node, wanted.name, words={"other": peer.node})
        if side.connected and not has_ticket(facts.node(side.node), wanted.name):
            yield from steps_to_record(
                NodeRecord.WHOLE_COPY,
                side.node,
                wanted.name,
                identifiers=str(side.identifiers or ""),
                replaces=True,
                words={"other": peer.node},
                args=Ticket(" ".join(ticket_words(side))),
            )
    if isinstance(wanted.arbiter, FencingArbiter) and (step := wanted.arbiter.upkeep_step(run, wanted.name)):
        yield step


def _peer_cannot_be_promoted(run: RunState, wanted: WantedResource, side: ResourceOnNode) -> bool:
    """Whether DRBD's fencing has made sure that the other copy is marked as old, on its own node too."""
    fenced = wanted.needs_ticket or (run.goal.on_nodes and wanted.fencing != "dont-care")
    return fenced and side.peer_disk in (DiskState.OUTDATED, DiskState.INCONSISTENT)


def _may_have_own_changes(side: ResourceOnNode) -> bool:
    """Whether this side may have writes that its peer lacks. DRBD keeps a bitmap identifier for as long as the peer
    lacks writes of this volume."""
    return side.identifiers is None or side.identifiers.bitmap != 0


def _may_be_marked_outdated(side: ResourceOnNode, peer: ResourceOnNode) -> bool:
    """Whether this side may be marked as outdated: it claims to have good data, and nothing uses that data."""
    # that one may be about to lose its quorum. If it keeps it, DRBD marks this side
    if has_quorum_and_peer_io_fails(side) and peer.role is Role.PRIMARY:
        return False
    if side.configured is None or side.connected or side.role is Role.PRIMARY or is_outdated_or_inconsistent(side):
        return False
    if side.attached:
        return side.disk in (DiskState.UP_TO_DATE, DiskState.CONSISTENT)
    return side.identifiers is not None and not (
        side.volume.holders or side.volume.grown or side.volume.elsewhere or side.trying
    )


def _peer_serves_without_this_side(run: RunState, side: ResourceOnNode, peer: ResourceOnNode) -> bool:
    """Whether the peer runs a service without this side. DRBD 9's identifiers would show that only after the next
    write."""
    goal = run.goal
    alone = peer.role is Role.PRIMARY and peer.trying and not peer.connected and not is_primary_without_quorum(peer)
    watched = goal.unasked and goal.stack is not None and goal.stack.profile.fails_over
    return watched and alone and side.disk is DiskState.UP_TO_DATE and side.trying


def _peer_seen_with_newer_data(
    run: RunState, wanted: WantedResource, side: ResourceOnNode, peer: ResourceOnNode
) -> bool:
    """Whether the other node shows newer data now, or did when it was last seen. A journal that is merely old proves
    nothing."""
    own = side.identifiers
    if own is None:
        return False
    if run.facts.node(peer.node).reachable:  # a run that can connect the two makes the record needless
        stuck = not run.goal.unasked or (side.trying and peer.trying)
        return (
            stuck
            and peer.identifiers is not None
            and not is_outdated_or_inconsistent(peer)
            and is_older_generation(own, peer.identifiers)
        )
    known = {node: found for label, node, found in run.ledger.newest if label == wanted.drbdadm_name}
    theirs = known.get(peer.node)
    # what it wrote then has not come here: this side would have no such past
    if theirs is not None and theirs.current == SERVED_ALONE:
        return own.bitmap == 0 and side.node in known and same_generation(known[side.node].current, own.current)
    return theirs is not None and is_older_generation(own, theirs)


def _is_lone_primary_unrecorded(side: ResourceOnNode) -> bool:
    """Whether this side is Primary without its peer, while its record of that is missing or out of date."""
    serves = (
        side.role is Role.PRIMARY and side.disk is DiskState.UP_TO_DATE and not side.connected and not side.suspended
    )
    if not serves or side.identifiers is None:
        return False
    return side.volume.alone_since is None or not same_generation(
        side.volume.alone_since, last_shared_generation(side.identifiers)
    )


def _is_only_good_copy_unrecorded(side: ResourceOnNode) -> bool:
    """Whether this side serves as the source of a long resync, and has no record of that yet. The other node gets no
    ticket before this one has seen the resync end, and that ends the record."""
    copies = all(is_resync_source(one) and one.identifiers is not None and one.identifiers.bitmap for one in side.each)
    rest = estimate_resync((side,))
    lasts = rest.is_long or rest.left >= RECORDED_RESYNC_KIB
    return copies and lasts and side.role is Role.PRIMARY and not has_served_alone(side)
