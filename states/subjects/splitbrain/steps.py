"""The kinds of steps that recover from a split brain."""

from __future__ import annotations

from functools import partial

from attrs import frozen

from states.model.consent import Consent, RecoveryRecord
from states.model.facts import ClusterFacts, LayerFact, OperationClaimFact
from states.model.fast_evolve import evolve
from states.model.goal import WantedResource
from states.model.per_volume_facts import map_volumes
from states.model.profiles import layer_spec_by_name
from states.model.resource_on_node import ResourceOnNode
from states.model.state_enums import (
    ConnectionState,
    Layer,
)
from states.model.step_definition import DISK, NONE, Sides, StepKind
from states.model.step_effects import PlannedStep, after_create_metadata, as_unconfigured, expected_net_settings


@frozen
class ManagedAs:
    """The resource's name in the configuration of the other manager."""

    name: str


def _with_records(planned: PlannedStep, *records: RecoveryRecord) -> ClusterFacts:
    others = (one for one in planned.node.recoveries if one.consent.resource != planned.step.resource)
    return planned.with_node(recoveries=(*others, *records))


def _after_record(planned: PlannedStep) -> ClusterFacts:
    """The node's line keeps no flags of the identifiers."""
    step = planned.step
    return _with_records(planned, RecoveryRecord.parse(step.resource, step.arguments(RecoveryRecord).to_line()))


def _with_claim(planned: PlannedStep) -> ClusterFacts:
    step = planned.step
    op_id = f"expected-{step.arguments(Consent).identifiers_token}"
    return planned.with_node(
        claims=(*planned.node.claims, OperationClaimFact(op_id, step.kind.value, step.resource, 0, running=False))
    )


def _after_discard(side: ResourceOnNode, peer: ResourceOnNode, wanted: WantedResource) -> Sides:
    running = expected_net_settings(side, wanted)
    return side.changed(connection=ConnectionState.CONNECTING, running=running, trouble=None), peer


def _with_manager(planned: PlannedStep, *, paused: bool) -> ClusterFacts:
    """What one node tells the resource's manager, the others know. Each has its own record of that."""
    facts, step = planned.facts, planned.step
    for node in facts.nodes:
        managers = (
            evolve(fact, paused=paused, ours=paused if node.name == step.node else fact.ours)
            if fact.resource == step.resource
            else fact
            for fact in node.managers
        )
        facts = facts.with_node(evolve(node, managers=tuple(managers)))
    return facts


def _after_power_cycle(planned: PlannedStep) -> ClusterFacts:
    """What ran on the victim is down, and DRBD is not loaded. Its disks and files are there."""
    node = planned.facts.node(planned.step.victim)
    layers = tuple(LayerFact(one.name, _layer_state_after_boot(one), "as expected after a boot") for one in node.layers)
    sides = tuple((name, map_volumes(side, as_unconfigured)) for name, side in node.sides)
    return planned.facts.with_node(evolve(node, boot_id="another", fencing=(), layers=layers, sides=sides))


def _layer_state_after_boot(fact: LayerFact) -> Layer:
    """Files are kept; what was made once cannot be read before DRBD is up."""
    layer = layer_spec_by_name(fact.name)
    if layer.name == "module" or layer.stop:
        return Layer.DOWN
    return Layer.UNKNOWN if layer.once or layer.grows else fact.state


RECORD_CONSENT = StepKind(
    "record-consent",
    30,
    of_recovery=True,
    leaves_drbd_alone=True,
    rules=("no-discard-without-consent", "one-victim", "never-discard-the-only-good", "primary-first"),
    takes=RecoveryRecord,
    effect=_after_record,
    stage="Recording your choice on both nodes",
)
SAVE = StepKind(
    "save-changes",
    0,
    of_recovery=True,
    rules=(
        "no-discard-without-consent",
        "one-victim",
        "victim-is-idle",
        "never-discard-the-only-good",
        "primary-first",
    ),
    stage="Saving the files that {node} has changed",
    saves=True,
)
RECORD_ARCHIVE = StepKind(
    "record-archive", 30, of_recovery=True, rules=("one-victim",), takes=RecoveryRecord, effect=_after_record, stage=""
)
_DISCARD_RULES = (
    "unknown-is-not-down",
    "no-discard-without-consent",
    "victim-is-idle",
    "never-discard-the-only-good",
    "primary-first",
    "save-before-discard",
    "discards-the-victim-only",
)
DISCARD = StepKind(
    "discard-changes",
    30,
    destructive=True,
    rules=_DISCARD_RULES,
    takes=Consent,
    effect=_with_claim,
    pair_effect=_after_discard,
    history_words=("had {node} give up its copy of {about}", "have {node} give up its copy of {about}"),
    stage="Copying the other node's files over the changes of {node}",
    discards=True,
    may_lose_nothing=True,
)
# New metadata is the one way that works for unrelated disks, and with each DRBD. --discard-my-data would copy only the
# marked blocks with DRBD 8.4, and `invalidate` does not help where no identifier is shared.
DISCARD_COPY = StepKind(
    "discard-copy",
    300,
    destructive=True,
    of_recovery=True,
    works_on=DISK,
    rules=_DISCARD_RULES,
    takes=Consent,
    effect=_with_claim,
    pair_effect=after_create_metadata,
    history_words=DISCARD.history_words,
    stage="Copying the other node's whole disk to {node}",
    discards=True,
)
DISCARDS = DISCARD, DISCARD_COPY
FORGET = StepKind("forget-recovery", 30, of_recovery=True, leaves_drbd_alone=True, effect=_with_records, stage="")
# until the manager's last monitor operation has ended
PAUSE_MANAGER = StepKind(
    "pause-manager",
    150,
    leaves_drbd_alone=True,
    takes=ManagedAs,
    effect=partial(_with_manager, paused=True),
    pauses_manager=True,
)
RESUME_MANAGER = StepKind(
    "resume-manager", 150, leaves_drbd_alone=True, takes=ManagedAs, effect=partial(_with_manager, paused=False)
)
# two tries of the agent, and the cluster's own time to notice: 142 s with the longest token
POWER_CYCLE = StepKind("power-cycle", 270, NONE, rules=("fence-the-hung-victim-only",), effect=_after_power_cycle)
