"""What [ssh] says, in the words of `orchestrator.ssh`. What is not written there is left to ssh's own configuration."""

from __future__ import annotations

import os
import socket

from orchestrator.config.on_node_paths import NODE_CONFIG, NODE_FOLDER, STEPS_UNIT
from orchestrator.config.sections import Config
from orchestrator.ssh import ASKED, Identity, Target, Timing
from orchestrator.ssh.own_node import OwnNodeTransport, RoutingTransport
from orchestrator.transport import Transport


def node_targets(config: Config) -> list[Target]:
    """How each node is reached."""
    ssh, written, users = config.ssh, _written_keys(config), _users_on_nodes() if config.path == NODE_CONFIG else {}
    return [
        Target(
            name,
            *(config.ssh_endpoint_on_nodes(name) if config.path == NODE_CONFIG else (node.address, node.port)),
            users.get(name, ssh.user),
            _proxy_command(config),
            ssh.legacy or node.legacy,
            ssh.sudo if "sudo" in written else None,
            left_open=ASKED - written - (config.ssh_given.get(name, frozenset()) & {"port"}),
        )
        for name, node in config.node.items()
    ]


def _users_on_nodes() -> dict[str, str]:
    """The account on each node that has this node's key. `user` of [ssh] is the owner's."""
    try:
        lines = (NODE_FOLDER / "peers").read_text().splitlines()
    except FileNotFoundError:  # until `up` has exchanged the keys
        return {}
    return {words[0]: words[1] for words in map(str.split, lines) if len(words) > 1}


def bypass_ssh_to_own_node(config: Config, ssh: Transport) -> Transport:
    """With a node's own cluster.toml, root reaches that node directly."""
    host = socket.gethostname()
    if config.path != NODE_CONFIG or host not in config.node or os.geteuid() != 0:
        return ssh
    return RoutingTransport(host, OwnNodeTransport(host, ssh_timing(config), STEPS_UNIT), ssh)


def device_target(config: Config, name: str, address: str, port: int, user: str) -> Target:
    """How a machine that is no node is reached. It has its own user, and no sudo."""
    left = ASKED - _written_keys(config) - {"user", *(("port",) if port != 22 else ())}
    return Target(name, address, port, user, _proxy_command(config), config.ssh.legacy, False, left)


def ssh_identity(config: Config) -> Identity:
    """Our keys, and the host keys that we know."""
    ssh = config.ssh
    return Identity(
        config.resolve_path(ssh.known_hosts),
        config.resolve_path(ssh.key) if ssh.key else None,
        os.environ.get("SSH_AUTH_SOCK", "") if ssh.agent else "",
    )


def ssh_timing(config: Config) -> Timing:
    """The waits that [ssh] sets."""
    return Timing(connect=config.ssh.connect_timeout, keepalive=config.ssh.keepalive)


def _written_keys(config: Config) -> frozenset[str]:
    return config.ssh_given.get("", frozenset()) - ({"key"} if not config.ssh.key else set())


def _proxy_command(config: Config) -> str | None:
    """Its first word may be a file beside cluster.toml."""
    command = config.ssh.proxy_command
    first, _, rest = command.partition(" ")
    beside = config.resolve_path(first)
    return f"{beside} {rest}" if "/" in first and beside.exists() else command or None
