"""Draws a cluster on one screen: what is wrong, the state of everything, and the last changes, which get the lines that
are left."""

from __future__ import annotations

import datetime as dt
from collections.abc import Iterator
from enum import Enum

from rich.console import Console, Group, RenderableType
from rich.progress_bar import ProgressBar
from rich.segment import Segment, Segments
from rich.table import Table
from rich.text import Text

from orchestrator.advice_output import add_current_config_flag
from orchestrator.render import INDENT, SEVERITY_STYLES, colour_of_state
from orchestrator.render.status_lines import unhealthy_volume_lines
from orchestrator.text.wrap_text import one_sentence_per_line
from states.diagnosis import Cause, diagnose
from states.machines.resource import worst_pair
from states.machines.resource_pair import crash_overcount_note
from states.model.facts import NodeFacts
from states.model.goal import RunLedger
from states.model.layer_names import machine_label, plain_label
from states.model.problem import causes_first
from states.model.resync_estimate import format_time_left
from states.model.size_format import format_size
from states.model.state_enums import Layer
from states.watch.cluster_snapshot import ClusterSnapshot, StateTransition
from states.watch.resync_stall import ResyncProgress
from states.watch.state_colours import HARMLESS_CAUSES, connection_state_label

RESYNC_BAR_COLUMNS = 20
"""Columns of a resync's bar."""


def render_dashboard(snapshot: ClusterSnapshot, now: float, console: Console, height: int | None = None) -> Group:
    """Render the dashboard in at most `height` lines. What is wrong comes first, and lines that have no room are
    counted. `now`: seconds since the epoch."""
    parts = [
        _header_line(snapshot, now),
        *_alarm_and_diagnosis_lines(snapshot),
        *_render_resources(snapshot, now),
        *_render_nodes(snapshot, now),
    ]
    moves = [move for move in snapshot.moves if move.before is not None]
    if height is not None:
        lines = console.render_lines(Group(*parts), console.options.update(height=None))
        used = len(lines)
        if used > height:
            kept = [part for line in lines[: height - 1] for part in (*line, Segment.line())]
            more = f"... {used - height + 1} more lines: make the window taller, or orchestrate watch --once"
            return Group(Segments(kept), Text(more, "bold", no_wrap=True, overflow="ellipsis"))
        moves = moves[len(moves) - max(0, min(height - used - 1, len(moves))) :]
    if moves:
        parts += [Text("last moves", "bold"), *(state_change_line(move) for move in moves)]
    return Group(*parts)


def _header_line(snapshot: ClusterSnapshot, now: float) -> Text:
    seen = sum(node.reachable for node in snapshot.facts.nodes)
    line = Text.assemble(
        (f"cluster {snapshot.cluster}", "bold"),
        f"  {seen} of {len(snapshot.facts.nodes)} nodes seen  {format_utc_time(now)} UTC",
    )
    if snapshot.doing:
        line.append(f"  {snapshot.doing}", "bold yellow")
    return line


# -- what is there -----------------------------------------------------------------------------------------------------


def _render_resources(snapshot: ClusterSnapshot, now: float) -> Iterator[RenderableType]:
    copying = dict(snapshot.progress)
    for wanted in snapshot.goal.resources:
        yield Text.assemble(
            (wanted.name, "bold"),
            "  ",
            _state_with_duration(snapshot.state_of_machine(wanted.name), _seconds_in_state(snapshot, wanted.name, now)),
        )
        rows: list[tuple[RenderableType, ...]] = []
        for side in snapshot.facts.resource_sides(wanted.name, wanted.nodes):
            differs = (
                ""
                if side.out_of_sync is None
                else f"{format_size(side.out_of_sync)} out of sync{crash_overcount_note(side)}"
            )
            rows.append((side.node, side.role.value, side.disk.value, connection_state_label(side), differs))
        yield _indented_grid(*rows)
        yield from (Text(f"  {words}", "yellow") for words in unhealthy_volume_lines(snapshot.facts, wanted))
        if wanted.name in copying:
            yield _indented_grid(_resync_bar(copying[wanted.name]))


def _indented_grid(*rows: tuple[RenderableType, ...]) -> Table:
    """Rows in columns, two spaces from the left and from each other."""
    table = Table.grid(padding=(0, 2, 0, 0))
    for row in rows:
        table.add_row("", *row)
    return table


def _state_with_duration(state: Enum | None, since: float | None) -> Text:
    if state is None:
        return Text("not seen yet", "yellow")
    return Text(state.value + (f" {format_duration(since)}" if since is not None else ""), colour_of_state(state))


def _seconds_in_state(snapshot: ClusterSnapshot, machine: str, now: float) -> float | None:
    """Seconds since a machine got its present state. None if it had that state when the watch began."""
    at = snapshot.last_state_change_time(machine)
    return None if at is None else max(0.0, now - at)


def _resync_bar(progress: ResyncProgress) -> tuple[RenderableType, ...]:
    rate = f"{format_size(progress.rate)}/s" if progress.rate else "- MiB/s"
    eta = f"ETA {format_time_left(progress.eta)}" if progress.eta is not None else "ETA ?"
    return ProgressBar(
        100, progress.percent, RESYNC_BAR_COLUMNS
    ), f"{progress.percent:.0f} %, {format_size(progress.left)} left, {rate}, {eta}"


def _render_nodes(snapshot: ClusterSnapshot, now: float) -> Iterator[RenderableType]:
    for node in snapshot.facts.nodes:
        yield _node_status_line(snapshot, node, now)
        if node.reachable:
            yield _indented_grid((_layer_states_line(snapshot, node),))


def _node_status_line(snapshot: ClusterSnapshot, node: NodeFacts, now: float) -> Text:
    line = Text.assemble(
        (node.name, "bold"),
        "  ",
        _state_with_duration(
            snapshot.state_of_machine(node.name) or node.state, _seconds_in_state(snapshot, node.name, now)
        ),
    )
    if node.name in snapshot.facts.nodes_known_off:
        line.append("  shut out" if snapshot.goal.arbiter.shuts_out else "  known to be off", "yellow")
    if not node.reachable:
        return line.append(f"  {node.why}", "yellow")
    load = next((load for load in snapshot.loads if load.node == node.name), None)
    if load is not None:
        line.append(f"  load {load.averages[0]:.2f} on {load.cores}")
        line.append("" if load.sessions is None else f"  {load.sessions} sessions")
    mark = dict(snapshot.marks).get(node.name, "")
    if mark or node.name in snapshot.maintenance:
        line.append(f"  maintenance{': ' + mark if mark else ''}", "bold yellow")
    if dict(snapshot.leases).get(node.name):
        line.append("  a run is at work", "bold yellow")
    if node.name not in snapshot.followed:
        line.append("  sends no events, so this may be out of date", "yellow")
    return line


def _layer_states_line(snapshot: ClusterSnapshot, node: NodeFacts) -> Text:
    """Build the line that counts a node's layers that are Up, and names each other one with its state, lowest first."""
    states = {
        name: snapshot.state_of_machine(f"{name} on {node.name}") or node.layer(name).state
        for name in snapshot.expected_layer_names(node.name)
    }
    wrong = {name: state for name, state in states.items() if state is not Layer.UP}
    line = Text()
    if states:
        line.append(
            f"{len(states) - len(wrong)} of {len(states)} parts are up", "" if wrong else colour_of_state(Layer.UP)
        )
    for name, state in wrong.items():
        words = f"{plain_label(name)}={state.value}".replace(" ", "\N{NO-BREAK SPACE}")
        line.append("  ").append(words, colour_of_state(state))
    return line


# -- what is wrong -----------------------------------------------------------------------------------------------------


def _alarm_and_diagnosis_lines(snapshot: ClusterSnapshot) -> Iterator[Text]:
    """Yield the lines for the alarms, the worst first, and for what is wrong with each resource that has no alarm."""
    for alarm in causes_first(snapshot.alarms):
        evidence = f": {alarm.evidence}" if alarm.evidence else ""
        yield Text(f"{alarm.severity.value}: {alarm.what}{evidence}", SEVERITY_STYLES[alarm.severity])
        if alarm.remedy:
            yield Text(f"    {one_sentence_per_line(add_current_config_flag(alarm.remedy), INDENT)}")
    alarmed = {alarm.about for alarm in snapshot.alarms}
    for wanted in snapshot.goal.resources:
        found = diagnose(worst_pair(snapshot.facts, wanted, RunLedger()), snapshot.facts)
        if found.kind is Cause.HEALTHY or wanted.name in alarmed:
            continue
        yield Text(
            f"{wanted.name}: {found.kind.value}: {found.summary}",
            "yellow" if found.kind in HARMLESS_CAUSES else "bold red",
        )
        if found.advice_text:
            yield Text(f"    type next: {one_sentence_per_line(add_current_config_flag(found.advice_text), INDENT)}")


# -- what moved --------------------------------------------------------------------------------------------------------


def state_change_line(move: StateTransition) -> Text:
    """Build the line for one change of state: when, what, from which state to which, and by which row of its table."""
    line = Text(f"{format_utc_time(move.at)} {machine_label(move.machine)}: ", no_wrap=True, overflow="ellipsis")
    move = move.shown
    if move.before is not None:
        line.append(f"{move.before.value} -> ")
    line.append(move.after.value, colour_of_state(move.after))
    line.append(
        f" ({move.event})" if move.event is not None else " (unexpected)",
        "" if move.event is not None else "bold yellow",
    )
    return line.append(f"  {move.evidence}" if move.evidence else "")


def format_utc_time(at: float) -> str:
    """Format seconds since the epoch as a time of day in UTC."""
    return dt.datetime.fromtimestamp(at, dt.UTC).strftime("%H:%M:%S")


def format_duration(seconds: float) -> str:
    """Format a time span in the largest unit that fits into it at least twice."""
    for unit, length in (("d", 86400), ("h", 3600), ("min", 60)):
        if seconds >= 2 * length:
            return f"{seconds / length:.0f} {unit}"
    return f"{seconds:.0f} s"
