"""Reads the secrets that cluster.toml only names: `{file = "..."}`, `{variable = "..."}`, `{credential = "..."}`.

They are read while the file is loaded, so a `Config` holds plain text and does not know where that came from.
"""

from __future__ import annotations

import os
import re
import stat
from pathlib import Path
from typing import Any

from attrs import AttrsInstance, fields, frozen

from orchestrator.config.errors import ConfigMistake
from orchestrator.text.redact import UNREAD_PREFIX

NAME_PATTERNS = {"file": r"[^\x00-\x1f]+", "variable": r"[A-Za-z_][A-Za-z0-9_]*", "credential": r"\w[\w.@-]*"}
"""The kinds of sources, and what each one's name looks like."""
SECRET_FILE_KEYS = {
    "SshSection": {"key"},
    "AlertsSection": {"webhook_secret_file"},
    "NamesSection": {"key_file"},
    "PageSection": {"token_file", "key"},
}
"""Keys that hold the path of a secret, by the class of their section. Their files are read again at each use."""
SECRET_FILE_SOURCES = ("file", "credential")
CREDENTIAL_FOLDERS = (
    Path("/etc/credstore"),
    Path("/run/credstore"),
    Path("/usr/lib/credstore"),
    Path("/run/credentials/orchestrate.service"),
)
"""Where a command that systemd did not start finds a credential: the places of `LoadCredential=NAME` in
systemd.exec(5), and the service's own copies, which are decrypted."""
MAX_SECRET_FILE_BYTES = 64 * 1024


class SecretSourceError(Exception):
    """A table names no source, or the source cannot be read. The text says why, without the secret."""


@frozen
class UnreadSecretMistake(ConfigMistake):
    """A secret for the nodes that cannot be read here. The line itself is right, and may work on another machine."""


@frozen
class SecretSource:
    """Where a secret is. `kind`: a key of NAME_PATTERNS. `folder`: where a relative path starts."""

    kind: str
    name: str
    folder: Path

    @classmethod
    def from_table(
        cls, table: dict[str, Any], folder: Path, kinds: tuple[str, ...] = (*NAME_PATTERNS,)
    ) -> SecretSource:
        """Raises SecretSourceError. Its text has nothing of the table, because a secret may stand there by mistake."""
        kind, name = next(iter(table.items()), ("", ""))
        if len(table) != 1 or kind not in kinds:
            forms = " or ".join(f'{{{one} = "..."}}' for one in kinds)
            raise SecretSourceError(f"text in quotes or {forms} was expected, found another table")
        if not isinstance(name, str) or not re.fullmatch(NAME_PATTERNS[kind], name, re.ASCII):
            example = {"file": "secrets/nas", "variable": "NAS_SECRET", "credential": "nas-secret"}[kind]
            raise SecretSourceError(f'the name of a {kind} was expected, like {{{kind} = "{example}"}}')
        return cls(kind, name, folder)

    @property
    def path(self) -> Path | None:
        """The file with the secret; None for a variable. For a credential that is nowhere, the place where it belongs."""
        if self.kind == "variable":
            return None
        if self.kind == "file":
            return (self.folder / os.path.expanduser(self.name)).absolute()  # noqa: PTH111 - Path's raises for an unknown user
        given = os.environ.get("CREDENTIALS_DIRECTORY")
        places = [folder / self.name for folder in ((Path(given),) if given else CREDENTIAL_FOLDERS)]
        return next((one for one in places if os.path.lexists(one)), places[0])

    def read(self) -> str:
        """The secret, without the line ends after it. Raises SecretSourceError."""
        path = self.path
        where = f"the variable {self.name}" if path is None else str(path)
        if path is None and self.name not in os.environ:
            raise SecretSourceError(f"{where} is not set")
        data = os.fsencode(os.environ[self.name]) if path is None else _read_small_file(path)
        try:
            text = data.decode("utf-8-sig").rstrip("\r\n")
        except UnicodeDecodeError:
            raise SecretSourceError(f"{where} is no text in UTF-8") from None  # the error holds the secret
        if not text.strip():
            raise SecretSourceError(f"{where} is empty")
        return text

    @property
    def is_world_readable(self) -> bool:
        """True for a file that every user of this machine may read."""
        path = self.path
        return path is not None and path.is_file() and bool(path.stat().st_mode & stat.S_IROTH)


def _read_small_file(path: Path) -> bytes:
    try:
        # without O_NONBLOCK, a named pipe would keep the supervisor waiting
        with open(path, "rb", opener=lambda name, flags: os.open(name, flags | os.O_NONBLOCK)) as file:
            if not stat.S_ISREG(os.fstat(file.fileno()).st_mode):
                raise SecretSourceError(f"{path} is no regular file")
            data = file.read(MAX_SECRET_FILE_BYTES + 1)
    except OSError as error:
        raise SecretSourceError(f"{path} cannot be read: {error.strerror}") from error
    if len(data) > MAX_SECRET_FILE_BYTES:
        raise SecretSourceError(f"{path} is larger than {MAX_SECRET_FILE_BYTES >> 10} KiB")
    return data


def unread_placeholder(why: str) -> str:
    """What stands in the place of a secret that cannot be read."""
    return UNREAD_PREFIX + why


def holds_secret(section: type[AttrsInstance], key: str) -> bool:
    """True for a key whose value is a secret, or a table or list of them. Such a field is left out of `repr`."""
    return any(one.name == key and not one.repr for one in fields(section))


def names_secret_file(section: type[AttrsInstance], key: str) -> bool:
    """True for a key whose value is the path of a secret."""
    return key in SECRET_FILE_KEYS.get(section.__name__, ())
