"""The transport to the own node, with real processes."""

from __future__ import annotations

import os
from pathlib import Path

import anyio
import pytest

from orchestrator.remote_command import Command, CommandEffect
from orchestrator.ssh import Timing
from orchestrator.ssh.local_processes import ENVIRONMENT
from orchestrator.ssh.own_node import OwnNodeTransport
from orchestrator.transport import CommandExited, TransportFailure
from tests.ssh.helpers import until

pytestmark = pytest.mark.anyio

SLOW_FORK = """
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <string.h>
#include <unistd.h>
pid_t fork(void) {
    pid_t child = ((pid_t (*)(void))dlsym(RTLD_NEXT, "fork"))();
    if (child > 0 && !strcmp(program_invocation_short_name, "timeout")) sleep(3);
    return child;
}
"""
"""As on a busy machine, the command runs before `timeout` knows its number."""


def sh(script, **more):
    return Command("here", ("sh", "-c", script), **more)


def is_running(process):
    """An orphan that has ended stays in /proc until the machine's first process collects it."""
    try:
        return Path(f"/proc/{process}/stat").read_text().rpartition(") ")[2][0] not in "ZX"
    except (FileNotFoundError, ProcessLookupError):
        return False


@pytest.fixture
async def own():
    async with OwnNodeTransport("here", Timing(stop=0.2)) as transport:
        yield transport


@pytest.mark.parametrize("stdin", [None, b""])
async def test_a_command_gets_nothing_of_the_supervisor(own, monkeypatch, stdin):
    monkeypatch.setenv("NOTIFY_SOCKET", "/nowhere")
    before = os.umask(0o077)
    try:
        outcome = await own.run(sh('echo "$(umask) $PWD $LC_ALL$NOTIFY_SOCKET"; echo no >&2; exit 3', stdin=stdin))
    finally:
        os.umask(before)
    assert outcome == CommandExited(3, b"0022 / C\n", b"no\n")


async def test_commands_share_one_shell(own):
    sessions = {(await own.run(sh("cut -d ' ' -f 6 /proc/$$/stat"))).stdout for _ in range(3)}
    assert len(sessions) == 1
    assert int(sessions.pop()) != os.getsid(0)


async def test_much_input_and_output(own):
    data = os.urandom(3_000_000)
    assert await own.run(sh("cat", stdin=data)) == CommandExited(0, data, b"")
    assert await own.run(sh("exit 4", stdin=data)) == CommandExited(4, b"", b"")
    async with own.stream_bytes(sh("head -c 20000000 /dev/zero"), 20_000_000) as pieces:
        assert sum([len(piece) async for piece in pieces]) == 20_000_000
    assert pieces.outcome == CommandExited(0, b"", b"")
    assert (await own.run(sh("yes"))).why is TransportFailure.TOO_LONG
    assert (await own.run(sh("sleep 60", limit=0.1))).code == 124


async def test_a_follower_ends_with_the_transport(own):
    async with own.stream_lines(sh("echo $$; exec sleep 600")) as lines:
        process = int(await anext(lines))
        await own.aclose()
        assert [line async for line in lines] == []
    assert lines.why_ended.why is TransportFailure.LOST
    await until(lambda: not is_running(process), "the follower ends")


@pytest.mark.parametrize("followed", [False, True])
async def test_a_read_ends_with_the_transport_right_after_its_start(own, tmp_path, monkeypatch, followed):
    library, number = tmp_path / "slow.so", tmp_path / "number"
    await anyio.run_process(["gcc", "-shared", "-fPIC", "-o", library, "-xc", "-"], input=SLOW_FORK.encode())
    monkeypatch.setitem(ENVIRONMENT, "LD_PRELOAD", str(library))

    async def follow(command):
        async with own.stream_lines(command) as lines:
            assert [line async for line in lines] == []

    async with anyio.create_task_group() as group:
        group.start_soon(follow if followed else own.run, sh(f"echo $$ >{number}; exec sleep 600", limit=600))
        await until(lambda: number.exists() and number.read_text(), "it begins")
        await own.aclose()
    await until(lambda: not is_running(int(number.read_text())), "it ends")


@pytest.mark.parametrize("stdin", [None, b""])
async def test_a_step_outlives_its_supervisor(own, tmp_path, stdin):
    step = f"cd {tmp_path}; : >begun; until [ -e go ]; do sleep 0.05; done; : >ended"
    async with anyio.create_task_group() as group:
        group.start_soon(own.run, sh(step, effect=CommandEffect.IDEMPOTENT, stdin=stdin))
        await until((tmp_path / "begun").exists, "the step begins")
        group.cancel_scope.cancel()
    await own.aclose()
    (tmp_path / "go").touch()
    await until((tmp_path / "ended").exists, "the step ends")
