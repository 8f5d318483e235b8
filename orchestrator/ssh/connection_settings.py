"""What a connection is made from, as values."""

from __future__ import annotations

from collections.abc import Iterable
from pathlib import Path

import anyio
from attrs import field, frozen
from attrs.validators import ge, gt

MEBIBYTE = 1024 * 1024


ASKED = frozenset({"user", "port", "proxy_command", "key", "known_hosts", "agent"})
"""Keys of cluster.toml that ssh's own configuration decides if they are not written."""


def _to_path_tuple(given: Path | Iterable[Path] | None) -> tuple[Path, ...]:
    return () if given is None else (given,) if isinstance(given, Path) else tuple(given)


@frozen
class Target:
    """A node as SSH reaches it.

    `name` is what a Command's `host` says; `address` is the DNS name or IP address, and also what is looked up in
    known_hosts, through a proxy too. `proxy_command` is as in ssh_config(5): a shell command whose stdin and stdout
    reach the node's sshd, with %h, %p, %r and %% for address, port, user and a percent sign. `legacy` also offers
    the SHA-1 and CBC algorithms that the sshd of RHEL 5 and 6 needs. `sudo`: `user` is not root, and becomes root by
    `sudo`; None: if it may.

    With `left_open`, ssh's own configuration is read (`orchestrator.ssh.openssh_config`), and `address` may be an alias
    in it. `left_open` names keys of `ASKED`: for these, the values here and in `Identity` are only the defaults.
    Reading it sets `alias` (what `address` was before) and `key_alias` (HostKeyAlias).
    """

    name: str
    address: str
    port: int = 22
    user: str = "root"
    proxy_command: str | None = None
    legacy: bool = False
    sudo: bool | None = False
    left_open: frozenset[str] | None = None
    alias: str = ""
    key_alias: str = ""

    @property
    def known_hosts_name(self) -> str:
        """The name under which known_hosts lists this node."""
        return self.key_alias or (self.address if self.port == 22 else f"[{self.address}]:{self.port}")


@frozen
class Identity:
    """Our keys, and the files with the nodes' host keys. Host keys are always checked.

    `keys` and `certificates` are files. `agent` is the socket of an ssh-agent; "" for none. `only`: of the agent's
    keys, use only those that are in `keys`. `named`: somebody chose these keys, so they are offered before the agent's
    others, and a missing one is reported.
    """

    known_hosts: tuple[Path, ...] = field(converter=_to_path_tuple)
    keys: tuple[Path, ...] = field(default=None, converter=_to_path_tuple)
    agent: str = ""
    certificates: tuple[Path, ...] = ()
    only: bool = False
    named: bool = True


class SudoPassword:
    """The password that sudo asks for. It is in this process's memory only."""

    def __init__(self) -> None:
        self.value: bytes | None = None
        self.lock = anyio.Lock()  # so that it is asked for once

    def __repr__(self) -> str:
        return "SudoPassword()"


@frozen
class Timing:
    """Every wait of the SSH layer, in seconds, and its sizes. Nothing in this package waits without one of these."""

    connect: float = field(default=10.0, validator=gt(0))
    """TCP handshake, or start of the proxy command, name lookup included."""
    login: float = field(default=15.0, validator=gt(0))
    """Key exchange and authentication."""
    session: float = field(default=10.0, validator=gt(0))
    """From asking for a channel to having it; the command has not been sent yet."""
    first_session: float = field(default=60.0, validator=gt(0))
    """For the question to sudo after a login. PAM may first have systemd start the user's own manager."""
    keepalive: float = field(default=5.0, validator=gt(0))
    keepalive_count: int = field(default=3, validator=ge(1))
    """A connection without any answer for `keepalive` x (`keepalive_count` + 1) is dead."""
    answer: float = field(default=5.0, validator=gt(0))
    """How long after the far side's own limit (and its 5 s to KILL) we still wait for the news of it."""
    stop: float = field(default=2.0, validator=gt(0))
    """For a command that we end: from TERM to leaving its channel behind and replacing the connection."""
    linger: float = field(default=1.0, validator=gt(0))
    """After a command's exit, the silence after which a daemon it left behind is taken to hold its output open."""
    retries: int = field(default=2, validator=ge(0))
    """More attempts when sshd hung up before authentication (MaxStartups does that at random)."""
    retry_wait: float = field(default=0.1, validator=gt(0))
    """Before the first such attempt; doubled each time, and the jitter is added."""
    most_output: int = field(default=8 * MEBIBYTE, validator=gt(0))
    """Bytes of stdout and stderr together that a command may say."""
