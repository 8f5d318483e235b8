"""Reads a password from the terminal, from stdin or from a file."""

from __future__ import annotations

import sys
from pathlib import Path

import click

from orchestrator.errors import ConfigError
from orchestrator.subjects.users.valid_names import LONGEST_PASSWORD_BYTES, why_no_new_password, why_no_password

password_option = click.option("--password-stdin", is_flag=True, help="Read the password from stdin, and do not ask.")


def text_or_file(_context: click.Context, _option: click.Parameter, value: str | None) -> str | None:
    """Read the value of an option from FILE if it is @FILE, because every user can see a command line."""
    if value is None or not value.startswith("@"):
        return value
    try:
        return Path(value[1:]).read_text("utf-8-sig", errors="replace").strip()
    except OSError as error:
        raise click.BadParameter(f"{value[1:]} cannot be read: {error.strerror}") from error


def read_new_password(user: str, *, from_stdin: bool) -> str:
    """Read the new password of a user of the shares. Raises ConfigError."""
    password = read_password(f"New password for {user}", from_stdin=from_stdin)
    if why := why_no_new_password(password):
        raise ConfigError(f"{why}\n  Type the same with a longer one")
    return password


def read_password(question: str, *, from_stdin: bool, twice: bool = True) -> str:
    """Read a password from stdin or from the terminal, and check it. `twice`: a new password is typed again. Raises
    ConfigError."""
    if from_stdin:
        line = sys.stdin.buffer.read(4 * LONGEST_PASSWORD_BYTES).decode("utf-8-sig", "surrogateescape")
        password = line.removesuffix("\n").removesuffix("\r")
    elif sys.stdin.isatty():
        password = click.prompt(question, hide_input=True, confirmation_prompt=twice, err=True)
    else:
        raise ConfigError(
            "stdin is no terminal, so nobody can type a password\n  To read it from stdin: --password-stdin"
        )
    if why := why_no_password(password):
        raise ConfigError(why)
    return password
