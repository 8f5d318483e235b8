"""The machine's own sudo, and a user who is not root.

The user, the password and the sudoers file exist only in the mount namespace of the test's own sshd.
"""

from __future__ import annotations

import os
import shutil
from collections.abc import Callable
from pathlib import Path

import pytest

from fixtures.sshd import LOCALHOST, Sshd
from orchestrator.remote_command import Command, CommandEffect
from orchestrator.transport import CommandExited, TransportFailure
from tests.ssh.helpers import not_sent, sh
from tests.ssh.home import Home

pytestmark = [
    pytest.mark.anyio,
    pytest.mark.skipif(os.geteuid() != 0 or shutil.which("sudo") is None, reason="needs root and sudo"),
]
USER = "orchestrate-test"
PASSWORD = b"of the test"
# openssl passwd -6 -salt orchestrate 'of the test'
HASH = "$6$orchestrate$Xk9C5How2kxadcT1Z2m0khGIb0b5eeOloQ3Ox47IW8j2WpjFlD84c.D8Tz1okHAkgx4lKkZfKcfFOz3L0nZcx0"
WITHIN = """set -e
mount --make-rprivate /
mount -t tmpfs none /run
mkdir -p /run/sshd
for file in passwd group shadow sudoers; do mount --bind "$0/$file" "/etc/$file"; done
exec "$@"
"""
ROOT = CommandExited(0, b"0\n", b"")


@pytest.fixture
def new_node(new_sshd: Callable[..., Sshd], home: Home, tmp_path: Path) -> Callable[[str], Sshd]:
    """Starts a node with a line of sudoers for the user, to which ~/.ssh/config leads."""

    def start(*sudoers: str) -> Sshd:
        folder = tmp_path / "etc-of-the-node"
        folder.mkdir()
        lines = {"passwd": "x:64000:64000::/:/bin/sh", "group": "x:64000:", "shadow": f"{HASH}:19000::::::"}
        for name, line in lines.items():
            (folder / name).write_text(f"{Path('/etc', name).read_text()}{USER}:{line}\n")
        (folder / "sudoers").write_text("".join(f"{line}\n" for line in ("root ALL=(ALL) ALL", *sudoers)))
        (folder / "sudoers").chmod(0o440)
        server = new_sshd(
            "AuthorizedKeysFile none",
            f"AuthorizedKeysCommand /usr/bin/cat {tmp_path}/sshd0/authorized_keys",
            "AuthorizedKeysCommandUser root",
            launcher=("unshare", "-m", "sh", "-c", WITHIN, str(folder)),
        )
        home.write(
            "config",
            f"Host nas\nHostName {LOCALHOST}\nPort {server.port}\nUser {USER}\n"
            f"IdentityFile {server.client_key}\nUserKnownHostsFile {server.known_hosts}\n",
        )
        return server

    return start


@pytest.fixture
def password(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """Answers for the terminal; the questions that were asked."""
    asked: list[str] = []

    async def answer(question: str) -> bytes:
        asked.append(question)
        return PASSWORD

    monkeypatch.setattr("orchestrator.ssh.sudo.prompt_for_password", answer)
    monkeypatch.setattr("orchestrator.cli.common.SUDO_PASSWORD.value", None)
    return asked


@pytest.mark.parametrize("defaults", ["!use_pty", "use_pty", "timestamp_type=global"])
async def test_with_a_password(new_node: Callable[..., Sshd], home: Home, password: list[str], defaults: str) -> None:
    new_node(f"{USER} ALL=(root) ALL", f"Defaults {defaults}")
    for _ in range(2):
        async with home.nodes() as nodes:
            for effect in CommandEffect:
                assert await nodes.run(sh("id -u", effect)) == ROOT
                said = await nodes.run(Command("a", ("sh", "-c", "id -u; cat"), effect, stdin=b"some\n"))
                assert said == CommandExited(0, b"0\nsome\n", b"")
            async with nodes.stream_lines(sh("id -u; exec sleep 50")) as lines:
                assert await anext(lines) == "0"
            async with nodes.stream_bytes(sh("id -u; head -c 100000 /dev/zero"), 200_000) as pulled:
                assert sum([len(some) async for some in pulled]) == 100_002
    assert password == [f"[sudo] password of {USER} on a: "]


@pytest.mark.parametrize(
    ("command", "uid"), [("echo of the test; echo more", 0), ("echo wrong", 64000), ("false", 64000)]
)
async def test_a_password_store_is_asked_once(new_node, home, password, monkeypatch, tmp_path, command, uid) -> None:
    new_node(f"{USER} ALL=(root) ALL")
    monkeypatch.setenv("ORCHESTRATE_SUDO_PASSWORD_COMMAND", f"echo asked >>{tmp_path}/log; {command}")
    async with home.nodes() as nodes:
        assert await nodes.run(sh("id -u")) == CommandExited(0, b"%d\n" % uid, b"")
    assert (password, (tmp_path / "log").read_text()) == ([], "asked\n")


async def test_without_a_password(new_node: Callable[..., Sshd], home: Home, password: list[str]) -> None:
    new_node(f"{USER} ALL=(root) NOPASSWD: ALL")
    assert await home.says() == CommandExited(0, b"yes\n", b"")
    async with home.nodes() as nodes:
        assert await nodes.run(sh("id -u")) == ROOT
    async with home.nodes("sudo = false") as nodes:
        assert await nodes.run(sh("id -u")) == CommandExited(0, b"64000\n", b"")
    assert password == []


async def test_a_user_who_may_not_use_it(new_node: Callable[..., Sshd], home: Home, password: list[str]) -> None:
    new_node()
    async with home.nodes() as nodes:  # so that it can still be looked at
        assert await nodes.run(sh("id -u")) == CommandExited(0, b"64000\n", b"")
    assert len(password) == 1
    async with home.nodes("sudo = true") as nodes:
        refused = await nodes.run(sh("id -u"))
        not_sent(refused, TransportFailure.AUTHENTICATION, f"{USER} is not in the sudoers file", "explain ssh")
