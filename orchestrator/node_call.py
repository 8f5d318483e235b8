"""Calls shell functions on nodes outside a run: without lease, gate or journal. The file server's commands do so."""

from __future__ import annotations

import shlex
from collections.abc import Awaitable, Callable, Iterable
from typing import TypeVar

import anyio

from orchestrator.remote_command import Command, CommandEffect
from orchestrator.text.sanitize import decode_and_sanitize
from orchestrator.transport import CommandExited, CommandNotSent, Outcome, OutcomeUnknown, Transport, TransportFailure
from states.model.usual_errors import way_on
from states.rules.node_reachability import task_to_switch_on

Answer = TypeVar("Answer")
NODE_IS_GONE = TransportFailure.UNREACHABLE, TransportFailure.LOST


async def call_node(
    transport: Transport,
    node: str,
    functions: str,
    *calls: tuple[str, ...],
    effect: CommandEffect = CommandEffect.READ,
    limit: float = 30.0,
    stdin: str | None = None,
) -> Outcome:
    """Makes the calls in one shell that has these `functions`. The exit code is that of the last call.

    Every user of the node can see the calls, so secrets belong in `stdin`. Never raises for what a node or the network
    does."""
    script = "\n".join((functions, *map(shlex.join, calls)))
    given = None if stdin is None else stdin.encode()
    return await transport.run(Command(node, ("sh", "-c", script), effect, limit, stdin=given))


async def ask_each(nodes: Iterable[str], ask: Callable[[str], Awaitable[Answer]]) -> dict[str, Answer]:
    """Asks all nodes at once. The answers are in the order of `nodes`."""
    names, answers = list(nodes), dict[str, Answer]()

    async def ask_one(node: str) -> None:
        answers[node] = await ask(node)

    async with anyio.create_task_group() as group:
        for name in names:
            group.start_soon(ask_one, name)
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
