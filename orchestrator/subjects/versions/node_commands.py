"""Calls `on_node.py` on a node."""

from __future__ import annotations

import json
from collections.abc import Callable
from typing import Any

import anyio

from orchestrator.errors import failure
from orchestrator.node_call import NodeShell, complaint_of, stream_program
from orchestrator.remote_command import CommandEffect
from orchestrator.subjects.versions import places
from orchestrator.text.sanitize import decode_and_sanitize, sanitize_text
from orchestrator.transport import CommandExited, Transport

LIMIT_SECONDS = 30 * 86400.0
SILENCE_SECONDS = 3600.0
READING = ("history", "hidden", "is_link", "audit.search")
LONGEST_REQUEST = 20_000
"""A longer one goes through a file, because a command line is limited."""


async def run_on_node(
    transport: Transport,
    node: str,
    what: str,
    word: str,
    on_progress: Callable[[dict[str, int]], None] = lambda _: None,
    then: str = "correct that, and type the same again",
    reword: Callable[[str], str] = str,
    **request: object,
) -> Any:
    """Run the command `word` of `on_node.py` on a node, and return its result. Raises StepFailedError, which says that
    the node could not `what`. `reword` gets the node's error. ABILITY.WORD names a command of another ability."""
    ability, _, name = word.rpartition(".")
    argv = *places.on_node_program(ability or "versions"), name, json.dumps(request)
    effect = CommandEffect.READ if word in READING else CommandEffect.IDEMPOTENT  # a comparison notes its version
    if len(argv[-1]) > LONGEST_REQUEST:
        keep = NodeShell(transport, node, f"keep() {{ umask 077 && cat >{places.REQUEST_FILE}; }}")
        await keep.call(what, "keep", stdin=argv[-1].encode())
        argv = *argv[:-1], f"@{places.REQUEST_FILE}"
    last: dict[str, Any] = {}
    rest = b""
    with anyio.move_on_after(SILENCE_SECONDS) as silence:
        async with stream_program(transport, node, argv, effect, LIMIT_SECONDS) as output:
            async for piece in output:
                silence.deadline = anyio.current_time() + SILENCE_SECONDS
                *lines, rest = (rest + piece).split(b"\n")
                for last in (json.loads(line) for line in lines if line.startswith(b"{")):
                    if "seen" in last:
                        on_progress(last)
    if "result" in last:
        return last["result"]
    if "error" in last:
        raise failure(f"{node} could not {what}", sanitize_text(reword(last["error"])), then)
    if silence.cancelled_caught:
        seen = f"it has sent nothing for {SILENCE_SECONDS:.0f} s"
    elif isinstance(output.outcome, CommandExited):
        seen = decode_and_sanitize(output.outcome.stderr).strip().rpartition("\n")[2] or f"exit {output.outcome.code}"
    else:
        seen = complaint_of(output.outcome)
    raise failure(f"{node} could not {what}", seen, "type `orchestrate up`, and then the same again")
