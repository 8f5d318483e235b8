"""Text without the secrets in it that can be told by their looks: `--shared-secret=...`, `password=...`."""

from __future__ import annotations

import re
from collections.abc import Callable
from typing import Any

UNREAD_PREFIX = "not read: "
"""Begins the text that stands in the place of a secret whose file, variable or credential cannot be read."""
HIDDEN = "(hidden)"
_VALUE = r"""(?!\(hidden\))(?:"[^"]*"|'[^']*'|\S+)"""
_WORD = r"[\w-]*(?:passw(?:or)?d|passphrase)"
NAMED = re.compile(
    rf"((?:[\w-]*secret|{_WORD})=)"  # password=X
    rf"|(--(?:[\w-]*secret|{_WORD}) +)"  # --password X
    rf"|((?:[\w-]*secret|{_WORD})\s+(?=[\"']))"  # shared-secret "X";
    rf"|({_WORD}[\"']?\s*:\s*)"  # "password": "X"
    r"|(\bnsupdate\b[^\n]*\s-y\s+)",
    re.IGNORECASE,
)
"""What stands before a secret."""
SECRET = re.compile(rf"({NAMED.pattern}){_VALUE}", re.IGNORECASE)


LONG = re.compile(r"(--[\w-]*secret=)(?!\(hidden\)|[\"'])[^\n]*?(?= --|' terminated|$)", re.MULTILINE)
"""drbdadm quotes nothing in the command line that it prints: the secret ends where the next option begins."""


def redact_secrets(text: str) -> str:
    """The text with (hidden) in the place of each."""
    text = LONG.sub(rf"\g<1>{HIDDEN}", text)
    return SECRET.sub(lambda found: f"{found[1]}{HIDDEN}", text)


def redact_secrets_in_json(value: Any, hider: Callable[[str], str] = redact_secrets) -> Any:
    """Hide secrets in every text of a JSON value."""
    if isinstance(value, str):
        return hider(value)
    if isinstance(value, dict):
        return {key: redact_secrets_in_json(one, hider) for key, one in value.items()}
    return [redact_secrets_in_json(one, hider) for one in value] if isinstance(value, list) else value
