"""Advice as it leaves the program: each command names the cluster's file, in sentences and in JSON."""

from __future__ import annotations

import re
import shlex
from contextvars import ContextVar
from pathlib import Path

from states.model.problem import Problem
from states.model.remedy import PROGRAM, Advice

COMMANDS_WITH_CONFIG = (
    "check",
    "plan",
    "up",
    "down",
    "restart",
    "update",
    "move",
    "move-in",
    "drill",
    "wipe",
    "uninstall",
    "rebuild-pool",
    "fsck",
    "fence-ack",
    "fence",
    "recover-splitbrain",
    "verify",
    "speed",
    "backup",
    "backups",
    "versions",
    "supervise",
    "maintenance",
    "history",
    "test-alert",
    "support-bundle",
    "status",
    "watch",
    "splitbrain",
    "journal",
    "user",
    "group",
    "domain",
    "clients",
    "room",
    "check-files",
    "audit",
    "ransomware",
)
"""Commands that are about the cluster of one file."""
COMMANDS_THAT_CONFIRM = ("fence", "fence-ack", "fsck")
"""Commands that ask a question, which a script answers with --yes."""
GIVEN_CONFIG_PATH: ContextVar[Path | None] = ContextVar("typed_file", default=None)
"""The file that -c or ORCHESTRATE_CONFIG named for this command. None if the command uses ./cluster.toml."""

_COMMAND = re.compile(rf"(?<![\w/.-]){PROGRAM} (?=(?:{'|'.join(COMMANDS_WITH_CONFIG)})(?![\w-])(?! -c ))")


def add_config_flag_to_commands(text: str, path: Path | None) -> str:
    """The text with `-c FILE` in each of our commands. None leaves it as it is."""
    return text if path is None else _COMMAND.sub(lambda _: f"{PROGRAM} -c {shlex.quote(str(path))} ", text)


def add_current_config_flag(text: str) -> str:
    """The text with the file that the running command was given."""
    return add_config_flag_to_commands(text, GIVEN_CONFIG_PATH.get())


def advice_argv_for_scripts(advice: Advice, path: Path | None) -> list[str]:
    """The command for a script: it works in any folder, and asks nothing."""
    if advice.command[:1] != (PROGRAM,) or advice.command[1] not in COMMANDS_WITH_CONFIG:
        return list(advice.command)
    file = ["-c", str(path.absolute())] if path is not None else []
    return [PROGRAM, *file, *advice.command[1:], *(["--yes"] if advice.command[1] in COMMANDS_THAT_CONFIRM else [])]


def advice_to_json(advice: Advice | None, path: Path | None) -> dict[str, object] | None:
    """Return the advice as a document for --json; None if there is no advice. docs/reference/commands.md describes the keys."""
    if advice is None or advice == Advice():
        return None
    task = advice.first
    return {
        "text": add_config_flag_to_commands(str(advice), path and path.absolute()),
        "task": None if task is None else {"kind": task.kind.value, "words": task.words, "node": task.node or None},
        "machine": advice.machine or None,
        "argv": advice_argv_for_scripts(advice, path) or None,
        "reason": advice.reason or None,
        "cost": advice.cost or None,
        **({"otherwise": advice_to_json(advice.otherwise, path)} if advice.otherwise else {}),
    }


def finding_to_json(found: Problem, path: Path | None) -> dict[str, object]:
    """A finding of `check`, for --json."""
    return {
        "code": found.code,
        "weight": found.severity.weight,
        "where": found.where,
        "what": found.what,
        "evidence": found.evidence,
        "remedy": add_config_flag_to_commands(found.remedy, path),
        "advice": advice_to_json(found.advice, path),
    }
