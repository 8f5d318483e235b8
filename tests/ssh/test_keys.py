"""Private keys in files, as they are when a connection is made."""

from __future__ import annotations

from pathlib import Path

import asyncssh

from orchestrator.ssh.client_keys import LoginKeys, PrivateKeyCache
from orchestrator.ssh.connection_settings import Identity


def test_a_key_that_was_renewed_is_used_for_the_next_connection(tmp_path: Path) -> None:
    """The nodes no longer take the old one, and a supervisor runs for months."""
    path, files = tmp_path / "id_ed25519", PrivateKeyCache()
    for _ in range(2):
        key = asyncssh.generate_private_key("ssh-ed25519")
        key.write_private_key(path)
        (found,), locked = files.load(Identity(tmp_path / "known_hosts", path), LoginKeys())
        assert (found.public_data, locked) == (key.public_data, [])
