"""Carries out one repair of the supervisor: a run of the engine that gives its lease to any command that asks."""

from __future__ import annotations

from collections.abc import Callable
from enum import Enum

import anyio
from attrs import define, frozen

from orchestrator.errors import LeaseHeldError, OrchestrateError, RefusedError
from orchestrator.node.lease import is_holder_dead
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.run.engine import Engine
from orchestrator.run.journal import Journal
from orchestrator.run.lease_holder import LookMadeAhead
from orchestrator.run.progress_listener import SilentProgressListener
from states.health.take_over_readiness import lost_node_and_successor
from states.history.records import read_step_key
from states.model.facts import ClusterFacts, NodeFacts
from states.model.goal import RefusalKind, RunLedger, Step
from states.model.state_enums import Role
from states.planning.repair.limits import repair_step_keys_and_targets
from states.planning.repair.plan import PlannedRepair
from states.planning.waiting_advice import cluster_fences_by_itself, running_fences
from states.watch.alarm_timing import nodes_in_reboot
from states.watch.cluster_snapshot import ClusterSnapshot

RELEASE_TIMEOUT_SECONDS = 0.7
"""Seconds that giving the lease back may take, so that the supervisor can end within one second."""

STATE_CHANGED_EXIT_CODE = 76
"""The exit code of a step that found its node other than it was seen."""


class RepairEnding(Enum):
    """How a repair ended."""

    DONE = "done"  # all was sent that could be; what came of it is seen, not said
    YIELDED = "yielded"  # a command is at work or asked for the lease, or a fence has to end first
    FAILED = "failed"


@frozen
class RepairResult:
    """The result of a repair. `sent`: key and machine of every step that was sent."""

    end: RepairEnding
    said: str
    sent: tuple[tuple[str, str], ...] = ()


def step_had_no_effect(key: str, code: int) -> bool:
    """Whether the step was not begun, or was a failed attempt to fence the peer. A fence agent is asked again until it
    succeeds."""
    return code == STATE_CHANGED_EXIT_CODE or (code != 0 and read_step_key(key).kind.excludes_peer)


def was_sole_primary_just_lost(before: ClusterSnapshot, now: ClusterSnapshot) -> bool:
    """Whether the only Primary of a resource has just become unreachable."""
    lost = [node for node in before.facts.nodes if node.reachable and not now.facts.node(node.name).reachable]
    return any(
        one.primaries == 1 and node.side(one.name).role is Role.PRIMARY for node in lost for one in now.goal.resources
    )


@define
class RepairStepReporter(SilentProgressListener):
    """Reports the current step to `tell`, and keeps a list of all steps."""

    tell: Callable[[str], None]
    steps: list[Step]

    def on_step_sent(self, step: Step) -> None:
        """See ProgressListener."""
        self.steps.append(step)
        if not step.follows:  # one that stands on others is told when it is known to have begun
            self.tell(f"repairing: {step.description}")

    def on_step_finished(self, key: str, code: int, seconds: float) -> None:
        """See ProgressListener."""
        if step_had_no_effect(key, code):
            self.steps[:] = [
                step for step in self.steps if step.key != key or not (step.follows or step.kind.excludes_peer)
            ]
            return
        step = next((step for step in reversed(self.steps) if step.key == key), None)
        if step is not None and step.follows:
            self.tell(f"repairing: {step.description}")

    def show_message(self, text: str) -> None:
        """See ProgressListener."""
        self.tell(text)


async def run_repair(
    repair: PlannedRepair,
    remote: NodeScriptRunner,
    journal: Journal,
    ledger: RunLedger,
    holder: str,
    run_id: str,
    tell: Callable[[str, ClusterFacts], None],
    dead: Callable[[str], bool] = is_holder_dead,
    unseen: tuple[NodeFacts, ...] = (),
    scope: anyio.CancelScope | None = None,
    ahead: LookMadeAhead | None = None,
) -> RepairResult:
    """Take the lease, send the steps, and give the lease back. Never raises for what a node, a rule or a command
    does. `tell` takes what the run is doing, and what it has seen. `unseen`: nodes that do not answer. `scope`:
    cancelled if a node is lost meanwhile. `ahead`: see LeaseHolder."""
    watch = RepairStepReporter(lambda text: tell(text, engine.facts), [])
    engine: Engine = Engine(
        remote,
        journal,
        repair.goal,
        holder,
        run_id,
        watch,
        RunLedger(newest=ledger.newest),
        dead,
        leave_within=RELEASE_TIMEOUT_SECONDS,
        unseen=unseen,
        ahead=ahead,
    )
    begun = {"kind": "repair", "run": run_id, "why": repair.why, "machines": list(repair.machines)}
    end, said = RepairEnding.DONE, "broken off, because a node was lost"
    try:
        with scope or anyio.CancelScope():
            reached = await engine.run({**begun, "hands_over": True} if repair.hands_over else begun)
            said = "; ".join(reached.warnings)
    except LeaseHeldError as error:
        end, said = RepairEnding.YIELDED, str(error)
    except OrchestrateError as error:
        has_left = _has_only_missed_leaving_node(repair, engine.facts, error)
        end, said = RepairEnding.DONE if has_left else RepairEnding.FAILED, str(error)
        if not has_left and _has_come_before_fence(repair, engine.facts, error):
            end = RepairEnding.YIELDED
    return RepairResult(end, said, repair_step_keys_and_targets(tuple(watch.steps)))


def _has_come_before_fence(repair: PlannedRepair, facts: ClusterFacts, error: OrchestrateError) -> bool:
    """Whether the repair was refused because of a lost node that the cluster is about to switch off."""
    rule = error.refused.rule if isinstance(error, RefusedError) else ""
    if rule == "unknown-is-not-down":
        is_about_to_fence = cluster_fences_by_itself(repair.goal)
    else:
        is_about_to_fence = rule == "no-steps-while-frozen" and bool(running_fences(facts))
    return is_about_to_fence and lost_node_and_successor(repair.goal, facts) is not None


def _has_only_missed_leaving_node(repair: PlannedRepair, facts: ClusterFacts, error: OrchestrateError) -> bool:
    """Whether the repair failed only because it could not reach a node that reboots, or because a rule forbids going on
    without that node. DRBD's events can start such a repair before the news that the node is shutting down."""
    silent = {node.name for node in facts.nodes if not node.reachable}
    if not silent:
        is_refused = isinstance(error, RefusedError) and not error.refused.is_failed_step
        return is_refused and not repair.hands_over and any(node.leaving for node in facts.nodes)
    missed = isinstance(error, RefusedError) and error.refused.kind in (RefusalKind.UNREACHABLE, RefusalKind.RULE)
    return repair.hands_over or (missed and silent <= nodes_in_reboot(facts))
