"""Calls the functions of `users.sh` on the nodes."""

from __future__ import annotations

import shlex
from collections.abc import Iterable

import anyio
from attrs import field, frozen

from orchestrator.config import Config
from orchestrator.errors import StepFailedError
from orchestrator.file_server.users import settings
from orchestrator.node.strip_comments import strip_shell_comments
from orchestrator.remote_command import Command, CommandEffect
from orchestrator.text.output_sections import OutputSections
from orchestrator.text.read_shell_scripts import read_scripts
from orchestrator.text.sanitize import decode_and_sanitize
from orchestrator.transport import CommandExited, Outcome, Transport
from states.model.usual_errors import way_on

SCRIPT = strip_shell_comments(read_scripts(*settings.SCRIPTS, "file_server/users/users.sh"))
LIMIT_SECONDS = 60.0
MANY_ACCOUNTS_SECONDS = 600.0


@frozen
class AccountCall:
    """A function with its arguments, which every user of a node can see. Secrets belong in `stdin`."""

    words: tuple[str, ...]
    stdin: str | None = field(default=None, repr=False)
    effect: CommandEffect = CommandEffect.IDEMPOTENT
    limit: float = LIMIT_SECONDS


@frozen
class AccountNodes:
    """The nodes of a pair that has one identity."""

    config: Config
    transport: Transport

    async def run(self, node: str, call: AccountCall) -> Outcome:
        """Never raises for what a node or the network does."""
        script = f'{SCRIPT}\nuse_identity {shlex.join(settings.identity_arguments(self.config))}\n"$@"'
        stdin = None if call.stdin is None else call.stdin.encode()
        argv = ("sh", "-c", script, "sh", *call.words)
        return await self.transport.run(Command(node, argv, call.effect, call.limit, stdin=stdin))

    async def run_on_each(self, nodes: Iterable[str], call: AccountCall) -> dict[str, Outcome]:
        """On all of them at once."""
        names, outcomes = list(nodes), {}

        async def run_on(node: str) -> None:
            outcomes[node] = await self.run(node, call)

        async with anyio.create_task_group() as group:
            for name in names:
                group.start_soon(run_on, name)
        return {name: outcomes[name] for name in names}


def as_whole_file(text: str) -> str:
    """For `with_stdin_as_file`, which takes no text without this last line."""
    return f"{text.rstrip()}\nend\n"


def output_of(outcome: Outcome) -> str | None:
    """None unless the function has succeeded."""
    return decode_and_sanitize(outcome.stdout) if isinstance(outcome, CommandExited) and outcome.code == 0 else None


def require_success(node: str, what: str, outcome: Outcome) -> OutputSections:
    """What the function printed. Raises StepFailedError."""
    text = output_of(outcome)
    if text is None:
        raise StepFailedError(
            f"{node} could not {what}: {outcome}\n  On {node}, {way_on(str(outcome))}. Then type the same again"
        )
    return OutputSections.parse(text)
