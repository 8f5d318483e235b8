"""A user who is not root: whatever is sent runs as root, through sshd and a stand-in for sudo that says who it was.

`test_real_sudo.py` does the same with the machine's own sudo.
"""

from __future__ import annotations

import os
import pty
import shlex
import signal
import subprocess
import sys
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

import anyio
import pytest
from attrs import evolve, frozen

from fixtures.sshd import Sshd
from orchestrator.remote_command import Command, CommandEffect
from orchestrator.ssh import Identity, SshTransport, SudoPassword, Timing, import_asyncssh
from orchestrator.transport import CommandExited, TransportFailure
from tests.ssh.helpers import PATIENT, QUICK, UNHURRIED, left, not_sent, sh, target, transport, until

pytestmark = pytest.mark.anyio
# sudo(8): -n asks nothing, -k forgets, -S reads the password from stdin, -p is the prompt
STANDS_IN = """#!/bin/sh
expected={password} quiet= stdin=
while :; do
	case $1 in
	-n) quiet=1 ;;
	-k) ;;
	-S) stdin=1 ;;
	-p) shift ;;
	--) shift; break ;;
	*) break ;;
	esac
	shift
done
if [ "$expected" ]; then
	[ -z "$quiet" ] || {{ echo "sudo: a password is required" >&2; exit 1; }}
	[ "$stdin" ] || {{ echo "sudo: a terminal is required to read the password" >&2; exit 1; }}
	tries=0
	until IFS= read -r typed && [ "$typed" = "$expected" ]; do
		tries=$((tries + 1))
		[ "$typed" ] && [ $tries -lt 3 ] || {{ echo "sudo: $tries incorrect password attempts" >&2; exit 1; }}
		echo "Sorry, try again." >&2
	done
	unset typed
fi
unset expected
BECAME=root exec "$@"
"""
WHO = 'echo "${BECAME:-$(id -un)}"'
PASSWORD = "it's $HOME \\ #1"  # noqa: S105  # of the stand-in


@pytest.fixture
def new_node(new_sshd: Callable[..., Sshd], tmp_path: Path) -> Callable[[str], Sshd]:
    """Starts a node whose sudo asks for a password, or for none."""

    def start(password: str) -> Sshd:
        program = tmp_path / "bin" / "sudo"
        program.parent.mkdir()
        program.write_text(STANDS_IN.format(password=shlex.quote(password)))
        program.chmod(0o755)
        return new_sshd(env={"PATH": f"{program.parent}:/usr/sbin:/usr/bin:/sbin:/bin"})

    return start


def shown(pids: list[int], *what: str) -> list[bytes]:
    """Files of processes, without those that have ended."""
    found = []
    for path in (Path(f"/proc/{pid}/{name}") for pid in pids for name in what):
        with suppress(OSError):
            found.append(path.read_bytes())
    return found


@frozen
class Node:
    """A server, and the password that its sudo wants, if it wants one."""

    server: Sshd
    password: SudoPassword

    def reach(self, timing: Timing = PATIENT) -> SshTransport:
        identity = Identity(self.server.known_hosts, self.server.client_key)
        return SshTransport([target(self.server, sudo=True)], identity, timing, password=self.password)


@pytest.fixture(params=["", PASSWORD], ids=["free", "password"])
def node(request: pytest.FixtureRequest, new_node: Callable[[str], Sshd]) -> Node:
    """The password is known already: `test_asked_once_on_the_terminal_and_not_shown` is about how it is."""
    password = SudoPassword()
    password.value = request.param.encode() or None
    return Node(new_node(request.param), password)


@pytest.mark.parametrize("effect", list(CommandEffect))
async def test_looks_and_steps(node: Node, effect: CommandEffect) -> None:
    async with node.reach() as nodes:
        for _ in range(2):
            assert await nodes.run(sh(WHO, effect)) == CommandExited(0, b"root\n", b"")
        assert await nodes.run(sh("echo no >&2; exit 7", effect)) == CommandExited(7, b"", b"no\n")
        said = await nodes.run(Command("a", ("sh", "-c", f"{WHO}; cat"), effect, stdin=b"a 'file'"))
        assert said == CommandExited(0, b"root\na 'file'", b"")


async def test_a_long_script_is_no_argument_of_sudo(node: Node, tmp_path: Path) -> None:
    program, log = tmp_path / "bin/sudo", tmp_path / "sudo.log"
    program.write_text(program.read_text().replace("\n", f'\necho "$*" >>{log}\n', 1))
    async with node.reach() as nodes:
        said = await nodes.run(Command("a", ("sh", "-c", f"{WHO}; cat # {'ä' * 40000}"), stdin=b"its own"))
    assert said == CommandExited(0, b"root\nits own", b"")
    assert len(log.read_text()) < 1000


async def test_without_an_answer_of_sudo_nothing_runs_as_the_plain_user(new_node, tmp_path: Path) -> None:
    server = new_node("")
    (tmp_path / "bin/sudo").write_text("#!/bin/sh\nexec sleep 5\n")
    async with transport(server, evolve(PATIENT, first_session=0.5), sudo=True) as nodes:
        assert (await nodes.run(sh(WHO))).why is TransportFailure.NO_SESSION


async def test_an_upload_has_a_connection_of_its_own(node: Node) -> None:
    script = sh("cat >/dev/null; echo $SSH_CONNECTION")
    async with node.reach(UNHURRIED) as nodes:
        before, upload, after = [await nodes.run(evolve(script, stdin=bytes(size))) for size in (1, 2_000_000, 1)]
    assert before.stdout == after.stdout != upload.stdout


async def test_streams_and_saving(node: Node) -> None:
    async with node.reach() as nodes:
        async with nodes.stream_lines(sh(f"{WHO}; exec sleep 50")) as lines:
            assert await anext(lines) == "root"
        async with nodes.stream_bytes(sh(f"{WHO}; head -c 1000000 /dev/zero"), 2_000_000) as pulled:
            data = b"".join([some async for some in pulled])
        assert (data[:5], len(data), pulled.outcome) == (b"root\n", 1_000_005, CommandExited(0, b"", b""))


async def test_what_is_left_ends_though_it_is_root_s(node: Node) -> None:
    async with node.reach(QUICK) as nodes:
        with anyio.move_on_after(0.5):
            await nodes.run(sh("exec sleep 50"))
        await until(lambda: not any(b"sleep" in line for line in shown(left(node.server), "cmdline")), "it ends")


@pytest.mark.parametrize("effect", list(CommandEffect))
async def test_the_password_is_in_no_process_list(
    new_node: Callable[[str], Sshd], effect: CommandEffect, tmp_path: Path
) -> None:
    password = SudoPassword()
    password.value = PASSWORD.encode()
    node = Node(new_node(PASSWORD), password)
    mark = tmp_path / "started"
    async with node.reach() as nodes, anyio.create_task_group() as group:
        group.start_soon(nodes.run, sh(f"touch {mark}; exec sleep 50", effect))
        await until(mark.exists, "the command runs")
        seen = b"".join(shown(node.server.commands(), "cmdline", "environ"))
        assert str(mark).encode() in seen
        assert b"HOME \\ #1" not in seen
        group.cancel_scope.cancel()


async def test_without_a_terminal_it_says_what_to_do(
    new_node: Callable[[str], Sshd], monkeypatch: pytest.MonkeyPatch
) -> None:
    async def no_terminal(_: str) -> None:
        return None

    import_asyncssh.import_connect_module()
    monkeypatch.setattr("orchestrator.ssh.sudo.prompt_for_password", no_terminal)
    server = new_node(PASSWORD)
    async with transport(server, sudo=True) as nodes:
        ways = ("ORCHESTRATE_SUDO_PASSWORD_COMMAND", "an account of its own")
        not_sent(await nodes.run(sh(WHO)), TransportFailure.AUTHENTICATION, "no terminal", *ways)


ON_A_TERMINAL = """
import os, sys, anyio
from pathlib import Path
from orchestrator.remote_command import Command
from orchestrator.render.progress_screen import ProgressScreen
from orchestrator.ssh import Identity, SshTransport, Target

async def main():
    folder, port, user = Path(sys.argv[1]), int(sys.argv[2]), sys.argv[3]
    targets = [Target(name, "127.0.0.1", port, user, sudo=True) for name in "ab"]
    async with SshTransport(targets, Identity(folder / "known_hosts", folder / "client")) as nodes:
        for name in "ab":
            print("said", name, await nodes.run(Command(name, ("sh", "-c", 'echo "$BECAME" >&2'))), flush=True)

os.environ["TERM"] = "xterm"
with ProgressScreen(quiet=False, log=None):  # as in `up`: it must not erase the question
    anyio.run(main)
"""


def on_a_terminal(server: Sshd, *typed: bytes) -> tuple[int, str]:
    """Exit code and screen of a program that reaches two nodes. `typed`: the answers, at | on the screen."""
    terminal, its_end = pty.openpty()
    words = ["-W", "ignore", "-c", ON_A_TERMINAL, str(server.folder), str(server.port), server.user]
    # SIGINT is ignored in tests that a script starts in the background
    command = ["setsid", "--ctty", "env", "--default-signal=INT", "PYTHON_COLORS=0", sys.executable, *words]
    child = subprocess.Popen(command, stdin=its_end, stdout=its_end, stderr=its_end)
    os.close(its_end)
    screen = b""
    answers = iter(typed)
    try:
        while True:
            screen += os.read(terminal, 4096)
            if screen.endswith(b" on a: "):
                os.write(terminal, next(answers))
                screen += b"|"
    except OSError:  # the terminal's end
        os.close(terminal)
    return child.wait(), screen.decode()


def test_asked_once_on_the_terminal_and_not_shown(new_node: Callable[[str], Sshd]) -> None:
    server = new_node(PASSWORD)
    code, screen = on_a_terminal(server, b"wrong\n", PASSWORD.encode() + b"\n")
    question = f"[sudo] password of {server.user} on a: |"
    assert screen.split("\r\n") == [question, question, "said a exit 0: root", "said b exit 0: root", ""]
    assert code == 0


def test_interrupted_at_the_question(new_node: Callable[[str], Sshd]) -> None:
    code, screen = on_a_terminal(new_node(PASSWORD), b"\x03")
    assert (code, screen.splitlines()[-1]) == (-signal.SIGINT, "KeyboardInterrupt")


@pytest.mark.parametrize(
    ("refusal", "told"),
    [
        ("sudo: sorry, you must have a tty to run sudo", "!requiretty"),
        ("sudo-rs: interactive authentication is required", None),
    ],
    ids=["requiretty", "sudo-rs"],
)
async def test_refusals_in_other_words(
    new_node: Callable[[str], Sshd], tmp_path: Path, refusal: str, told: str | None
) -> None:
    password = SudoPassword()
    password.value = PASSWORD.encode()
    node, program = Node(new_node(PASSWORD), password), tmp_path / "bin" / "sudo"
    program.write_text(program.read_text().replace("sudo: a password is required", refusal))
    async with node.reach() as nodes:
        said = await nodes.run(sh(WHO))
    if told is None:
        assert said == CommandExited(0, b"root\n", b"")
    else:
        not_sent(said, TransportFailure.AUTHENTICATION, told)
