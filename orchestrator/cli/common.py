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
from orchestrator.config.on_node_paths import NODE_CONFIG
from orchestrator.errors import ConfigError, RefusedError, UserDeclinedError
from orchestrator.node.lease import describe_this_run, own_holder_id
from orchestrator.node.redacting_transport import RedactingTransport, SecretRedactor
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.ssh.connection_settings import SudoPassword
from orchestrator.text.did_you_mean import did_you_mean_hint
from states.health.serving_summary import why_unreachable
from states.health.worst_node_pair import nodes_in_unconfirmed_conflict
from states.model.facts import ClusterFacts, NodeFacts
from states.model.goal import RefusalKind
from states.model.remedy import UP
from states.model.state_enums import Direction
from states.planning.next_step_advice import next_step

if TYPE_CHECKING:
    from orchestrator.transport import Transport

SUDO_PASSWORD = SudoPassword()
"""For every transport of this process, so that a command that makes several asks once."""

VERBOSE, ALWAYS_STAGES = "verbose", "always stages"
verbose_option = click.option(
    "-v",
    "--verbose",
    is_flag=True,
    expose_value=False,
    callback=lambda context, _, value: context.meta.update({VERBOSE: value}),
    help="For a file server, print each step with its reason, in place of the stages.",
)

NO_CONFIG_MESSAGE = """\
cluster.toml cannot be read: No such file or directory
  To write one for blank servers or a pair that exists: `orchestrate init NODE NODE`, with the names that you type after `ssh`
  To only look at a pair: `orchestrate status NODE NODE`
  To use another file: orchestrate -c FILE ..."""

STALE_LOOK_SECONDS = 3.0
"""Seconds after which a look is repeated, because its peer could not be reached meanwhile."""


def read_config(obj: dict[str, Path | None]) -> Config:
    """The configuration the command line names. A mistake in the file raises ConfigError before any connection is made.
    What the file leaves to the nodes is read from them: RefusedError if none answers."""
    path = obj["config"] or Path("cluster.toml")
    if path == Path("cluster.toml") and not os.path.lexists(path):
        if not os.access(NODE_CONFIG, os.R_OK):
            raise ConfigError(NO_CONFIG_MESSAGE)
        path = NODE_CONFIG
    config = load(path)
    return anyio.run(complete_config_from_nodes, config) if config.resources_without_disk_keys else config


async def complete_config_from_nodes(config: Config) -> Config:
    """Return the configuration, completed with the settings that the file leaves to the nodes. Raises ConfigError and
    RefusedError."""
    if not config.resources_without_disk_keys:
        return config
    from orchestrator.drbd.adopt.run_surveys import survey_and_complete_config

    transport = make_transport(config)
    try:
        return await survey_and_complete_config(config, transport)
    finally:
        with anyio.CancelScope(shield=True), anyio.move_on_after(5):
            await transport.aclose()


def require_known_node(config: Config, name: str) -> str:
    """Return the typed name of a node. Raises ConfigError if cluster.toml has no such node."""
    return _require_name_in_config(config, "node", name, config.node_names)


def require_storage_node(config: Config, name: str) -> str:
    """Return the typed name of a node with storage. Raises ConfigError if cluster.toml has no such node."""
    return _require_name_in_config(config, "node", name, config.storage_nodes, " with storage")


def require_known_resource(config: Config, name: str) -> str:
    """Return the typed name of a resource. Raises ConfigError if cluster.toml has no such resource."""
    return _require_name_in_config(config, "resource", name, config.resource)


def require_known_service(config: Config, name: str) -> str:
    """Return the typed name of a service. Raises ConfigError if cluster.toml has no such service."""
    return _require_name_in_config(config, "service", name, config.service)


def _require_name_in_config(config: Config, kind: str, name: str, names: Collection[str], which: str = "") -> str:
    if name not in names:
        there = f"It has: {', '.join(names)}" if names else f"It has no {kind} at all"
        raise ConfigError(
            f"there is no {kind} {name}{which} in {config.path}. {there}.{did_you_mean_hint(name, names)}"
        )
    return name


def new_holder_and_run_id() -> tuple[str, str]:
    """This process as a lease names it, and a name for one run that no other run has."""
    name = own_holder_id()
    return name, f"{int(wall_clock() * 1000):x}-{name.split(':')[1]}"


def confirm_or_abort(question: str) -> None:
    """Ask, and return if the answer is yes. Raises UserDeclinedError if it is no, ConfigError if stdin is no
    terminal."""
    if not sys.stdin.isatty():
        raise ConfigError(
            f"stdin is no terminal, so nobody can answer: {question}\n  To answer yes: type the same with --yes"
        )
    if not click.confirm(question):
        raise UserDeclinedError("nothing was changed")


def make_transport(config: Config) -> Transport:
    """Return an SSH transport to the nodes, as [ssh] and [node.*] say. Settings that are not written there come from
    ssh's own configuration."""
    import random

    from orchestrator.config.ssh_settings import bypass_ssh_to_own_node, node_targets, ssh_identity, ssh_timing
    from orchestrator.ssh import SshTransport

    jitter = random.Random(os.getpid())  # noqa: S311 - spreads reconnects, guards nothing
    nodes = SshTransport(
        node_targets(config), ssh_identity(config), ssh_timing(config), lambda: jitter.uniform(0.05, 0.4), SUDO_PASSWORD
    )
    return RedactingTransport(bypass_ssh_to_own_node(config, nodes), SecretRedactor.from_config(config))


@asynccontextmanager
async def connect_to_nodes(config: Config, *, compare: bool = True) -> AsyncIterator[NodeScriptRunner]:
    """Connections to the nodes for the length of one command. All are closed at its end."""
    transport = make_transport(config)
    try:
        context = click.get_current_context(silent=True)
        who = describe_this_run((context.info_name if context is not None else None) or "up", wall_clock())
        yield NodeScriptRunner(config, transport, anyio.current_time, compare, who)
    finally:
        with anyio.CancelScope(shield=True), anyio.move_on_after(5):
            await transport.aclose()


async def connect_and_look_at_nodes(config: Config) -> ClusterFacts:
    """One look at every node, over connections of its own."""
    async with connect_to_nodes(config) as remote:
        return await look_at_all_nodes(remote)


async def look_at_all_nodes(remote: NodeScriptRunner, *, zeros: bool = False) -> ClusterFacts:
    """Look at every node, all at once. If a node cannot be reached, nodes that answered long before that was known are
    looked at again: their DRBD may have called a peer Connected that had just lost its power. So are nodes that
    may have connected during the look."""
    facts: dict[str, NodeFacts] = {}
    answered: dict[str, float] = {}

    async def look_at_node(name: str) -> None:
        facts[name] = (await remote.look_at_node(name, zeros)).facts
        answered[name] = anyio.current_time()

    async def look_in_parallel(names: Iterable[str]) -> None:
        async with anyio.create_task_group() as group:
            for name in names:
                group.start_soon(look_at_node, name)

    def seen() -> ClusterFacts:
        return ClusterFacts(tuple(facts[name] for name in remote.config.node_names))

    await look_in_parallel(remote.config.node_names)
    given_up = max((answered[name] for name in facts if not facts[name].reachable), default=0.0)
    await look_in_parallel(
        [name for name in facts if facts[name].reachable and given_up - answered[name] > STALE_LOOK_SECONDS]
    )
    first, wanted = seen(), map(remote.config.wanted_resource_state, remote.config.resource)
    await look_in_parallel(sorted({name for one in wanted for name in nodes_in_unconfirmed_conflict(first, one)}))
    return seen()


def journal_path(config: Config) -> Path:
    """Where this cluster's journal is: [cluster] journal, else below $XDG_STATE_HOME."""
    if config.cluster.journal:
        return config.resolve_path(config.cluster.journal)
    state = Path(os.environ.get("XDG_STATE_HOME") or Path.home() / ".local" / "state")
    return state / "orchestrate" / config.cluster.name / "journal.jsonl"


def wall_clock() -> float:
    """Seconds since the epoch, for people who read the journal."""
    return time.time()


def add_next_step_to_refusal(error: RefusedError, config: Config, facts: ClusterFacts) -> RefusedError:
    """Return the refusal of an `up`, with the next step that `status` gives if a node cannot be reached."""
    refused = error.refused
    advice = next_step(config.build_goal(Direction.UP), facts) if len(facts.nodes) == len(config.node_names) else None
    if advice is None or (advice.first is None and advice.command in ((), UP)):
        return error
    dark = next((facts.node(name) for name in config.storage_nodes if not facts.node(name).reachable), None)
    if refused.kind is not RefusalKind.UNREACHABLE or dark is None:
        return error
    return RefusedError(
        evolve(refused, evidence=refused.evidence.replace(dark.why, why_unreachable(dark)), remedy=advice)
    )


def shows_stages(config: Config) -> bool:
    """Whether to show stages in place of single steps. That is so in the demo, and for a file server if the command has
    --verbose but it was not typed."""
    context = click.get_current_context(silent=True)
    meta = context.meta if context else {}
    return ALWAYS_STAGES in meta or (meta.get(VERBOSE) is False and bool(config.share or config.export))
