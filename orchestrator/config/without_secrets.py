"""What can be shown of a cluster.toml without its secrets, also while the file cannot be read."""

from __future__ import annotations

import re
from functools import cache
from typing import Any

from attrs import AttrsInstance, fields, has

from orchestrator.config.errors import ConfigMistake
from orchestrator.config.key_locations import strip_comment
from orchestrator.config.section_introspection import section_classes_by_heading, section_key_types
from orchestrator.config.sections import Config
from orchestrator.text.did_you_mean import closest_names
from orchestrator.text.redact import HIDDEN

# A configuration in a form that may be given away. It is made from the values, because a comment may hold a password.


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


SECRET_KEY_WORDS = (
    "password",
    "passwd",
    "passphrase",
    "secret",
    "shared_secret",
    "community",
    "options",
    "webhook",
    "apprise",
    "heartbeat",
    "fence",
    "alerts",
)
SECRETS = re.compile('pass|secret|webhook|apprise|communit|options|[:"]//')
MAX_SHOWN_CHARACTERS = 100
"""Characters of a line."""


@cache
def non_secret_keys() -> frozenset[str]:
    """Keys whose values may be shown."""
    kinds: list[type[AttrsInstance]] = list(section_classes_by_heading().values())
    hidden = {one.name for kind in kinds for one in fields(kind) if not one.repr}
    return frozenset({one.name for kind in kinds for one in fields(kind)} - hidden)


def may_be_secret_key(key: str) -> bool:
    """True for a key whose value may be a secret, also if it is misspelt."""
    last = re.sub(r"[\s-]", "_", key.rpartition(".")[2].strip("\"' ").lower())
    meant = closest_names(last, (*non_secret_keys(), *SECRET_KEY_WORDS))
    return not meant or any(one in SECRET_KEY_WORDS for one in meant)


def line_with_secrets_masked(line: str, before: list[str]) -> str:
    """A line for people. Only values of known keys are shown; "" if there is no key. `before`: the lines above it."""
    line = strip_comment(line)
    sign = re.search(r"[=:]", line)
    if sign is not None and line.startswith("://", sign.start()):  # a URL in a list: `mailto` is no misspelt `mail_to`
        return ""
    heading = next((one for one in reversed(before) if one.lstrip().startswith("[")), "")
    if line.startswith("[") and sign is None:
        return "" if SECRETS.search(line.lower()) else line[:MAX_SHOWN_CHARACTERS]
    if sign is None:
        return (
            line[:MAX_SHOWN_CHARACTERS]
            if line and not may_be_secret_key(line.split()[0]) and "options" not in heading
            else ""
        )
    key = line[: sign.start()].strip()
    if "options" in heading or may_be_secret_key(key) or SECRETS.search(line.lower(), sign.end()):
        name = re.match(r"[\w.-]{1,50}(?=$|\s)", key)
        return f"{name[0]} = {HIDDEN}" if name else ""
    return line[:MAX_SHOWN_CHARACTERS]
