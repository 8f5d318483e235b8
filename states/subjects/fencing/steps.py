"""The kinds of steps that give a ticket, and that use a fence agent on `Step.victim`."""

from __future__ import annotations

from states.machines.node_record import NodeRecord
from states.model.connection_log import ConnectionLog
from states.model.copy_age import Ticket
from states.model.facts import ClusterFacts, NodeFacts
from states.model.per_volume_facts import map_volumes
from states.model.resource_on_node import ResourceOnNode
from states.model.state_enums import (
    ConnectionState,
    DiskState,
    Node,
    ReplicationState,
    Role,
    TransitionTrigger,
)
from states.model.state_table import OnNodes, Row
from states.model.step_definition import ITSELF, NONE, StepKind
from states.model.step_effects import PlannedStep


def _after_ticket(planned: PlannedStep) -> ClusterFacts:
    step = planned.step
    return planned.with_node(
        tickets=tuple({**dict(planned.node.tickets), step.resource: step.arguments(Ticket).words}.items())
    )


def with_victim_off(planned: PlannedStep, *, was_running: bool = False) -> ClusterFacts:
    """The node has on record that the victim is off. If that was running, DRBD has seen the connection end."""
    node, victim = planned.node, planned.facts.node(planned.step.victim)
    off = tuple(dict.fromkeys((*node.off, victim.name)))
    if not was_running:
        return planned.with_node(off=off)
    lost = ConnectionLog(parted_at=node.uptime, saw_parting=True)

    def without_peer(side: ResourceOnNode) -> ResourceOnNode:
        apart = side.changed(connection=ConnectionState.CONNECTING, replication=ReplicationState.OFF, log=lost)
        return apart.changed(peer_role=Role.UNKNOWN, peer_disk=DiskState.UNKNOWN) if side.connected else side

    facts = planned.with_node(
        off=off, sides=tuple([(name, map_volumes(side, without_peer)) for name, side in node.sides])
    )
    return facts.with_node(NodeFacts(victim.name, Node.UNREACHABLE, victim.seen_at, "it was fenced"))


GIVE_TICKET = StepKind(
    "give-ticket",
    30,
    only_records=True,
    rules=("ticket-for-equal-copies",),
    takes=Ticket,
    effect=_after_ticket,
    plain_name="allow a take-over",
)
ASK_POWER = StepKind(
    "ask-power-switch", 30, NONE, ITSELF, only_records=True, rules=("witness-decides",), effect=with_victim_off
)
# an agent tries again
FENCE_PEER = StepKind(
    "fence-peer",
    120,
    waits_for=ITSELF,
    hands_over=True,
    rules=(
        "guards-in-force",
        "tie-breaker-is-primary",
        "witness-decides",
        "fence-the-lost-only",
        "take-over-needs-ticket",
        "node-is-leaving",
    ),
    excludes_peer=True,
    effect=lambda planned: with_victim_off(planned, was_running=planned.facts.node(planned.step.victim).reachable),
    history_words=("had {node} switch its peer off", "have {node} switch its peer off"),
)


RECORDS = (
    Row(
        "give_ticket",
        NodeRecord.WHOLE_COPY,
        NodeRecord.RECORDED,
        TransitionTrigger.US,
        GIVE_TICKET,
        OnNodes.EACH,
        because="it has all that {other} has, so it may take over",
    ),
)
"""This subject's rows of the list of records."""
