"""Gives the nodes the flusher, and says whether it works."""

from __future__ import annotations

from collections.abc import Iterable

from orchestrator.config import Config
from orchestrator.config.mount_options import mount_options
from orchestrator.node_call import ask_each, call_node, complaint_of, output_of
from orchestrator.remote_command import CommandEffect
from orchestrator.subjects.flusher import files
from orchestrator.subjects.flusher.problems import NEEDS_INSTALLING, STOPPED, flusher_problems
from orchestrator.subjects.flusher.samba_lines import has_flusher
from orchestrator.text.read_shell_scripts import read_scripts
from orchestrator.transport import Outcome, Transport
from states.model.facts import ClusterFacts
from states.model.problem import Problem

LIMIT_SECONDS = 180.0
SCRIPT = f"unit={files.UNIT}.service unit_path={files.UNIT_PATH} folder={files.FOLDER}\n"
SCRIPT += read_scripts("node/own_unit.sh", "subjects/shares/mount_option.sh", "subjects/flusher/calls.sh")


async def look_at_flusher(config: Config, transport: Transport, node: str) -> list[str] | None:
    """Return the lines of `look_flusher`; None if the node has not answered."""
    call = ("look_flusher", files.flusher_unit(config, node))
    said = output_of(await call_node(transport, node, SCRIPT, call, effect=CommandEffect.READ))
    return None if said is None else said.splitlines()


async def install_flushers(config: Config, transport: Transport, facts: ClusterFacts) -> list[Problem]:
    """Install the flusher on each reachable storage node, or remove it if no share reports to it. Returns the problems.
    Changes nothing on a node that is as cluster.toml says already."""
    mounts = [one for one in config.mounts.values() if one]
    stop = ["after_stopping"]
    for name, one in config.filesystem.items():
        if "sync" not in mount_options(config, name).split(","):
            stop += ("with_mount_option", one.mount, "async")

    async def change(node: str, *call: str) -> Outcome:
        return await call_node(transport, node, SCRIPT, call, effect=CommandEffect.IDEMPOTENT, limit=LIMIT_SECONDS)

    async def install(node: str) -> Iterable[Problem]:
        if not has_flusher(config):
            outcome = await change(node, "if_flusher_has", "\n".join(mounts), *stop, "remove_own_unit")
        elif (lines := await look_at_flusher(config, transport, node)) is None or NEEDS_INSTALLING.intersection(lines):
            words = (word for pair in files.flusher_files(config, node).items() for word in pair)
            outcome = await change(node, *stop, "install_flusher", files.flusher_unit(config, node), *words)
        else:
            return flusher_problems(config, node, lines)
        said = output_of(outcome)
        return flusher_problems(
            config, node, [f"{STOPPED} {complaint_of(outcome)}"] if said is None else said.splitlines()
        )

    nodes = (name for name in config.storage_nodes if mounts and facts.node(name).reachable)
    return [one for found in (await ask_each(nodes, install)).values() for one in found]
