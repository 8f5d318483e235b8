"""Finds an ext4 that has no room for large ACLs and streams, for `check`."""

from __future__ import annotations

from orchestrator.config import Config
from orchestrator.node_call import call_node, output_of
from orchestrator.text.read_shell_scripts import read_scripts
from orchestrator.transport import Transport
from states.model.problem import Problem, ProblemKind, Severity
from states.model.remedy import Advice, orchestrate_command

SMALL_ATTRIBUTES = ProblemKind("small-attributes", Severity.NOTICE)
SCRIPT = read_scripts("subjects/service/large_attributes.sh")


async def small_attribute_findings(config: Config, transport: Transport, node: str) -> list[Problem]:
    """Return a finding if streams are on and the ext4 of the shares lacks the feature ea_inode. `node`: the node that
    serves the shares."""
    name = config.samba_service
    if not (name and config.samba.streams):
        return []
    device = config.service[name].device_to_mount(config.minor_of(config.service[name].resource, node))
    if output_of(await call_node(transport, node, SCRIPT, ("lacks_large_attributes", device))) is None:
        return []
    what = 'a stream or an ACL of more than 4 KiB fails with "disk full"'
    advice = Advice("to add it while it is unmounted", orchestrate_command("move", name))
    return [Problem(SMALL_ATTRIBUTES, name, what, f"the ext4 on {device} lacks the feature ea_inode", advice)]
