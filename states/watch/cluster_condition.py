"""Reduces a picture to the condition that the history keeps, and dates it.

A supervisor learns of a fault seconds after clients do, and of a repair only by its next look. So a condition is dated
back to the evidence: when a node was last heard, when a check last passed, when the last step ended.
"""

from __future__ import annotations

import math
from collections.abc import Iterable, Iterator, Mapping

from attrs import evolve

from states.advice.data_safety import CopiesState, cluster_data_safety
from states.advice.service_status import service_statuses
from states.advice.serving_summary import ServingState, summarize_serving
from states.model.alarm import Severity
from states.model.state_enums import Role
from states.rules.node_reachability import evidence_node_is_running
from states.watch.cluster_snapshot import ClusterSnapshot, UnseenChange
from states.watch.history_records import WRITES_WAITED, Condition, Pause, PauseCause, Served

MAX_BACKDATE_SECONDS = 30.0
"""Older evidence is about another fault."""
MAX_LOOK_DELAY_SECONDS = 20.0
"""A step that ended longer before clients were seen to be served did not end the outage."""
TOLD_BY_CONDITION = frozenset(
    {"not-served", "node-unreachable", "node-off", "fencing", "frozen", "degraded", "not-whole", "unseen"}
)
"""Alarms that say what the other fields of a condition say."""


def condition_of(picture: ClusterSnapshot, *, command: bool) -> Condition:
    """The condition at the time of the picture, not yet part of a watch. `command`: a typed command is at work."""
    facts, data = picture.facts, cluster_data_safety(picture.goal, picture.facts)
    served, nodes, why = whether_served(picture)
    alarms = (one for one in picture.alarms if one.severity is not Severity.NOTICE)
    leaving = tuple(node.name for node in facts.nodes if node.leaving)
    return Condition(
        picture.at,
        "",
        0,
        served,
        data.copies,
        nodes,
        why,
        newest=() if data.copies is CopiesState.EQUAL else data.newest,
        lost=tuple(node.name for node in facts.nodes if not node.reachable),
        off=tuple(node.name for node in facts.nodes if not node.reachable and node.name in facts.nodes_known_off),
        marked=tuple(sorted(picture.maintenance | {node for node, text in picture.marks if text})),
        command=command or bool(leaving),
        leaving=leaving,
        shut_out=facts.has_witness and bool(facts.nodes_known_off),
        alarms=tuple(sorted(one.what for one in alarms if one.name not in TOLD_BY_CONDITION)),
    )


def whether_served(picture: ClusterSnapshot) -> tuple[Served, tuple[str, ...], str]:
    """Whether clients are served, by which nodes, and else why not."""
    goal, facts = picture.goal, picture.facts
    if not any(one.primaries for one in goal.resources):
        return Served.YES, (), ""
    found, services = summarize_serving(goal, facts), service_statuses(goal, facts)
    frozen = _frozen_nodes(picture)
    if frozen and not services:  # the facts of a peer that has just died still say that it serves
        return Served.NO, (), f"IO is frozen on {' and '.join(frozen)}."
    if found.answer is ServingState.YES or (found.nodes and not services):
        return Served.YES, found.nodes, ""
    dark = [node.name for node in facts.nodes if not node.reachable and node.name not in facts.nodes_known_off]
    if found.answer is ServingState.NO or any(one.runs is False for one in services):
        served = Served.PARTLY if found.answer is ServingState.PARTLY else Served.NO
    elif found.answer is ServingState.PARTLY and not services and not dark:
        served = Served.PARTLY
    else:
        served = Served.LOST if any(not evidence_node_is_running(facts, name) for name in dark) else Served.UNKNOWN
    return served, (), found.summary


def _frozen_nodes(picture: ClusterSnapshot) -> list[str]:
    """Running nodes whose IO waits for a lost peer."""
    gone = {name for name, _ in picture.silent} | {name for node in picture.facts.nodes for name in node.off}
    return [
        node.name
        for node in picture.facts.nodes
        if node.reachable and node.name not in gone
        if any(
            side.role is Role.PRIMARY and (node.fencing or (side.suspended and not wanted.tie_breaker))
            for wanted in picture.goal.resources
            for side in (node.side(wanted.name),)
        )
    ]


def wait_for_silent_peer(
    before: Condition, picture: ClusterSnapshot, *, after: float, link_timeout: float
) -> tuple[Condition, float] | None:
    """The condition while writes waited for a peer that had fallen silent, and when they went on. No state of DRBD
    shows that wait. None unless a node has given up its peer later than `after`."""
    ended = max((at for name, at in picture.gave_up if name in before.nodes), default=-math.inf)
    if len(picture.facts.nodes) == 2 and before.copies is CopiesState.EQUAL:
        # a link that is back at once may have been given up by the standby alone
        ended = max((ended, *(at for _, at in picture.gave_up if at > max(before.at, ended + MAX_BACKDATE_SECONDS))))
    if before.served is not Served.YES or ended <= after:
        return None
    began = min(
        (at for _, at in picture.silent if 0 < ended - at <= MAX_BACKDATE_SECONDS), default=ended - link_timeout
    )
    return evolve(before, at=max(began, after), served=Served.NO, nodes=(), why=WRITES_WAITED), ended


def pauses_of(picture: ClusterSnapshot, link_timeout: float, *, now: float, steady: float) -> Iterator[Pause]:
    """What the nodes know of their last pauses. `steady`: the same moment as `now`, by the clock of the looks."""
    yield from picture.stalls
    for node in picture.facts.nodes:
        if len(node.froze) == 2 and node.fresh:
            began, ended = (now - (steady - node.seen_at) - (node.ended - uptime) for uptime in node.froze)
            key = f"{node.boot_id} froze {node.froze[0]}"
            yield Pause(began - link_timeout, ended, node.name, PauseCause.FREEZE, WRITES_WAITED, key)


def is_same_condition(one: Condition, other: Condition) -> bool:
    """True if they differ in no more than time and wording."""
    return evolve(one, at=other.at, watch=other.watch, number=other.number, why=other.why) == other


def when_condition_began(
    new: Condition,
    before: Condition | None,
    picture: ClusterSnapshot,
    *,
    turned: float,
    started: Mapping[str, float],
    link_timeout: float,
    changes: Iterable[UnseenChange] = (),
    command_ended: float = -math.inf,
) -> float:
    """The time that `new` gets. `turned`: when clients last began or ceased to be served. `started`: when a repair last
    started a layer on each node. `link_timeout`: seconds that DRBD needs to notice a dead link. `changes`: those that
    the picture before this one had not seen. `command_ended`: when a typed command last gave up its lease."""
    now = new.at
    silent = {name: at for name, at in picture.silent if now - at <= MAX_BACKDATE_SECONDS}
    if before is None:
        return min((now, *silent.values()))
    if before.served is Served.YES and new.served is not Served.YES:
        if _frozen_nodes(picture):
            signs = [*silent.values()] or [now - link_timeout]
        else:
            signs = [at for name, at in silent.items() if name in before.nodes]
            signs += [_when_change_happened(one, picture) for one in changes if one.node in before.nodes]
        if picture.failing_since is not None:
            signs.append(picture.failing_since)
        return max(min((now, *signs)), turned + 0.001)
    if before.served in (Served.LOST, Served.UNKNOWN) and new.served is Served.NO and picture.failing_since is not None:
        return max(picture.failing_since, turned)
    if before.served is not Served.YES and new.served is Served.YES:
        added = _when_last_address_was_added(new, picture)
        if turned < added and now - added <= MAX_BACKDATE_SECONDS:
            return added
        ended = max((started.get(name, -math.inf) for name in new.nodes), default=-math.inf)
        ended = max(ended, command_ended, _when_writes_went_on(new, before, picture))
        if turned < ended and now - ended <= MAX_LOOK_DELAY_SECONDS:
            return ended
    signs = [at for name, at in silent.items() if name in new.lost and name not in before.lost]
    return max(min((now, *signs)), before.at + 0.001)


def _when_last_address_was_added(new: Condition, picture: ClusterSnapshot) -> float:
    """By the nodes' own records, whoever has added it. The look that shows it has just come."""
    nodes = map(picture.facts.node, new.nodes)
    ages = [node.ended - one.serves_since for node in nodes for one in node.layers if one.serves_since]
    return new.at - max(0.0, min(ages, default=math.inf))


def _when_writes_went_on(new: Condition, before: Condition, picture: ClusterSnapshot) -> float:
    """A Primary that DRBD has frozen goes on as soon as it has recorded that its peer is off."""
    nodes = [node for node in map(picture.facts.node, new.nodes) if node.off_since and not before.off]
    return new.at - max(0.0, min((node.ended - node.off_since for node in nodes), default=math.inf))


def _when_change_happened(change: UnseenChange, picture: ClusterSnapshot) -> float:
    """The middle of the time in which it can have stopped the service."""
    passed = -math.inf if picture.checks_passed_at is None else picture.checks_passed_at
    return (max(change.earliest, passed) + max(change.latest, passed)) / 2
