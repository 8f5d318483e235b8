"""Which questions a supervisor asks of a service that is well, and how soon it finds that it is not. The clock is virtual."""

from __future__ import annotations

import shutil
import socket
import subprocess
from collections import Counter
from contextlib import asynccontextmanager
from types import SimpleNamespace
from unittest import mock

import anyio
import pytest
import trio.testing
from attrs import evolve

from fixtures.sim.on_nodes.stack import on_nodes_config
from orchestrator.subjects.service import checker as service_checker
from orchestrator.transport import CommandExited
from states.model.service_checks import CheckOutcome, CheckReply, CheckRound
from tests.states.on_nodes_support import GOAL, SERVING


class Pair:
    """In the place of the transport and of the full round. `asked`: how often each was used."""

    def __init__(self, **check):
        config = on_nodes_config(witness=False)
        services = {
            name: evolve(one, units=["smbd", "nfs-server"], check=evolve(one.check, **check))
            for name, one in config.service.items()
        }
        self.config, self.transport = evolve(config, service=services), self
        self.asked, self.activity, self.pings, self.smbd_answers, self.has_bash = Counter(), 0, True, True, True
        self.failed_at = None

    async def run(self, command):
        self.asked["smbd"] += 1
        self.activity += 1
        return CommandExited(0 if self.smbd_answers else 124, b"", b"")

    @asynccontextmanager
    async def stream_lines(self, command):
        async def lines():
            while self.has_bash:
                await anyio.sleep(service_checker.PING_SECONDS)
                if self.pings:
                    yield "answered"

        self.asked["shell"] += 1
        said = lines()
        try:
            yield said
        finally:
            await said.aclose()

    async def full_round(self, _remote, _facts, route, **_):
        self.asked["full"] += 1
        well = self.pings and self.smbd_answers
        self.failed_at = self.failed_at or (None if well else anyio.current_time())
        reply = CheckReply("port 445", CheckOutcome.PASSED if well else CheckOutcome.HUNG)
        return CheckRound(route, "address", (reply,), pinged=self.pings)

    def play(self, story):
        snapshot = SimpleNamespace(goal=GOAL, facts=SERVING, silent=())

        async def main():
            checker = service_checker.ServiceChecker(
                self, lambda: snapshot, lambda: False, anyio.current_time, lambda: None, lambda _: self.activity
            )
            async with anyio.create_task_group() as group:
                group.start_soon(checker.run)
                await story(checker)
                group.cancel_scope.cancel()

        with mock.patch.object(service_checker, "run_health_check_round", self.full_round):
            anyio.run(main, backend="trio", backend_options={"clock": trio.testing.MockClock(autojump_threshold=0)})


def test_at_rest_one_shell_asks_and_smbd_gets_a_question_a_minute():
    pair = Pair()

    async def story(checker):
        await anyio.sleep(600)
        assert anyio.current_time() - checker.passed_at <= service_checker.EVERY_SECONDS

    pair.play(story)
    assert pair.asked == {"full": 1, "shell": 1, "smbd": 10}


@pytest.mark.parametrize("after", [20.6, 21.4, 22.9])
@pytest.mark.parametrize("fault", ["pings", "smbd_answers"])
def test_a_fault_gets_a_full_round_as_soon_as_without_quick_checks(fault, after):
    pair = Pair()

    async def story(checker):
        await anyio.sleep(after)
        setattr(pair, fault, False)
        pair.activity += 2
        began = anyio.current_time()
        await anyio.sleep(10)
        assert pair.failed_at - began <= service_checker.EVERY_SECONDS
        assert checker.lasting_failures
        setattr(pair, fault, True)
        await anyio.sleep(4)
        assert not checker.lasting_failures
        rounds = pair.asked["full"]
        await anyio.sleep(30)
        assert pair.asked["full"] == rounds

    pair.play(story)


def test_a_url_or_a_node_without_bash_keeps_the_full_rounds():
    with_url, without_bash = Pair(urls=["http://files/health"]), Pair()
    without_bash.has_bash = False
    for pair, shells in ((with_url, 0), (without_bash, 1)):
        pair.play(lambda _: anyio.sleep(61))
        assert pair.asked == Counter(full=20, shell=shells)


@pytest.mark.skipif(not shutil.which("ping"), reason="the shell needs ping")
def test_the_shell_prints_a_line_only_if_each_port_answers():
    with socket.create_server(("127.0.0.1", 0)) as server:
        call = f"keep_asking 0.2 127.0.0.1 {server.getsockname()[1]} '\\x00\\x01'"
        argv = ["timeout", "60", "bash", "-c", f"{service_checker.SCRIPT}\n{call}"]
        server.settimeout(30)
        with subprocess.Popen(argv, stdout=subprocess.PIPE) as shell:
            for answer in (b"", b"\x00\x80", b""):
                with server.accept()[0] as client:
                    assert client.recv(2, socket.MSG_WAITALL) == b"\x00\x01"
                    client.sendall(answer)
            shell.terminate()
            assert shell.stdout.read() == b"answered\n"
