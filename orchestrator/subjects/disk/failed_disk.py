"""Makes a node's volume group again on the disks of [prepare], after one of them or its cache has failed."""

from __future__ import annotations

import shlex

from attrs import evolve

from orchestrator.errors import RefusedError
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.node_call import NodeShell
from orchestrator.subjects.disk import look
from orchestrator.text.read_shell_scripts import read_scripts
from states.subjects.disk.plan import VolumeGroup, pool_in_new_group, refuse_new_group

SCRIPT = "\n".join((look.SCRIPT, read_scripts("subjects/growth/steps.sh", "subjects/disk/steps.sh")))
MOST_SECONDS = 1800.0


async def _sizes(remote: NodeScriptRunner, node: str) -> tuple[VolumeGroup, int]:
    """Return the node's group, and the size of the other node's volume."""
    other = next(name for name in remote.config.storage_nodes if name != node)
    group, healthy = [await look.read_group(remote.config, remote.transport, name) for name in (node, other)]
    return group, healthy.volume_kib


async def require_disks_for_new_group(remote: NodeScriptRunner, node: str) -> None:
    """Raises RefusedError unless the disks that cluster.toml names can hold the node's copy, and StepFailedError."""
    if refused := refuse_new_group(*await _sizes(remote, node)):
        raise RefusedError(refused)


async def remake_group(remote: NodeScriptRunner, shell: NodeShell, first: str) -> None:
    """Erase the group, and make a blank volume in it. `first`: a function of the shell that frees the old volumes.
    Raises StepFailedError."""
    group, volume_kib = await _sizes(remote, shell.node)
    pool, names = pool_in_new_group(group), look.group_and_volume(remote.config, shell.node)
    erase = f"{first} && {shlex.join(('empty_group', names[0]))} || exit"
    sizes = map(str, (volume_kib, pool.data_kib, pool.metadata_kib, pool.chunk_kib))
    disks = " ".join(disk.path for disk in group.disks)
    erasing = evolve(shell, script="\n".join((SCRIPT, shell.script, erase)))
    await erasing.call("make its group again", "make_volume", disks, *names, *sizes, limit=MOST_SECONDS)
