"""What a job excludes, and what it may do to a node."""

from __future__ import annotations

from enum import Enum, auto

from attrs import evolve, frozen

from states.model.facts import ClusterFacts, NodeFacts
from states.model.goal import Goal, WantedResource
from states.model.job import NIGHTLY_SUFFIX, RESTORING_KINDS, ROLLING_KINDS, Job, JobKind, JobRecord
from states.model.profiles import NO_STACK
from states.model.remedy import STATUS, Advice, ManualTask, ManualTaskKind, advise_decision, orchestrate_command
from states.model.state_enums import Direction, DiskState, Layer, Role
from states.rules.backup import refuse_backup
from states.rules.doubted_disk import REASON_BY_RECORD
from states.rules.rule_context_and_violation import RuleContext, SafetyRule

GIVE_UP_FLAG = "--give-up-restores"
REBOOT_FLAG = "--reboot"
ERASE_RULE = "erase-beside-a-good-copy"
SERVE_OTHER_COPY_FIRST = advise_decision(
    "serve from the other node's copy first, or repair this pool", "A failed pool after a blackout"
)
SEE_WHAT_RUNS = Advice("to see what runs", STATUS)


class PairChange(Enum):
    """What a command that is no job does to the pair."""

    START = auto()  # it starts what is missing, or only compares
    STOP = auto()  # it stops or moves something that serves
    DELETE_VERSIONS = auto()


AskedWork = Job | JobKind | PairChange
_NEEDS_BOTH_NODES: set[Enum] = {*(set(JobKind) - {JobKind.VERSION}), PairChange.START, PairChange.STOP}
_STOPS_A_NODE = {*ROLLING_KINDS, JobKind.DISKS, JobKind.DRILL, JobKind.REBUILD, JobKind.FSCK_REPAIR}
_NEEDS_ITS_MOUNT: set[Enum] = {*_STOPS_A_NODE, PairChange.STOP}
_READS_A_VERSION: set[Enum] = {*_NEEDS_ITS_MOUNT, PairChange.DELETE_VERSIONS}
_HAS_A_SNAPSHOT = {JobKind.CONVERSION, JobKind.REBUILD}
EXCLUDED: dict[JobKind, set[Enum]] = {
    **dict.fromkeys(_STOPS_A_NODE, _NEEDS_BOTH_NODES),
    **dict.fromkeys((JobKind.RESTORE, JobKind.UNDO_DAMAGE), _READS_A_VERSION),
    JobKind.BACKUP_RESTORE: {*_NEEDS_ITS_MOUNT},
    JobKind.PUT_BACK: {*_NEEDS_ITS_MOUNT},
    JobKind.MOVE_IN: {*_NEEDS_ITS_MOUNT},
    JobKind.QUOTAS: {*_NEEDS_ITS_MOUNT},
    JobKind.BACKUP: {*_HAS_A_SNAPSHOT},
    JobKind.OWN_BACKUP: {*_HAS_A_SNAPSHOT},
    JobKind.FSCK: {*_HAS_A_SNAPSHOT},
    JobKind.VERSION: set(),
}
"""What may not begin while a job runs, beside another job with the same record. A backup can last for days, and is
simply repeated, so it keeps no update away. Nothing keeps a guard from taking its version."""


@frozen
class SeenJob:
    """A job that runs or was interrupted, from the records of all nodes that answer. See `JobRecord`."""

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
        task = ManualTask(ManualTaskKind.WAIT, f"wait until {self.job.kind.words} has ended")
        return Advice(command=STATUS, first=task)


def advice_to_finish(job: Job) -> Advice:
    """Return the command that resumes a job."""
    return Advice(f"to finish {job.kind.words}", orchestrate_command(*job.kind.command, *job.arguments))


def advice_to_give_up(job: Job) -> Advice:
    """Return the command that ends the record of an interrupted job."""
    return Advice("to give it up", orchestrate_command("up", *[GIVE_UP_FLAG] * (job.kind in RESTORING_KINDS)))


def last_job_number(facts: ClusterFacts, name: str) -> int:
    """Return the number of the newest record of this name; 0 if there is none."""
    return max((record.number for node in facts.nodes for record in node.jobs if record.name == name), default=0)


def seen_jobs(facts: ClusterFacts) -> list[SeenJob]:
    """Return the jobs that run or were interrupted, the oldest first."""
    copies: dict[str, list[JobRecord]] = {}
    for node in facts.nodes:
        for record in node.jobs:
            copies.setdefault(record.name, []).append(record)
    return sorted(filter(None, map(_merge_copies, copies.values())), key=lambda seen: seen.job.since)


def _merge_copies(copies: list[JobRecord]) -> SeenJob | None:
    working = [copy.job for copy in copies if copy.works and copy.job is not None]
    job = max(copies, key=lambda copy: copy.number).job or next(iter(working), None)
    if job is None or (job.is_left_to_node and not working):
        return None
    alive = [copy for copy in copies if copy.has_holder and copy.job is not None and copy.job.holder == job.holder]
    return SeenJob(job, bool(alive), bool(working), alive[0].percent if alive else None)


def unfinished_jobs(facts: ClusterFacts) -> list[SeenJob]:
    """Return `seen_jobs`, each after the interrupted restores that its record keeps."""
    return [
        one
        for seen in seen_jobs(facts)
        for one in (*(SeenJob(job, False, False, None) for job in restores_left_by(seen.job)), seen)
    ]


def _path_names(path: str) -> list[str]:
    share, *names = path.split("/")
    return [share.casefold(), *names]


def does_work_of(job: Job, other: Job) -> bool:
    """Whether a restore writes to the place of another one, or to a folder above it."""
    names = _path_names(job.target)
    return job.kind is other.kind and _path_names(other.target)[: len(names)] == names


def restores_left_by(job: Job) -> tuple[Job, ...]:
    """Return the earlier restores that are still unfinished when this job is done."""
    return tuple(one for one in job.earlier if not does_work_of(job, one))


def with_earlier_restores(job: Job, facts: ClusterFacts) -> Job:
    """Return a job that begins now, with the unfinished restores whose record it takes."""
    if job.kind not in {*RESTORING_KINDS, JobKind.UNDO_DAMAGE, JobKind.REBUILD}:
        return job
    found = (seen.job for seen in unfinished_jobs(facts) if seen.job.kind is job.kind)
    return evolve(job, earlier=tuple(evolve(one, earlier=()) for one in found))


def time_of_unfinished_restore(facts: ClusterFacts, kind: JobKind, source: str, target: str) -> str:
    """Return the `--at` of an unfinished restore with these paths; "" if there is none."""
    for job in (seen.job for seen in reversed(unfinished_jobs(facts)) if seen.job.kind is kind):
        if [*map(_path_names, (*job.arguments[:1], job.target))] == [_path_names(source), _path_names(target)]:
            return job.option("--at")
    return ""


def seen_job(facts: ClusterFacts, *kinds: JobKind) -> SeenJob | None:
    """Return the job of one of these kinds that runs or was interrupted."""
    return next((seen for seen in seen_jobs(facts) if seen.job.kind in kinds), None)


def seen_nightly_job(facts: ClusterFacts) -> SeenJob | None:
    """Return the update that a supervisor has begun, if it runs or was interrupted."""
    seen = seen_job(facts, JobKind.UPDATE)
    return seen if seen is not None and seen.job.holder.endswith(NIGHTLY_SUFFIX) else None


def job_to_resume(facts: ClusterFacts, kind: JobKind, *, reboots: bool = False) -> Job | None:
    """Return the unfinished job that a command of this kind goes on with. One that has rebooted no node is begun anew
    if the command asks for reboots."""
    seen = seen_job(facts, kind)
    if seen is None or not {seen.job.node, *seen.job.nodes} <= {node.name for node in facts.nodes}:
        return None
    return None if reboots and REBOOT_FLAG not in seen.job.arguments else seen.job


def without_job(facts: ClusterFacts, name: str) -> ClusterFacts:
    """Return the facts as they are after the job with this record has ended."""
    nodes = (evolve(node, jobs=tuple(one for one in node.jobs if one.name != name)) for node in facts.nodes)
    return evolve(facts, nodes=tuple(nodes))


def change_of_goal(goal: Goal) -> PairChange:
    """Return what a run towards this goal does to the pair."""
    moves = goal.empties is not None or any(resource.to for resource in goal.resources)
    stops = goal.direction is Direction.DOWN or goal.apply_config or bool(goal.consents or goal.agreed)
    return PairChange.STOP if moves or stops else PairChange.START


def is_in_the_way(seen: SeenJob, facts: ClusterFacts, holder: str, asked: AskedWork, *, has_died: bool) -> bool:
    """Whether a job keeps the command of `holder` from beginning another job, or from changing the pair. `has_died`: the
    job's process is known to have ended. An interrupted job is in no command's way, and neither is one whose node is
    fenced. A supervisor's repair does not ask, so no take-over waits."""
    job, work = seen.job, asked.kind if isinstance(asked, Job) else asked
    has_same_record = asked.record_name == job.record_name if isinstance(asked, Job) else asked is job.kind
    if job.holder == holder or job.node in facts.nodes_fenced or not (has_same_record or work in EXCLUDED[job.kind]):
        return False
    only_follows = work is job.kind is JobKind.REBUILD
    return (seen.works and not only_follows) or (seen.has_holder and not has_died)


def is_given_up_by(goal: Goal, seen: SeenJob, *, has_died: bool) -> bool:
    """Whether a typed run that this job has not kept away ends it. The process of a rolling job may only be asleep, and
    must not go on with a node that the run starts or stops. Any other job is ended only by a whole `up`, and a restore
    only if that was asked for, because `up` is also the way to bring a node back."""
    is_interrupted = not seen.works and (has_died or not seen.has_holder)
    is_whole_up = goal.direction is Direction.UP and bool(goal.cluster) and change_of_goal(goal) is PairChange.START
    if seen.job.kind in RESTORING_KINDS:
        return is_interrupted and goal.gives_up_restores
    return seen.job.kind in ROLLING_KINDS or (is_interrupted and is_whole_up)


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
    return (seen, SEE_WHAT_RUNS) if seen else None


def _refuse_snapshot_of_lacking_copy(asked: RuleContext) -> tuple[str, Advice] | None:
    refused = refuse_backup(asked.facts, asked.wanted, asked.step.node)
    return None if refused is None else (refused.evidence, refused.advice)


def _refuse_writes_on_secondary(asked: RuleContext) -> tuple[str, Advice] | None:
    role = asked.own_side.role
    seen = f"{asked.step.resource} on {asked.step.node} is {role.value}"
    return None if role is Role.PRIMARY else (seen, SEE_WHAT_RUNS)


def _refuse_repair_while_mounted(asked: RuleContext) -> tuple[str, Advice] | None:
    layers = (asked.goal.stack or NO_STACK).layers_on_resource(asked.step.resource)
    running = [node for node in asked.wanted.nodes if node not in asked.facts.nodes_fenced]
    for mount, node in ((one, node) for one in layers if one.spec.name == "mount" for node in running):
        if (state := asked.facts.node(node).layer(mount.name).state) is not Layer.DOWN:
            return f"the {mount.name} on {node} is {state.value}", SEE_WHAT_RUNS
    return None


def _refuse_crash_of_only_copy(asked: RuleContext) -> tuple[str, Advice] | None:
    seen = f"the copies of {asked.step.resource} are not both connected and UpToDate"
    return None if asked.resource_pair.is_connected_and_in_sync else (seen, SEE_WHAT_RUNS)


def refuse_erasing_without_other_copy(
    facts: ClusterFacts, wanted: WantedResource, node: str
) -> tuple[str, Advice] | None:
    """Refuse to erase the copy of `node` unless another node serves from a good one. UpToDate alone is not enough: only
    the rules for becoming Primary ask whether `node` may have written later."""
    whys = [_why_copy_is_no_source(facts.node(one), wanted.name) for one in wanted.nodes if one != node]
    if not all(whys):
        return None
    return "; ".join(whys), SERVE_OTHER_COPY_FIRST


def _why_copy_is_no_source(node: NodeFacts, resource: str) -> str:
    if not node.reachable:
        return f"{node.name} cannot be reached: {node.why}"
    side = node.side(resource)
    if side.disk is not DiskState.UP_TO_DATE:
        return f"the copy on {node.name} is {side.disk.value if side.configured else 'not in use'}"
    if side.role is not Role.PRIMARY or side.suspended:
        return f"{node.name} does not serve, so its copy may not be the newest"
    if any(one.touched or one.record in REASON_BY_RECORD for one in side.volumes):
        return f"the disk of {node.name} was changed or replaced behind DRBD's back"
    return ""


RULES = (
    SafetyRule(ERASE_RULE, lambda asked: refuse_erasing_without_other_copy(asked.facts, asked.wanted, asked.step.node)),
    SafetyRule("stopped-for-work", _refuse_work_on_running_node),
    SafetyRule("backup-of-a-whole-copy", _refuse_snapshot_of_lacking_copy),
    SafetyRule("write-where-primary", _refuse_writes_on_secondary),
    SafetyRule("unmounted-for-repair", _refuse_repair_while_mounted),
    SafetyRule("crash-beside-a-copy", _refuse_crash_of_only_copy),
)
