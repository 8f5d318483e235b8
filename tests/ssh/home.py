"""A home folder of the test's own: ~/.ssh, a cluster.toml, and an ssh-agent."""

from __future__ import annotations

import os
import subprocess
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

from attrs import frozen

from fixtures.sshd import LOCALHOST, Sshd
from orchestrator.cli.common import make_transport
from orchestrator.config import load
from orchestrator.transport import Outcome, Transport
from tests.ssh.helpers import sh

CLUSTER = """
[cluster]
name = "c"
[ssh]
{ssh}
[node.a]
address = "{address}"
replication_address = "10.0.0.1"
[node.b]
address = "10.0.0.2"
[resource.r0]
disk = "/dev/sdb"
"""


@frozen
class Home:
    """A home folder, and a cluster.toml whose node a has the address `nas`."""

    folder: Path

    def write(self, name: str, text: str) -> Path:
        """A file below .ssh."""
        path = self.folder / ".ssh" / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        path.chmod(0o600)
        return path

    @asynccontextmanager
    async def nodes(self, ssh: str = "", address: str = "nas") -> AsyncIterator[Transport]:
        path = self.folder / "cluster.toml"
        path.write_text(CLUSTER.format(ssh=ssh, address=address))
        transport = make_transport(load(path))
        try:
            yield transport
        finally:
            await transport.aclose()

    async def says(self, ssh: str = "", address: str = "nas") -> Outcome:
        """What comes of a first command."""
        async with self.nodes(ssh, address) as nodes:
            return await nodes.run(sh("echo yes"))


def way(server: Sshd, host: str = "nas", *more: str) -> str:
    """The lines that lead to a server."""
    return "\n".join(
        (
            f"Host {host}",
            f"HostName {LOCALHOST}",
            f"Port {server.port}",
            f"IdentityFile {server.client_key}",
            f"UserKnownHostsFile {server.known_hosts}",
            *more,
            "",
        )
    )


def add_to(agent: Path, key: Path) -> None:
    subprocess.run(["ssh-add", "-q", key], env={**os.environ, "SSH_AUTH_SOCK": str(agent)}, check=True)


def keygen(*words: str | Path) -> None:
    subprocess.run(["ssh-keygen", "-q", *words], check=True, capture_output=True)
