"""Writes the record of a job to the nodes."""

from __future__ import annotations

from orchestrator.errors import LeaseHeldError, StepFailedError
from orchestrator.node.job_record import job_to_record
from orchestrator.node.strip_comments import strip_shell_comments
from orchestrator.node_call import ask_each, call_node
from orchestrator.remote_command import CommandEffect
from orchestrator.text.read_shell_scripts import read_scripts
from orchestrator.text.sanitize import decode_and_sanitize
from orchestrator.transport import CommandExited, Outcome, Transport
from states.model.facts import ClusterFacts
from states.model.job import JOB_NAMES, Job, JobStage
from states.rules.jobs import last_job_number

JOB_SCRIPT = strip_shell_comments(read_scripts("node/look_job.sh", "node/job.sh"))
WRITE_SCRIPT = f"{strip_shell_comments(read_scripts('node/lease.sh'))}\n{JOB_SCRIPT}"
ALIVE_SECONDS = 40
"""A job counts as interrupted so long after its last sign of life."""
NOT_OURS = 75
NO_HOLDER = "-"


async def write_job_record(transport: Transport, facts: ClusterFacts, job: Job) -> None:
    """Write the record that follows those in `facts`, on each node that has answered. Raises LeaseHeldError if another
    command was faster, and StepFailedError if no node has taken the record."""
    holder, seconds = (NO_HOLDER, 0) if job.stage is JobStage.ENDED else (job.holder, ALIVE_SECONDS)
    call = ("write_job", str(last_job_number(facts) + 1), holder, job_to_record(job), str(seconds))

    async def write(node: str) -> Outcome:
        return await call_node(transport, node, WRITE_SCRIPT, call, effect=CommandEffect.IDEMPOTENT)

    outcomes = await ask_each((node.name for node in facts.nodes if node.reachable), write)
    codes = [outcome.code for outcome in outcomes.values() if isinstance(outcome, CommandExited)]
    if NOT_OURS in codes:
        raise LeaseHeldError(f"Another command is at work on {JOB_NAMES[job.kind]}.\n  next: orchestrate status")
    if 0 not in codes:
        seen = "; ".join(f"{node}: {_complaint(outcome)}" for node, outcome in outcomes.items()) or "no node answers"
        raise StepFailedError(
            f"No node could record the stage of {JOB_NAMES[job.kind]}.\n  seen: {seen}\n  next: orchestrate status"
        )


def _complaint(outcome: Outcome) -> str:
    if not isinstance(outcome, CommandExited):
        return str(outcome)
    return decode_and_sanitize(outcome.stderr).strip() or f"exit {outcome.code}"


async def mark_job_alive(transport: Transport, node: str, holder: str, seconds: int, percent: int | None) -> None:
    """Tell a node that the job runs for so many more seconds. A node that misses this gets the next one."""
    call = ("mark_job_alive", holder, str(seconds), "-" if percent is None else str(percent))
    await call_node(transport, node, JOB_SCRIPT, call, effect=CommandEffect.IDEMPOTENT, limit=ALIVE_SECONDS / 2)
