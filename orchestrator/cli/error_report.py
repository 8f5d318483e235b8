"""Why a command did not do what was typed: three lines for people, and with --json a document for scripts."""

from __future__ import annotations

import click
from attrs import evolve, frozen

from orchestrator.advice_output import GIVEN_CONFIG_PATH, add_current_config_flag, advice_to_json
from orchestrator.errors import ConfigError, OrchestrateError, RefusedError
from orchestrator.text.wrap_text import one_sentence_per_line
from states.model.remedy import Advice, as_advice, with_command_to_repeat


@frozen
class ErrorReport:
    """What is wrong, what was seen, what to type, the exit code, and the safety rule; "" where there is none."""

    what: str
    exit_code: int
    seen: str = ""
    type_next: str = ""
    rule: str = ""
    advice: Advice | None = None

    @classmethod
    def from_error(cls, error: OrchestrateError) -> ErrorReport:
        """The parts of an error."""
        if isinstance(error, RefusedError):
            refused = error.refused
            return cls(refused.what, error.code, refused.evidence, refused.remedy, refused.rule, refused.advice)
        return evolve(cls.parse_message(str(error), error.code, is_list=error.is_list), advice=error.advice)

    @classmethod
    def parse_message(cls, text: str, exit_code: int, *, is_list: bool = False) -> ErrorReport:
        """The parts of a message. Its first line says what is wrong. A line that begins with "seen: " says what was
        seen, and any other one what to type. `is_list`: see OrchestrateError."""
        what, *more = (line.strip() for line in text.splitlines())
        seen = [line.removeprefix("seen: ") for line in more if is_list or line.startswith("seen: ")]
        then = [line.removeprefix("next: ") for line in more if not is_list and not line.startswith("seen: ")]
        return cls(what, exit_code, "\n".join(seen), "\n".join(then))

    def to_json(self, typed: tuple[str, ...] = ()) -> dict[str, object]:
        """For --json. null: there is none. `typed`: the command that was refused, for advice that says to repeat it."""
        advice = with_command_to_repeat(self.advice or as_advice(self.type_next), typed)
        return {
            "rule": self.rule or None,
            "what": self.what,
            "seen": self.seen or None,
            "type_next": add_current_config_flag(self.type_next) or None,
            "exit_code": self.exit_code,
            "advice": advice_to_json(advice, GIVEN_CONFIG_PATH.get()),
        }


def format_error_message(error: OrchestrateError) -> str:
    """The message for people."""
    if not isinstance(error, RefusedError):
        return str(error)
    refused = error.refused
    what = f"could not {refused.what}" if refused.is_failed_step else f"refused: {refused.what} (rule {refused.rule})"
    return f"{what}\n  seen: {refused.evidence}\n  next: {one_sentence_per_line(refused.remedy, ' ' * 8)}"


def report_from_usage_error(error: click.ClickException) -> ErrorReport:
    """A mistake in what was typed."""
    command = error.ctx.command_path if isinstance(error, click.UsageError) and error.ctx is not None else "orchestrate"
    return ErrorReport(
        error.format_message(),
        ConfigError.code,
        type_next=f"{command} --help",
        advice=Advice(command=(*command.split(), "--help")),
    )
