"""The next step as the last lines of a command: what it is for, what it may cost, and the command on a line of its
own."""

from __future__ import annotations

import shlex

from orchestrator.text.wrap_text import one_sentence_per_line
from states.model.remedy import Advice

INDENT = " " * 4


def next_step_lines(advice: Advice) -> list[str]:
    """The lines for people. Advice in plain words is one line."""
    if advice.first is None and not advice.command:
        return [f"type next: {one_sentence_per_line(advice.reason, INDENT)}"]
    said = [
        part for part in (advice.first.words if advice.first is not None else "", advice.reason, advice.cost) if part
    ]
    lines = (
        [
            f"next step: {one_sentence_per_line(said[0], INDENT)}",
            *(f"{INDENT}{one_sentence_per_line(part, INDENT)}" for part in said[1:]),
        ]
        if said
        else []
    )
    if advice.command:
        where = f", on {advice.machine}" if advice.machine else ""
        lines.append(f"{INDENT if said else ''}type next{where}: {shlex.join(advice.command)}")
    return lines
