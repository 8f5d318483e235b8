"""Calls the functions of `users.sh` on the nodes."""

from __future__ import annotations

from collections.abc import Iterable

from attrs import field, frozen

from orchestrator.config import Config
from orchestrator.errors import StepFailedError
from orchestrator.node_call import ask_each, call_node, output_of, task_after_failure
from orchestrator.remote_command import CommandEffect
from orchestrator.subjects.users import settings
from orchestrator.text.output_sections import OutputSections
from orchestrator.text.read_shell_scripts import read_scripts, strip_shell_comments
from orchestrator.transport import Outcome, Transport

SCRIPT = strip_shell_comments(read_scripts(*settings.SCRIPTS, "subjects/users/users.sh"))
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
        calls = ("use_identity", *settings.identity_arguments(self.config)), call.words
        return await call_node(
            self.transport, node, SCRIPT, *calls, effect=call.effect, limit=call.limit, stdin=call.stdin
        )

    async def run_on_each(self, nodes: Iterable[str], call: AccountCall) -> dict[str, Outcome]:
        """On all of them at once."""
        return await ask_each(nodes, lambda node: self.run(node, call))


def as_whole_file(text: str) -> str:
    """For `with_stdin_as_file`, which takes no text without this last line."""
    return f"{text.rstrip()}\nend\n"


def require_success(node: str, what: str, outcome: Outcome) -> OutputSections:
    """What the function printed. Raises StepFailedError."""
    text = output_of(outcome)
    if text is None:
        task = task_after_failure(node, outcome, str(outcome))
        raise StepFailedError(f"{node} could not {what}: {outcome}\n  next: {task}. Then type the same again")
    return OutputSections.parse(text)
