"""The state machines as diagrams, drawn from the tables and from nothing else; docs/internals/machines.md is made of these."""

from __future__ import annotations

from states.machines.all_tables import LISTS, MACHINES
from states.model.state_enums import TransitionTrigger
from states.model.state_table import Row


def _rows_to_draw(table: tuple[Row, ...], feared: bool) -> list[Row]:
    return [row for row in table if feared or row.by is not TransitionTrigger.FEARED]


def as_mermaid(table: tuple[Row, ...], *, feared: bool = False) -> str:
    """A Mermaid state diagram; GitHub draws it in Markdown. Waited-for moves are marked with (…)."""
    lines = ["stateDiagram-v2"]
    for row in _rows_to_draw(table, feared):
        label = (
            row.event
            if row.by is TransitionTrigger.US
            else f"({row.event})"
            if row.by is TransitionTrigger.AWAITED
            else f"!{row.event}"
        )
        lines.append(f"    {row.source.value} --> {row.target.value}: {label}")
    return "\n".join(lines) + "\n"


def as_dot(table: tuple[Row, ...], *, feared: bool = False) -> str:
    """A Graphviz digraph."""
    style = {TransitionTrigger.US: "solid", TransitionTrigger.AWAITED: "dashed", TransitionTrigger.FEARED: "dotted"}
    lines = [
        "digraph machine {",
        "  rankdir=LR; node [shape=box, style=rounded, fontname=sans]; edge [fontname=sans, fontsize=10];",
    ]
    for row in _rows_to_draw(table, feared):
        lines.append(f'  {row.source.value} -> {row.target.value} [label="{row.event}", style={style[row.by]}];')
    return "\n".join([*lines, "}"]) + "\n"


def machines_markdown_page() -> str:
    """Render docs/internals/machines.md, with the moves that a plan relies on."""
    parts = [
        "# State machines\n"
        "\n"
        "The moves that a plan relies on. `orchestrate` makes a move `event`, and waits for a move `(event)`. To draw "
        "also what can happen but is never planned: `orchestrate graph NAME --feared`. `make docs` writes this page "
        "from the state tables.\n"
    ]
    for name, table in MACHINES.items():
        note = "This is a list of steps. A planner names the state, and nothing depends on where an arrow leads.\n\n"
        parts.append(f"\n## {name}\n\n{note if name in LISTS else ''}```mermaid\n{as_mermaid(table)}```\n")
    return "".join(parts)


if __name__ == "__main__":
    print(machines_markdown_page(), end="")
