"""Reads a password for Samba from the terminal or from stdin."""

from __future__ import annotations

import re
import sys

import click

from orchestrator.errors import ConfigError

LONGEST_PASSWORD_BYTES = 254
"""Samba's tools read no longer line."""

password_option = click.option("--password-stdin", is_flag=True, help="Read the password from stdin, and do not ask.")


def read_password(question: str, *, from_stdin: bool, twice: bool = True) -> str:
    """`twice`: a new password is typed again. Raises ConfigError."""
    if from_stdin:
        line = sys.stdin.buffer.read(4 * LONGEST_PASSWORD_BYTES).decode("utf-8-sig", "surrogateescape")
        password = line.removesuffix("\n").removesuffix("\r")
    elif sys.stdin.isatty():
        password = click.prompt(question, hide_input=True, confirmation_prompt=twice, err=True)
    else:
        raise ConfigError(
            "stdin is no terminal, so nobody can type a password\n  To read it from stdin: --password-stdin"
        )
    if not 0 < len(password.encode(errors="replace")) <= LONGEST_PASSWORD_BYTES:
        raise ConfigError(f"the password is {f'longer than {LONGEST_PASSWORD_BYTES} bytes' if password else 'empty'}")
    if re.search("[\ud800-\udfff]", password):
        raise ConfigError("the password is not in UTF-8")
    if re.search(r"[\x00-\x1f\x7f]", password):
        raise ConfigError("the password has a second line or a control character, which a client cannot type")
    return password
