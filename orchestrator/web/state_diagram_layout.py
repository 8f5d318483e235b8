"""The state machines as the page draws them: a place for each state, and the moves that a plan relies on.

A state's column says how many moves lie between it and the end of the longest way up. The page draws the lines.
"""

from __future__ import annotations

import json
from enum import Enum
from functools import cache
from typing import Any

from states.machines.all_tables import JOBS, MACHINES
from states.model.state_enums import Direction, TransitionTrigger
from states.model.state_table import Row

NEVER_SHOWN = ("alone", "request", "versions-guard", *JOBS)
"""No part of the page's picture is in one of their states."""


@cache
def state_diagrams_json() -> bytes:
    """The machines, by the name of its states' kind."""
    return json.dumps(
        {name: lay_out_state_diagram(table) for name, table in MACHINES.items() if name not in NEVER_SHOWN},
        separators=(",", ":"),
    ).encode()


def lay_out_state_diagram(table: tuple[Row, ...]) -> dict[str, Any]:
    """`places`: column and line of each state that is on the way up. `aside`: the others, which no plan leaves by
    itself."""
    way = [
        row
        for row in table
        if row.by is not TransitionTrigger.FEARED and row.way is not Direction.DOWN and row.source is not row.target
    ]
    left = {
        state: _longest_path_length(state, way)
        for state in dict.fromkeys(state for row in way for state in (row.source, row.target))
    }
    last = max(left.values())
    main = _longest_path_states(max(left, key=lambda state: left[state]), way, left)
    lines: dict[int, int] = {}
    places: dict[str, tuple[int, int]] = {state.value: (last - left[state], 0) for state in main}
    for state, moves in left.items():
        if state not in main:
            lines[moves] = lines.get(moves, 0) + 1
            places[state.value] = (last - moves, lines[moves])
    return {
        "places": places,
        "aside": [state.value for state in type(table[0].source) if state not in left],
        "moves": [
            {
                "from": row.source.value,
                "to": row.target.value,
                "event": row.event.replace("_", " "),
                "by": row.by.value,
                "because": row.because,
                "way": row.way.value if row.way is not None else "",
            }
            for row in table
            if row.by is not TransitionTrigger.FEARED
        ],
    }


def _longest_path_length(state: Enum, way: list[Row], passed: frozenset[Enum] = frozenset()) -> int:
    """The most moves that can follow without coming back."""
    after = [row.target for row in way if row.source is state and row.target not in passed]
    return max((1 + _longest_path_length(target, way, passed | {state}) for target in after), default=0)


def _longest_path_states(state: Enum, way: list[Row], left: dict[Enum, int]) -> tuple[Enum, ...]:
    """The states of the longest way from one."""
    after = next((row.target for row in way if row.source is state and left[row.target] == left[state] - 1), None)
    return (state,) if after is None else (state, *_longest_path_states(after, way, left))
