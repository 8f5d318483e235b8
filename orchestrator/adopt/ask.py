"""Asks the nodes of a cluster that exists already, and fills in what its cluster.toml leaves out."""

from __future__ import annotations

from collections.abc import Callable

import anyio
from attrs import define, field

from orchestrator.adopt.adopt import completed
from orchestrator.adopt.survey import SCRIPT, Survey, read_survey
from orchestrator.commands import Command, Effect
from orchestrator.config import Config
from orchestrator.errors import ConfigError, RefusedError
from orchestrator.heard import heard
from orchestrator.transport import Exited, Transport
from states.goal import Kind, Refused
from states.remedy import ByHand, Task, then_again

LIMIT = 60.0
"""Seconds that a node may take to answer."""


@define
class Answers:
    """What the nodes have said so far, by the names they were asked by. `silent`: why a node has not answered."""

    surveys: dict[str, Survey] = field(factory=dict)
    silent: dict[str, str] = field(factory=dict)


async def ask_nodes(transport: Transport, names: tuple[str, ...], enough: Callable[[Answers], bool] = lambda _: False) -> Answers:
    """Ask all at once, until all have answered or `enough` is satisfied."""
    answers = Answers()

    async def one(name: str, scope: anyio.CancelScope) -> None:
        outcome = await transport.run(Command(name, ("sh", "-c", SCRIPT), Effect.READ, LIMIT))
        survey = read_survey(name, heard(outcome.stdout)) if isinstance(outcome, Exited) else None
        if survey is None:
            answers.silent[name] = str(outcome)
            return
        answers.surveys[name] = survey
        if enough(answers):
            scope.cancel()

    async with anyio.create_task_group() as group:
        for name in names:
            group.start_soon(one, name, group.cancel_scope)
    return answers


async def whole(config: Config, transport: Transport) -> Config:
    """The configuration with what it leaves out, as the first nodes that answer define it. Raises ConfigError if they do not define
    it, RefusedError if none answers."""
    if not config.open:
        return config

    def enough(answers: Answers) -> bool:
        try:
            completed(config, answers.surveys.values())
        except ConfigError:
            return False
        return True

    answers = await ask_nodes(transport, config.storage, enough)
    if not answers.surveys:
        raise RefusedError(unreachable(answers))
    return completed(config, answers.surveys.values())


def unreachable(answers: Answers) -> Refused:
    """No node has answered."""
    seen = "; ".join(f"{name}: {why}" for name, why in answers.silent.items())
    first = next(iter(answers.silent), "NODE")
    return Refused("unknown-is-not-down", "reading DRBD's configuration on the nodes", f"no node answers: {seen}",
                   then_again(Task(ByHand.MAKE_REACHABLE, f"make `ssh {first}` work", first)), Kind.UNREACHABLE)
