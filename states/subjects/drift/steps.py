"""A difference between what runs on a node and what cluster.toml wishes: kinds of steps, table and state.

From Disconnected, the resource's own table connects the two sides again.
"""

from __future__ import annotations

from enum import Enum
from functools import partial

from attrs import frozen

from states.machines.node_record import NodeRecord
from states.model.facts import ClusterFacts, NodeFacts
from states.model.fast_evolve import evolve
from states.model.goal import Step
from states.model.resource_on_node import ResourceOnNode
from states.model.running_config import ADDRESS_SETTING, RecordsOnNode, Retirement, ServiceRecord, SettingDifference
from states.model.state_enums import (
    ConnectionState,
    Layer,
    Role,
    TransitionTrigger,
)
from states.model.state_table import OnNodes, Row
from states.model.step_definition import ALL, GENERAL_RULES, ITSELF, NONE, RESOURCE, Purpose, StepKind
from states.model.step_effects import PlannedStep, with_layers, with_new_generation

QUORUM_SETTINGS = ("quorum", "on-no-quorum")


@frozen
class SettingNames:
    """The settings of DRBD that a step brings to their wished values."""

    names: tuple[str, ...]


@frozen
class Parting:
    """`renews`: the step gives its side a new identifier. A Primary that is left alone does that by itself."""

    renews: bool


@frozen
class MissingGuards:
    """The quorum or fencing that `Step.peer` runs with in place of the wished one; "" once it has them again."""

    words: str


def _with_settings(planned: PlannedStep, side: ResourceOnNode) -> ResourceOnNode:
    if side.in_force is None:
        return side
    step = planned.step
    done = [
        one
        for one in side.in_force.differences
        if one.name in step.arguments(SettingNames).names and step.peer in ("", one.peer)
    ]
    guards = tuple(
        (name, next((one.wished for one in done if one.name == name), value)) for name, value in side.in_force.guards
    )
    left = tuple(one for one in side.in_force.differences if one not in done)
    policy = planned.wanted.on_no_quorum if any(one.name in QUORUM_SETTINGS for one in done) else side.on_no_quorum
    return evolve(side, in_force=evolve(side.in_force, guards=guards, differences=left), on_no_quorum=policy)


def _after_leaving_address(planned: PlannedStep) -> ClusterFacts:
    node, peer = planned.step.node, planned.step.peer

    def parted(side: ResourceOnNode) -> ResourceOnNode:
        if side.node == node:
            return _with_settings(planned, side).changed_towards(peer, connection=ConnectionState.STAND_ALONE)
        return side.changed_towards(node, connection=ConnectionState.CONNECTING) if side.trying else side

    return planned.with_sides(parted, node, *([peer] if planned.facts.node(peer).reachable else []))


def _parted_to_copy(step: Step, side: ResourceOnNode) -> ResourceOnNode:
    own = side.node == step.node
    if own if step.arguments(Parting).renews else side.role is Role.PRIMARY:
        side = with_new_generation(side)
    return side.changed(growth=None, connection=ConnectionState.STAND_ALONE if own else ConnectionState.CONNECTING)


def _after_noting_guards(planned: PlannedStep) -> ClusterFacts:
    step, kept = planned.step, planned.node.records or RecordsOnNode()
    notes = tuple(note for note in kept.unguarded if note[:2] != (step.resource, step.peer))
    notes += ((step.resource, step.peer, words),) if (words := step.arguments(MissingGuards).words) else ()
    return planned.with_node(records=evolve(kept, unguarded=notes))


def _with_record(node: NodeFacts, record: ServiceRecord) -> NodeFacts:
    kept = node.records or RecordsOnNode()
    others = (one for one in kept.started if one.resource != record.resource)
    return evolve(node, records=evolve(kept, started=(*others, record)))


def _after_retiring(planned: PlannedStep) -> ClusterFacts:
    node, given = planned.node, planned.step.arguments(Retirement)
    facts = planned.facts.with_node(_with_record(node, evolve(given.record, running=())))
    kept = (f"{part.kind} {given.stops.service}" for part in given.stops.parts if part in given.record.parts)
    return with_layers(facts, [node.name], kept, Layer.DOWN)


ADJUST = StepKind(
    "adjust-settings",
    60,
    NONE,
    RESOURCE,
    takes=SettingNames,
    effect=lambda planned: planned.with_sides(partial(_with_settings, planned)),
    purpose=Purpose.ADJUST,
)
LEAVE_ADDRESS = StepKind("leave-old-address", 60, NONE, RESOURCE, takes=SettingNames, effect=_after_leaving_address)
COPY_GROWTH = StepKind(
    "copy-new-part",
    60,
    NONE,
    RESOURCE,
    takes=Parting,
    effect=lambda planned: planned.with_sides(partial(_parted_to_copy, planned.step), *planned.wanted.nodes),
)
# a unit may take minutes to stop
RETIRE = StepKind("stop-leftovers", 600, NONE, ALL, takes=Retirement, effect=_after_retiring, purpose=Purpose.RETIRE)
NOTE_GUARDS = StepKind(
    "note-guards",
    30,
    NONE,
    ITSELF,
    only_records=True,
    exempt_from=GENERAL_RULES,
    takes=MissingGuards,
    effect=_after_noting_guards,
    plain_name="record the peer's fencing",
)
RECORD_SERVICE = StepKind(
    "record-service",
    30,
    NONE,
    ITSELF,
    only_records=True,
    takes=ServiceRecord,
    effect=lambda planned: planned.facts.with_node(_with_record(planned.node, planned.step.arguments(ServiceRecord))),
    purpose=Purpose.RECORD_SERVICE,
)


class Drift(Enum):
    """What differs."""

    OTHER_SETTINGS = "OtherSettings"
    OLD_ADDRESS = "OldAddress"
    GROWN = "Grown"  # the new part of the device was not copied
    LEFTOVERS = "Leftovers"  # parts of a service that cluster.toml names no more
    DISCONNECTED = "Disconnected"
    AS_WISHED = "AsWished"


D, US, EACH = Drift, TransitionTrigger.US, OnNodes.EACH

# fmt: off
TABLE = (
    Row("adjust",         D.OTHER_SETTINGS, D.AS_WISHED,    US, ADJUST,        EACH, because="DRBD runs with {found}"),
    Row("leave_address",  D.OLD_ADDRESS,    D.DISCONNECTED, US, LEAVE_ADDRESS, EACH, because="DRBD runs with {found}"),
    Row("copy_new_part",  D.GROWN,          D.DISCONNECTED, US, COPY_GROWTH,   OnNodes.OTHER, because="both disks were enlarged"),
    Row("stop_leftovers", D.LEFTOVERS,      D.AS_WISHED,    US, RETIRE,        EACH, because="cluster.toml no longer names {found}"),
)
# fmt: on

MACHINES = {"drift": TABLE}


def settings_state(differences: tuple[SettingDifference, ...]) -> Drift:
    """The state of a side whose kernel has these differences."""
    if any(one.name == ADDRESS_SETTING for one in differences):
        return D.OLD_ADDRESS
    return D.OTHER_SETTINGS if differences else D.AS_WISHED


def growth_state(sides: tuple[ResourceOnNode, ...]) -> Drift:
    """A device that grew while its sides met has marked blocks that DRBD does not copy."""
    uncopied = (
        one.volume.growth is not None and one.volume.growth.uncopied and one.out_of_sync
        for side in sides
        for one in side.each
    )
    return D.GROWN if any(uncopied) else D.AS_WISHED


RECORDS = (
    Row(
        "note_guards",
        NodeRecord.PEER_GUARDS_CHANGED,
        NodeRecord.RECORDED,
        TransitionTrigger.US,
        NOTE_GUARDS,
        OnNodes.EACH,
        because="{other} {found}",
    ),
    Row(
        "record_service",
        NodeRecord.NEW_SERVICE_PARTS,
        NodeRecord.RECORDED,
        TransitionTrigger.US,
        RECORD_SERVICE,
        OnNodes.EACH,
        because="`up` can then stop what is taken out of [service.{name}]",
    ),
)
"""This subject's rows of the list of records."""
