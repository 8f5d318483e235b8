"""The one way to call a node, beside the looks and steps of `node/script_runner.py`.

Every user of a node can see a call's words, so secrets belong in `stdin`. A call that changes anything says so with its
`effect`. Nothing here raises for what a node or the network does, but for `NodeShell`.
"""

from __future__ import annotations

import shlex
from collections.abc import Awaitable, Callable, Iterable, Sequence
from contextlib import AbstractAsyncContextManager
from typing import TypedDict, TypeVar, Unpack

import anyio
from attrs import frozen

from orchestrator.errors import OrchestrateError, failure
from orchestrator.remote_command import Command, CommandEffect
from orchestrator.text.sanitize import decode_and_sanitize
from orchestrator.transport import (
    CommandExited,
    CommandNotSent,
    Outcome,
    OutcomeUnknown,
    OutputByteStream,
    Transport,
    TransportFailure,
)
from states.model.usual_errors import way_on
from states.rules.node_reachability import task_to_switch_on

Answer = TypeVar("Answer")
NODE_IS_GONE = TransportFailure.UNREACHABLE, TransportFailure.LOST


class CallOptions(TypedDict, total=False):
    """The options of `run_program`."""

    effect: CommandEffect
    limit: float
    stdin: str | bytes | None
    may_repeat: bool


async def run_program(
    transport: Transport,
    node: str,
    argv: tuple[str, ...],
    *,
    effect: CommandEffect = CommandEffect.READ,
    limit: float = 30.0,
    stdin: str | bytes | None = None,
    may_repeat: bool = False,
) -> Outcome:
    """Run a program to its end. The options are those of `Command`."""
    given = stdin.encode() if isinstance(stdin, str) else stdin
    return await transport.run(Command(node, argv, effect, limit, stdin=given, may_repeat=may_repeat))


async def call_node(
    transport: Transport, node: str, script: str, *calls: Sequence[str], **options: Unpack[CallOptions]
) -> Outcome:
    """Run a shell script, and then these calls of its functions. The exit code is that of the last call."""
    return await run_program(transport, node, ("sh", "-c", "\n".join((script, *map(shlex.join, calls)))), **options)


async def script_output(
    transport: Transport, node: str, script: str, *calls: Sequence[str], **options: Unpack[CallOptions]
) -> str:
    """Return what `call_node` prints, whatever the exit code is; "" if the script did not come to its end."""
    return printed_by(await call_node(transport, node, script, *calls, **options))


def stream_program(
    transport: Transport, node: str, argv: tuple[str, ...], effect: CommandEffect, limit: float, most: int = 1 << 62
) -> AbstractAsyncContextManager[OutputByteStream]:
    """Take a program's output at our own pace, `most` bytes at most. The program ends with the block, and with the
    connection."""
    return transport.stream_bytes(Command(node, argv, effect, limit), most)


@frozen
class NodeShell:
    """The functions of `script` on one node, for calls that have to succeed."""

    transport: Transport
    node: str
    script: str

    async def call(self, what: str, *call: str, limit: float = 180.0, stdin: bytes | None = None) -> str:
        """Call a function of the script, and return what it prints. Raises StepFailedError, which says that the node
        could not `what`."""
        outcome = await call_node(
            self.transport, self.node, self.script, call, effect=CommandEffect.IDEMPOTENT, limit=limit, stdin=stdin
        )
        if isinstance(outcome, CommandExited) and outcome.code == 0:
            return outcome.stdout.decode(errors="surrogateescape")
        seen = complaint_of(outcome)
        task = task_after_failure(self.node, outcome, seen)
        raise failure(f"{self.node} could not {what}", seen, f"{task}. Then type the same again")


async def ask_each(nodes: Iterable[str], ask: Callable[[str], Awaitable[Answer]]) -> dict[str, Answer]:
    """Ask all nodes at once, and return the answers in the order of `nodes`. If one raises OrchestrateError, the
    others still finish, and then the first error is raised."""
    names, answers, errors = list(nodes), dict[str, Answer](), list[OrchestrateError]()

    async def ask_one(node: str) -> None:
        try:
            answers[node] = await ask(node)
        except OrchestrateError as error:  # the task group would wrap it
            errors.append(error)

    async with anyio.create_task_group() as group:
        for name in names:
            group.start_soon(ask_one, name)
    if errors:
        raise errors[0]
    return {name: answers[name] for name in names}


def task_after_failure(node: str, outcome: Outcome, seen: str) -> str:
    """What the owner is to do, as the rest of a sentence. `seen`: what the node has said."""
    return task_if_gone(node, outcome) or f"on {node}, {way_on(seen)}"


def task_if_gone(node: str, outcome: Outcome) -> str:
    """Return the task to switch a node on or to repair its network, if the connection to that node has failed; else
    ""."""
    is_gone = isinstance(outcome, CommandNotSent | OutcomeUnknown) and outcome.why in NODE_IS_GONE
    return task_to_switch_on(node).words if is_gone else ""


def output_of(outcome: Outcome) -> str | None:
    """Return the standard output of the calls; None unless the last call has succeeded."""
    return decode_and_sanitize(outcome.stdout) if isinstance(outcome, CommandExited) and outcome.code == 0 else None


def printed_by(outcome: Outcome | None) -> str:
    """Return the standard output, whatever the exit code is; "" if the program did not come to its end."""
    return decode_and_sanitize(outcome.stdout) if isinstance(outcome, CommandExited) else ""


def complaint_of(outcome: Outcome | None) -> str:
    """Return in one line why a call has failed, in the node's own words if there are any."""
    if not isinstance(outcome, CommandExited):
        return "no answer" if outcome is None else str(outcome)
    return " ".join(decode_and_sanitize(outcome.stderr or outcome.stdout).split()) or f"exit {outcome.code}"
