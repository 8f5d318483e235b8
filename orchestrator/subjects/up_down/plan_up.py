"""All that `up` is going to do. `plan` shows this plan, and `up` begins with it."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from functools import partial

from attrs import Factory, evolve, frozen

from orchestrator.config import Config
from orchestrator.config.service_move_goal import goals_to_restart_node
from orchestrator.errors import RefusedError, StepFailedError
from orchestrator.node.look_at_all import look_at_all_nodes
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.probes.probe import Question
from orchestrator.subjects.backup.nodes import nodes_with
from orchestrator.subjects.disk.job import find_disk_work
from orchestrator.subjects.gfs2.leaking_kernel import refuse_leaking_kernel
from orchestrator.subjects.installation.edits import describe_edits
from orchestrator.subjects.installation.in_force import FileInForce, read_file_in_force, refuse_replacing
from orchestrator.subjects.preparation.look import read_preparation_plan
from orchestrator.subjects.shares.new_overlaps import refuse_new_overlap
from orchestrator.subjects.up_down.kept_parts import LAST_PARTS, PARTS, SeenParts, look_at_parts, steps_for_parts
from orchestrator.subjects.versions.convert import read_unconverted_volumes
from orchestrator.tasks import at_once
from states.machines.kept_part import Difference
from states.model.change import Change, consent_to
from states.model.facts import ClusterFacts
from states.model.goal import Goal, Refused
from states.model.step_kinds import Action
from states.planning.changes import changes_of_files, changes_of_records, changes_of_steps
from states.planning.plan import Plan, PlanItem, append_plan, build_plan, describe_step
from states.subjects.upgrade.plan import next_node_to_upgrade
from states.subjects.versions.layout import describe_conversion, why_not_convertible


@frozen
class UpPlan:
    """`whole`: every item, in the order in which `up` takes them. `obstacle`: keeps `up` from beginning. `edits`: the
    changes that the engine's steps make. `preparation`, `steps`, `parts`: what `whole` is made of. `may_change_disks`,
    `may_convert`: that job has work, or only the steps before it will show whether it has."""

    facts: ClusterFacts = Factory(ClusterFacts)
    whole: Plan = Factory(Plan)
    obstacle: Refused | None = None
    in_force: FileInForce | None = None
    edits: tuple[Change, ...] = ()
    preparation: Plan = Factory(Plan)
    steps: Plan = Factory(Plan)
    parts: SeenParts = Factory(dict)
    may_change_disks: bool = False
    may_convert: bool = False

    @property
    def changes(self) -> tuple[Change, ...]:
        """All that changes for the owner, each once."""
        of_parts = (one for answer in self.parts.values() for found in answer.differences for one in found.changes)
        return tuple(dict.fromkeys((*self.edits, *of_parts)))

    @property
    def has_no_steps(self) -> bool:
        """Whether the look has shown that the engine has nothing to send."""
        is_seen = bool(self.facts.nodes) and all(node.reachable for node in self.facts.nodes)
        return is_seen and not (self.preparation.items or self.steps.items or self.steps.refused)


async def find_obstacle(remote: NodeScriptRunner, goal: Goal) -> UpPlan:
    """Return a plan that has only what keeps `up` from beginning. A degraded `up` does with it, because each further look
    would wait for the lost node while clients wait, too."""
    config, transport = remote.config, remote.transport

    async def read_in_force() -> FileInForce | None:
        return await read_file_in_force(config, transport) if goal.on_nodes else None

    overlap, leak, in_force = await at_once(
        partial(refuse_new_overlap, config, transport), partial(refuse_leaking_kernel, remote), read_in_force
    )
    undoing = None if in_force is None or goal.replaces_config else refuse_replacing(config, in_force)
    return UpPlan(obstacle=overlap or leak or undoing, in_force=in_force)


async def plan_up(remote: NodeScriptRunner, goal: Goal, now: float) -> UpPlan:
    """Look at the nodes, and change nothing. The plan assumes that the owner agrees to its changes. Raises ConfigError."""
    config, remote = remote.config, remote.in_turns()
    facts, found, preparation = await at_once(
        partial(look_at_all_nodes, remote, zeros=True),
        partial(find_obstacle, remote, goal),
        partial(read_preparation_plan, config, remote.transport),
    )
    obstacle = found.obstacle or preparation.refused
    if obstacle or preparation.items:
        whole = evolve(preparation, refused=obstacle, warnings=(*preparation.warnings, *_restores(config, facts)))
        found = evolve(found, facts=facts, whole=whole, obstacle=obstacle, preparation=preparation)
        return evolve(found, may_change_disks=True, may_convert=True)
    edits = changes_of_files(facts)
    steps = build_plan(evolve(goal, agreed=consent_to(edits)), facts)
    edits += (*changes_of_steps(steps), *(describe_edits(config, found.in_force.text) if found.in_force else ()))
    whole = _with_upgrades(config, evolve(goal, agreed=consent_to(edits)), steps)
    answers = all(node.reachable for node in facts.nodes) and whole.refused is None
    parts, disks, conversion = await at_once(
        partial(look_at_parts, Question(remote, facts, now), (*PARTS, *LAST_PARTS) if answers else ()),
        partial(_plan_disks, remote, steps, is_asked=answers),
        partial(_plan_conversion, remote, facts, is_asked=answers),
    )
    marks = _plan_of_lines("marks", "note", config, changes_of_records(goal, facts))
    later = (
        marks,
        _plan_parts(goal, parts, steps, PARTS),
        conversion,
        disks,
        _plan_parts(goal, parts, steps, LAST_PARTS),
    )
    for stage in later:
        whole = whole if whole.refused else append_plan(whole, stage)
    warnings = (*preparation.warnings, *steps.warnings, *(_restores(config, facts) if steps.items else ()))
    is_open = not answers or any(
        item.step is None or not (item.step.kind is Action.START_LAYER or item.step.kind.installs)
        for item in steps.items
    )
    return evolve(
        found,
        facts=facts,
        whole=evolve(whole, warnings=tuple(dict.fromkeys(warnings))),
        edits=edits,
        preparation=preparation,
        steps=steps,
        parts=parts,
        may_change_disks=is_open or disks != Plan(),
        may_convert=is_open or conversion != Plan(),
    )


def _with_upgrades(config: Config, goal: Goal, found: Plan) -> Plan:
    """Append the restart of each node that has to go to DRBD 9."""
    for _ in config.storage_nodes:
        node = "" if found.refused else next_node_to_upgrade(goal, found.after)
        if isinstance(node, Refused):
            return evolve(found, refused=node)
        for one in goals_to_restart_node(config, goal, node, found.after) if node else ():
            found = found if found.refused else append_plan(found, build_plan(one, found.after))
    return found


def _plan_of_lines(key: str, what: str, config: Config, lines: Iterable[str]) -> Plan:
    name = next(iter(config.resource))
    return Plan(tuple(PlanItem(f"{key} {number}", what, "", name, line, ()) for number, line in enumerate(lines)))


def _plan_parts(goal: Goal, seen: SeenParts, steps: Plan, parts: tuple[object, ...]) -> Plan:
    seen = {part: answer for part, answer in seen.items() if part in parts}

    def items() -> Iterator[PlanItem]:
        for _, step in steps_for_parts(goal, seen):
            because = step.arguments(Difference).words or step.because
            yield PlanItem(step.key, describe_step(step), step.node, "stack", because, (), step)
        starts_shares = any(item.step is not None and item.step.layer.startswith("shares") for item in steps.items)
        for part in (one for one in seen if one.needs_shares and starts_shares and not seen[one].differences):
            because = "that can be seen only after the steps above"
            yield PlanItem(f"look {part.name}", f"set up the {part.name}, if necessary", "", "stack", because, ())

    return Plan(tuple(items()))


async def _plan_disks(remote: NodeScriptRunner, steps: Plan, *, is_asked: bool) -> Plan:
    try:
        work = await find_disk_work(remote) if is_asked and remote.config.prepare.disks else None
    except RefusedError as error:
        return Plan(refused=error.refused)
    # while the engine has other steps, these hide whether anything has to grow
    growth = f"{'If they are smaller, ' * bool(steps.items)}DRBD and the file system grow to the size of their volume."
    lines = () if work is None else work[0].lines or [growth]
    return _plan_of_lines("disks", "work on the disks", remote.config, lines)


async def _plan_conversion(remote: NodeScriptRunner, facts: ClusterFacts, *, is_asked: bool) -> Plan:
    """`up` names the obstacle of a volume that it cannot convert."""
    if not is_asked or remote.config.versions is None:
        return Plan()
    try:
        volumes = await read_unconverted_volumes(remote, facts)
    except StepFailedError as error:
        return Plan(warnings=(str(error),))
    if obstacles := tuple(why[0] for one in volumes if (why := why_not_convertible(one))):
        return Plan(warnings=obstacles)
    return _plan_of_lines("conversion", "convert, if you agree", remote.config, map(describe_conversion, volumes))


def _restores(config: Config, facts: ClusterFacts) -> tuple[str, ...]:
    """Only the mounted file systems show whether a backup was restored."""
    if not config.backup.restore or all(nodes_with(config, facts, f"mount {name}") for name in config.mounts):
        return ()
    return (f"before anything is served, `up` restores the backup of {config.backup.restore}, unless that was done",)
