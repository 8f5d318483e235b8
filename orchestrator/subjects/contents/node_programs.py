"""Sends a program of `on_node` to a node, and reads its progress and its result."""

from __future__ import annotations

import json
from collections.abc import Callable
from contextlib import suppress
from typing import Any

import anyio

from orchestrator.errors import failure
from orchestrator.node_call import complaint_of, run_program, stream_program, task_after_failure
from orchestrator.node_program import node_program_argv
from orchestrator.remote_command import CommandEffect
from orchestrator.text.sanitize import printable
from orchestrator.transport import CommandExited, Outcome, Transport

LIMIT_SECONDS, SILENCE_SECONDS = 7 * 86400.0, 900.0
CALLS = "orchestrator.subjects.contents.on_node.calls"
COUNT_ROOM, FIND_UNFIT, RENAME = "count_room", "find_unfit", "rename"
IDLE = ("nice", "-n", "19", "ionice", "-t", "-c", "3")
NOT_FOUND = 127


async def read_on_node(
    transport: Transport, node: str, program: str, show: Callable[[int, int], None], **request: object
) -> Any:
    """Run a program that only reads, behind the clients' work. Raises StepFailedError."""
    argv = (*IDLE, *node_program_argv(CALLS, program, json.dumps(request)))
    return await follow_on_node(transport, node, "read the files", argv, CommandEffect.READ, show)


async def follow_on_node(
    transport: Transport,
    node: str,
    what: str,
    argv: tuple[str, ...],
    effect: CommandEffect,
    show: Callable[[int, int], None],
) -> Any:
    """Run a program that prints its progress and its result as lines of JSON. Raises StepFailedError, which says that
    the node could not `what`."""
    line, last = bytearray(), dict[str, Any]()
    with anyio.move_on_after(SILENCE_SECONDS) as silence:
        async with stream_program(transport, node, argv, effect, LIMIT_SECONDS) as output:
            async for piece in output:
                silence.deadline = anyio.current_time() + SILENCE_SECONDS
                *ends, rest = piece.split(b"\n")
                for end in ends:
                    last, line = _parse_line(bytes(line) + end), bytearray()
                    if "seen" in last:
                        show(last["seen"], last["total"])
                line += rest
    if silence.cancelled_caught:
        raise failure(f"{node} could not {what}", f"no progress for {SILENCE_SECONDS:.0f} s", "orchestrate status")
    return _result(node, what, last, output.outcome)


async def change_on_node(transport: Transport, node: str, what: str, program: str, **request: object) -> Any:
    """Run a program whose request may be large. Raises StepFailedError, which says that the node could not `what`."""
    argv = node_program_argv(CALLS, program)
    outcome = await run_program(
        transport, node, argv, effect=CommandEffect.IDEMPOTENT, limit=LIMIT_SECONDS, stdin=json.dumps(request)
    )
    return _result(node, what, _parse_line(outcome.stdout) if isinstance(outcome, CommandExited) else {}, outcome)


def _parse_line(line: bytes) -> dict[str, Any]:
    with suppress(ValueError):  # a login script may print, too. A result that is missing is reported
        if isinstance(found := json.loads(line), dict):
            return found
    return {}


def _result(node: str, what: str, last: dict[str, Any], outcome: Outcome | None) -> Any:
    if "result" in last:
        return last["result"]
    seen = printable(complaint_of(outcome))
    if isinstance(outcome, CommandExited):
        then = (
            f"install python3 on {node}, and type the same again"
            if outcome.code == NOT_FOUND
            else "correct that, and type the same again"
        )
    else:
        then = task_after_failure(node, outcome, seen) if outcome else "type the same again"
    raise failure(f"{node} could not {what}", seen, then)
