"""Sends a program of `on_node` to a node, and reads its progress and its result."""

from __future__ import annotations

import json
from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import Any

import anyio

from orchestrator.errors import failure
from orchestrator.node_call import complaint_of, run_program, stream_program, task_after_failure
from orchestrator.remote_command import CommandEffect
from orchestrator.text.printable import printable
from orchestrator.text.read_shell_scripts import PACKAGE
from orchestrator.transport import CommandExited, Outcome, Transport

LIMIT_SECONDS, SILENCE_SECONDS = 7 * 86400.0, 900.0
ON_NODE = "subjects/contents/on_node"
COUNT_ROOM = (f"{ON_NODE}/walk", f"{ON_NODE}/count_room")
FIND_UNFIT = (f"{ON_NODE}/walk", f"{ON_NODE}/find_unfit")
RENAME = (*FIND_UNFIT, "subjects/clients/holders", f"{ON_NODE}/rename")
"""Each program after the modules that it imports."""
LOADER = """
import json, sys, types
for name, source in zip(sys.argv[2::2], sys.argv[3::2]):
    module = sys.modules[name] = types.ModuleType(name)
    exec(compile(source, name, "exec"), vars(module))
try:
    print(json.dumps({"result": module.run(**json.loads(sys.argv[1] or sys.stdin.read()))}))
except Exception as error:
    sys.exit(str(error) or repr(error))
"""
PYTHON = ("python3", "-I", "-X", "utf8", "-c", LOADER)
IDLE = ("nice", "-n", "19", "ionice", "-t", "-c", "3")
NOT_FOUND = 127


def _sources(program: Sequence[str]) -> list[str]:
    named = ((f"orchestrator.{one.replace('/', '.')}", (PACKAGE / f"{one}.py").read_text("utf-8")) for one in program)
    return [word for pair in named for word in pair]


async def read_on_node(
    transport: Transport, node: str, program: Sequence[str], show: Callable[[int, int], None], **request: object
) -> Any:
    """Run a program that only reads, behind the clients' work. Raises StepFailedError."""
    argv = (*IDLE, *PYTHON, json.dumps(request), *_sources(program))
    line, last = bytearray(), dict[str, Any]()
    with anyio.move_on_after(SILENCE_SECONDS) as silence:
        async with stream_program(transport, node, argv, CommandEffect.READ, LIMIT_SECONDS) as output:
            async for piece in output:
                silence.deadline = anyio.current_time() + SILENCE_SECONDS
                *ends, rest = piece.split(b"\n")
                for end in ends:
                    last, line = _parse_line(bytes(line) + end), bytearray()
                    if "seen" in last:
                        show(last["seen"], last["total"])
                line += rest
    if silence.cancelled_caught:
        raise failure(
            f"{node} could not read the files", f"no progress for {SILENCE_SECONDS:.0f} s", "orchestrate status"
        )
    return _result(node, "read the files", last, output.outcome)


async def change_on_node(transport: Transport, node: str, what: str, program: Sequence[str], **request: object) -> Any:
    """Run a program whose request may be large. Raises StepFailedError, which says that the node could not `what`."""
    argv = (*PYTHON, "", *_sources(program))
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
