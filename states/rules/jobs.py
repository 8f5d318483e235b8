"""What a job excludes, and what it may do to a node."""

from __future__ import annotations

from attrs import evolve, frozen

from states.model.facts import ClusterFacts, NodeFacts
from states.model.job import JOB_COMMANDS, JOB_NAMES, NO_JOB, Job, JobKind, JobStage
from states.model.remedy import STATUS, Advice, ManualTask, ManualTaskKind, orchestrate_command
from states.rules.rule_context_and_violation import RuleContext, SafetyRule


@frozen
class SeenJob:
    """The pair's job, from the records of all nodes that answer. See `JobOnNode`."""

    job: Job
    has_holder: bool
    works: bool
    percent: int | None

    @property
    def runs(self) -> bool:
        """False if the job was interrupted."""
        return self.has_holder or self.works

    @property
    def advice(self) -> Advice:
        """To wait for the job, or to finish it if it was interrupted."""
        if not self.runs:
            return advice_to_finish(self.job)
        task = ManualTask(ManualTaskKind.WAIT, f"wait until {JOB_NAMES[self.job.kind]} has ended")
        return Advice(command=STATUS, first=task)


def advice_to_finish(job: Job) -> Advice:
    """Return the command that resumes a job."""
    words = (*JOB_COMMANDS[job.kind], "--reboot") if job.reboots else JOB_COMMANDS[job.kind]
    return Advice(f"to finish {JOB_NAMES[job.kind]}", orchestrate_command(*words))


def last_job_number(facts: ClusterFacts) -> int:
    """Return the number of the newest record; 0 if there is none."""
    return max((node.job.number for node in facts.nodes), default=0)


def seen_job(facts: ClusterFacts) -> SeenJob | None:
    """Return the job that runs or was interrupted; None if there is none."""
    records = [node.job for node in facts.nodes if node.job.job is not None]
    job = max(records, key=lambda record: record.number).job if records else None
    works = any(record.works for record in records)
    if job is None or (job.stage is JobStage.ENDED and not works):
        return None
    alive = [record for record in records if record.has_holder and record.job and record.job.holder == job.holder]
    return SeenJob(job, bool(alive), works, alive[0].percent if alive else None)


def job_to_resume(facts: ClusterFacts, kind: JobKind, *, reboots: bool) -> Job | None:
    """Return the unfinished job that a command of this kind goes on with. One that has rebooted no node is begun anew
    if the command asks for reboots."""
    seen = seen_job(facts)
    if seen is None or seen.job.kind is not kind or seen.job.stage is JobStage.ENDED:
        return None
    is_about_these_nodes = set(seen.job.nodes) <= {node.name for node in facts.nodes}
    return seen.job if is_about_these_nodes and (seen.job.reboots or not reboots) else None


def without_job(facts: ClusterFacts) -> ClusterFacts:
    """Return the facts as they are after the job that they show has ended."""
    return evolve(facts, nodes=tuple(evolve(node, job=NO_JOB) for node in facts.nodes))


def is_in_the_way(seen: SeenJob, facts: ClusterFacts, holder: str, *, has_died: bool) -> bool:
    """Whether the job keeps the command of `holder` from changing the pair. `has_died`: the job's process is known to
    have ended. An interrupted job is in no command's way, and neither is one whose node is fenced. A supervisor does
    not ask, so no take-over waits."""
    if seen.job.holder == holder or seen.job.node in facts.nodes_fenced:
        return False
    return seen.works or (seen.has_holder and not has_died)


def why_node_is_not_stopped(node: NodeFacts) -> str:
    """Return the fact that shows that a node may use the data; "" if there is none."""
    if not node.reachable:
        return f"{node.name} cannot be reached: {node.why}"
    for resource, side in node.sides:
        if side.configured is None:
            return f"the state of {resource} on {node.name} could not be read"
        if side.configured:
            return f"{resource} on {node.name} is {side.role.value}"
    return ""


def _refuse_work_on_running_node(asked: RuleContext) -> tuple[str, Advice] | None:
    seen = why_node_is_not_stopped(asked.facts.node(asked.step.node))
    return (seen, Advice("to see what runs", STATUS)) if seen else None


STOPPED_FOR_WORK = SafetyRule("stopped-for-work", _refuse_work_on_running_node)
