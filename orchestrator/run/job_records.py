"""Reads and writes the records of jobs on the nodes."""

from __future__ import annotations

from collections.abc import Callable, Iterable

from attrs import evolve

from orchestrator.errors import LeaseHeldError, failure
from orchestrator.node.job_record import SUFFIX, describe_job, job_to_record, parse_jobs
from orchestrator.node.lease import is_holder_dead
from orchestrator.node_call import ask_each, call_node, complaint_of, script_output
from orchestrator.remote_command import CommandEffect
from orchestrator.text.output_sections import OutputSections, parse_seconds
from orchestrator.text.read_shell_scripts import read_scripts, strip_shell_comments
from orchestrator.transport import CommandExited, Outcome, Transport
from states.model.facts import ClusterFacts, NodeFacts
from states.model.job import Job
from states.rules.jobs import AskedWork, is_in_the_way, seen_jobs

JOB_SCRIPT = strip_shell_comments(read_scripts("node/look_job.sh", "node/job.sh"))
WRITE_SCRIPT = strip_shell_comments(read_scripts("node/look.sh", "node/lease.sh", "node/look_job.sh", "node/job.sh"))
ALIVE_SECONDS = 40
"""A job counts as interrupted so long after its last sign of life."""
NOT_OURS = 75


def require_no_job(
    facts: ClusterFacts, holder: str, asked: AskedWork, is_dead: Callable[[str], bool] = is_holder_dead
) -> None:
    """Raises LeaseHeldError if a long job is in the way of what the command of `holder` is about to do."""
    for seen in seen_jobs(facts):
        if is_in_the_way(seen, facts, holder, asked, has_died=is_dead(seen.job.holder)):
            error = LeaseHeldError(f"{describe_job(seen)}\n  next: wait for it to end, then type the same again")
            error.advice = seen.advice
            raise error


async def with_fresh_jobs(transport: Transport, facts: ClusterFacts) -> ClusterFacts:
    """Return the facts with the records as they are now. That costs a node much less than a look."""

    async def read(name: str) -> NodeFacts:
        node = facts.node(name)
        said = await script_output(transport, name, WRITE_SCRIPT, ("read_jobs",)) if node.reachable else ""
        sections = OutputSections.parse(said)
        if len(clock := sections.found.get("clock", "").split()) < 2:
            return node
        return evolve(node, jobs=parse_jobs(sections, clock[0], parse_seconds(clock[1])))

    return evolve(facts, nodes=tuple((await ask_each((node.name for node in facts.nodes), read)).values()))


async def write_job_record(
    transport: Transport, nodes: Iterable[str], job: Job, number: int, *, has_ended: bool = False, runs: bool = True
) -> None:
    """Give each of these nodes the record with that number. Raises LeaseHeldError if another command was faster, and
    StepFailedError if no node has taken the record."""
    content = ("-", "", "0") if has_ended else (job.holder, job_to_record(job), str(ALIVE_SECONDS if runs else 0))
    call = ("write_job", job.record_name + SUFFIX, str(number), *content)

    async def write(node: str) -> Outcome:
        return await call_node(transport, node, WRITE_SCRIPT, call, effect=CommandEffect.IDEMPOTENT)

    outcomes = await ask_each(nodes, write)
    codes = [outcome.code for outcome in outcomes.values() if isinstance(outcome, CommandExited)]
    if NOT_OURS in codes:
        raise LeaseHeldError(f"Another command has taken over or ended {job.kind.words}.\n  next: orchestrate status")
    if 0 not in codes:
        seen = "; ".join(f"{node}: {complaint_of(outcome)}" for node, outcome in outcomes.items()) or "no node answers"
        raise failure(f"No node could record the stage of {job.kind.words}", seen, "orchestrate status")


async def mark_job(transport: Transport, node: str, function: str, job: Job, *words: object) -> None:
    """Call `mark_job_alive` or `mark_job_work`. A node that misses a mark only shows the job as interrupted."""
    call = (function, job.record_name + SUFFIX, *map(str, words))
    await call_node(transport, node, JOB_SCRIPT, call, effect=CommandEffect.IDEMPOTENT, limit=ALIVE_SECONDS / 2)
