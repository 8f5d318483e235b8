"""A configuration in a form that may be given away. It is made from the values, because a comment may hold a password."""

from __future__ import annotations

import re
from typing import Any

from attrs import fields, has

from orchestrator.config.errors import ConfigMistake
from orchestrator.config.section_introspection import section_key_types
from orchestrator.config.sections import Config
from orchestrator.text.redact import HIDDEN

COMMAND_LIST_KEYS = ("commands", "trials")
COMMAND_KEYS = ("command", "proxy_command", *COMMAND_LIST_KEYS)
"""Keys with a command line. Its arguments may hold a password that nothing marks as one."""


def config_without_secrets(config: Config) -> dict[str, Any]:
    """Every key with the value that is in force, as JSON. Of a fence agent's options only the names are left."""
    return {name: _without_secrets(name, getattr(config, name)) for name in section_key_types(Config)}


def mistake_without_values(mistake: ConfigMistake) -> str:
    """Where a mistake is and what was expected, without what the file has there."""
    expected = re.sub(r"(?s)(?:, like |, found |(?<=^read as )).*", "...", mistake.what)
    return str(
        ConfigMistake(mistake.line, mistake.key, expected if mistake.key else "this is not TOML", mistake.column)
    )


def command_lines(value: Any, key: str = "") -> list[str]:
    """The commands with arguments that a configuration or a part of it has."""
    if has(type(value)):
        return [line for one in fields(type(value)) for line in command_lines(getattr(value, one.name), one.name)]
    if isinstance(value, dict):
        return [line for one in value.values() for line in command_lines(one)]
    if key not in COMMAND_KEYS:
        return []
    lines = value if key in COMMAND_LIST_KEYS else [value if isinstance(value, str) else " ".join(value)]
    return [line for line in lines if len(line.split()) > 1]


def url_queries(config: Config) -> list[str]:
    """The queries in the URLs of checks, each with its `?`. Any part of one may be a token."""
    urls = (url.partition("#")[0] for one in config.service.values() for url in one.check.urls)
    return [url[url.index("?") :] for url in urls if "?" in url]


def _without_secrets(key: str, value: Any) -> Any:
    if has(type(value)):
        return {
            one.name: _without_secrets(one.name, getattr(value, one.name))
            if one.repr
            else _hidden(getattr(value, one.name))
            for one in fields(type(value))
        }
    if isinstance(value, dict):
        return {name: _without_secrets("", one) for name, one in value.items()}
    if key == "urls":
        return [re.sub(r"\?.*", f"?{HIDDEN}", one) for one in value]
    if key in COMMAND_LIST_KEYS:
        return [_program_alone(one) for one in value]
    if key in COMMAND_KEYS:
        return _program_alone(value if isinstance(value, str) else " ".join(value))
    return value


def _hidden(value: Any) -> Any:
    if isinstance(value, dict):
        return dict.fromkeys(value, HIDDEN)
    return [HIDDEN] * len(value) if isinstance(value, tuple) else value and HIDDEN


def _program_alone(line: str) -> str:
    """The first word, unless it sets a variable, as in `PGPASSWORD=... psql`."""
    words = line.split()
    if words and "=" in words[0]:
        return HIDDEN
    return f"{words[0]} {HIDDEN}" if len(words) > 1 else line
