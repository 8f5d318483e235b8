"""Simulated nodes behind real SSH: what comes back is what a node's sshd would give, and adversity looks like
adversity."""

from __future__ import annotations

import shlex
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from pathlib import Path

import anyio
import asyncssh
import pytest
from attrs import evolve
from hypothesis import given
from hypothesis import strategies as st

from fixtures.sim.sessions import words_of
from orchestrator.cli.common import connect_to_nodes, journal_path, wall_clock
from orchestrator.config import Config
from orchestrator.node.follow.event_streams import EVENTS2_ARGV
from orchestrator.node.lease import own_holder_id
from orchestrator.node.look_at_all import look_at_all_nodes
from orchestrator.remote_command import Command, CommandEffect
from orchestrator.run.engine import Engine
from orchestrator.run.journal import Journal
from orchestrator.run.progress_listener import SilentProgressListener
from orchestrator.ssh import Identity, SshTransport, Target, Timing
from orchestrator.ssh.reusable_shell import START
from orchestrator.transport import CommandExited, CommandNotSent, Outcome, OutcomeUnknown, TransportFailure
from states.machines.resource import classify_pair, worst_pair
from states.model.goal import GoalReached, RunLedger
from states.model.state_enums import Direction, Resource
from tests.sim.sim_sshd_support import ONE, TWO, nodes

pytestmark = pytest.mark.anyio
Run = Callable[[Command], Awaitable[Outcome]]


@pytest.fixture
def anyio_backend() -> str:
    return "asyncio"


@asynccontextmanager
async def reached(config: Config, user: str = "root") -> AsyncIterator[SshTransport]:
    """The nodes over SSH that loses patience soon."""
    targets = [Target(name, node.address, node.port, user) for name, node in config.node.items()]
    identity = Identity(config.resolve_path(config.ssh.known_hosts), config.resolve_path(config.ssh.key))
    async with SshTransport(targets, identity, Timing(keepalive=0.3, login=2.0)) as transport:
        yield transport


async def until(condition: Callable[[], bool]) -> None:
    with anyio.fail_after(10):
        while not condition():  # noqa: ASYNC110 - the world has no bell for everything
            await anyio.sleep(0.01)


@given(st.lists(st.text(), min_size=1))
def test_a_plain_command_is_read_as_it_was_quoted(argv: list[str]) -> None:
    line = shlex.join(argv)
    if "=" in argv[0]:
        assert words_of(line) in (None, tuple(argv))
    else:
        assert words_of(line) == tuple(argv)


@pytest.mark.parametrize(
    "line",
    [
        "a | b",
        "a; b",
        "a && b",
        "echo $x",
        'echo "$x"',
        "a > b",
        "x=1 a",
        "echo `a`",
        "echo 'open",
        "a *",
        "(a)",
    ],
)
def test_what_needs_a_shell_is_not_read_as_a_plain_command(line: str) -> None:
    assert words_of(line) is None


def with_secret(config: Config, secret: str) -> Config:
    return evolve(config, resource={name: evolve(one, shared_secret=secret) for name, one in config.resource.items()})


@pytest.mark.parametrize("secret", ["", "TopSecret4711"])
async def test_up_reaches_its_goal_over_real_ssh(tmp_path: Path, secret: str) -> None:
    """A script with a secret comes another way."""
    async with nodes(tmp_path) as (plain, world, _), connect_to_nodes(with_secret(plain, secret)) as remote:
        config = remote.config
        with Journal(journal_path(config), wall_clock) as journal:
            engine = Engine(
                remote, journal, config.build_goal(Direction.UP), own_holder_id(), "run", SilentProgressListener()
            )
            assert isinstance(await engine.run(), GoalReached)
        facts = await look_at_all_nodes(remote)
        assert (
            classify_pair(worst_pair(facts, config.wanted_resource_state("r0"), RunLedger())) is Resource.DUAL_PRIMARY
        )
        assert all(half.primary for half in world.drbd.volumes[0].pair.halves)
        assert not [what for machine in world.machines for what in machine.unknown]


@pytest.mark.parametrize("most", [1, 2])
async def test_up_where_sshd_gives_few_sessions(tmp_path: Path, most: int) -> None:
    """The stream of events holds one for as long as the run lasts."""
    async with nodes(tmp_path) as (config, _, sshds), connect_to_nodes(config) as remote:
        for sshd in sshds:
            sshd.max_sessions = most
        with Journal(journal_path(config), wall_clock) as journal:
            for direction in (Direction.UP, Direction.DOWN, Direction.UP):
                engine = Engine(
                    remote,
                    journal,
                    config.build_goal(direction),
                    own_holder_id(),
                    direction.value,
                    SilentProgressListener(),
                )
                assert isinstance(await engine.run(), GoalReached)
        facts = await look_at_all_nodes(remote)
        assert (
            classify_pair(worst_pair(facts, config.wanted_resource_state("r0"), RunLedger())) is Resource.DUAL_PRIMARY
        )


@pytest.mark.parametrize("effect", [CommandEffect.READ, CommandEffect.IDEMPOTENT])
async def test_code_and_both_streams_come_back(tmp_path: Path, effect: CommandEffect) -> None:
    command = Command(ONE, ("sh", "-c", "printf '%s' \"$1\"; printf '}\\n' >&2; exit 3", "sh", "it's\n}\n"), effect)
    async with nodes(tmp_path) as (config, _, _), reached(config) as transport:
        both: list[Outcome] = []

        async def run() -> None:
            both.append(await transport.run(command))

        async with anyio.create_task_group() as group:  # one in the warm shell, the other in a session of its own
            group.start_soon(run)
            group.start_soon(run)
        assert both == [CommandExited(3, b"it's\n}\n", b"}\n")] * 2
        spans = [outcome.span is not None for outcome in both if isinstance(outcome, CommandExited)]
        assert sorted(spans) == [False, True]


async def test_what_is_not_modelled_is_said(tmp_path: Path) -> None:
    async with nodes(tmp_path) as (config, world, _), reached(config) as transport:
        outcome = await transport.run(Command(ONE, ("sh", "-c", "select x in 1 2; do echo; done")))
        assert isinstance(outcome, CommandExited)
        assert (outcome.code, b"not modelled" in outcome.stderr) == (2, True)
        assert len(world.machines[0].unknown) == 1
        assert await transport.run(Command(ONE, ("hostname", "--nonsense"))) != CommandExited(0, b"", b"")
        assert isinstance(await transport.run(Command(ONE, ("no-such-tool",))), CommandExited)


async def test_events_come_as_they_happen_and_stop_when_the_client_leaves(tmp_path: Path) -> None:
    async with nodes(tmp_path) as (config, world, _), reached(config) as transport:
        world.machines[0].load("drbd")
        async with transport.stream_lines(Command(ONE, EVENTS2_ARGV)) as lines:
            assert (await anext(lines)).endswith("exists -")
            world.machines[0].files.write("/etc/drbd.d/r0.res", "")
            await transport.run(Command(ONE, ("drbdsetup", "new-resource", "r0"), CommandEffect.IDEMPOTENT))
            assert "create resource name:r0" in await anext(lines)
        assert isinstance(await transport.run(Command(ONE, ("true",))), CommandExited)


async def test_a_power_cut_loses_the_command_and_a_boot_answers_anew(tmp_path: Path) -> None:
    async with nodes(tmp_path) as (config, world, sshds), reached(config) as transport:
        port = sshds[0].port
        before = await transport.run(Command(ONE, ("cat", "/proc/sys/kernel/random/boot_id")))
        found: list[Outcome] = []

        async def run() -> None:
            found.append(await transport.run(Command(ONE, ("sleep", "20"), CommandEffect.IDEMPOTENT)))

        async with anyio.create_task_group() as group:
            group.start_soon(run)
            await until(lambda: any(job.node == 0 for job in world.jobs))
            world.power_off(0)
        assert [(type(outcome), outcome.why) for outcome in found if isinstance(outcome, OutcomeUnknown)] == [
            (OutcomeUnknown, TransportFailure.LOST)
        ]
        dead = await transport.run(Command(ONE, ("true",)))
        assert isinstance(dead, CommandNotSent)
        assert dead.why is TransportFailure.UNREACHABLE
        assert isinstance(await transport.run(Command(TWO, ("true",))), CommandExited)
        world.power_on(0)
        await until(lambda: sshds[0].wire.listening)
        after = await transport.run(Command(ONE, ("cat", "/proc/sys/kernel/random/boot_id")))
        assert isinstance(after, CommandExited)
        assert after != before
        assert sshds[0].port == port


async def test_a_cut_cable_is_silence(tmp_path: Path) -> None:
    async with nodes(tmp_path) as (config, _, sshds), reached(config) as transport:
        assert isinstance(await transport.run(Command(ONE, ("true",))), CommandExited)
        sshds[0].cut()
        lost = await transport.run(Command(ONE, ("true",), CommandEffect.IDEMPOTENT))
        silent = await transport.run(Command(ONE, ("true",)))
        assert isinstance(lost, CommandNotSent | OutcomeUnknown)
        assert isinstance(silent, CommandNotSent)
        sshds[0].heal()
        assert isinstance(await transport.run(Command(ONE, ("true",))), CommandExited)


@pytest.mark.parametrize(("effect", "goes_on"), [(CommandEffect.READ, False), (CommandEffect.IDEMPOTENT, True)])
async def test_a_read_ends_with_its_client_and_a_change_goes_on(
    tmp_path: Path, effect: CommandEffect, goes_on: bool
) -> None:
    async with nodes(tmp_path) as (config, world, _):
        async with reached(config) as transport, anyio.create_task_group() as group:
            script = "sleep 0.7; printf done >/root/done"
            group.start_soon(transport.run, Command(ONE, ("sh", "-c", script), effect))
            await until(lambda: bool(world.jobs))
            group.cancel_scope.cancel()
        await until(lambda: not world.jobs)
        assert world.machines[0].files.exists("/root/done") is goes_on


async def test_only_root_with_the_key_gets_in(tmp_path: Path) -> None:
    async with nodes(tmp_path) as (config, _, _), reached(config, user="somebody") as transport:
        outcome = await transport.run(Command(ONE, ("true",)))
        assert isinstance(outcome, CommandNotSent)
        assert outcome.why is TransportFailure.AUTHENTICATION


@pytest.mark.parametrize("said", [b"ls\n", b"x"])
async def test_a_shell_that_is_fed_something_else_ends(tmp_path: Path, said: bytes) -> None:
    async with nodes(tmp_path) as (config, _, sshds):
        trust = {
            "known_hosts": str(config.resolve_path(config.ssh.known_hosts)),
            "client_keys": [str(config.resolve_path(config.ssh.key))],
        }
        async with asyncssh.connect("127.0.0.1", sshds[0].port, username="root", config=None, **trust) as link:
            done = await link.run(START, input=said, encoding=None)
            assert done.exit_status == 2
