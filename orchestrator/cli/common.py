"""What the commands share: reading the configuration, reaching the nodes, and where the journal is."""

from __future__ import annotations

import os
import sys
import time
from collections.abc import AsyncIterator, Collection, Iterable
from contextlib import asynccontextmanager
from pathlib import Path
from typing import TYPE_CHECKING

import anyio
import click
from attrs import evolve

from orchestrator.config import Config, load
from orchestrator.errors import ConfigError, NotAgreedError, RefusedError
from orchestrator.near import meant
from orchestrator.node.hiding import HidingTransport, Secrets
from orchestrator.node.lease import holder, who_we_are
from orchestrator.node.remote import Remote
from orchestrator.ssh.values import SudoPassword
from states.advice.served import why_unreachable
from states.facts import ClusterFacts, NodeFacts
from states.goal import Direction, Kind
from states.planning.next_step import next_step
from states.remedy import UP

if TYPE_CHECKING:
    from orchestrator.transport import Transport

SUDO_PASSWORD = SudoPassword()
"""For every transport of this process, so that a command that makes several asks once."""

NO_FILE = """\
cluster.toml cannot be read: No such file or directory
  To write one for a pair that exists: `orchestrate init NODE NODE`, with the names that you type after `ssh`
  To only look at such a pair: `orchestrate status NODE NODE`
  To use another file: orchestrate -c FILE ...
  To write one for a new pair: `orchestrate explain configuration`"""

OLD = 3.0
"""Seconds after which a look is repeated, because its peer could not be reached meanwhile."""


def read_config(obj: dict[str, Path | None]) -> Config:
    """The configuration the command line names. A mistake in the file raises ConfigError before any connection is made. What the file
    leaves to the nodes is read from them: RefusedError if none answers."""
    path = obj["config"] or Path("cluster.toml")
    if path == Path("cluster.toml") and not os.path.lexists(path):
        raise ConfigError(NO_FILE)
    config = load(path)
    return anyio.run(with_definitions, config) if config.open else config


async def with_definitions(config: Config) -> Config:
    """The configuration with what it leaves to the nodes. Raises ConfigError, RefusedError."""
    if not config.open:
        return config
    from orchestrator.adopt.ask import whole

    transport = make_transport(config)
    try:
        return await whole(config, transport)
    finally:
        with anyio.CancelScope(shield=True), anyio.move_on_after(5):
            await transport.aclose()


def known_node(config: Config, name: str) -> str:
    """The node that was typed. Raises ConfigError for one that cluster.toml does not have."""
    return _known(config, "node", name, config.names)


def known_storage(config: Config, name: str) -> str:
    """The same, for a node that has the data."""
    return _known(config, "node", name, config.storage, " with storage")


def known_resource(config: Config, name: str) -> str:
    """The resource that was typed. Raises ConfigError for one that cluster.toml does not have."""
    return _known(config, "resource", name, config.resource)


def known_service(config: Config, name: str) -> str:
    """The service that was typed. Raises ConfigError for one that cluster.toml does not have."""
    return _known(config, "service", name, config.service)


def _known(config: Config, kind: str, name: str, names: Collection[str], which: str = "") -> str:
    if name not in names:
        there = f"It has: {', '.join(names)}" if names else f"It has no {kind} at all"
        raise ConfigError(f"there is no {kind} {name}{which} in {config.path}. {there}.{meant(name, names)}")
    return name


def new_run() -> tuple[str, str]:
    """This process as a lease names it, and a name for one run that no other run has."""
    name = holder()
    return name, f"{int(wall_clock() * 1000):x}-{name.split(':')[1]}"


def ask(question: str) -> None:
    """Ask, and return if the answer is yes. Raises NotAgreedError if it is no, ConfigError if stdin is no terminal."""
    if not sys.stdin.isatty():
        raise ConfigError(f"stdin is no terminal, so nobody can answer: {question}\n"
                          "  To answer yes: type the same with --yes")
    if not click.confirm(question):
        raise NotAgreedError("nothing was changed")


def make_transport(config: Config) -> Transport:
    """SSH to the nodes, as [ssh] and [node.*] say. What is not written there is left to ssh's own configuration."""
    import random

    from orchestrator.ssh import ASKED, Identity, SshTransport, Target, Timing

    ssh, proxy = config.ssh, config.ssh.proxy_command
    written = config.ssh_given.get("", frozenset()) - ({"key"} if not ssh.key else set())
    targets = [
        Target(name, node.address, node.port, ssh.user, _proxy(config, proxy) if proxy else None, ssh.legacy or node.legacy,
               ssh.sudo if "sudo" in written else None,
               left_open=ASKED - written - (config.ssh_given.get(name, frozenset()) & {"port"}))
        for name, node in config.node.items()
    ]
    identity = Identity(config.file(ssh.known_hosts), config.file(ssh.key) if ssh.key else None,
                        os.environ.get("SSH_AUTH_SOCK", "") if ssh.agent else "")
    jitter = random.Random(os.getpid())  # noqa: S311 - spreads reconnects, guards nothing
    timing = Timing(connect=ssh.connect_timeout, keepalive=ssh.keepalive)
    nodes = SshTransport(targets, identity, timing, lambda: jitter.uniform(0.05, 0.4), SUDO_PASSWORD)
    return HidingTransport(nodes, Secrets.of(config))


def _proxy(config: Config, command: str) -> str:
    """A proxy command's first word may be a file beside cluster.toml."""
    first, _, rest = command.partition(" ")
    beside = config.file(first)
    return f"{beside} {rest}" if "/" in first and beside.exists() else command


@asynccontextmanager
async def reaching(config: Config, *, compare: bool = True) -> AsyncIterator[Remote]:
    """Connections to the nodes for the length of one command. All are closed at its end."""
    transport = make_transport(config)
    try:
        context = click.get_current_context(silent=True)
        who = who_we_are((context.info_name if context is not None else None) or "up", wall_clock())
        yield Remote(config, transport, anyio.current_time, compare, who)
    finally:
        with anyio.CancelScope(shield=True), anyio.move_on_after(5):
            await transport.aclose()


async def look_once(config: Config) -> ClusterFacts:
    """One look at every node, over connections of its own."""
    async with reaching(config) as remote:
        return await look_at_all(remote)


async def look_at_all(remote: Remote, *, zeros: bool = False) -> ClusterFacts:
    """Look at every node, all at once. If a node cannot be reached, nodes that answered long before that was known are looked at again:
    their DRBD may have called a peer Connected that had just lost its power."""
    facts: dict[str, NodeFacts] = {}
    answered: dict[str, float] = {}

    async def one(name: str) -> None:
        facts[name] = (await remote.look(name, zeros)).facts
        answered[name] = anyio.current_time()

    async def look(names: Iterable[str]) -> None:
        async with anyio.create_task_group() as group:
            for name in names:
                group.start_soon(one, name)

    await look(remote.config.names)
    given_up = max((answered[name] for name in facts if not facts[name].reachable), default=0.0)
    await look([name for name in facts if facts[name].reachable and given_up - answered[name] > OLD])
    return ClusterFacts(tuple(facts[name] for name in remote.config.names))


def journal_path(config: Config) -> Path:
    """Where this cluster's journal is: [cluster] journal, else below $XDG_STATE_HOME."""
    if config.cluster.journal:
        return config.file(config.cluster.journal)
    state = Path(os.environ.get("XDG_STATE_HOME") or Path.home() / ".local" / "state")
    return state / "orchestrate" / config.cluster.name / "journal.jsonl"


def wall_clock() -> float:
    """Seconds since the epoch, for people who read the journal."""
    return time.time()


def advised(error: RefusedError, config: Config, facts: ClusterFacts) -> RefusedError:
    """The refusal of an `up`. If a node cannot be reached, the next step is the one that `status` gives."""
    refused = error.refused
    advice = next_step(config.goal(Direction.UP), facts) if len(facts.nodes) == len(config.names) else None
    if advice is None or (advice.first is None and advice.command in ((), UP)):
        return error
    dark = next((facts.node(name) for name in config.storage if not facts.node(name).reachable), None)
    if refused.kind is not Kind.UNREACHABLE or dark is None:
        return error
    return RefusedError(evolve(refused, evidence=refused.evidence.replace(dark.why, why_unreachable(dark)), remedy=advice))
