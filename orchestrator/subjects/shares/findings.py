"""What `check` says about the shares, beside the layers."""

from __future__ import annotations

from collections.abc import Iterator

from orchestrator.config import Config
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.node_call import call_node, output_of
from orchestrator.subjects.flusher.install import unslowed_guess_findings
from orchestrator.subjects.shares.section import NEW_PAIR_SAMBA_KEYS
from orchestrator.subjects.shares.time_machine import time_machine_findings
from orchestrator.subjects.shares.top_folders import node_with_folders
from orchestrator.subjects.shares.unknown_names import unknown_name_findings
from orchestrator.text.read_shell_scripts import read_scripts
from orchestrator.transport import Transport
from states.model.facts import ClusterFacts
from states.model.problem import Problem, ProblemKind, Severity
from states.model.remedy import UP, Advice, advise_decision, advise_edit, orchestrate_command

SMALL_ATTRIBUTES = ProblemKind("small-attributes", Severity.NOTICE)
SCRIPT = read_scripts("subjects/service/ext4_features.sh")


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


NEWER_DEFAULTS = ProblemKind("newer-samba-defaults", Severity.NOTICE)
GUESTS_AND_WINDOWS = ProblemKind("guests-and-windows", Severity.NOTICE)
WITHOUT = {
    "streams": "Windows and Macs cannot store all of a file",
    "announce": "Explorer and Finder do not list the pair",
}


def newer_default_findings(config: Config) -> Iterator[Problem]:
    """Yield notes about newer Samba keys that cluster.toml lacks, and about guest shares that make the login of Windows
    fail. A key that is written is not missing, whatever its value."""
    guests = [name for name, one in config.share.items() if one.guests]
    moves = bool(config.server_name and config.samba_addresses)
    applies = {"announce": moves}
    lacking = [key for key in NEW_PAIR_SAMBA_KEYS if getattr(config.samba, key) is None and applies.get(key, True)]
    if lacking and any(one.is_managed for one in config.share.values()):
        lines = ", ".join(f"`{key} = {NEW_PAIR_SAMBA_KEYS[key]}`" for key in lacking)
        yield Problem(
            NEWER_DEFAULTS,
            "samba",
            "cluster.toml lacks settings that a new pair has",
            "; ".join(WITHOUT[key] for key in lacking),
            advise_edit(f"read `orchestrate explain samba`, and write into [samba]: {lines}", UP),
        )
    if (
        guests
        and config.samba.guest_fallback is not True
        and any(one.write or one.read for one in config.share.values())
    ):
        yield Problem(
            GUESTS_AND_WINDOWS,
            "samba",
            "an unknown user is taken for a guest at all shares, and Windows 11 then fails without asking for a password",
            f"guests may use {', '.join(guests)}",
            advise_decision("give those devices a user, and remove `guests`. Or have Windows log in by name", "samba"),
        )


async def set_up_findings(remote: NodeScriptRunner, facts: ClusterFacts) -> list[Problem]:
    """Return the findings about the shares, for `check`. Their folders and names are not checked if no node serves the
    shares, because there are graver findings then."""
    config, transport = remote.config, remote.transport
    found = [*newer_default_findings(config), *unslowed_guess_findings(config)]
    if node := node_with_folders(facts):
        found += await unknown_name_findings(config, transport, node)
        found += await small_attribute_findings(config, transport, node)
        found += await time_machine_findings(config, transport, facts, node)
    return found
