"""The last seen state of every machine, kept by `transitions` from the rows of the tables.

A state is what was seen, so a move is never refused: one that no row has is fired as UNEXPECTED. Steps are chosen by other
machines, in `states.model.state_table`.
"""

from __future__ import annotations

from collections.abc import Callable
from enum import Enum
from functools import cache
from typing import Any

from attrs import define, field, frozen
from transitions import Machine

from states.machines import layer, node, resource
from states.model.state_enums import Layer, Node, Resource, TransitionTrigger
from states.model.state_table import Row
from states.subjects.splitbrain.table import TRACKED

TABLES: dict[type[Enum], tuple[Row, ...]] = {
    Resource: resource.TABLE,
    **TRACKED,
    Layer: layer.TABLE,
    Node: node.TABLE,
}
SEEN, UNEXPECTED = "seen", ""
"""The event of a machine's first state, and of a move that its table does not have."""


@frozen
class StateChanged:
    """A machine was seen in another state. `event`: of the row that explains it, or SEEN, or UNEXPECTED.
    `served`: whether the resource had a Primary before and after."""

    machine: str
    before: Enum | None
    after: Enum
    event: str
    served: tuple[bool, bool] = (False, False)

    @property
    def is_unexpected(self) -> bool:
        """Whether the machine's table has no row for this change."""
        return self.event == UNEXPECTED


@define(eq=False)
class TrackedMachine:
    """The model of one machine: its name, its state, and who is told of its moves."""

    name: str
    state: Enum
    tell: Callable[[StateChanged], None]


@define(eq=False)
class StateTracker:
    """All machines of a cluster that were seen, by name. `tell` may not wait."""

    tell: Callable[[StateChanged], None]
    live: dict[str, TrackedMachine] = field(factory=dict)

    def record_state(self, name: str, state: Enum, *, by_us: bool) -> None:
        """Record the state that a machine was seen in, and report a change. `by_us`: this program is acting, so a step
        may be the cause."""
        known = self.live.get(name)
        if known is None:
            self.live[name] = TrackedMachine(name, state, self.tell)
            self.tell(StateChanged(name, None, state, SEEN))
        elif known.state is not state:
            event = event_for_transition(known.state, state, by_us=by_us)
            build_state_machine(type(state)).events[event or _unexpected_event_name(state)].trigger(known)

    def last_state(self, name: str) -> Enum | None:
        """The state that a machine was last seen in; None if it never was."""
        known = self.live.get(name)
        return None if known is None else known.state


@cache
def build_state_machine(states: type[Enum]) -> Any:
    """The `transitions` machine of a table. Its models are `TrackedMachine`."""
    rows = [{"trigger": row.event, "source": row.source, "dest": row.target} for row in TABLES[states]]
    surprises = [{"trigger": _unexpected_event_name(state), "source": "*", "dest": state} for state in states]
    return Machine(
        model=None,
        states=states,
        transitions=rows + surprises,
        initial=next(iter(states)),
        auto_transitions=False,
        send_event=True,
        after_state_change=_report_state_change,
    )


def _unexpected_event_name(state: Enum) -> str:
    return f"unexpected: {state.value}"


def _report_state_change(fired: Any) -> None:
    """The callback of every machine. `fired`: the EventData of `transitions`."""
    model: TrackedMachine = fired.model
    event = UNEXPECTED if fired.event.name == _unexpected_event_name(model.state) else fired.event.name
    before = type(model.state)[fired.transition.source]  # `fired.state` is the new one by now
    model.tell(StateChanged(model.name, before, model.state, event))


@cache
def event_for_transition(before: Enum, after: Enum, *, by_us: bool) -> str:
    """The event of the row that leads from one state to another; UNEXPECTED if none does. Unless `by_us` is set, a row
    that this program does not trigger is preferred."""
    rows = [row for row in TABLES[type(before)] if row.source is before and row.target is after]
    unasked = [row for row in rows if row.by is not TransitionTrigger.US]
    found = rows if by_us else unasked or rows
    return found[0].event if found else UNEXPECTED
