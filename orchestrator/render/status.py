"""Prints a verdict on one screen, or with all that was seen."""

from __future__ import annotations

import textwrap
from collections.abc import Iterable, Iterator, Sequence
from enum import IntEnum
from typing import TextIO

from rich.console import Console

from orchestrator.config import Config
from orchestrator.render import (
    SEVERITY_STYLES,
    WIDE_TERMINAL_COLUMNS,
    Line,
    make_console,
    print_wrapped,
    problem_lines,
    status_lines,
)
from orchestrator.render.addresses import address_lines, describe_move, places_of_clients
from orchestrator.render.next_step import next_step_lines
from orchestrator.render.status_tables import layer_status_table, resource_status_table
from orchestrator.render.what_if import what_if_table
from orchestrator.text.wrap_text import wrap_to_width
from states.diagnosis.causes import has_lost_disk
from states.health.data_safety import CopiesState
from states.health.last_tests import RESTORE_INTERRUPTED
from states.health.problem_kinds import KINDS_OF_STATES, SPLIT_BRAIN
from states.health.room import file_system_rooms
from states.health.serving_summary import ServingState, list_names
from states.health.take_over_readiness import describe_deciding_device
from states.health.verdict import Verdict
from states.machines.layer_state import stack_with_services_placed
from states.model.facts import ClusterFacts
from states.model.job import JobKind
from states.model.problem import Depth, Problem, Severity
from states.model.state_enums import Direction
from states.rules.jobs import seen_job
from states.rules.supervisor_limits import TAKEN_DOWN

SCREEN_LINES, SCREEN_COLUMNS = 15, 100
MOST_EVIDENCE_CHARACTERS = 270
MORE = Line("To see all that was found: orchestrate status --why")


class Weight(IntEnum):
    """If the screen is too small, the lightest lines are left out first."""

    STANDING = 1
    DETAIL = 2
    REMARK = 3
    NEWS = 4
    ANSWER = 5


Weighed = tuple[Weight, Sequence[Line]]
"""Lines that are shown or left out together."""


def _each(weight: Weight, lines: Iterable[Line]) -> Iterator[Weighed]:
    return ((weight, [one]) for one in lines)


def screen_lines(
    config: Config,
    facts: ClusterFacts,
    verdict: Verdict,
    *,
    standing: Sequence[Line] | None = (),
    news: Sequence[Line] = (),
) -> list[Line]:
    """Return a verdict in at most SCREEN_LINES. `standing`: further lines for a pair without trouble; None to show only
    what is wrong. `news`: further lines about what goes on."""
    parts = [*_state(config, facts, verdict, standing), *_each(Weight.NEWS, news), *_problems(config, facts, verdict)]
    last, is_cut = advice_lines(verdict), False
    while _height([*(line for _, lines in parts for line in lines), *[MORE] * is_cut, *last]) > SCREEN_LINES:
        lightest = min(reversed(parts), key=lambda one: one[0])
        if lightest[0] is Weight.ANSWER:
            break
        parts.remove(lightest)
        is_cut = is_cut or lightest[0] is not Weight.STANDING
    return [*(line for _, lines in parts for line in lines), *[MORE] * is_cut, *last]


def _height(lines: Iterable[Line]) -> int:
    return sum(wrap_to_width(one.text, SCREEN_COLUMNS).count("\n") + 1 for one in lines)


def _serving_line(verdict: Verdict) -> Line:
    return Line(verdict.serving.summary, "bold" if verdict.serving.answer is ServingState.YES else "bold red")


def _state(config: Config, facts: ClusterFacts, verdict: Verdict, standing: Sequence[Line] | None) -> Iterator[Weighed]:
    goal, is_served = config.build_goal(Direction.UP), verdict.serving.answer is ServingState.YES
    is_whole = verdict.data.copies is CopiesState.EQUAL and all(node.reachable for node in facts.nodes)
    is_calm, rooms = is_served and is_whole and standing is not None, list(file_system_rooms(goal, facts))
    yield Weight.ANSWER, [_serving_line(verdict)]
    yield from _each(Weight.NEWS, (*status_lines.fence_lines(facts), *status_lines.job_lines(facts)))
    yield from _each(Weight.NEWS, status_lines.room_lines(one for one in rooms if one.room.is_low))
    if is_calm and (places := places_of_clients(config)):
        further = list(config.samba_addresses)[1:] if config.share else []
        also = f" The same shares are at {list_names(further)}." if further else ""
        yield Weight.STANDING, [Line(f"Clients use {list_names(places)}.{also}")]
    moved = describe_move(config, facts)
    for line in address_lines(config, facts):
        if line == moved or (is_served and standing is not None):
            yield Weight.NEWS if line == moved else Weight.STANDING, [Line(line)]
    if is_calm or verdict.data.copies is not CopiesState.EQUAL:
        yield (
            (Weight.STANDING if is_whole else Weight.NEWS),
            [Line(verdict.data.summary, "" if is_whole else "bold yellow")],
        )
    if is_calm:
        yield from _each(Weight.STANDING, status_lines.room_lines(one for one in rooms if not one.room.is_low))
    if goal.stack is not None and verdict.serving.nodes and all(node.reachable for node in facts.nodes):
        forecast = status_lines.fencing_line(config, goal, facts)
        if is_calm or (forecast.style and verdict.cause is None):
            yield Weight.REMARK if forecast.style else Weight.STANDING, [forecast]
    if is_calm and (device := describe_deciding_device(goal, facts)):
        yield Weight.STANDING, [Line(device)]
    for watching in status_lines.supervisor_lines(config, facts):
        if is_calm or status_lines.supervisor_status(config, facts).same_file is False:
            yield Weight.REMARK if watching.style else Weight.STANDING, [watching]
    yield from _each(Weight.DETAIL, status_lines.waiting_update_lines(facts) if verdict.cause is None else ())
    if is_calm:
        drills = status_lines.drill_lines(config, facts, names_untried=goal.stack is not None)
        yield from _each(Weight.STANDING, (*drills, *(standing or ())))


def _problems(config: Config, facts: ClusterFacts, verdict: Verdict) -> Iterator[Weighed]:
    """A remark says what no alarm does, such as a setting that differs, or what a maintenance has left."""
    cause, goal = verdict.cause, config.build_goal(Direction.UP)
    if cause is None:
        listed = {one.kind for one in verdict.others}
        if seen_job(facts, JobKind.FSCK_REPAIR) is None:  # it has stopped the shares, and has a line of its own
            yield from _each(Weight.REMARK, status_lines.remark_lines(config, goal, facts, listed, why=False))
    else:
        yield from _each(
            Weight.NEWS, (one for name in config.resource for one in status_lines.manager_lines(facts, name))
        )
        # `up` starts no node in a split brain
        kept = (node for node in facts.nodes if node.maintenance != TAKEN_DOWN or cause.kind is not SPLIT_BRAIN)
        yield from _each(Weight.NEWS, (one for node in kept for one in status_lines.maintenance_lines(facts, node)))
        yield Weight.ANSWER, [Line(cause.headline, SEVERITY_STYLES[cause.severity])]
        yield from _each(Weight.NEWS, _evidence_lines(config, facts, cause))
        if verdict.advice is None and cause.advice.is_actionable:
            yield Weight.NEWS, list(problem_lines(cause))[-1:]
    for number, one in enumerate(verdict.others):
        headline, *details = problem_lines(one)
        is_first = one.severity is Severity.CRITICAL or (number == 0 and cause is None)
        yield Weight.NEWS if is_first else Weight.REMARK, [headline]
        if one.kind not in (*KINDS_OF_STATES, RESTORE_INTERRUPTED) and (
            is_first or cause is None or one.advice.machine
        ):
            yield Weight.NEWS if is_first else Weight.DETAIL, details[: -1 if one.advice == verdict.advice else None]


def _evidence_lines(config: Config, facts: ClusterFacts, cause: Problem) -> Iterator[Line]:
    """The lines about a node that is off say why it was fenced."""
    seen = status_lines.without_proxy_command(cause.evidence)
    if seen and cause.about not in facts.nodes_known_off:
        yield Line(f"    seen: {textwrap.shorten(seen, MOST_EVIDENCE_CHARACTERS, placeholder=' ...')}")
    if cause.depth is Depth.COPIES and cause.about in config.resource:
        for side in filter(has_lost_disk, facts.resource_sides(cause.about, config.storage_nodes)):
            yield from status_lines.lost_disk_lines(config, cause.about, side)


def advice_lines(verdict: Verdict) -> list[Line]:
    """The last lines of a verdict."""
    return [Line(one, "bold") for one in (next_step_lines(verdict.advice) if verdict.advice is not None else ())]


def print_lines(lines: Iterable[Line], stream: TextIO | Console) -> None:
    """Print them in their styles."""
    out = make_console(stream)
    for one in lines:
        print_wrapped(out, *one)


def print_all_that_was_seen(
    config: Config,
    facts: ClusterFacts,
    verdict: Verdict,
    stream: TextIO | Console,
    *,
    why: bool = False,
    more: Iterable[Line] = (),
) -> None:
    """Print a verdict with the tables, and with each consequence of its cause. `why`: also what each diagnosis rests on.
    `more`: lines that come before the problems."""
    out, goal = make_console(stream), config.build_goal(Direction.UP)
    print_lines((_serving_line(verdict), *status_lines.fence_lines(facts), *status_lines.job_lines(facts)), out)
    print_lines(
        (*map(Line, address_lines(config, facts)), *status_lines.room_lines(file_system_rooms(goal, facts))), out
    )
    out.print(resource_status_table(config, facts, roomy=out.width >= WIDE_TERMINAL_COLUMNS))
    if goal.stack is not None:
        out.print(layer_status_table(stack_with_services_placed(goal, facts), facts))
        print_lines([status_lines.fencing_line(config, goal, facts)], out)
    print_lines((*status_lines.supervisor_lines(config, facts), *status_lines.waiting_update_lines(facts)), out)
    print_lines(status_lines.drill_lines(config, facts, names_untried=False), out)
    problems = [one for one in verdict.problems if one.severity is not Severity.NOTICE]
    print_lines((*status_lines.remark_lines(config, goal, facts, {one.kind for one in problems}, why=why), *more), out)
    for one in problems:
        print_lines(list(problem_lines(one))[: 1 if one.kind in (*KINDS_OF_STATES, RESTORE_INTERRUPTED) else None], out)
    print_lines(advice_lines(verdict), out)


def print_end_of_check(config: Config, facts: ClusterFacts, verdict: Verdict, stream: TextIO) -> None:
    """Print what each fault would do, whether a supervisor watches, and the next step that `status` gives."""
    if (table := what_if_table(config, facts)) is not None:
        make_console(stream).print(table)
    watching = status_lines.supervisor_status(config, facts)
    print_lines((*[Line(watching.sentence)] * (watching.watched is not None), *advice_lines(verdict)), stream)
