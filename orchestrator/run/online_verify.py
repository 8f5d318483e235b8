"""Starts an online verify and watches it to its end. It repairs nothing."""

from __future__ import annotations

import shlex

import anyio
from attrs import evolve, frozen

from orchestrator.config.resource_on_node import volumes_with_drbdadm_names
from orchestrator.drbd.online_verify import SCRIPT, VerifyLogResult, kib_left_to_verify, parse_verify_result
from orchestrator.errors import RefusedError, StepFailedError
from orchestrator.layers.step_context import StepContext
from orchestrator.node import look
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.remote_command import Command, CommandEffect
from orchestrator.run.journal import Journal
from orchestrator.run.lease_holder import hold_lease
from orchestrator.run.progress_listener import ProgressListener
from orchestrator.run.step_executor import BatchResult, StepExecutor
from orchestrator.text.output_sections import OutputSections
from orchestrator.text.sanitize import decode_and_sanitize
from orchestrator.transport import CommandExited, Outcome
from states.machines.resource import VERIFY
from states.model.facts import ClusterFacts, Side
from states.model.goal import Goal, RefusalKind, Refused, RunLedger, Step, WantedResource
from states.model.state_enums import Role
from states.rules.node_reachability import refuse_unreachable_node
from states.watch.resync_progress import ResyncProgress

POLL_SECONDS = (0.5, 5.0)
"""Seconds between two looks at the counters, at least and at most."""


@frozen
class VerifyOutcome:
    """What came of it. `node`: where it was started; the other side was compared with it. `marked`: KiB that DRBD has
    marked as out of sync when it ended, those that were marked before among them; None where a look could not say."""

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
) -> VerifyOutcome:
    """Compare every block of both sides. Raises RefusedError (a rule, a node that is not reached, a verify that stands
    still), StepFailedError (it was broken off), LeaseHeldError and JournalError. The lease is held for the start
    alone."""
    async with hold_lease(remote, holder, watch) as (tenure, facts):
        missing = refuse_unreachable_node(goal, facts, wanted)
        if missing is not None:
            raise RefusedError(evolve(missing, what=f"verify {wanted.name}"))
        node = _choose_starting_node(facts, wanted)
        executor = StepExecutor(remote, journal, goal, holder, run_id)
        step = Step.from_row(VERIFY, node, wanted.name)
        sent = await executor.send_steps(
            (step,), StepContext(remote.config, facts, ""), RunLedger(), tenure.epochs.get(node, 0), watch.on_step_sent
        )
        _refuse_if_not_started(sent, step)
    # DRBD does the rest by itself, for hours: a supervisor may repair meanwhile, and so may a human
    began = anyio.current_time()
    await _show_progress_until_done(remote, wanted, node, facts.node(node).side(wanted.name), watch)
    return await _read_and_record_result(remote, journal, wanted, node, anyio.current_time() - began, run_id)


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
                step.key,
                f"exit {result.code}: {result.text or 'it said nothing'}",
                "correct what it says, then type the same again",
                RefusalKind.FAILED,
            )
        )


async def _show_progress_until_done(
    remote: NodeScriptRunner, wanted: WantedResource, node: str, side: Side, watch: ProgressListener
) -> None:
    """Show the progress until the verify has ended."""
    volumes = remote.config.resource_placement(wanted.name, node).volumes
    sizes = {one.volume: one.size or 0 for one in side.each}
    progress = ResyncProgress()
    while True:
        text = _stdout_or_refuse(await _run_verify_script(remote, node, ("verify_now", wanted.name)), node)
        found = [kib_left_to_verify(text, one.minor, sizes.get(one.number, 0), one.number) for one in volumes]
        running = [left for left in found if left is not None]
        if not running:
            return
        left = sum(running)
        now = anyio.current_time()
        progress = progress.with_sample(now, left)
        watch.on_progress(f"{wanted.name}: verifying", progress)
        if progress.seconds_without_progress(now) > wanted.stall_after:
            raise RefusedError(
                Refused(
                    "deadline",
                    f"verify {wanted.name}",
                    f"no block was compared for {wanted.stall_after:.0f} s",
                    "look at both nodes: `orchestrate status`",
                    RefusalKind.DEADLINE,
                )
            )
        await anyio.sleep(min(max((progress.eta or 0) / 6, POLL_SECONDS[0]), POLL_SECONDS[1]))


async def _read_and_record_result(
    remote: NodeScriptRunner, journal: Journal, wanted: WantedResource, node: str, seconds: float, run_id: str
) -> VerifyOutcome:
    """What the kernel has found, and what is marked now."""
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
    journal.write(
        {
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
    if not compared.finished:
        raise StepFailedError(
            f"The verify of {wanted.name} was interrupted on {node}.\n  seen: "
            f"{compared.said or 'nothing in its kernel log'}\n"
            f"  next: look at `orchestrate status`, then type: orchestrate verify {wanted.name}"
        )
    if not compared.blocks:
        for name in wanted.nodes:
            for label, _ in volumes_with_drbdadm_names(wanted.name, place.volumes):
                _stdout_or_refuse(await _run_verify_script(remote, name, ("forget_use", label)), name)
    return VerifyOutcome(wanted.name, node, compared, marked, seconds, volumes)


def _combine_volume_results(volumes: list[VerifyLogResult]) -> VerifyLogResult:
    """What came of all volumes."""
    last = next((one.said for one in volumes if not one.finished), volumes[-1].said)
    return VerifyLogResult(all(one.finished for one in volumes), sum(one.blocks for one in volumes), said=last)


async def _run_verify_script(remote: NodeScriptRunner, node: str, call: tuple[str, ...]) -> Outcome:
    script = "\n".join((look.SCRIPT, SCRIPT, "which_generation", shlex.join(call)))
    return await remote.transport.run(Command(node, ("sh", "-c", script), CommandEffect.READ, 20.0))


def _stdout_or_refuse(outcome: Outcome, node: str) -> str:
    """Its answer. RefusedError if it does not answer: the verify goes on there by itself."""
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
