"""Errors that end a command, each with the exit code it means.

    OrchestrateError
      ConfigError           2   file, key, what was expected
      RefusedError          3   a named safety rule (4, 5, 6 where the refusal says so)
      StepFailedError       4   what a node said to a single command
      LeaseHeldError       75   another orchestrator is at work on this cluster
      UserDeclinedError      130   a human was asked, and said no

A bug is any other exception: exit 1, the traceback goes to the log and not to the screen.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:  # `--help` and the completion must not wait for the model
    from states.model.goal import Refused
    from states.model.remedy import Advice


class OrchestrateError(Exception):
    """An error with a message for the user. `code`: the exit code of the process.

    `is_list`: the other lines of the message are about what is wrong, not what to type. `in_result`: what the command
    printed with --json has it already. `advice`: what the message says to do, as a value."""

    code = 1
    is_list = False
    in_result = False
    advice: Advice | None = None


class ConfigError(OrchestrateError):
    """A mistake in cluster.toml or on the command line. The message has the file, the key, and what was expected."""

    code = 2


class RefusedError(OrchestrateError):
    """A safety rule refuses a step. `refused`: which one, what was seen, and what to do."""

    def __init__(self, refused: Refused) -> None:
        super().__init__(str(refused))
        self.refused = refused
        self.code = refused.kind.value


class StepFailedError(OrchestrateError):
    """A single command, outside a plan, failed on a node."""

    code = 4


class LeaseHeldError(OrchestrateError):
    """Another orchestrate command holds the lease of this cluster."""

    code = 75


class UserDeclinedError(OrchestrateError):
    """The user answered a question with no, so nothing was done."""

    code = 130


class LeaseYieldedError(LeaseHeldError):
    """A supervisor's repair ended, because a command asked for the lease."""


def failure(what: str, seen: str, then: str) -> StepFailedError:
    """Return an error whose message says what is wrong, what was seen, and what to do next."""
    return StepFailedError(f"{what}.\n  seen: {seen}\n  next: {then}")
