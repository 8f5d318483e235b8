"""Splits the output of a look at its section headings."""

from __future__ import annotations

import re

from attrs import field, frozen

END = re.compile(r"end \d+\.\d\d")
BUSY_LINE = "==busy"
"""What `say_if_busy` of node/load.sh prints on a node whose processors are saturated."""


@frozen
class OutputSections:
    """A look's output cut at its `==NAME ARGS` lines. `whole`: the last line was printed, so nothing is missing."""

    found: dict[str, str] = field(factory=dict)
    whole: bool = False
    ended: float = 0.0  # the node's uptime when the look ended, seconds

    @classmethod
    def parse(cls, text: str) -> OutputSections:
        """Split an output. If a section occurs twice (steps of a batch), the last text counts."""
        parts: dict[str, list[str]] = {}
        name = ""
        for part in f"\n{text}".split("\n==")[1:]:
            line, _, body = part.partition("\n")
            if line:
                name = line.strip()
                parts[name] = [body.strip("\n")]
            elif name:  # a line with nothing behind the signs begins no section
                parts[name].append(f"==\n{body}".rstrip("\n"))
        found = {name: "\n".join(lines).strip("\n") for name, lines in parts.items()}
        end = next(
            (name.removeprefix("end ") for name in found if name.startswith("end ") and END.fullmatch(name)), None
        )
        return cls(found, end is not None, parse_seconds(end or ""))

    def get(self, name: str) -> str | None:
        """A section's text, or None if it was not printed."""
        return self.found.get(name)

    def file_text(self, path: str) -> str | None:
        """A file's text, in a section that `tail -v` heads; None if it was not printed."""
        return self.found.get(f"> {path} <==")


def parse_seconds(text: str) -> float:
    """A reading of a node's clock; 0 if it is no number."""
    return float(text) if re.fullmatch(r"\d+(\.\d+)?", text, re.ASCII) else 0.0
