"""Why a command did not do what was typed: three lines for people, and with --json a document for scripts."""

from __future__ import annotations

import click
from attrs import evolve, frozen

from orchestrator.advised import TYPED_FILE, advice_document, as_typed
from orchestrator.errors import ConfigError, OrchestrateError, RefusedError
from orchestrator.wrapped import by_sentence
from states.remedy import Advice, as_advice, repeating


@frozen
class Refusal:
    """What is wrong, what was seen, what to type, the exit code, and the safety rule; "" where there is none."""

    what: str
    exit_code: int
    seen: str = ""
    type_next: str = ""
    rule: str = ""
    advice: Advice | None = None

    @classmethod
    def of(cls, error: OrchestrateError) -> Refusal:
        """The parts of an error."""
        if isinstance(error, RefusedError):
            refused = error.refused
            return cls(refused.what, error.code, refused.evidence, refused.remedy, refused.rule, refused.advice)
        return evolve(cls.read(str(error), error.code, is_list=error.is_list), advice=error.advice)

    @classmethod
    def read(cls, text: str, exit_code: int, *, is_list: bool = False) -> Refusal:
        """The parts of a message. Its first line says what is wrong. A line that begins with "seen: " says what was
        seen, and any other one what to type. `is_list`: see OrchestrateError."""
        what, *more = (line.strip() for line in text.splitlines())
        seen = [line.removeprefix("seen: ") for line in more if is_list or line.startswith("seen: ")]
        then = [line.removeprefix("next: ") for line in more if not is_list and not line.startswith("seen: ")]
        return cls(what, exit_code, "\n".join(seen), "\n".join(then))

    def document(self, typed: tuple[str, ...] = ()) -> dict[str, object]:
        """For --json. null: there is none. `typed`: the command that was refused, for advice that says to repeat it."""
        advice = repeating(self.advice or as_advice(self.type_next), typed)
        return {"rule": self.rule or None, "what": self.what, "seen": self.seen or None,
                "type_next": as_typed(self.type_next) or None, "exit_code": self.exit_code,
                "advice": advice_document(advice, TYPED_FILE.get())}


def in_words(error: OrchestrateError) -> str:
    """The message for people."""
    if not isinstance(error, RefusedError):
        return str(error)
    refused = error.refused
    return (f"refused: {refused.what} (rule {refused.rule})\n  seen: {refused.evidence}\n"
            f"  next: {by_sentence(refused.remedy, ' ' * 8)}")


def of_usage(error: click.ClickException) -> Refusal:
    """A mistake in what was typed."""
    command = error.ctx.command_path if isinstance(error, click.UsageError) and error.ctx is not None else "orchestrate"
    return Refusal(error.format_message(), ConfigError.code, type_next=f"{command} --help",
                   advice=Advice(command=(*command.split(), "--help")))
