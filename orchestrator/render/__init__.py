"""What people look at: plans, status tables, journals, and a run's progress. Colour and bars only on a terminal."""

from __future__ import annotations

import datetime as dt
import re
from collections.abc import Collection, Iterable, Iterator
from enum import Enum
from functools import partial
from typing import Any, TextIO

from rich.console import Console
from rich.table import Table
from rich.text import Text

from orchestrator.advice_output import add_current_config_flag
from orchestrator.config import Config
from orchestrator.config.digest import config_digest
from orchestrator.drbd.forecasts import build_forecaster, losses_of_serving_nodes
from orchestrator.node.job_record import describe_job
from orchestrator.render.addresses import address_lines, describe_move, places_of_clients
from orchestrator.render.next_step import next_step_lines
from orchestrator.render.what_if import what_if_table
from orchestrator.run.journal import Record, UnfinishedStep
from orchestrator.text.wrap_text import one_sentence_per_line, wrap_to_width
from states.diagnosis import Cause, Diagnosis
from states.diagnosis.causes import has_lost_disk
from states.diagnosis.formatting import describe_awaited_event
from states.diagnosis.quorum import describe_tie_breaker_links, quorum_warnings
from states.diagnosis.take_over_doubts import rehearsal_problems
from states.health.alarms import is_lowest_faulty_layer
from states.health.assessment import Assessment
from states.health.cluster_findings import find_differences
from states.health.data_safety import CopiesState
from states.health.last_tests import RESTORE_INTERRUPTED, failed_drill_problems, last_drill
from states.health.problem_kinds import KINDS_OF_STATES, UNGUARDED
from states.health.risky_settings import why_takeover_is_disabled
from states.health.room import FileSystemRoom, file_system_rooms
from states.health.self_repair import self_repair_seen
from states.health.serving_summary import ServingState, ServingSummary, list_names, why_unreachable
from states.health.take_over_readiness import describe_deciding_device
from states.health.unfit_disks import unfit_disk_problems
from states.health.what_if import describe_forecasts
from states.health.worst_node_pair import diagnose_worst_node_pair, pairs_worst_first
from states.machines.layer_state import effective_layer_fact, stack_with_services_placed
from states.machines.resource import classify_pair, worst_pair
from states.machines.resource_pair import crash_overcount_note
from states.model.arbiter import BY_HAND, NO_ARBITER
from states.model.change import Change
from states.model.drill_record import DrillResult
from states.model.facts import ClusterFacts, NodeFacts, PendingFenceFact
from states.model.goal import Goal, RunLedger, WantedResource
from states.model.job import ROLLING_KINDS
from states.model.layer_names import describe_layer, plain_label
from states.model.per_volume_facts import facts_per_volume
from states.model.problem import Problem, ProblemKind, Severity, worst_first
from states.model.profiles import LayerStack, PlacedLayer
from states.model.quorum import tie_breaker_is_primary
from states.model.remedy import UP, Advice
from states.model.size_format import format_size
from states.model.state_enums import Direction, Layer, Role
from states.model.supervisor_status import SupervisorStatus
from states.planning.next_step_advice import next_step
from states.planning.plan import Plan
from states.rules.config_safety_rules import find_unusable_definition
from states.rules.jobs import advice_to_give_up, seen_job, unfinished_jobs
from states.rules.other_cluster_managers import find_resource_manager
from states.rules.supervisor_limits import TAKEN_DOWN, refuse_node_in_maintenance
from states.subjects.symptoms.problems import next_step_with_symptoms
from states.watch.leadership import supervisor_status_of_nodes
from states.watch.state_colours import (
    GOOD,
    HARMLESS_CAUSES,
    HealthColour,
    connection_state_label,
    health_colour_of_state,
    shown_state,
)

STYLES = {HealthColour.WELL: "green", HealthColour.BAD: "bold red", HealthColour.BETWEEN: "yellow"}


class LineRecorder(Console):
    """Keeps each line with its style, for another machine to print. `has_only_lines`: it got no table."""

    def __init__(self) -> None:
        super().__init__(width=200, force_terminal=False)
        self.lines: list[tuple[str, str]] = []
        self.has_only_lines = True

    def print(self, *objects: Any, style: Any = "", **_: Any) -> None:
        """See Console."""
        self.has_only_lines &= all(isinstance(one, str) for one in objects)
        self.lines += ((str(one), str(style or "")) for one in objects)


def make_console(stream: TextIO | Console, kind: type[Console] = Console) -> Console:
    """A console that wraps nothing away when it is not a terminal."""
    if isinstance(stream, Console):
        return stream
    return kind(
        file=stream,
        width=None if stream.isatty() else 200,
        highlight=False,
        markup=False,
        emoji=False,
        soft_wrap=not stream.isatty(),
    )


def print_wrapped(out: Console, text: str, style: str = "") -> None:
    """Print a sentence. On a terminal its lines are broken between words; elsewhere it stays one line, for `grep`."""
    text = add_current_config_flag(text)
    out.print(wrap_to_width(text, out.width) if out.is_terminal else text, style=style, soft_wrap=True)


def unwrapped(lines: Iterable[Text]) -> Text:
    """The lines for a screen that is drawn again and again: each takes one row, and is cut if it is too long."""
    return Text("\n", no_wrap=True, overflow="ellipsis").join(lines)


def colour_of_state(state: Enum) -> str:
    """The colour of a state: well, bad, or in between."""
    return STYLES[health_colour_of_state(state)]


INDENT = " " * 4
FENCE_SHOWN_SECONDS = 86400
WIDE_TERMINAL_COLUMNS = 90
"""Columns of a terminal in which a resource's row has room for blanks around its words."""
PROXY_FAILURE = re.compile(r"""proxy command (?:'.*?'|".*?") ended with \d+: (.+?) \((?:[^()]|\([^()]*\))*\)(?=;|$)""")
"""A proxy command that has said why it failed. Its command line and SSH's own error are shown only with --why."""


# -- status ------------------------------------------------------------------------------------------------------------


def print_status_and_next_step(
    config: Config,
    facts: ClusterFacts,
    stream: TextIO,
    *,
    why: bool = False,
    brief: bool = False,
    only_wrong: bool = False,
    between: Iterable[str] = (),
) -> None:
    """Print the state of the cluster, the lines of `between`, and the next step."""
    if only_wrong:
        print_what_is_wrong(config, facts, stream)
    else:
        print_cluster_state(config, facts, stream, why=why, brief=brief)
    stream.writelines(f"{add_current_config_flag(line)}\n" for line in between)
    print_next_step(next_step(config.build_goal(Direction.UP), facts), stream)


def print_what_is_wrong(config: Config, facts: ClusterFacts, stream: TextIO) -> None:
    """Print whether files are served, and then only what is not as it should be, without tables."""
    out, goal = make_console(stream), config.build_goal(Direction.UP)
    health = Assessment(goal, facts)
    _print_serving(health.serving, out)
    _print_jobs(facts, out)
    _print_room((one for one in file_system_rooms(goal, facts) if one.room.is_low), out)
    if moved := describe_move(config, facts):
        print_wrapped(out, moved)
    if health.data.copies is not CopiesState.EQUAL:
        print_wrapped(out, health.data.summary, "bold yellow")
    words, style = _fencing_summary_and_style(config, goal, facts)
    if style and health.serving.nodes:
        print_wrapped(out, words, style)
    if (watching := supervisor_status(config, facts)).same_file is False:
        _print_supervisor(config, watching, out)
    _print_waiting_updates(facts, out)
    for problem in failed_drill_problems(goal, facts):
        _print_problem(problem, out)
    _print_problems(config, goal, facts, out, set(), why=False)


def _print_serving(answer: ServingSummary, out: Console) -> None:
    print_wrapped(out, answer.summary, "bold" if answer.answer is ServingState.YES else "bold red")


def print_next_step(advice: Advice | None, stream: TextIO | Console) -> None:
    """Print the next step, if there is one. A command prints it last."""
    out = make_console(stream)
    for line in next_step_lines(advice) if advice is not None else ():
        print_wrapped(out, line, "bold")


def print_cluster_state(
    config: Config,
    facts: ClusterFacts,
    stream: TextIO | Console,
    *,
    why: bool = False,
    brief: bool = False,
    listed: Collection[Problem] = (),
) -> None:
    """Print whether files are served, then tables of what was seen, then what is wrong. `why`: also what each diagnosis
    rests on. `brief`: while a file server serves, a table appears only if something in it is wrong. `listed`: problems
    that the caller prints itself."""
    out = make_console(stream)
    goal = config.build_goal(Direction.UP)
    stack = None if goal.stack is None else stack_with_services_placed(goal, facts)
    health = Assessment(goal, facts)
    answer = health.serving
    brief = brief and stack is not None and answer.answer is ServingState.YES
    _print_serving(answer, out)
    _print_fences(facts, out)
    _print_jobs(facts, out)
    rooms = list(file_system_rooms(goal, facts))
    _print_room((one for one in rooms if one.room.is_low), out)
    if brief and (places := places_of_clients(config)):
        further = list(config.samba_addresses)[1:] if config.share else []
        also = f" The same shares are at {list_names(further)}." if further else ""
        print_wrapped(out, f"Clients use {list_names(places)}.{also}")
    for line in address_lines(config, facts):
        print_wrapped(out, line)
    is_whole = health.data.copies is CopiesState.EQUAL and all(node.reachable for node in facts.nodes)
    if brief:
        print_wrapped(out, health.data.summary, "" if is_whole else "bold yellow")
    _print_room((one for one in rooms if not one.room.is_low), out)
    if not (brief and is_whole):
        out.print(_resource_status_table(config, facts, roomy=out.width >= WIDE_TERMINAL_COLUMNS))
    if stack is not None:
        if not brief or _has_wrong_layer(stack, facts):
            out.print(_layer_status_table(stack, facts))
        print_wrapped(out, *_fencing_summary_and_style(config, goal, facts))
    if brief and is_whole and (device := describe_deciding_device(goal, facts)):
        print_wrapped(out, device)
    _print_supervisor(config, supervisor_status(config, facts), out)
    _print_waiting_updates(facts, out)
    if (drill := last_drill(facts)) is not None:
        when = dt.datetime.fromtimestamp(drill.at).astimezone()
        style = "" if drill.result is DrillResult.PASSED else "yellow"
        print_wrapped(out, f"Last drill, {when:%Y-%m-%d %H:%M}: {drill.summary}.", style)
    untried = ["drill"] * bool((config.service or goal.arbiter.fences) and drill is None) + ["verify"] * (
        health.tests.verified_at is None
    )
    if brief and is_whole and untried:
        hint = " To try a take-over some time: orchestrate drill" if "drill" in untried and goal.on_nodes else ""
        print_wrapped(out, f"The nodes have no record of a {' or a '.join(untried)}.{hint}")
    _print_problems(config, goal, facts, out, {one.kind for one in listed}, why=why)
    looks_after_itself = config.above_drbd and goal.on_nodes and all(node.reachable for node in facts.nodes)
    if looks_after_itself and build_forecaster(config, facts).is_repair_due():
        print_wrapped(out, "The supervisor does the next repair by itself. Act if this is still so in two minutes.")


def _print_supervisor(config: Config, watching: SupervisorStatus, out: Console) -> None:
    if watching.watched is not None:
        print_wrapped(out, watching.sentence, "yellow" if watching.same_file is False else "")
    if watching.same_file and config.supervise.lacks_alerts and not config.is_file_server:  # else an alarm
        print_wrapped(out, NOBODY_IS_TOLD, "yellow")


def _print_waiting_updates(facts: ClusterFacts, out: Console) -> None:
    if nodes := [node for node in facts.nodes if node.waiting_updates]:
        packages = list_names(sorted(name for node in nodes for name in node.waiting_updates or ()))
        where = list_names(node.name for node in nodes)
        print_wrapped(out, f"Updates of {packages} wait on {where}. To install them: orchestrate update", "yellow")


def _print_fences(facts: ClusterFacts, out: Console) -> None:
    """Print each node's last fence while its victim is off. If the victim had power, also print it for a day."""
    for node in facts.nodes:
        if (fence := node.last_fence) is None:
            continue
        if fence.victim in node.off or (fence.had_power and node.uptime - fence.uptime < FENCE_SHOWN_SECONDS):
            print_wrapped(out, fence.describe(node.name), "yellow")


def _print_jobs(facts: ClusterFacts, out: Console) -> None:
    for seen in unfinished_jobs(facts):
        print_wrapped(out, describe_job(seen), "bold yellow")
        if not seen.runs and seen.advice.command != UP and seen.job.kind not in ROLLING_KINDS:  # else the next step
            print_wrapped(out, f"    {seen.advice}\n    {advice_to_give_up(seen.job)}")


def _print_room(rooms: Iterable[FileSystemRoom], out: Console) -> None:
    for one in rooms:
        print_wrapped(out, one.summary, "bold red" if one.room.is_full else "bold yellow" if one.room.is_low else "")


def _print_problems(
    config: Config, goal: Goal, facts: ClusterFacts, out: Console, listed: set[ProblemKind], *, why: bool
) -> None:
    for name in config.resource:
        _print_resource_problems(config, facts, name, out, why=why)
    for problem in (one for one in rehearsal_problems(facts) if one.kind not in listed):
        # the forecast names what a standby lacks
        if any(side.role is Role.PRIMARY for _, side in facts.node(problem.about).sides):
            print_wrapped(out, f"{problem.what}: {problem.evidence}", "yellow")
    for problem in (one for one in unfit_disk_problems(goal, facts) if one.kind not in listed):
        print_wrapped(out, f"{problem.evidence}.", "yellow")
    for remark in (one for one in find_differences(goal, facts) if one.kind not in listed):
        until = f"; {remark.advice}" if remark.kind.outlasts_up else ""
        print_wrapped(out, f"{remark.evidence}{until}", "bold red" if remark.kind is UNGUARDED else "yellow")
    for node in facts.nodes if goal.stack is not None else ():
        for fencing in node.fencing:
            print_wrapped(out, _pending_fence_message(goal, node, fencing), "bold red")
    for node in facts.nodes:
        _print_node_problems(facts, node, set() if why else _layers_without_own_fault(goal, facts, node), out, why=why)


def _has_wrong_layer(stack: LayerStack, facts: ClusterFacts) -> bool:
    return any(
        effective_layer_fact(stack, facts, placed, node).state is not Layer.UP
        for placed in stack.layers
        for node in placed.nodes
        if facts.node(node).reachable and not _is_stopped_on_purpose(facts.node(node), placed.name)
    )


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
        return state is Layer.DOWN or (state is Layer.UNKNOWN and (stack.profile.fails_over or placed.spec.grows))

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


def _resource_status_table(config: Config, facts: ClusterFacts, *, roomy: bool) -> Table:
    """Build the table with each resource's state and its sides."""
    padding = 1 if roomy else 0  # both sides' names have to be whole
    table = Table(
        title=f"cluster {config.cluster.name}", title_justify="left", title_style="bold", padding=(0, padding)
    )
    for heading in ("resource", "state", "node", "role", "disk", "connection", "out of sync"):
        table.add_column(heading, overflow="fold")
    for name in config.resource:
        wanted = config.wanted_resource_state(name)
        state = shown_state(pairs_worst_first(facts, wanted)[0])
        for number, node in enumerate(wanted.nodes):
            side = facts.node(node).side(name)
            links = [side.towards([peer]) for peer in wanted.nodes if peer != node]
            link = ", ".join(dict.fromkeys(map(connection_state_label, links)))
            table.add_row(
                name if number == 0 else "",
                Text(state.value, colour_of_state(state)) if number == 0 else "",
                side.node,
                # DRBD says nothing of a resource that is down, so its disk may well be healthy
                *(("Down", "-", "-") if side.configured is False else (side.role.value, side.disk.value, link)),
                "?" if side.out_of_sync is None else format_size(side.out_of_sync) + crash_overcount_note(side),
            )
        if wanted.tie_breaker:
            role = "Primary" if tie_breaker_is_primary(facts, wanted) else "tie-breaker"
            table.add_row("", "", wanted.tie_breaker, role, "none", describe_tie_breaker_links(facts, wanted), "-")
    return table


def _print_resource_problems(config: Config, facts: ClusterFacts, name: str, out: Console, *, why: bool) -> None:
    """Print what is wrong with a resource."""
    manager = find_resource_manager(facts, name)
    if manager is not None:
        print_wrapped(
            out,
            f"{manager}: `orchestrate` looks at it and changes nothing\n    {manager.operator_instructions()}",
            "yellow",
        )
    defined = find_unusable_definition(facts, config.wanted_resource_state(name))
    if defined is not None and not config.wanted_resource_state(name).nodes_if_more_than_two:
        print_wrapped(out, defined.seen, "yellow")
    for words in quorum_warnings(facts, config.wanted_resource_state(name)):
        print_wrapped(out, words, "bold red")
    found = diagnose_worst_node_pair(facts, config.wanted_resource_state(name))
    _print_diagnosis(name, found, out, why=why)
    for side in filter(has_lost_disk, facts.resource_sides(name, config.storage_nodes)):
        if found.kind is Cause.NO_DISK and len(side.volumes) == 1:
            disk = ", ".join(config.prepare.disks_of(side.node)) or config.backing_disk_of(name, side.node)
            print_wrapped(out, f"    the disk on {side.node} is {disk}", "yellow")
    for words in unhealthy_volume_lines(facts, config.wanted_resource_state(name)):
        print_wrapped(out, f"    {words}", "yellow")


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


def _print_diagnosis(name: str, found: Diagnosis, out: Console, *, why: bool) -> None:
    """Print what is wrong with a resource in one sentence, if anything is. `why`: also print the evidence."""
    if found.kind is not Cause.HEALTHY:
        print_wrapped(
            out,
            f"{name}: {found.kind.value}: {found.summary}",
            "yellow" if found.kind in HARMLESS_CAUSES else "bold red",
        )
    if why:
        for line in found.evidence:
            print_wrapped(out, f"    {line}")


def _layer_status_table(stack: LayerStack, facts: ClusterFacts) -> Table:
    """Build the table with a row for each layer, lowest first, and a column for each node."""
    table = Table()
    table.add_column("part")
    for node in stack.nodes:
        table.add_column(node)
    for placed in stack.layers:
        cells = []
        for node in stack.nodes:
            fact = effective_layer_fact(stack, facts, placed, node)
            unseen = node not in placed.nodes or not facts.node(node).reachable
            cells.append(
                Text("-" if node not in placed.nodes else "not seen")
                if unseen
                else Text(fact.state.value, colour_of_state(fact.state))
            )
            if placed.name == "samba" and not unseen and facts.node(node).sessions is not None:
                count = facts.node(node).sessions
                cells[-1].append(f", {count} session{'' if count == 1 else 's'}", "default")
        table.add_row(plain_label(placed.name), *cells)
    return table


NOBODY_IS_TOLD = "Nobody is told if something fails. To set up alerts: orchestrate explain 'how they are sent'"
FENCING_OF_TWO_PRIMARIES = {
    NO_ARBITER: "NO FENCING: if the nodes lose contact, both go on writing, and their data differ.",
    BY_HAND: "Fencing: by hand. If the nodes lose contact, both stop until you have switched one off and confirmed that.",
}


def supervisor_status(config: Config, facts: ClusterFacts) -> SupervisorStatus:
    """Whether a supervisor watches, and with this very file."""
    return supervisor_status_of_nodes(facts, config_digest(config))


def _fencing_summary_and_style(config: Config, goal: Goal, facts: ClusterFacts) -> tuple[str, str]:
    """How lost nodes are dealt with, and the style of that. It is said every time, so that nobody relies on fencing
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
    return words, "" if arbiter.is_automatic and not unwatched else "bold yellow"


def _pending_fence_message(goal: Goal, node: NodeFacts, fencing: PendingFenceFact) -> str:
    waits = goal.arbiter.words.waits.format(node=node.name, peer=fencing.victim)
    return f"{waits}, {_format_since_time(node, fencing.since)}{f': {fencing.said}' if fencing.said else ''}"


def _format_since_time(node: NodeFacts, uptime: float) -> str:
    """Format an uptime of the node as "since TIME UTC", with the seconds that have passed."""
    seconds = max(0.0, node.ended - uptime)
    return f"since {dt.datetime.now(dt.UTC) - dt.timedelta(seconds=seconds):%H:%M:%S} UTC ({seconds:.0f} s)"


def _print_node_problems(facts: ClusterFacts, node: NodeFacts, skipped: set[str], out: Console, *, why: bool) -> None:
    """Print what is wrong with one node. `skipped`: layers that get no line."""
    if not node.reachable:
        reason = why_unreachable(node) if why else PROXY_FAILURE.sub(r"the proxy says: \1", why_unreachable(node))
        print_wrapped(
            out, f"{node.name} {facts.describe_silence(node.name)}: {one_sentence_per_line(reason, INDENT)}", "bold red"
        )
        return
    kept = refuse_node_in_maintenance(ClusterFacts((node,)), (node.name,))
    job = seen_job(facts, *ROLLING_KINDS)
    is_stopped_by_job = job is not None and job.job.node == node.name and node.maintenance == TAKEN_DOWN
    if kept is not None and not is_stopped_by_job:
        print_wrapped(out, f"{kept[0]}, so the supervisor repairs nothing there\n    {kept[1]}", "yellow")
    for fact in node.layers:
        if fact.state is not Layer.UP and fact.name not in skipped:
            when = "" if fact.since is None else f" {_format_since_time(node, fact.since)}"
            print_wrapped(out, f"{node.name}: {describe_layer(fact.name, fact.state)}{when}: {fact.detail}", "yellow")
    if node.unwatched:
        print_wrapped(
            out,
            f"{node.name} also runs {', '.join(node.unwatched)}, which is not watched, because cluster.toml does not "
            "name it",
        )
    for claim in node.claims:
        if claim.code is None:
            what = "is still running" if claim.running else "was interrupted, and its outcome is not known"
            print_wrapped(out, f"{node.name}: {claim.step} of {claim.resource} ({claim.op_id}) {what}", "yellow")


# -- check -------------------------------------------------------------------------------------------------------------

SEVERITY_STYLES = {Severity.CRITICAL: "bold red", Severity.WARNING: "yellow", Severity.NOTICE: ""}


def print_supervisor_and_next_step(
    config: Config, facts: ClusterFacts, stream: TextIO, found: tuple[Problem, ...] = ()
) -> None:
    """Print the end of `check`: what each fault would do, whether a supervisor watches, and the next step that `status`
    gives."""
    if (table := what_if_table(config, facts)) is not None:
        make_console(stream).print(table)
    watching = supervisor_status(config, facts)
    if watching.watched is not None:
        print_wrapped(make_console(stream), watching.sentence)
    advice = next_step(config.build_goal(Direction.UP), facts)
    advice = next_step_with_symptoms(advice, found)
    print_next_step(self_repair_seen(build_forecaster(config, facts)).next_step(advice), stream)


def print_findings(found: tuple[Problem, ...], stream: TextIO | Console) -> None:
    """Print each finding in up to three parts: what is wrong, what was seen, and what to do."""
    out = make_console(stream)
    if not found:
        out.print("nothing found", style="green")
    for one in found:
        _print_problem(one, out)


def print_problems_of_status(alarms: Iterable[Problem], probed: Iterable[Problem], stream: TextIO | Console) -> None:
    """Print each problem that is a warning or worse. An alarm gets only one line if `status` shows its evidence and
    next step anyway."""
    out = make_console(stream)
    for one in worst_first((*alarms, *probed)):
        if one.severity is not Severity.NOTICE:
            _print_problem(one, out, whole=one.kind not in (*KINDS_OF_STATES, RESTORE_INTERRUPTED))


def _print_problem(one: Problem, out: Console, *, whole: bool = True) -> None:
    print_wrapped(out, one.headline, SEVERITY_STYLES[one.severity])
    if whole:
        if one.evidence:  # a supervisor's record keeps none
            print_wrapped(out, f"    seen: {one.evidence}")
        print_wrapped(out, f"    do:   {one_sentence_per_line(one.remedy, ' ' * 10)}")


# -- plan --------------------------------------------------------------------------------------------------------------


def print_changes(changes: Iterable[Change], stream: TextIO, *, marks_losses: bool = False) -> None:
    """Print each change on a line. `marks_losses`: those that need consent come last, below a heading."""
    out, found = make_console(stream), list(changes)
    losses = [one for one in found if one.needs_consent and marks_losses]
    for one in (one for one in found if one not in losses):
        print_wrapped(out, one.words)
    if losses:
        print_wrapped(out, "This needs your consent:", "bold")
    for one in losses:
        print_wrapped(out, f"  {one.words}", "yellow")


def print_plan(plan: Plan, stream: TextIO) -> None:
    """Print the plan's items in order, each with its reason and the numbers of the items that it needs."""
    out = make_console(stream)
    number = {item.key: place for place, item in enumerate(plan.items, 1)}
    if not plan.items and plan.refused is None:
        out.print("nothing to do")
    if plan.items:
        table = Table(box=None, pad_edge=False)
        for heading in ("#", "after", "node", "what", "because"):
            table.add_column(heading, justify="right" if heading == "#" else "left", overflow="fold")
        for item in plan.items:
            after = ",".join(str(number[key]) for key in item.needs)
            danger = bool(item.step and item.step.destructive)
            words = f"{item.resource}: {item.what}" + (" (cannot be undone)" if danger else "")
            table.add_row(
                str(number[item.key]), after, item.node or "both", Text(words, "bold" if danger else ""), item.because
            )
        out.print(table)
    for warning in plan.warnings:
        print_wrapped(out, f"warning: {warning}", "yellow")


# -- journal -----------------------------------------------------------------------------------------------------------


def print_journal(records: Iterable[Record], unfinished: tuple[UnfinishedStep, ...], stream: TextIO) -> None:
    """Print one line for each record. Steps whose outcome is not known are repeated at the end."""
    out = make_console(stream)
    show = out.print if out.is_terminal else partial(print, file=stream)  # the same text in a tenth of the time
    empty = True
    for record in records:
        at = dt.datetime.fromtimestamp(record["at"], dt.UTC).strftime("%Y-%m-%d %H:%M:%S")
        show(f"{at}  {_format_journal_record(record)}")
        empty = False
    if empty:
        out.print("The journal is empty: no command has changed anything from this machine.")
    for intent in unfinished:
        out.print(f"outcome not known: {intent.key} ({intent.op}) on {intent.node}", style="bold yellow")


JOURNAL_LINES = {
    "run": "run {run}: {goal}",
    "intent": "  intent   {key} ({effect}): {because}",
    "known": "  known    {resource} on {node}: {identifiers}",
    "end": "end {run}: {said}",
    "consent": "agreed {resource}: {victim} loses its changes (token {token}), says {by}",
    "fence": "fence {node}: switched off from {told[0]}, typed by {by}",
    "fence-ack": "fence-ack {node}: it has no power, says {by}",
    "reported": "report of {resource}: {place}",
    "repairing": "  repairs  {resource}: blocks of {node} that differ are saved, then overwritten",
    "explained": "explained {topic}",
    "recount": "a person's command has ended: repairs are counted anew",
    "kept": "  kept     {resource}: blocks of {node} in {place}",
}
"""By the kind of record, for those that need no more than their fields."""


def _format_journal_record(record: Record) -> str:
    match record["kind"]:
        case kind if kind in JOURNAL_LINES:
            return JOURNAL_LINES[kind].format_map(record)
        case "outcome" if record["said"] == "exited":
            told = f": {record['text']}" if record.get("text") else ""
            return (
                f"  outcome  {record['key']}: exit {record['code']} after {record['ended'] - record['began']:.2f} s on "
                f"the node{told}"
            )
        case "outcome":
            return f"  outcome  {record['key']}: {record['said']}: {record.get('why') or record.get('text', '')}"
        case "moved":
            mark = " (no row of the table: a surprise)" if record["surprise"] else f" ({record['event']})"
            return f"  moved    {record['resource']}: {record['from'] or '-'} -> {record['to']}{mark}"
        case "looked":
            return f"  looked   {record['node']}: {record['state']}{': ' + record['why'] if record['why'] else ''}"
        case "marked":
            return f"  marked   {record['node']}: {record['text'] or 'no longer in maintenance'}"
        case "awaits":
            return f"  waits    {_describe_awaited_event(record)}"
        case "came":
            return f"  waited   {_describe_awaited_event(record)}, for {record['waited']:.2f} s"
        case "assessed":
            return f"shown {record['resource']}: {'' if record['split'] else 'no '}split brain, token {record['token']}"
        case "verified":
            ended = f"{record['blocks']} blocks differ" if record["finished"] else "broken off"
            return f"  verified {record['resource']} on {record['node']}: {ended}"
        case kind:
            return f"  {kind} " + " ".join(
                f"{key}={value}" for key, value in record.items() if key not in ("at", "kind", "run")
            )


def _describe_awaited_event(record: Record) -> str:
    resource = record["resource"]
    return (
        f"{resource}: until {describe_awaited_event(record['event'])}"
        if resource
        else f"until {describe_awaited_event(record['event'], 'a layer')}"
    )
