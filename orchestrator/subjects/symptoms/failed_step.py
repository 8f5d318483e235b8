"""Adds the kernel's words to a step that has failed, and leaves the failure on its node for the next `status`."""

from __future__ import annotations

import json
from collections.abc import Iterator

import anyio
from attrs import asdict, evolve, fields_dict

from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.remote_command import CommandEffect
from orchestrator.subjects.symptoms.kernel_lines import ask_node, lines_of_last, parse_kernel_lines
from states.diagnosis.failed_step import StepFailed, task_after_failure
from states.model.remedy import task_then_retry_advice
from states.subjects.symptoms.facts import RecordedFailure

LIMIT_SECONDS = 5.0
"""A supervisor's next repair waits for this."""
RECORDED_CHARACTERS = 1200
UPTIME_TICK_SECONDS = 0.01


async def explain_and_record_failure(remote: NodeScriptRunner, failed: StepFailed, began: float) -> StepFailed:
    """`began`: the node's uptime when the step began. If the node does not answer, the refusal stays as it is."""
    step, transport = failed.step, remote.transport
    with anyio.move_on_after(LIMIT_SECONDS):
        answer = await ask_node(transport, step.node, [("show_kernel_after_failure",)], CommandEffect.IDEMPOTENT)
        lines = lines_of_last(
            answer.ended - began + UPTIME_TICK_SECONDS, parse_kernel_lines(answer.get("kernel") or "")
        )
        said = "\n".join((failed.evidence, *(f"kernel: {line}" for line in lines)))
        task = task_after_failure(step, said)
        failed = evolve(failed, evidence=said, remedy=task_then_retry_advice(task))
        layer = "" if step.kind.stops else step.layer
        record = RecordedFailure(step.key, step.description, shorten_for_record(said), task.words, layer)
        call = ("record_failure", step.key, json.dumps(asdict(record)))
        await ask_node(transport, step.node, [call], CommandEffect.IDEMPOTENT)
    return failed


def shorten_for_record(said: str) -> str:
    """Keep the first line, which is usually the program's own complaint, and the newest lines of the logs."""
    if len(said) <= RECORDED_CHARACTERS:
        return said
    first = said.partition("\n")[0][: RECORDED_CHARACTERS // 3]
    end = said[len(first) - RECORDED_CHARACTERS :]
    whole_lines = end.partition("\n")[2]
    return f"{first}\n...\n{whole_lines or end}"


def parse_recorded_failures(text: str) -> Iterator[RecordedFailure]:
    """A record that is being written, or has another release's form, is left out."""
    for line in text.splitlines():
        try:
            found = json.loads(line)
            yield RecordedFailure(*(str(found[name]) for name in fields_dict(RecordedFailure)))
        except (ValueError, KeyError, TypeError):
            continue
