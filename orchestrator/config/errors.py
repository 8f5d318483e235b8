"""A mistake in cluster.toml: where it is, what is wrong, and what to type."""

from __future__ import annotations

from pathlib import Path

from attrs import frozen

from orchestrator.errors import ConfigError

MOST_SHOWN = 20
"""Mistakes in one message. `orchestrate check --offline` shows all."""


def escape_control_characters(text: str) -> str:
    """The text without characters that would control a terminal."""
    return "".join(one if one == "\n" or one.isprintable() else repr(one)[1:-1] for one in text)


@frozen
class ConfigMistake:
    """`key` as `node.a.port`. `seen`: the line, if TOML cannot read it. `write`: the line that was probably
    meant. Neither has a secret. `missing`: the key is not there, or its line could not be read."""

    line: int
    key: str
    what: str
    column: int = 0
    seen: str = ""
    write: str = ""
    missing: bool = False

    @property
    def line_and_column(self) -> str:
        """Line and column, as an editor counts them."""
        return f"line {self.line}, column {self.column}" if self.column else f"line {self.line}"

    def __str__(self) -> str:
        text = (
            f"{self.line_and_column}: {self.key}: {self.what}" if self.key else f"{self.line_and_column}: {self.what}"
        )
        text += f"\n      {self.seen}" if self.seen else ""
        text += f"\n    Write: {self.write}" if self.write else ""
        return escape_control_characters(text)


class ConfigMistakesError(ConfigError):
    """A cluster.toml with mistakes, in the order of its lines."""

    is_list = True

    def __init__(self, path: Path, mistakes: tuple[ConfigMistake, ...]) -> None:
        shown = [str(one) for one in mistakes[:MOST_SHOWN]]
        if len(mistakes) > MOST_SHOWN:
            shown.append(
                f"... and {len(mistakes) - MOST_SHOWN} more. To see all: `orchestrate -c {path} check --offline`"
            )
        text = shown[0] if len(mistakes) == 1 else "\n  ".join((f"{len(mistakes)} mistakes", *shown))
        super().__init__(f"{path}: {text}")
        self.mistakes = mistakes
