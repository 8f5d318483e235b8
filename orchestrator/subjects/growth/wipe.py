"""Makes used disks blank, after their owner has agreed."""

from __future__ import annotations

from collections.abc import Iterable

from attrs import evolve, frozen

from orchestrator.config import Config
from orchestrator.errors import RefusedError, StepFailedError
from orchestrator.layers.layer_driver_types import StepContext
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.run.journal import Journal
from orchestrator.run.lease_holder import hold_lease
from orchestrator.run.progress_listener import ProgressListener
from orchestrator.run.step_executor import StepExecutor
from states.model.facts import ClusterFacts, NodeFacts
from states.model.goal import RunLedger, RunState, Step
from states.model.resource_on_node import DrbdVolume
from states.model.size_format import format_size
from states.model.state_enums import Direction
from states.model.step_kinds import NamedDisk
from states.model.usual_errors import way_on
from states.planning.step_safety_gate import refuse_if_rule_violated
from states.rules.node_reachability import (
    refuse_non_root_user,
    refuse_unreachable_node,
    refuse_wrong_machine,
    task_to_switch_on,
)
from states.subjects.growth.rules import BLANK
from states.subjects.growth.steps import TABLE, WIPE, Size


@frozen
class DiskToWipe:
    """A disk that is to be wiped, with the size and contents that are shown to its owner."""

    step: Step
    kib: int | None
    signature: str
    blank: bool

    def __str__(self) -> str:
        holds = "it is blank already" if self.blank else self.signature or "its contents could not be read"
        return f"{self.step.arguments(NamedDisk).path} on {self.step.node} ({format_size(self.kib)}): {holds}"


def _volume_of(node: NodeFacts, step: Step) -> DrbdVolume:
    side = node.side(step.resource)
    return (side if step.volume is None else side.of_volume(step.volume)).volume


def _as_seen(node: NodeFacts, step: Step) -> DiskToWipe:
    volume = _volume_of(node, step)
    return DiskToWipe(step, volume.backing_size, volume.signature, volume.contents in BLANK)


def disks_to_wipe(
    config: Config, facts: ClusterFacts, resource: str, volume: int | None, nodes: Iterable[str]
) -> tuple[DiskToWipe, ...]:
    """Return the resource's disks on these nodes. `volume`: None if the resource has only one. Raises RefusedError if
    any of the disks may not be wiped."""
    goal, wanted = config.build_goal(Direction.UP), config.wanted_resource_state(resource)
    unfit = (
        refuse_unreachable_node(goal, facts, wanted)
        or refuse_non_root_user(goal, facts, wanted)
        or refuse_wrong_machine(facts, wanted)
    )
    if unfit is not None:
        raise RefusedError(evolve(unfit, what=f"wipe {resource}"))
    disks = []
    for node in dict.fromkeys(nodes):
        place = next(one for one in config.resource_placement(resource, node).volumes if volume in (None, one.number))
        step = Step.on_request(TABLE, Size.OLD_DATA, WIPE, node, resource, volume=volume, args=NamedDisk(place.disk))
        if (refused := refuse_if_rule_violated(RunState(goal, facts, RunLedger()), wanted, step)) is not None:
            raise RefusedError(refused)
        disks.append(_as_seen(facts.node(node), step))
    return tuple(disks)


async def wipe_disks(
    remote: NodeScriptRunner,
    journal: Journal,
    disks: Iterable[DiskToWipe],
    holder: str,
    run_id: str,
    watch: ProgressListener,
) -> None:
    """Wipe each disk that still is as it was shown. Raises RefusedError, StepFailedError, LeaseHeldError and
    JournalError."""
    executor = StepExecutor(remote, journal, remote.config.build_goal(Direction.UP), holder, run_id)
    async with hold_lease(remote, holder, watch) as (tenure, facts):
        for disk in disks:
            step, node = disk.step, disk.step.node
            before = (await remote.look_at_node(node)).facts
            if (now := _as_seen(before, step)) != disk:
                raise _not_wiped(step, before, before.why or f"it has changed since it was shown: {now}")
            sender = StepContext(remote.config, facts, "")
            sent = await executor.send_steps(
                (step,), sender, RunLedger(), tenure.epochs.get(node, 0), watch.on_step_sent
            )
            after = (await remote.look_at_node(node)).facts
            if not (now := _as_seen(after, step)).blank:
                said = " ".join(one.text for one in sent.answer.results if one.code)
                raise _not_wiped(step, after, said or after.why or str(now))


def _not_wiped(step: Step, node: NodeFacts, seen: str) -> StepFailedError:
    runs = node.reachable or node.answers or node.late
    task = f"on {node.name}, {way_on(seen)}" if runs else task_to_switch_on(node.name).words
    return StepFailedError(
        f"{step.arguments(NamedDisk).path} on {node.name} {'is not' if node.reachable else 'may not be'} blank.\n"
        f"  seen: {seen}\n  next: {task}. Then type the same again"
    )
