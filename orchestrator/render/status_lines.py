"""The sentences of `status` beside its verdict."""

from __future__ import annotations

import datetime as dt
import re
from collections.abc import Iterable, Iterator

from orchestrator.config import Config
from orchestrator.config.digest import config_digest
from orchestrator.drbd.forecasts import losses_of_serving_nodes
from orchestrator.node.job_record import describe_job
from orchestrator.render import INDENT, Line
from orchestrator.text.wrap_text import one_sentence_per_line
from states.diagnosis import Cause, Diagnosis
from states.diagnosis.causes import has_lost_disk
from states.diagnosis.quorum import quorum_warnings
from states.diagnosis.take_over_doubts import rehearsal_problems
from states.health.alarms import is_lowest_faulty_layer
from states.health.assessment import Assessment
from states.health.cluster_findings import find_differences
from states.health.last_tests import last_drill
from states.health.problem_kinds import UNGUARDED
from states.health.risky_settings import why_takeover_is_disabled
from states.health.room import FileSystemRoom
from states.health.serving_summary import list_names, why_unreachable
from states.health.unfit_disks import unfit_disk_problems
from states.health.what_if import describe_forecasts
from states.health.worst_node_pair import diagnose_worst_node_pair
from states.machines.layer_state import effective_layer_fact, stack_with_services_placed
from states.machines.resource import classify_pair, worst_pair
from states.model.arbiter import BY_HAND, NO_ARBITER
from states.model.drill_record import DrillResult
from states.model.facts import ClusterFacts, NodeFacts, PendingFenceFact
from states.model.goal import Goal, RunLedger, WantedResource
from states.model.job import ROLLING_KINDS, JobKind
from states.model.layer_names import describe_layer
from states.model.per_volume_facts import facts_per_volume
from states.model.problem import ProblemKind
from states.model.profiles import PlacedLayer
from states.model.remedy import UP
from states.model.resource_on_node import ResourceOnNode
from states.model.size_format import format_size
from states.model.state_enums import Direction, Layer, Role
from states.model.supervisor_status import SupervisorStatus
from states.rules.config_safety_rules import find_unusable_definition
from states.rules.jobs import advice_to_give_up, seen_job, unfinished_jobs
from states.rules.other_cluster_managers import find_resource_manager
from states.rules.supervisor_limits import BEING_REPAIRED, TAKEN_DOWN, refuse_node_in_maintenance
from states.watch.leadership import supervisor_status_of_nodes
from states.watch.state_colours import (
    GOOD,
    HARMLESS_CAUSES,
    shown_state,
)

FENCE_SHOWN_SECONDS = 86400
PROXY_FAILURE = re.compile(r"""proxy command (?:'.*?'|".*?") ended with \d+: (.+?) \((?:[^()]|\([^()]*\))*\)(?=;|$)""")
"""A proxy command that has said why it failed. Its command line and SSH's own error are shown only with --why."""


def supervisor_lines(config: Config, facts: ClusterFacts) -> Iterator[Line]:
    """Yield whether a supervisor watches."""
    watching = supervisor_status(config, facts)
    if watching.watched is not None:
        yield Line(watching.sentence, "yellow" if watching.same_file is False else "")
    if watching.same_file and config.supervise.lacks_alerts and not config.is_file_server:  # else an alarm
        yield Line(NOBODY_IS_TOLD, "yellow")


def waiting_update_lines(facts: ClusterFacts) -> Iterator[Line]:
    """Yield which packages wait for `update`."""
    if nodes := [node for node in facts.nodes if node.waiting_updates]:
        packages = list_names(sorted(name for node in nodes for name in node.waiting_updates or ()))
        where = list_names(node.name for node in nodes)
        yield Line(f"Updates of {packages} wait on {where}. To install them: orchestrate update", "yellow")


def fence_lines(facts: ClusterFacts) -> Iterator[Line]:
    """Yield each node's last fence while its victim is off. If the victim had power, also yield it for a day."""
    for node in facts.nodes:
        if (fence := node.last_fence) is None:
            continue
        if fence.victim in node.off or (fence.had_power and node.uptime - fence.uptime < FENCE_SHOWN_SECONDS):
            yield Line(fence.describe(node.name), "yellow")


def job_lines(facts: ClusterFacts) -> Iterator[Line]:
    """Yield each job that runs or was interrupted."""
    for seen in unfinished_jobs(facts):
        yield Line(describe_job(seen), "bold yellow")
        is_next_step = seen.advice.command == UP or seen.job.kind in (*ROLLING_KINDS, JobKind.FSCK_REPAIR)
        if not seen.runs and not is_next_step:
            yield Line(f"    {seen.advice}\n    {advice_to_give_up(seen.job)}")


def room_lines(rooms: Iterable[FileSystemRoom]) -> Iterator[Line]:
    """Yield how full each file system is."""
    for one in rooms:
        yield Line(one.summary, "bold red" if one.room.is_full else "bold yellow" if one.room.is_low else "")


def remark_lines(
    config: Config, goal: Goal, facts: ClusterFacts, listed: set[ProblemKind], *, why: bool
) -> Iterator[Line]:
    """Yield all that is not as it should be, except for the `listed` kinds. `why`: with the evidence."""
    for name in config.resource:
        yield from _resource_remarks(config, facts, name, why=why)
    for problem in (one for one in rehearsal_problems(facts) if one.kind not in listed):
        # the forecast names what a standby lacks
        if any(side.role is Role.PRIMARY for _, side in facts.node(problem.about).sides):
            yield Line(f"{problem.what}: {problem.evidence}", "yellow")
    for problem in (one for one in unfit_disk_problems(goal, facts) if one.kind not in listed):
        yield Line(f"{problem.evidence}.", "yellow")
    for remark in (one for one in find_differences(goal, facts) if one.kind not in listed):
        until = f"; {remark.advice}" if remark.kind.outlasts_up else ""
        yield Line(f"{remark.evidence}{until}", "bold red" if remark.kind is UNGUARDED else "yellow")
    for node in facts.nodes if goal.stack is not None else ():
        for fencing in node.fencing:
            yield Line(_pending_fence_message(goal, node, fencing), "bold red")
    for node in facts.nodes:
        yield from _node_remarks(facts, node, set() if why else _layers_without_own_fault(goal, facts, node), why=why)


def _is_stopped_on_purpose(node: NodeFacts, layer: str) -> bool:
    """Whether the layer is not up only because `down` has stopped its node."""
    return node.maintenance == TAKEN_DOWN and node.layer(layer).state in (Layer.DOWN, Layer.UNKNOWN)


def _layers_without_own_fault(goal: Goal, facts: ClusterFacts, node: NodeFacts) -> set[str]:
    """Return the layers of a node that have no fault of their own. These are layers that are Up, layers that are down
    only because a lower one is, and layers that `up` leaves alone in a pair that was made by hand. `check` reports the
    last group."""
    stack = stack_with_services_placed(goal, facts)

    def is_idle(placed: PlacedLayer) -> bool:
        """Whether the layer is down, or is unknown only because it is not in use. Neither the disk of a Secondary nor
        the size of an inactive volume can be read."""
        state = node.layer(placed.name).state
        is_unused = (
            stack.profile.fails_over or placed.spec.grows or all(one.role is not Role.PRIMARY for _, one in node.sides)
        )
        return state is Layer.DOWN or (state is Layer.UNKNOWN and is_unused)

    return {
        placed.name
        for placed in stack.layers
        if effective_layer_fact(stack, facts, placed, node.name).state is Layer.UP
        or _is_stopped_on_purpose(node, placed.name)
        or (is_idle(placed) and not is_lowest_faulty_layer(goal, stack, facts, placed, node))
    } | {
        name
        for name in ("boot", "port")
        if node.layer(name).state is Layer.DOWN and all(name not in one.layers for one in goal.resources)
    }


def manager_lines(facts: ClusterFacts, resource: str) -> Iterator[Line]:
    """Yield that another program manages the resource."""
    if (manager := find_resource_manager(facts, resource)) is not None:
        yield Line(
            f"{manager}: `orchestrate` looks at it and changes nothing\n    {manager.operator_instructions()}", "yellow"
        )


def drill_lines(config: Config, facts: ClusterFacts, *, names_untried: bool) -> Iterator[Line]:
    """Yield the result of the last drill. `names_untried`: also that there was none, or no verify."""
    goal, drill = config.build_goal(Direction.UP), last_drill(facts)
    if drill is not None:
        when = dt.datetime.fromtimestamp(drill.at).astimezone()
        yield Line(
            f"Last drill, {when:%Y-%m-%d %H:%M}: {drill.summary}.",
            "" if drill.result is DrillResult.PASSED else "yellow",
        )
    untried = ["drill"] * bool((config.service or goal.arbiter.fences) and drill is None)
    untried += ["verify"] * (Assessment(goal, facts).tests.verified_at is None)
    if names_untried and untried:
        hint = " To try a take-over some time: orchestrate drill" if "drill" in untried and goal.on_nodes else ""
        yield Line(f"The nodes have no record of a {' or a '.join(untried)}.{hint}")


def _resource_remarks(config: Config, facts: ClusterFacts, name: str, *, why: bool) -> Iterator[Line]:
    """Yield what is wrong with a resource."""
    yield from manager_lines(facts, name)
    defined = find_unusable_definition(facts, config.wanted_resource_state(name))
    if defined is not None and not config.wanted_resource_state(name).nodes_if_more_than_two:
        yield Line(defined.seen, "yellow")
    for words in quorum_warnings(facts, config.wanted_resource_state(name)):
        yield Line(words, "bold red")
    found = diagnose_worst_node_pair(facts, config.wanted_resource_state(name))
    yield from _diagnosis_lines(name, found, why=why)
    for side in filter(has_lost_disk, facts.resource_sides(name, config.storage_nodes)):
        yield from lost_disk_lines(config, name, side) if found.kind is Cause.NO_DISK else ()
    for words in unhealthy_volume_lines(facts, config.wanted_resource_state(name)):
        yield Line(f"    {words}", "yellow")


def lost_disk_lines(config: Config, resource: str, side: ResourceOnNode) -> Iterator[Line]:
    """Yield which disk has failed, if the resource has only one volume."""
    if len(side.volumes) == 1:
        disk = ", ".join(config.prepare.disks_of(side.node)) or config.backing_disk_of(resource, side.node)
        yield Line(f"    the disk on {side.node} is {disk}", "yellow")


def without_proxy_command(reason: str) -> str:
    """Return why a node is not reached, without the command line of SSH's proxy."""
    return PROXY_FAILURE.sub(r"the proxy says: \1", reason)


def unhealthy_volume_lines(facts: ClusterFacts, wanted: WantedResource) -> Iterator[str]:
    """Yield a line for each volume that is not healthy, unless all volumes are in the same state."""
    pairs = [worst_pair(view, wanted, RunLedger()) for view in facts_per_volume(facts, wanted.name)]
    if len({classify_pair(pair) for pair in pairs}) == 1:
        return
    for pair in pairs:
        if classify_pair(pair) not in GOOD:
            left = [
                f" ({format_size(side.out_of_sync)} out of sync)" if side.out_of_sync else "" for side in pair.sides
            ]
            sides = [f"{side.node} {side.disk.value}{dirty}" for side, dirty in zip(pair.sides, left, strict=True)]
            yield f"volume {pair.sides[0].volume.number} is {shown_state(pair).value}: {', '.join(sides)}"


def _diagnosis_lines(name: str, found: Diagnosis, *, why: bool) -> Iterator[Line]:
    """Yield what is wrong with a resource in one sentence, if anything is. `why`: also the evidence."""
    if found.kind is not Cause.HEALTHY:
        yield Line(
            f"{name}: {found.kind.value}: {found.summary}",
            "yellow" if found.kind in HARMLESS_CAUSES else "bold red",
        )
    if why:
        for line in found.evidence:
            yield Line(f"    {line}")


NOBODY_IS_TOLD = "Nobody is told if something fails. To set up alerts: orchestrate explain 'how they are sent'"
FENCING_OF_TWO_PRIMARIES = {
    NO_ARBITER: "NO FENCING: if the nodes lose contact, both go on writing, and their data differ.",
    BY_HAND: "Fencing: by hand. If the nodes lose contact, both stop until you have switched one off and confirmed that.",
}


def supervisor_status(config: Config, facts: ClusterFacts) -> SupervisorStatus:
    """Whether a supervisor watches, and with this very file."""
    return supervisor_status_of_nodes(facts, config_digest(config))


def fencing_line(config: Config, goal: Goal, facts: ClusterFacts) -> Line:
    """How lost nodes are dealt with. It is said of each healthy pair, so that nobody relies on fencing
    that is not there."""
    arbiter, watching = goal.arbiter, supervisor_status(config, facts)
    unwatched = config.has_services and arbiter.is_automatic and (not watching.watched or watching.same_file is False)
    words = f"Fencing: {arbiter.words.by}."  # enough while a node is lost, because the next step says what to do
    whole = all(facts.node(name).reachable for name in config.storage_nodes)
    forecasts = losses_of_serving_nodes(config, facts) if config.has_services or arbiter.is_automatic else []
    if forecasts:
        words, unwatched = describe_forecasts(forecasts), any(one.needs_person or one.no_return for one in forecasts)
    elif config.has_services and whole:
        words = arbiter.words.take_over_unsupervised if unwatched else arbiter.words.take_over
    elif not config.has_services and (whole or arbiter is NO_ARBITER):
        words = FENCING_OF_TWO_PRIMARIES.get(arbiter, words)
    words = why_takeover_is_disabled(goal, facts) or words
    if facts.nodes_known_off:
        words += (
            f" {'Shut out' if arbiter.shuts_out else 'Known to be off'}: {', '.join(sorted(facts.nodes_known_off))}."
        )
    return Line(words, "" if arbiter.is_automatic and not unwatched else "bold yellow")


def _pending_fence_message(goal: Goal, node: NodeFacts, fencing: PendingFenceFact) -> str:
    waits = goal.arbiter.words.waits.format(node=node.name, peer=fencing.victim)
    return f"{waits}, {_format_since_time(node, fencing.since)}{f': {fencing.said}' if fencing.said else ''}"


def _format_since_time(node: NodeFacts, uptime: float) -> str:
    """Format an uptime of the node as "since TIME UTC", with the seconds that have passed."""
    seconds = max(0.0, node.ended - uptime)
    return f"since {dt.datetime.now(dt.UTC) - dt.timedelta(seconds=seconds):%H:%M:%S} UTC ({seconds:.0f} s)"


def maintenance_lines(facts: ClusterFacts, node: NodeFacts) -> Iterator[Line]:
    """Yield that a node is in maintenance or was taken down, and what ends that."""
    kept = refuse_node_in_maintenance(ClusterFacts((node,)), (node.name,)) if node.reachable else None
    job = seen_job(facts, *ROLLING_KINDS)
    is_stopped_by_job = job is not None and job.job.node == node.name and node.maintenance == TAKEN_DOWN
    is_repaired = node.maintenance == BEING_REPAIRED and seen_job(facts, JobKind.FSCK_REPAIR) is not None
    if kept is not None and not is_stopped_by_job and not is_repaired:
        yield Line(f"{kept[0]}, so the supervisor repairs nothing there\n    {kept[1]}", "yellow")


def _node_remarks(facts: ClusterFacts, node: NodeFacts, skipped: set[str], *, why: bool) -> Iterator[Line]:
    """Yield what is wrong with one node. `skipped`: layers that get no line."""
    if not node.reachable:
        reason = why_unreachable(node) if why else without_proxy_command(why_unreachable(node))
        yield Line(
            f"{node.name} {facts.describe_silence(node.name)}: {one_sentence_per_line(reason, INDENT)}", "bold red"
        )
        return
    yield from maintenance_lines(facts, node)
    for fact in node.layers:
        if fact.state is not Layer.UP and fact.name not in skipped:
            when = "" if fact.since is None else f" {_format_since_time(node, fact.since)}"
            yield Line(f"{node.name}: {describe_layer(fact.name, fact.state)}{when}: {fact.detail}", "yellow")
    if node.unwatched:
        yield Line(
            f"{node.name} also runs {', '.join(node.unwatched)}, which is not watched, because cluster.toml does not "
            "name it",
        )
    for claim in node.claims:
        if claim.code is None:
            what = "is still running" if claim.running else "was interrupted, and its outcome is not known"
            yield Line(f"{node.name}: {claim.step} of {claim.resource} ({claim.op_id}) {what}", "yellow")
