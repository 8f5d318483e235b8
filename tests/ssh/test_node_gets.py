"""What a node and its other users get to see of us: no secret in the list of processes, and no agent."""

from __future__ import annotations

import shlex
from pathlib import Path

import pytest

from fixtures.sshd import Sshd
from orchestrator.node.redacting_transport import RedactingTransport, SecretRedactor
from orchestrator.remote_command import Command, CommandEffect
from orchestrator.transport import CommandExited
from tests.ssh.helpers import sh, transport
from tests.ssh.home import Home, add_to, way

pytestmark = pytest.mark.anyio
HUSH = "TopSecret4711 and more"
SEARCH = """for file in /proc/[0-9]*/cmdline; do
	case $({ tr '\\0' ' ' <$file; } 2>/dev/null) in *"$wanted"*) echo "$file" ;; esac
done
cat; echo "$0 $1"; exit 7"""


@pytest.mark.parametrize("effect", list(CommandEffect))
@pytest.mark.parametrize(
    ("told", "one", "other"),
    [
        (f"write_files /x 0600 {shlex.quote(f'password={HUSH}')}", "TopSec", "ret4711"),
        ("write_authkey c2VjcmV0IGtleQ==", "c2Vjc", "mV0IGtl"),
    ],
)
async def test_no_secret_of_a_script_is_in_the_list_of_processes(
    sshd: Sshd, effect: CommandEffect, told: str, one: str, other: str
) -> None:
    """What is searched for is put together only there. The script reads nothing, fails as it is, and has its
    arguments."""
    script = (
        f"write_files() {{ :; }}; write_authkey() {{ :; }}\n{told}\nwanted={one}; wanted=${{wanted}}{other}\n{SEARCH}"
    )
    async with transport(sshd) as nodes:
        shown = await nodes.run(Command("a", ("sh", "-c", script, "name", "word"), effect))
        assert isinstance(shown, CommandExited)
        assert b"/cmdline\n" in shown.stdout, "else nothing could be found below"
        hiding = RedactingTransport(nodes, SecretRedactor((HUSH,)))
        assert await hiding.run(Command("a", ("sh", "-c", script, "name", "word"), effect)) == CommandExited(
            7, b"name word\n", b""
        )


async def test_the_agent_stays_here(home: Home, sshd: Sshd, agent: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    home.write("config", way(sshd, "nas", "ForwardAgent yes", "ForwardX11 yes"))
    monkeypatch.setenv("SSH_AUTH_SOCK", str(agent))
    add_to(agent, sshd.client_key)
    async with home.nodes() as nodes:
        assert await nodes.run(sh('echo "$SSH_AUTH_SOCK$DISPLAY"')) == CommandExited(0, b"\n", b"")
