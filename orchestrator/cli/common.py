"""What the commands share: reading the configuration, reaching the nodes, and where the journal is."""

from __future__ import annotations

import os
import sys
import time
from collections.abc import AsyncIterator, Collection
from contextlib import asynccontextmanager
from pathlib import Path
from typing import TYPE_CHECKING

import anyio
import click

from orchestrator.config import Config, load
from orchestrator.config.on_node_paths import NODE_CONFIG, NODE_FOLDER
from orchestrator.errors import ConfigError, UserDeclinedError
from orchestrator.node.lease import describe_this_run, new_run_id, own_holder_id
from orchestrator.node.look_at_all import look_at_all_nodes
from orchestrator.node.redacting_transport import RedactingTransport, SecretRedactor
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.ssh.connection_settings import SudoPassword
from orchestrator.subjects.adoption.run_surveys import (
    ConfigToApply,
    complete_config_to_apply,
    survey_and_complete_config,
)
from orchestrator.text.did_you_mean import did_you_mean_hint
from states.model.facts import ClusterFacts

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
ONLY_ROOT_MESSAGE = "only root may read this node's cluster.toml.\n  Type the same with sudo before it"


def read_config(obj: dict[str, Path | None]) -> Config:
    """The configuration the command line names. A mistake in the file raises ConfigError before any connection is made.
    What the file leaves to the nodes is read from them: RefusedError if none answers."""
    config = load_named_config(obj)
    return anyio.run(complete_config_from_nodes, config) if config.resources_without_disk_keys else config


def read_config_to_apply(obj: dict[str, Path | None]) -> ConfigToApply:
    """The same for `up` and its plan, which also need DRBD's secret."""

    async def complete(config: Config) -> ConfigToApply:
        async with own_transport(config) as transport:
            return await complete_config_to_apply(config, transport)

    return anyio.run(complete, load_named_config(obj))


def load_named_config(obj: dict[str, Path | None]) -> Config:
    """The configuration as it is written, without what it leaves to the nodes. Raises ConfigError."""
    path = obj["config"] or Path("cluster.toml")
    if path == Path("cluster.toml") and not os.path.lexists(path):
        if not os.access(NODE_CONFIG, os.R_OK):
            is_closed = os.path.isdir(NODE_FOLDER) and not os.access(NODE_FOLDER, os.X_OK)  # noqa: PTH112 - it never raises
            raise ConfigError(ONLY_ROOT_MESSAGE if is_closed else NO_CONFIG_MESSAGE)
        path = NODE_CONFIG
    return load(path)


async def complete_config_from_nodes(config: Config) -> Config:
    """Return the configuration, completed with the settings that the file leaves to the nodes. Raises ConfigError and
    RefusedError."""
    if not config.resources_without_disk_keys:
        return config
    async with own_transport(config) as transport:
        return await survey_and_complete_config(config, transport)


@asynccontextmanager
async def own_transport(config: Config) -> AsyncIterator[Transport]:
    """A transport that is closed at the end of the block."""
    transport = make_transport(config)
    try:
        yield transport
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
    return name, new_run_id(name, wall_clock())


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
    async with own_transport(config) as transport:
        context = click.get_current_context(silent=True)
        who = describe_this_run((context.info_name if context is not None else None) or "up", wall_clock())
        yield NodeScriptRunner(config, transport, anyio.current_time, compare, who)


async def connect_and_look_at_nodes(config: Config) -> ClusterFacts:
    """One look at every node, over connections of its own."""
    async with connect_to_nodes(config) as remote:
        return await look_at_all_nodes(remote)


def journal_path(config: Config) -> Path:
    """Where this cluster's journal is: [cluster] journal, else below $XDG_STATE_HOME."""
    if config.cluster.journal:
        return config.resolve_path(config.cluster.journal)
    state = Path(os.environ.get("XDG_STATE_HOME") or Path.home() / ".local" / "state")
    return state / "orchestrate" / config.cluster.name / "journal.jsonl"


def wall_clock() -> float:
    """Seconds since the epoch, for people who read the journal."""
    return time.time()


def shows_stages(config: Config) -> bool:
    """Whether to show stages in place of single steps. That is so in the demo, and for a file server if the command has
    --verbose but it was not typed."""
    context = click.get_current_context(silent=True)
    meta = context.meta if context else {}
    return ALWAYS_STAGES in meta or (meta.get(VERBOSE) is False and bool(config.share or config.export))
