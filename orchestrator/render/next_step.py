"""The next step as the last lines of a command: what it is for, what it may cost, and the command on a line of its
own."""

from __future__ import annotations

import shlex

from orchestrator.text.wrap_text import one_sentence_per_line
from states.model.remedy import Advice

INDENT = " " * 4


def next_step_lines(advice: Advice) -> list[str]:
    """The lines for people. Advice in plain words is one line."""
    if advice.otherwise is not None:
        return [*_lines(advice, "safe choice", "type next"), *_lines(advice.otherwise, "risky choice", "type instead")]
    if not advice.is_actionable:
        return [f"type next: {one_sentence_per_line(advice.reason, INDENT)}"]
    return _lines(advice, "next step", "type next")


def _lines(advice: Advice, label: str, verb: str) -> list[str]:
    cost = f"The price: {advice.cost[0].lower()}{advice.cost[1:]}" if advice.cost.startswith("If ") else advice.cost
    first = advice.first.words if advice.first is not None else ""
    reason = f"then, {advice.reason}" if first and advice.reason.startswith(("to ", "if ")) else advice.reason
    said = list(filter(None, (first, reason, cost)))
    lines = [f"{INDENT if at else f'{label}: '}{one_sentence_per_line(part, INDENT)}" for at, part in enumerate(said)]
    if advice.command:
        where = f", on {advice.machine}" if advice.machine else ""
        lines.append(f"{INDENT if said else ''}{verb}{where}: {shlex.join(advice.command)}")
    return lines
