"""Reduces a snapshot to the condition that the history keeps, and dates it.

A supervisor learns of a fault seconds after clients do, and of a repair only by its next look. So a condition is dated
back to the evidence: when a node was last heard, when a check last passed, when the last step ended.
"""

from __future__ import annotations

import math
from collections.abc import Iterable, Iterator, Mapping

from attrs import evolve

from states.diagnosis.causes import has_lost_disk
from states.health.data_safety import CopiesState
from states.health.serving_summary import ServingState, ServingSummary, list_names
from states.history.records import WRITES_WAITED, Condition, Deed, DeedKind, Pause, PauseCause, Served
from states.machines.addresses import address_holders
from states.model.facts import ClusterFacts
from states.model.problem import Severity
from states.model.state_enums import Role
from states.planning.waiting_advice import cluster_fences_by_itself
from states.rules.node_reachability import evidence_node_is_running
from states.watch.cluster_snapshot import ClusterSnapshot, UnseenChange


def unserved_addresses(addresses: Iterable[str], facts: ClusterFacts, serving: ServingSummary) -> tuple[str, ...]:
    """Return the addresses that are on no serving node. The nodes are not looked at in the same moment. So an address
    that is seen nowhere counts only if a node is known not to serve: otherwise it is on its way to that node. Nothing
    is known of the addresses of a node that may run."""
    idle = [facts.node(name) for name in serving.obstacles if name not in serving.nodes]
    if not serving.nodes or not idle:
        return ()
    seen_at = max(facts.node(name).seen_at for name in serving.nodes)
    known = all(node.seen_at >= seen_at if node.reachable else node.name in facts.nodes_fenced for node in idle)
    holders = address_holders(facts)
    return tuple(one for one in addresses if (holders[one] not in serving.nodes if one in holders else known))


MAX_BACKDATE_SECONDS = 30.0
"""Older evidence is about another fault."""
MAX_LOOK_DELAY_SECONDS = 20.0
"""A step that ended longer before clients were seen to be served did not end the outage."""


def condition_of(snapshot: ClusterSnapshot, *, command: bool, addresses: tuple[str, ...] = ()) -> Condition:
    """The condition at the time of the snapshot, not yet part of a watch. `command`: a typed command is at work.
    `addresses`: those that move where both nodes serve."""
    facts, data = snapshot.facts, snapshot.health.data
    served, nodes, why = whether_served(snapshot)
    unserved = unserved_addresses(addresses, facts, snapshot.health.serving) if served is Served.YES else ()
    if unserved:
        served, why = (
            Served.PARTLY,
            f"{list_names(unserved)} {'is' if len(unserved) == 1 else 'are'} on no node that serves.",
        )
    idle = (name for name in snapshot.health.serving.obstacles if addresses and name not in nodes)
    serious = (one for one in snapshot.alarms if one.severity is not Severity.NOTICE)
    alarms = sorted((one.what, one.severity.value) for one in serious if not one.kind.implied_in_history)
    leaving = tuple(node.name for node in facts.nodes if node.leaving)
    sides = (side for one in snapshot.goal.resources for side in facts.resource_sides(one.name, one.nodes))
    return Condition(
        snapshot.at,
        "",
        0,
        served,
        data.copies,
        nodes,
        why,
        newest=() if data.copies is CopiesState.EQUAL else data.newest,
        lost=tuple(node.name for node in facts.nodes if not node.reachable),
        off=tuple(node.name for node in facts.nodes if not node.reachable and node.name in facts.nodes_known_off),
        marked=tuple(sorted(snapshot.maintenance | {node for node, text in snapshot.marks if text})),
        command=command or bool(leaving),
        leaving=leaving,
        diskless=tuple(sorted({side.node for side in sides if side.connected and has_lost_disk(side)})),
        shut_out=snapshot.goal.arbiter.shuts_out and bool(facts.nodes_known_off),
        alarms=tuple(what for what, _ in alarms),
        severities=tuple(severity for _, severity in alarms),
        addresses=tuple(f"{address} {node}" for address, node in sorted(address_holders(facts).items())),
        unserved=unserved,
        idle=tuple(name for name in idle if nodes and facts.node(name).reachable),
    )


def whether_served(snapshot: ClusterSnapshot) -> tuple[Served, tuple[str, ...], str]:
    """Whether clients are served, by which nodes, and else why not."""
    goal, facts = snapshot.goal, snapshot.facts
    if not any(one.primaries for one in goal.resources):
        return Served.YES, (), ""
    found = snapshot.health.serving
    if found.is_running or (found.nodes and not found.services):
        return Served.YES, found.nodes, ""
    if not found.services and found.answer is not ServingState.PARTLY and (frozen := _frozen_nodes(snapshot)):
        silent = [name for name, _ in snapshot.silent if name in found.obstacles]
        cause = f"{list_names(silent)} stopped answering, and " if silent else ""
        return Served.NO, (), f"{cause}IO is frozen on {' and '.join(frozen)}."
    dark = [node.name for node in facts.nodes if not node.reachable and node.name not in facts.nodes_fenced]
    if found.answer is ServingState.NO or any(one.runs is False for one in found.services):
        served = Served.PARTLY if found.answer is ServingState.PARTLY else Served.NO
    elif found.answer is ServingState.PARTLY and not found.services and (not dark or _frozen_nodes(snapshot)):
        served = Served.PARTLY
    else:
        lost = any(not evidence_node_is_running(facts, name) and not facts.is_only_slow(name) for name in dark)
        served = Served.LOST if lost else Served.UNKNOWN
    return served, (), found.summary


def _frozen_nodes(snapshot: ClusterSnapshot) -> list[str]:
    """Running nodes whose IO waits for a lost peer."""
    gone = {name for name, _ in snapshot.silent} | {name for node in snapshot.facts.nodes for name in node.off}
    return [
        node.name
        for node in snapshot.facts.nodes
        if node.reachable and node.name not in gone
        if any(
            side.role is Role.PRIMARY and (node.fencing or (side.suspended and not wanted.tie_breaker))
            for wanted in snapshot.goal.resources
            for side in (node.side(wanted.name),)
        )
    ]


def wait_for_silent_peer(
    before: Condition, snapshot: ClusterSnapshot, *, after: float, link_timeout: float
) -> tuple[Condition, float] | None:
    """The condition while writes waited for a peer that had fallen silent, and when they went on. No state of DRBD
    shows that wait. None unless a node has given up its peer later than `after`."""
    ended = max((at for name, at in snapshot.gave_up if name in before.nodes), default=-math.inf)
    if len(snapshot.facts.nodes) == 2 and before.copies is CopiesState.EQUAL:
        # a link that is back at once may have been given up by the standby alone
        ended = max((ended, *(at for _, at in snapshot.gave_up if at > max(before.at, ended + MAX_BACKDATE_SECONDS))))
    if before.served is not Served.YES or ended <= after:
        return None
    began = min(
        (at for _, at in snapshot.silent if 0 < ended - at <= MAX_BACKDATE_SECONDS), default=ended - link_timeout
    )
    waiting = evolve(before, served=Served.NO, nodes=(), why=WRITES_WAITED, writes_waited=True)
    return evolve(waiting, at=max(began, after)), ended


def pauses_of(snapshot: ClusterSnapshot, link_timeout: float, *, now: float, steady: float) -> Iterator[Pause]:
    """Yield the last stalls, silences and freezes that the snapshot shows. `steady`: the same moment as `now`, by the
    clock of the looks."""
    yield from snapshot.stalls
    for node in snapshot.facts.nodes:
        if len(node.freeze_uptimes) == 2 and node.fresh:
            began, ended = (now - (steady - node.seen_at) - (node.ended - uptime) for uptime in node.freeze_uptimes)
            key = f"{node.boot_id} froze {node.freeze_uptimes[0]}"
            yield Pause(began - link_timeout, ended, node.name, PauseCause.FREEZE, WRITES_WAITED, key)


def fences_of(snapshot: ClusterSnapshot, *, now: float, steady: float) -> Iterator[Deed | Pause]:
    """Yield the last fence of each node, and where both nodes serve, the time for which that node waited for it. The
    arguments are those of `pauses_of`."""
    for node in snapshot.facts.nodes:
        if (fence := node.last_fence) is None or not node.fresh:
            continue
        booted, key = now - (steady - node.seen_at) - node.ended, f"{node.boot_id} fenced {fence.uptime}"
        words = fence.describe(node.name, dated=False)
        yield Deed(booted + fence.uptime, DeedKind.NODE_FENCE, node.name, fence.victim, words, key=key)
        if fence.waiting_since and cluster_fences_by_itself(snapshot.goal):
            why = f"{node.name} waited until {fence.victim} was off."
            began, ended = booted + fence.waiting_since, booted + fence.uptime
            yield Pause(began, ended, node.name, PauseCause.FENCE, why, f"{key} waited")


def is_same_condition(one: Condition, other: Condition) -> bool:
    """Whether two conditions differ in no more than time and wording."""
    same_cause = evolve(one, why=other.why, writes_waited=other.writes_waited)
    return evolve(same_cause, at=other.at, watch=other.watch, number=other.number) == other


def when_condition_began(
    new: Condition,
    before: Condition | None,
    snapshot: ClusterSnapshot,
    *,
    turned: float,
    started: Mapping[str, float],
    link_timeout: float,
    changes: Iterable[UnseenChange] = (),
    command_ended: float = -math.inf,
) -> float:
    """Estimate when the condition `new` began. `turned`: when clients last began or ceased to be served. `started`:
    when a repair last started a layer on each node. `link_timeout`: seconds that DRBD needs to notice a dead link.
    `changes`: those that the snapshot before this one had not seen. `command_ended`: when a typed command last gave up
    its lease."""
    now = new.at
    silent = {name: at for name, at in snapshot.silent if now - at <= MAX_BACKDATE_SECONDS}
    if before is None:
        return min((now, *silent.values()))
    if before.served is Served.YES and new.served is not Served.YES:
        if _frozen_nodes(snapshot):
            signs = [*silent.values()] or [now - link_timeout]
        else:
            signs = [at for name, at in silent.items() if name in before.nodes]
            signs += [_when_change_happened(one, snapshot) for one in changes if one.node in before.nodes]
        if snapshot.failing_since is not None:
            signs.append(snapshot.failing_since)
        return max(min((now, *signs)), turned + 0.001)
    if (
        before.served in (Served.LOST, Served.UNKNOWN)
        and new.served is Served.NO
        and snapshot.failing_since is not None
    ):
        return max(snapshot.failing_since, turned)
    if before.served is not Served.YES and new.served is Served.YES:
        added = _when_last_address_was_added(new, snapshot)
        if turned < added and now - added <= MAX_BACKDATE_SECONDS:
            return added
        ended = max((started.get(name, -math.inf) for name in new.nodes), default=-math.inf)
        ended = max(ended, command_ended, _when_writes_went_on(new, before, snapshot))
        if turned < ended and now - ended <= MAX_LOOK_DELAY_SECONDS:
            return ended
    signs = [at for name, at in silent.items() if name in new.lost and name not in before.lost]
    return max(min((now, *signs)), before.at + 0.001)


def _when_last_address_was_added(new: Condition, snapshot: ClusterSnapshot) -> float:
    """Return when the last address was added, by the nodes' own records, whichever program has added it. This assumes
    that the look that shows it has just come."""
    nodes = map(snapshot.facts.node, new.nodes)
    ages = [node.ended - one.serves_since for node in nodes for one in node.layers if one.serves_since]
    return new.at - max(0.0, min(ages, default=math.inf))


def _when_writes_went_on(new: Condition, before: Condition, snapshot: ClusterSnapshot) -> float:
    """Return when a Primary that DRBD had frozen resumed its writes. It does so as soon as it has recorded that its
    peer is off."""
    nodes = [node for node in map(snapshot.facts.node, new.nodes) if node.off_since and not before.off]
    return new.at - max(0.0, min((node.ended - node.off_since for node in nodes), default=math.inf))


def _when_change_happened(change: UnseenChange, snapshot: ClusterSnapshot) -> float:
    """Estimate when a change stopped the service: the middle of the time in which it can have done so."""
    passed = -math.inf if snapshot.checks_passed_at is None else snapshot.checks_passed_at
    return (max(change.earliest, passed) + max(change.latest, passed)) / 2
