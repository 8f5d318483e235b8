"""Starts an online verify and watches it to its end. It repairs nothing."""

from __future__ import annotations

import shlex
import time
from collections.abc import Callable, Iterable, Mapping

import anyio
from attrs import evolve, frozen

from orchestrator.config.resource_on_node import volumes_with_drbdadm_names
from orchestrator.errors import RefusedError, StepFailedError
from orchestrator.layers.layer_driver_types import StepContext
from orchestrator.node import look
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.node_call import call_node, task_after_failure
from orchestrator.run.journal import Journal
from orchestrator.run.lease_holder import hold_lease
from orchestrator.run.progress_listener import ProgressListener
from orchestrator.run.step_executor import BatchResult, StepExecutor
from orchestrator.subjects.verify.look import SCRIPT, VerifyLogResult, kib_left_to_verify, parse_verify_result
from orchestrator.subjects.verify.records import change_verify_record
from orchestrator.text.output_sections import OutputSections
from orchestrator.text.sanitize import decode_and_sanitize
from orchestrator.transport import CommandExited, Outcome
from states.machines.resource import VERIFY
from states.model.facts import ClusterFacts, DrbdGeneration, NodeFacts
from states.model.goal import Goal, RefusalKind, Refused, RunLedger, Step, WantedResource
from states.model.resource_on_node import ResourceOnNode
from states.model.state_enums import ReplicationState, Resource, Role
from states.model.step_kinds import Action
from states.model.verify_record import VerifyRecord, VerifyResult
from states.rules.jobs import PairChange
from states.rules.node_reachability import refuse_unreachable_node
from states.watch.resync_stall import ResyncProgress

POLL_SECONDS = (0.5, 5.0)
"""Seconds between two looks at the counters, at least and at most."""
SLOWEST_KIB_PER_SECOND = 250
"""DRBD's own rate beside clients."""


@frozen
class VerifyOutcome:
    """The outcome of a verify. `node`: where it was started; the other side was compared with that node. `marked`: KiB
    that DRBD had marked as out of sync at the end, including earlier marks; None if a look could not tell."""

    resource: str
    node: str
    compared: VerifyLogResult
    marked: int | None
    seconds: float
    volumes: tuple[tuple[int, VerifyLogResult], ...] = ()
    """Of several volumes what came of each. `compared` then has their sum, without the blocks' places."""


async def run_online_verify(
    remote: NodeScriptRunner,
    journal: Journal,
    goal: Goal,
    wanted: WantedResource,
    holder: str,
    run_id: str,
    watch: ProgressListener,
    clock: Callable[[], float] = time.time,
) -> VerifyOutcome:
    """Compare every block of both sides. Raises RefusedError (a rule, a node that is not reached, a verify that stands
    still), StepFailedError (it was broken off), LeaseHeldError and JournalError. The lease is held for the start
    alone."""
    began = anyio.current_time()
    nodes = [(await remote.look_at_node(name)).facts for name in wanted.nodes]
    running = _side_that_verifies(nodes, wanted.name)
    if running is not None:
        watch.show_message(f"A verify of {wanted.name} is running on {running.node}. Waiting for its result.")
    coarse = any(node.generation is DrbdGeneration.V9 for node in nodes)
    for attempt, begun in ((run_id, running), (f"{run_id}-again", None)):
        side = begun or await start_online_verify(remote, journal, goal, wanted, holder, attempt, watch, clock)
        # DRBD does the rest by itself, for hours: a supervisor may repair meanwhile, and so may a human
        await _show_progress_until_done(remote, wanted, side.node, side, watch, coarse=coarse)
        seconds = anyio.current_time() - began
        found = await read_and_record_result(remote, journal, wanted, side.node, seconds, run_id, clock)
        if not found.compared.resumed:
            break
        watch.show_message("DRBD has only finished an interrupted verify. Comparing again from the first block.")
    if not found.compared.finished:
        raise StepFailedError(
            f"The verify of {wanted.name} was interrupted on {found.node}.\n  seen: "
            f"{found.compared.said or 'nothing in its kernel log'}\n"
            f"  next: look at `orchestrate status`, then type: orchestrate verify {wanted.name}"
        )
    if found.compared.skipped:
        watch.show_message(
            f"DRBD has skipped {found.compared.skipped} blocks of 4 KiB, as it does for those being written."
        )
    if not found.compared.blocks:
        volumes = remote.config.resource_placement(wanted.name, found.node).volumes
        for name in wanted.nodes:
            for label, _ in volumes_with_drbdadm_names(wanted.name, volumes):
                _stdout_or_refuse(await _run_verify_script(remote, name, ("forget_use", label)), name)
    return found


def _side_that_verifies(nodes: Iterable[NodeFacts], resource: str) -> ResourceOnNode | None:
    """The side on which a running verify was started."""
    for side in (node.side(resource) for node in nodes if node.reachable):
        if any(one.replication is ReplicationState.VERIFY_S for one in side.each):
            return side
    return None


async def start_online_verify(
    remote: NodeScriptRunner,
    journal: Journal,
    goal: Goal,
    wanted: WantedResource,
    holder: str,
    run_id: str,
    watch: ProgressListener,
    clock: Callable[[], float],
) -> ResourceOnNode:
    """Start a verify under the lease, and note that on the nodes. Return the side that started it. Raises as
    `run_online_verify` does."""
    async with hold_lease(remote, holder, watch, PairChange.START) as (tenure, facts):
        missing = refuse_unreachable_node(goal, facts, wanted)
        if missing is not None:
            raise RefusedError(evolve(missing, what=f"verify {wanted.name}"))
        node = _choose_starting_node(facts, wanted)
        executor = StepExecutor(remote, journal, goal, holder, run_id)
        # the row stands for every state in which the rule verify-at-rest allows the step
        step = Step.on_request((VERIFY,), Resource.PRIMARY, Action.VERIFY, node, wanted.name)
        sent = await executor.send_steps(
            (step,), StepContext(remote.config, facts, ""), RunLedger(), tenure.epochs.get(node, 0), watch.on_step_sent
        )
        _refuse_if_not_started(sent, step)
        now = clock()
        await change_verify_record(
            remote, wanted.nodes, wanted.name, lambda old: evolve(old, started=now, running_on=node)
        )
    return facts.node(node).side(wanted.name)


async def is_verify_running(remote: NodeScriptRunner, resource: str, node: str) -> bool:
    """Whether a verify of this resource runs on the node. Raises RefusedError if the node does not answer."""
    return await _kib_left(remote, resource, node, {}) is not None


async def _kib_left(remote: NodeScriptRunner, resource: str, node: str, sizes: Mapping[int, int]) -> int | None:
    """Return the KiB that still have to be compared; None if no verify runs. `sizes`: KiB of each volume."""
    text = _stdout_or_refuse(await _run_verify_script(remote, node, ("verify_now", resource)), node)
    volumes = remote.config.resource_placement(resource, node).volumes
    found = [kib_left_to_verify(text, one.minor, sizes.get(one.number, 0), one.number) for one in volumes]
    running = [left for left in found if left is not None]
    return sum(running) if running else None


async def begin_data_generation(remote: NodeScriptRunner, resource: str, node: str, volumes: tuple[int, ...]) -> None:
    """Have a Primary that has lost its peer take a new identifier, so that it copies its marked blocks when the peer
    returns. DRBD 9 takes it at the first request, also if that only reads. Raises StepFailedError."""
    place = remote.config.resource_placement(resource, node)
    minors = (str(place.volume_by_number(number).minor) for number in volumes)
    outcome = await _run_verify_script(remote, node, ("read_first_block", *minors))
    if not isinstance(outcome, CommandExited) or outcome.code:
        seen = decode_and_sanitize(outcome.stderr).strip() if isinstance(outcome, CommandExited) else outcome
        raise StepFailedError(
            f"{node} cannot read from {resource}, so no block was replaced.\n  seen: {seen}\n"
            f"  next: {task_after_failure(node, outcome, str(seen))}. Then type the same again"
        )


def _choose_starting_node(facts: ClusterFacts, wanted: WantedResource) -> str:
    """The node that starts the verify: a Secondary if there is one, else the second node of cluster.toml."""
    idle = [side.node for side in facts.resource_sides(wanted.name, wanted.nodes) if side.role is Role.SECONDARY]
    return next(iter(idle), wanted.nodes[1])


def _refuse_if_not_started(sent: BatchResult, step: Step) -> None:
    """Raises RefusedError if the node's tool did not start the verify. Whether it runs is looked at later."""
    result = next(iter(sent.answer.results), None)
    if result is None:
        raise RefusedError(
            Refused(
                "unknown-means-look",
                step.key,
                f"{step.node} did not answer: {sent.answer.facts.why}",
                "to see whether the verify runs (VerifyS): `orchestrate status`",
                RefusalKind.UNREACHABLE,
            )
        )
    if result.code != 0:
        raise RefusedError(
            Refused(
                "step-failed",
                step.description,
                f"exit {result.code}: {result.text or 'it said nothing'}",
                "correct what it says, then type the same again",
                RefusalKind.FAILED,
            )
        )


async def _show_progress_until_done(
    remote: NodeScriptRunner,
    wanted: WantedResource,
    node: str,
    side: ResourceOnNode,
    watch: ProgressListener,
    *,
    coarse: bool,
) -> None:
    """Show the progress until the verify has ended. `coarse`: DRBD 9 counts in steps of 0.01 %, 1.5 GB of 15 TB."""
    sizes = {one.volume.number: one.volume.size or 0 for one in side.each}
    patience = max(wanted.stall_after, max(sizes.values()) / 10_000 / SLOWEST_KIB_PER_SECOND if coarse else 0)
    progress = ResyncProgress()
    while (left := await _kib_left(remote, wanted.name, node, sizes)) is not None:
        now = anyio.current_time()
        progress = progress.with_sample(now, left)
        watch.on_progress(f"{wanted.name}: verifying", progress)
        if progress.seconds_without_progress(now) > patience:
            raise RefusedError(
                Refused(
                    "deadline",
                    f"verify {wanted.name}",
                    f"no block was compared for {patience:.0f} s",
                    "look at both nodes: `orchestrate status`",
                    RefusalKind.DEADLINE,
                )
            )
        await anyio.sleep(min(max((progress.eta or 0) / 6, POLL_SECONDS[0]), POLL_SECONDS[1]))


async def read_and_record_result(
    remote: NodeScriptRunner,
    journal: Journal,
    wanted: WantedResource,
    node: str,
    seconds: float,
    run_id: str,
    clock: Callable[[], float],
) -> VerifyOutcome:
    """Read a verify's result from the kernel log and DRBD's counters, and record it in the journal and on the nodes."""
    place = remote.config.resource_placement(wanted.name, node)
    said = _stdout_or_refuse(
        await _run_verify_script(remote, node, ("verify_log", wanted.name, *map(str, place.minors))), node
    )
    log = OutputSections.parse(said).get(f"kernel {wanted.name}") or ""
    volumes = (
        tuple((one.number, parse_verify_result(log, wanted.name, one.minor)) for one in place.volumes)
        if len(place.volumes) > 1
        else ()
    )
    compared = (
        _combine_volume_results([one for _, one in volumes]) if volumes else parse_verify_result(log, wanted.name)
    )
    seen = (await remote.look_at_node(node)).facts
    counts = [one.out_of_sync for one in seen.side(wanted.name).each]
    marked = None if None in counts else sum(count or 0 for count in counts)
    result = VerifyResult(wanted.name, round(clock(), 3), node, compared.blocks, seen.generation.value)
    journal.write(
        {
            "at": result.at,
            "kind": "verified",
            "run": run_id,
            "resource": wanted.name,
            "node": node,
            "finished": compared.finished,
            "blocks": compared.blocks,
            "runs": [list(run) for run in compared.runs],
            "marked": marked,
            "generation": seen.generation.value,
        }
    )

    def with_result(old: VerifyRecord) -> VerifyRecord:
        if compared.finished:
            return evolve(old, running_on="", last=result, last_started=old.started)
        # after one that DRBD has resumed, the next one begins at the first block, and need not wait
        return evolve(old, running_on="", started=0.0 if compared.resumed else old.started)

    await change_verify_record(remote, wanted.nodes, wanted.name, with_result)
    return VerifyOutcome(wanted.name, node, compared, marked, seconds, volumes)


def _combine_volume_results(volumes: list[VerifyLogResult]) -> VerifyLogResult:
    """Combine the results of all volumes into one."""
    last = next((one.said for one in volumes if not one.finished), volumes[-1].said)
    resumed = any(one.resumed for one in volumes) and all(one.resumed or one.finished for one in volumes)
    blocks = sum(one.blocks for one in volumes)
    return VerifyLogResult(all(one.finished for one in volumes), blocks, said=last, resumed=resumed)


async def _run_verify_script(remote: NodeScriptRunner, node: str, call: tuple[str, ...]) -> Outcome:
    script = "\n".join((look.SCRIPT, SCRIPT, "which_generation", shlex.join(call)))
    return await call_node(remote.transport, node, script, limit=20.0)


def _stdout_or_refuse(outcome: Outcome, node: str) -> str:
    """Return the command's output. Raises RefusedError if the command has failed; the verify then goes on by itself."""
    if isinstance(outcome, CommandExited) and outcome.code == 0:
        return decode_and_sanitize(outcome.stdout)
    raise RefusedError(
        Refused(
            "unknown-means-look",
            f"verify on {node}",
            f"the command on {node} failed ({outcome})",
            "the verify goes on by itself: `orchestrate status` shows it. For its result, type `orchestrate verify` "
            "again",
            RefusalKind.UNREACHABLE,
        )
    )
