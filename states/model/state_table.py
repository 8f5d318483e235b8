"""What a row of a state table says, and the paths through a table. Every machine in this package is a tuple of rows."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from enum import Enum
from functools import cache, partial
from types import SimpleNamespace
from typing import Any

from attrs import frozen
from transitions import Machine

from states.model.state_enums import Direction, TransitionTrigger
from states.model.step_definition import StepKind


class OnNodes(Enum):
    """Which nodes a row's step goes to."""

    EACH = "each node that lacks it"  # a node takes it alone, judged by its own side's state
    LACKING = "the sides not trying"  # for the pair: every side that does not try to connect yet
    ONE = "one chosen node"
    OTHER = "the node that is not Primary"
    PRIMARIES = "every Primary"
    OLDER = "the Primary with older data"
    MAJORITY = "the side with quorum"
    SOURCE = "the source of the resync"
    VICTIM = "the victim of a split brain"
    SURVIVOR = "the side whose data stays"
    NOBODY = "nobody"  # the world moves


@frozen(eq=False)  # a row is itself: tables are looked up by their rows, often
class Row:
    """From `source`, `event` leads to `target`; `by` says who causes it.

    `step` is what we send when it is us. `when` picks between rows of one source (it never refuses); `rules` name the
    rules that judge this row in addition to those that judge every step of its kind. `way`: the row belongs to going up
    or to going down only. `layers` must be Up on the step's node first. `deadline` (seconds) bounds an awaited row,
    unless cluster.toml or the layer has a limit of its own. `because` may have gaps, such as {node}, which the planner
    fills.
    """

    event: str
    source: Enum
    target: Enum
    by: TransitionTrigger
    step: StepKind | None = None
    on: OnNodes = OnNodes.NOBODY
    when: Callable[[Any], bool] | None = None
    rules: tuple[str, ...] = ()
    layers: tuple[str, ...] = ()
    deadline: float | None = None
    because: str = ""
    way: Direction | None = None
    doing: str = ""  # in the table of a job: what its node does meanwhile, to follow "NODE is"


@cache
def distances_to_goal(table: tuple[Row, ...], goal: Enum, way: Direction) -> dict[Enum, int]:
    """How many rows lie between each state and `goal`, over rows that may be planned on. Unreachable states are
    absent."""
    back: dict[Enum, list[Enum]] = {}
    for row in table:
        if row.by is not TransitionTrigger.FEARED and row.way in (None, way):
            back.setdefault(row.target, []).append(row.source)
    found = {goal: 0}
    queue = deque([goal])
    while queue:
        state = queue.popleft()
        for source in back.get(state, ()):
            if source not in found:
                found[source] = found[state] + 1
                queue.append(source)
    return found


def choose_row(table: tuple[Row, ...], state: Enum | None, view: object = None) -> Row | None:
    """Start the table's machine in the state that was found from the facts, and return the row by which it leaves: the
    first whose `when` holds for `view`. None if it stays."""
    leave = _leaving_event(table)
    model = SimpleNamespace(state=state, view=view, row=None)
    return model.row if state is not None and state.name in leave.transitions and leave.trigger(model, model) else None


@cache
def _leaving_event(table: tuple[Row, ...]) -> Any:
    """The one event of a `transitions` machine that has each row as a transition."""
    states = list(dict.fromkeys(state for row in table for state in (row.source, row.target)))
    machine = Machine(model=None, states=states, initial=None, auto_transitions=False)
    for row in table:
        machine.add_transition("leave", row.source, row.target, conditions=partial(_try_row, row))
    return machine.events["leave"]


def _try_row(row: Row, model: SimpleNamespace) -> bool:
    model.row = row
    return row.when is None or bool(row.when(model.view))


def next_row_towards_goal(
    table: tuple[Row, ...], state: Enum, goal: Enum, way: Direction, view: object, rows: tuple[Row, ...] = ()
) -> Row | None:
    """The row to take next from `state` towards `goal`: of those that hold, the one whose target is nearest.

    A row that leads back to its own state (it changes what its `when` asks) is taken before any other.
    """
    ways = _rows_leading_to_goal(table, state, goal, way, rows or table)
    return choose_row(ways, state, view) if ways else None


@cache
def _rows_leading_to_goal(
    table: tuple[Row, ...], state: Enum, goal: Enum, way: Direction, rows: tuple[Row, ...]
) -> tuple[Row, ...]:
    """Those of `rows` that lead from `state` to `goal`, the best first."""
    far = distances_to_goal(table, goal, way)
    found = [
        row
        for row in rows
        if row.source is state
        and row.by is not TransitionTrigger.FEARED
        and row.way in (None, way)
        and row.target in far
    ]
    return tuple(sorted(found, key=lambda row: (row.target is not state, far[row.target])))
