"""What ssh's own configuration (ssh_config(5)) says of a node, for the keys that cluster.toml does not write.

asyncssh reads the files, as copies that it can read (`copies`). Not used: CanonicalizeHostname, AddressFamily,
BindAddress, and everything about algorithms.
"""

from __future__ import annotations

import getpass
import os
import re
import socket
from collections.abc import Mapping
from contextlib import ExitStack
from pathlib import Path

import asyncssh
from asyncssh.config import SSHConfig
from attrs import evolve, frozen

from orchestrator.ssh.config_shim import PROXY_COMMAND_MARK, UNMASK_EXPANSIONS, SshConfigShim, expand_percent_tokens
from orchestrator.ssh.connection_settings import ASKED, Identity, Target

MAX_HOPS = 8
DEFAULT_KEYS = tuple(f"~/.ssh/id_{kind}" for kind in ("rsa", "ecdsa", "ed25519"))
SYSTEM = Path("/etc/ssh")


@frozen
class SshRoute:
    """How a node is reached. `jumps` are the hosts on the way, the first one first. `notes` help if that fails."""

    target: Target
    identity: Identity
    jumps: tuple[Target, ...] = ()
    notes: tuple[str, ...] = ()


def ssh_config_paths() -> tuple[Path, ...]:
    """The files that ssh reads, the most important first."""
    return Path("~/.ssh/config").expanduser(), SYSTEM / "ssh_config"


def resolve_hops(target: Target, identity: Identity) -> list[SshRoute]:
    """Every host to log in to, one through the other. The last one is `target`. Raises ValueError and OSError."""
    found: list[SshRoute] = []
    first: Target | None = target
    while first is not None:
        route = apply_ssh_config(first, identity if first is target else Identity(()))
        jumps = [one for one in route.jumps if one.address != first.address]  # `Host *` sends a jump host to itself
        if len(found) + len(jumps) > MAX_HOPS:
            raise ValueError(f"ProxyJump leads to {target.address} through more than {MAX_HOPS} hosts")
        found = [*(apply_ssh_config(one, Identity(())) for one in jumps[1:]), route, *found]
        first = jumps[0] if jumps else None
    return found


def apply_ssh_config(target: Target, identity: Identity) -> SshRoute:
    """One node, with what `target` leaves open. Raises ValueError, which names file and line, and OSError."""
    left = target.left_open
    if left is None:
        return SshRoute(target, identity)
    said, copies = _read_ssh_config(target, left, None)
    found = _target_from_ssh_config(target, said)
    if copies.waiting:
        said, copies = _read_ssh_config(target, left, _percent_token_values(found))
        found = _target_from_ssh_config(target, said)
    jumps: tuple[Target, ...] = ()
    through = said.get("ProxyJump") if "proxy_command" in left else None
    if isinstance(through, str) and through.startswith(PROXY_COMMAND_MARK):
        found = evolve(found, proxy_command=through.removeprefix(PROXY_COMMAND_MARK))
    elif isinstance(through, str):
        jumps = tuple(_parse_jump_host(one, later=number > 0) for number, one in enumerate(through.split(",")))
    return SshRoute(found, _identity_from_ssh_config(found, identity, said), jumps, tuple(copies.notes))


def _read_ssh_config(
    target: Target, left: frozenset[str], tokens: Mapping[str, str] | None
) -> tuple[SSHConfig, SshConfigShim]:
    with ExitStack() as held:
        copies = SshConfigShim(held, tokens)
        paths = [path for path in ssh_config_paths() if os.access(path, os.R_OK)]
        files = [copies.make_compatible_copy(path, path.parent) for path in paths]
        if copies.wants_final:  # as ssh does: all files once more, and the first value of an option counts
            copies.final = True
            files += [copies.make_compatible_copy(path, path.parent) for path in paths]
        try:
            options = asyncssh.SSHClientConnectionOptions(
                host=target.address,
                config=files,
                username=() if "user" in left else target.user,
                port=() if "port" in left else target.port,
                tunnel=None,
                client_keys=None,
                # these options only read the configuration, and connect to nothing
                known_hosts=None,
                x509_trusted_certs=None,
            )
        except ValueError as error:
            raise ValueError(copies.restore_original_paths(str(error))) from error
        return options.config, copies


def _target_from_ssh_config(target: Target, said: SSHConfig) -> Target:
    """The target with its address, port, user and the name of its host key."""
    return evolve(
        target,
        alias=target.address,
        address=str(said.get("Hostname") or target.address),
        user=str(said.get("User") or target.user),
        port=int(str(said.get("Port") or target.port)),
        key_alias=str(said.get("HostKeyAlias") or ""),
    )


def _parse_jump_host(text: str, *, later: bool) -> Target:
    """A jump host: [USER@]HOST[:PORT], or a URI. `later`: the one before it leads to it, not its own ProxyJump."""
    user, _, place = text.strip().removeprefix("ssh://").rstrip("/").rpartition("@")
    split = re.fullmatch(r"\[?(.+?)\]?(?::(\d+))?", place) if place.count(":") < 2 or place.startswith("[") else None
    host, port = (split[1], split[2]) if split is not None else (place, None)
    written = {"user"} if user else set()
    written |= {"port"} if port else set()
    written |= {"proxy_command"} if later else set()
    return Target(host, host, int(port or 22), user or getpass.getuser(), left_open=ASKED - written)


def _identity_from_ssh_config(target: Target, given: Identity, said: SSHConfig) -> Identity:
    """The files with keys, and the agent."""
    left = target.left_open or frozenset()
    tokens = _percent_token_values(target)

    def paths_of_option(option: str, *defaults: str | Path) -> tuple[Path, ...]:
        values = said.get(option)
        return tuple(
            dict.fromkeys(_expand_path(str(one), tokens) for one in (values if isinstance(values, list) else defaults))
        )

    known_hosts = given.known_hosts
    if "known_hosts" in left:
        known_hosts = (
            *paths_of_option("UserKnownHostsFile", "~/.ssh/known_hosts", "~/.ssh/known_hosts2"),
            *paths_of_option("GlobalKnownHostsFile", SYSTEM / "ssh_known_hosts", SYSTEM / "ssh_known_hosts2"),
        )
    agent, only, keys, named = given.agent, given.only, given.keys, True
    if "agent" in left:
        agent = _agent_socket_path(said.get("IdentityAgent", ""), tokens)
        only = "key" not in left or bool(said.get("IdentitiesOnly"))
    if "key" in left:
        named = isinstance(said.get("IdentityFile"), list)
        keys = paths_of_option("IdentityFile", *DEFAULT_KEYS)
    return Identity(known_hosts, keys, agent, paths_of_option("CertificateFile"), only, named)


def _agent_socket_path(said: object, tokens: Mapping[str, str]) -> str:
    """The agent's socket, from the value of IdentityAgent; None there means no agent."""
    if said is None:
        return ""
    text = str(said).translate(UNMASK_EXPANSIONS)
    if text in ("", "SSH_AUTH_SOCK"):
        return os.environ.get("SSH_AUTH_SOCK", "")
    return os.environ.get(text[1:], "") if re.fullmatch(r"\$\w+", text) else str(_expand_path(text, tokens))


def _percent_token_values(target: Target) -> dict[str, str]:
    host = socket.gethostname()
    return {
        "%": "%",
        "d": str(Path.home()),
        "h": target.address,
        "i": str(os.getuid()),
        "L": host.partition(".")[0],
        "l": host,
        "k": target.key_alias or target.alias,
        "n": target.alias,
        "p": str(target.port),
        "r": target.user,
        "u": getpass.getuser(),
    }


def _expand_path(text: str, tokens: Mapping[str, str]) -> Path:
    text = re.sub(r"\$\{(\w+)\}", lambda found: os.environ.get(found[1], found[0]), text.translate(UNMASK_EXPANSIONS))
    return Path(expand_percent_tokens(text, tokens)).expanduser()
