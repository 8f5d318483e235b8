"""Stops the pair, and removes all that is ours from its nodes."""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterator
from functools import partial

from orchestrator.config import Config
from orchestrator.errors import RefusedError
from orchestrator.layers.layer_driver_types import Call
from orchestrator.node import look
from orchestrator.node.look_at_all import look_at_all_nodes
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.node_call import NodeShell, ask_each
from orchestrator.subjects.uninstall.afterwards import FORMER_SHARES, render_former_shares
from orchestrator.subjects.up_down.down import take_down
from orchestrator.subjects.up_down.invocation import Invocation
from orchestrator.subjects.users.settings import PRIVATE_DIR
from orchestrator.text.node_parts import NODE_PARTS, PLACES
from orchestrator.text.node_records import RECORD_PATHS, RUN, STATE
from orchestrator.text.read_shell_scripts import read_scripts
from states.model.distributions import DISCOVERY_UNITS
from states.model.goal import RefusalKind, Refused
from states.model.remedy import STATUS, Advice, orchestrate_command
from states.subjects.uninstall.table import REMOVE

SCRIPT = "\n".join(
    (
        look.SCRIPT,
        read_scripts(
            "node/lease.sh",
            "layers/mount_point.sh",
            "subjects/disk/look.sh",
            "subjects/fencing/drbd_helper.sh",
            "subjects/preparation/sudo_rule.sh",
            "subjects/installation/steps.sh",
            "subjects/witness/steps.sh",
            "subjects/uninstall/uninstall.sh",
        ),
    )
)
STAYING = ("AUDIT_FOLDER", "PROGRAM_LINK", "PROGRAM_FOLDER", "ACCOUNT_HOME", "ACCOUNT_SUDO_RULE")
"""The first one is the owner's. `remove_supervisor` sees to the others, because they may be in use or not ours."""
LEFT_BY_PROGRAMS = (f"{STATE}/destructive.lock", "/var/lib/ctdb/*/*orchestrate.tdb*", PRIVATE_DIR, f"{RUN}.*")
NAME_IN_PLACE = re.compile(r"UNIT|NUMBER|ADDRESS|KIND-TIME")
WHAT = "remove orchestrate from the nodes"


async def refuse_uninstalling(remote: NodeScriptRunner) -> Refused | None:
    """Change nothing. Raises StepFailedError."""
    config = remote.config
    if config.cluster.uses_cman:
        return Refused(
            "cannot-describe", WHAT, "profile rhcs has nothing of ours but its fence script", "delete that by hand"
        )
    for node in (await look_at_all_nodes(remote)).nodes:
        if not node.reachable:
            seen = f"{node.name} cannot be reached, and would start its supervisor again: {node.why}"
            return Refused("unknown-is-not-down", WHAT, seen, Advice("to see why", STATUS), RefusalKind.UNREACHABLE)
    shells = {node: NodeShell(remote.transport, node, SCRIPT) for node in config.storage_nodes}
    for name, said in (await ask_each(shells, lambda one: shells[one].call("ask LVM", "list_versions"))).items():
        if said.split():
            seen = f"{name} still has versions, which would fill their pool without its guard"
            advice = Advice("to delete them for good", orchestrate_command("versions", "delete", "--all"))
            return Refused("versions-need-a-guard", WHAT, seen, advice)
    return None


async def uninstall(typed: Invocation) -> None:
    """Raises RefusedError before the first change, and what `down` raises."""
    async with typed.job_site() as site:
        if refused := await refuse_uninstalling(site.remote):
            raise RefusedError(refused)
        facts = (await take_down(typed.over(site.remote), None, degraded=False)).facts

        async def remove(node: str) -> None:
            calls = " && ".join(map(shlex.join, _calls(typed.config, node)))
            shell = NodeShell(site.remote.transport, node, f"{SCRIPT}\nwhich_generation\nuninstall() {{ {calls}; }}")
            await site.carry_out(
                REMOVE, node, facts, partial(shell.call, "remove orchestrate", "uninstall", limit=600.0)
            )

        with typed.screen:
            typed.screen.show_stage("Removing orchestrate from the nodes ...")
            await ask_each(typed.config.node_names, remove)


def _calls(config: Config, node: str) -> Iterator[Call]:
    """The rule for sudo goes last, because this command may be root through it."""
    parts = [one for found in NODE_PARTS.values() for one in found if one.variable not in STAYING]
    yield "unmask_units", *DISCOVERY_UNITS
    yield "remove_programs", *(NAME_IN_PLACE.sub("*", one.place) for one in parts if one.is_unit)
    yield from (("leave_resource", name) for name in config.resource)
    if config.has_gfs2:
        yield ("leave_cluster",)
    if node in config.storage_nodes:
        yield from (("leave_mount_point", mount) for mount in config.mounts.values() if mount)
        if config.share and config.samba.smb_conf not in config.cluster.own_files:
            yield "leave_samba", config.samba.smb_conf, FORMER_SHARES, render_former_shares(config)
    paths = [NAME_IN_PLACE.sub("*", one.place) for one in parts if one.place.startswith("/")]
    beside = [f"{one}.before" for one in (*paths, f"/etc/systemd/system/{PLACES['NFS_STATE_UNIT']}.service")]
    records = (pattern for path in RECORD_PATHS.values() for pattern in (path, f"{path}.*"))
    yield "remove_paths", *paths, *beside, *records, RUN, *LEFT_BY_PROGRAMS
    yield "remove_sudo_rule", config.ssh.user
