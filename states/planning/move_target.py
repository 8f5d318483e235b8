"""Checks whether a node could run a service, before the other node is stopped or fenced."""

from __future__ import annotations

from attrs import evolve

from states.machines.layer_state import (
    moving_layers,
)
from states.model.goal import (
    RefusalKind,
    Refused,
    RunState,
    Step,
    WantedResource,
)
from states.model.layer_names import describe_layer
from states.model.per_volume_facts import facts_per_volume
from states.model.remedy import STATUS, UP, Advice, ManualTask, ManualTaskKind
from states.model.state_enums import DiskRecord, DiskState, Layer
from states.model.step_kinds import Action
from states.rules import doubted_disk
from states.rules.found_disk_rules import why_node_cannot_mount
from states.rules.invariants import RULES
from states.rules.rule_context_and_violation import RuleContext, advise_install_or_repair, advise_repair_on_node

MOVABLE_DISK_STATES = frozenset({DiskState.UP_TO_DATE, DiskState.DISKLESS})
"""Disks of a pair whose role may move. Without a disk, a node uses that of the other one."""


def refuse_unfit_move_target(run: RunState, wanted: WantedResource, to: str) -> Refused | None:
    """Refuse a move if the node `to` could not take over what moves with the resource, as far as that is known before
    anything is stopped."""
    what, works = f"move {wanted.name} to {to}", _is_service_up_on_other_node(run, wanted, to)
    if works and run.facts.node(to).side(wanted.name).configured is False:
        return Refused("promote-up-to-date", what, f"DRBD on {to} is down", Advice(f"to start {to} first", UP))
    if small := why_node_cannot_mount(run.facts, wanted, to):
        return Refused("same-sector-size", what, *small)
    for facts in facts_per_volume(run.facts, wanted.name):
        asked = RuleContext(facts, Step(Action.PROMOTE, to, wanted.name), evolve(wanted, to=to), run.goal, run.ledger)
        if found := RULES["promote-up-to-date"].check(asked) or _why_disks_are_unfit(asked, works=works):
            return Refused("promote-up-to-date", what, *found)
        is_unfit = works or asked.own_side.volume.record is DiskRecord.DIFFERS
        if is_unfit and (found := doubted_disk.describe_doubt(asked.resource_pair, asked.own_side)):
            return Refused(doubted_disk.RULE, what, *found)
        # a service that works is not stopped in the hope that the stop writes, which would prove the disk
        if works and asked.own_side.identifiers is not None and (found := RULES["one-disk-needs-ticket"].check(asked)):
            return Refused("one-disk-needs-ticket", what, *found)
    return refuse_failed_prerequisite(run, wanted, to, what)


def _why_disks_are_unfit(asked: RuleContext, *, works: bool) -> tuple[str, Advice] | None:
    to = asked.step.node
    if works and asked.own_side.disk is DiskState.DISKLESS:
        task = ManualTask(ManualTaskKind.REPLACE_DISK, f"repair or replace the disk of {to}", to)
        return f"its disk is {DiskState.DISKLESS.value}", Advice(command=UP, first=task)
    for side in asked.facts.resource_sides(asked.wanted.name, asked.wanted.nodes):
        if side.disk not in MOVABLE_DISK_STATES:  # stopped, the service might start nowhere
            task = ManualTask(ManualTaskKind.WAIT, f"wait until {side.node} has all the data", side.node)
            return f"the disk of {side.node} is {side.disk.value}", Advice("to see its state", STATUS, first=task)
    return None


def refuse_failed_prerequisite(run: RunState, wanted: WantedResource, to: str, what: str) -> Refused | None:
    """Refuse if a layer has failed that the service needs on the node `to` before it can run there."""
    for fact in (run.facts.node(to).layer(one.name) for one in moving_layers(run.goal, wanted) if not one.spec.data):
        if fact.state is Layer.FAILED:
            advice = advise_install_or_repair(run.facts.node(to), advise_repair_on_node(to))
            return Refused(
                "layer-failed",
                what,
                f"{describe_layer(fact.name, fact.state, to)}: {fact.detail}",
                advice,
                RefusalKind.FAILED,
            )
    return None


def _is_service_up_on_other_node(run: RunState, wanted: WantedResource, to: str) -> bool:
    others = [run.facts.node(name) for name in wanted.nodes if name != to]
    return all(node.layer(one.name).state is Layer.UP for node in others for one in moving_layers(run.goal, wanted))
