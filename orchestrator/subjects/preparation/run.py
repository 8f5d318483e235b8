"""Carries out the steps of [prepare], on all nodes at once."""

from __future__ import annotations

from itertools import count

import anyio

from orchestrator.errors import OrchestrateError, RefusedError, StepFailedError
from orchestrator.layers.layer_driver_types import StepContext
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.run.journal import Journal
from orchestrator.run.lease_holder import hold_lease
from orchestrator.run.progress_listener import ProgressListener
from orchestrator.run.step_executor import StepExecutor
from orchestrator.subjects.preparation.look import read_preparation_plan
from orchestrator.subjects.speed.measure import parse_dd
from states.model.goal import RunLedger, Step
from states.model.state_enums import Direction, MetadataState
from states.rules.jobs import PairChange
from states.subjects.preparation.steps import ALLOW_SUDO, INSTALL_PACKAGES, MAKE_VOLUME
from states.subjects.speed.limits import describe_slow_disks
from states.subjects.updates.plan import FINISH_INSTALLATION

REMINDER_SECONDS = 20
WAYS_ON = {
    INSTALL_PACKAGES: "check that it reaches its package sources. The whole output is in /var/log/orchestrate-packages.log",
    ALLOW_SUDO: "type `sudo -l`, and remove the later rule that asks for a password",
    MAKE_VOLUME: "look at the disk with `lsblk -f` and `dmesg`",
}


async def prepare_servers(
    remote: NodeScriptRunner, journal: Journal, holder: str, run_id: str, watch: ProgressListener
) -> tuple[int, tuple[str, ...]]:
    """Carry out the steps of [prepare], and return how many were sent, and warnings. A failure is only a warning if the
    pair has data, because that pair must still start. Raises RefusedError, StepFailedError, LeaseHeldError and
    JournalError."""
    config = remote.config
    plan = await read_preparation_plan(config, remote.transport)
    if plan.refused is not None:
        raise RefusedError(plan.refused)
    if not plan.items:
        return 0, plan.warnings
    executor = StepExecutor(remote, journal, config.build_goal(Direction.UP), holder, run_id)
    said: dict[str, str] = {}
    flush_ms: dict[str, float] = {}
    errors: list[OrchestrateError] = []
    async with hold_lease(remote, holder, watch, PairChange.START) as (tenure, facts):

        async def send(step: Step) -> None:
            sender, epoch = StepContext(config, facts, ""), tenure.epochs.get(step.node, 0)
            try:
                answer = (await executor.send_steps((step,), sender, RunLedger(), epoch, watch.on_step_sent)).answer
                said[step.key] = " ".join(one.text for one in answer.results if one.code) or answer.facts.why
                if step.kind is MAKE_VOLUME and (timed := parse_dd(" ".join(one.text for one in answer.results))):
                    flush_ms[step.node] = 1000 * timed.seconds / timed.blocks
            except OrchestrateError as error:  # the task group would wrap it
                errors.append(error)

        while steps := [item.step for item in plan.items if item.step is not None and not item.needs]:
            if failed := next((step for step in steps if step.key in said), None):
                message = _failure_message(failed, said[failed.key])
                sides = [facts.node(name).side(failed.resource) for name in config.storage_nodes]
                if any(side.configured or side.volume.metadata is MetadataState.VALID for side in sides):
                    return len(said), (*plan.warnings, message)
                raise StepFailedError(message)
            async with anyio.create_task_group() as reminding:
                reminding.start_soon(_remind_forever, watch, steps[0])
                async with anyio.create_task_group() as group:
                    for step in steps:
                        group.start_soon(send, step)
                reminding.cancel_scope.cancel()
            if errors:
                raise errors[0]
            plan = await read_preparation_plan(config, remote.transport)
    for line in describe_slow_disks(flush_ms, both_serve=config.has_gfs2, sync_names=config.samba.sync_names):
        watch.show_message(line)
    return len(said), plan.warnings


async def _remind_forever(watch: ProgressListener, step: Step) -> None:
    for seconds in count(REMINDER_SECONDS, REMINDER_SECONDS):
        await anyio.sleep(REMINDER_SECONDS)
        watch.show_message(f"  {step.kind.words} ... ({seconds} s)")


def _failure_message(step: Step, said: str) -> str:
    # apt names these commands in every language
    is_broken_off = "dpkg --configure -a" in said or "--fix-broken" in said
    way_on = f"type `{FINISH_INSTALLATION}`" if is_broken_off else WAYS_ON[step.kind]
    return (
        f"could not {step.description}.\n  seen: {' '.join(said.split()) or step.because}\n"
        f"  next: on {step.node}, {way_on}. Then type the same again"
    )
