"""Our own private keys: files and an agent."""

from __future__ import annotations

from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager
from pathlib import Path

import anyio
import asyncssh
from attrs import define, field

from orchestrator.ssh.connection_settings import Identity

AGENT_SECONDS = 5.0
"""How long an agent may take to list its keys."""


class NoPrivateKeyError(Exception):  # reads as what it is
    """There is no key to log in with; the message says which file, why, and what to do."""


@define
class LoginKeys:
    """What a node is offered, and why some keys are not among them."""

    offered: list[asyncssh.SSHKeyPair] = field(factory=list)
    missing: list[str] = field(factory=list)

    def explain_missing(self) -> str:
        """For a message after a refusal; "" if no key is missing."""
        return "; ".join(self.missing)


class PrivateKeyCache:
    """Private keys in files. Each file is read for every connection, because a key may be renewed while a supervisor
    runs. A key is loaded once: an RSA-4096 key costs 0.25 s to load with OpenSSL's validation, which we skip
    because the file is the user's own."""

    def __init__(self) -> None:
        self._read: dict[Path, tuple[bytes, asyncssh.SSHKey]] = {}

    def load(self, identity: Identity, keys: LoginKeys) -> tuple[list[asyncssh.SSHKey], list[Path]]:
        """The keys that can be used, and the files whose keys only an agent can use (passphrase, or no private key)."""
        found, locked = [], []
        for path in identity.keys:
            try:
                data = path.read_bytes()
                if path not in self._read or self._read[path][0] != data:
                    self._read[path] = data, asyncssh.import_private_key(data, unsafe_skip_rsa_key_validation=True)
                found.append(self._read[path][1])
            except OSError as error:
                if identity.named or not isinstance(error, FileNotFoundError):
                    keys.missing.append(f"private key {path}: {error.strerror or error}")
            except (asyncssh.KeyEncryptionError, asyncssh.KeyImportError) as error:
                encrypted = isinstance(error, asyncssh.KeyEncryptionError) or "passphrase" in str(error).lower()
                if encrypted or _read_public_key(path):
                    locked.append(path)
                else:
                    keys.missing.append(f"private key {path}: {error}")
        return found, locked


@asynccontextmanager
async def collect_login_keys(identity: Identity, files: PrivateKeyCache) -> AsyncIterator[LoginKeys]:
    """What to offer a node, usable only while inside. If somebody chose the files, they come before the agent's other
    keys. Raises NoPrivateKeyError."""
    keys = LoginKeys()
    found, locked = files.load(identity, keys)
    certificates = list(_read_certificates(identity, keys))
    agent, held, certified = None, list[asyncssh.SSHKeyPair](), list[asyncssh.SSHKeyPair]()
    try:
        if identity.agent and (locked or not identity.only):
            try:
                with anyio.fail_after(AGENT_SECONDS):
                    agent = await asyncssh.connect_agent(identity.agent)
                    held = list(await agent.get_keys())
                    if certificates:  # each needs a pair of its own: a pair is offered with a certificate or without
                        certified = list(await agent.get_keys())
            except (OSError, ValueError) as error:  # TimeoutError is an OSError
                keys.missing.append(f"ssh-agent at {identity.agent}: {str(error) or 'no answer'}")
        chosen = {one.public_data for one in certificates}
        for path in locked:
            public = {key.public_data for key in _read_public_key(path)}
            chosen |= public
            if not public & {pair.key_public_data for pair in held}:
                keys.missing.append(_passphrase_advice(path, identity))
        first = [pair for pair in held if pair.key_public_data in chosen]
        others = [] if identity.only else [pair for pair in held if pair.key_public_data not in chosen]
        signed = {one.key.public_data for one in certificates}
        keys.offered = [
            *asyncssh.load_keypairs([one for one in certified if one.key_public_data in signed], certlist=certificates),
            *first,
            *(() if identity.named else others),
            *asyncssh.load_keypairs(found, certlist=certificates),
            *(others if identity.named else ()),
        ]
        if not keys.offered:
            names = ", ".join(map(str, identity.keys)) or "a file"
            raise NoPrivateKeyError(
                keys.explain_missing()
                or f"there is no private key, neither in an ssh-agent nor in {names}. "
                "To make one: ssh-keygen -t ed25519. To add one to the agent: ssh-add FILE"
            )
        yield keys
    finally:
        if agent is not None:
            agent.close()


def _read_public_key(path: Path) -> list[asyncssh.SSHKey]:
    """The public key of a file, from the file itself or from the one beside it. At most one."""
    for place in (path, path.with_name(f"{path.name}.pub")):
        try:
            return [asyncssh.read_public_key(place)]
        except (OSError, asyncssh.KeyImportError):
            continue
    return []


def _read_certificates(identity: Identity, keys: LoginKeys) -> Iterator[asyncssh.SSHCertificate]:
    """Those of the configuration, and those beside the keys, where ssh-keygen puts them."""
    beside = [path.with_name(f"{path.name.removesuffix('.pub')}-cert.pub") for path in identity.keys]
    for path in (*identity.certificates, *(one for one in beside if one.exists())):
        try:
            yield asyncssh.read_certificate(path)
        except (OSError, asyncssh.KeyImportError) as error:
            keys.missing.append(f"certificate {path}: {error}")


def _passphrase_advice(path: Path, identity: Identity) -> str:
    """What to type for a key with a passphrase."""
    start = "" if identity.agent else 'eval "$(ssh-agent)"; '
    return f"private key {path} has a passphrase, and no ssh-agent has the key. To add it: {start}ssh-add {path}"
