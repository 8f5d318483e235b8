"""The exports as a layer, and the removal of those that cluster.toml no longer has."""

from __future__ import annotations

import hashlib
from functools import partial

from attrs import evolve

from orchestrator.config import Config
from orchestrator.layers.layer_driver_types import (
    Call,
    ExpectedStack,
    FactReader,
    Subject,
    systemd_wants_symlink_patterns,
)
from orchestrator.layers.once_per_mount import once_per_mount_driver
from orchestrator.layers.state_reader_helpers import DOWN, HUNG, UP
from orchestrator.node_call import ask_each, call_node, complaint_of, output_of
from orchestrator.remote_command import CommandEffect
from orchestrator.subjects.exports.files import (
    EXPORTS,
    SERVER,
    STATE_UNIT_PATH,
    followed_address,
    nfs_files,
    render_exports,
)
from orchestrator.text.output_sections import OutputSections
from orchestrator.text.read_shell_scripts import read_scripts
from orchestrator.transport import Transport
from states.model.facts import ClusterFacts, LayerFact
from states.model.problem import Problem, ProblemKind, Severity
from states.model.remedy import APPLY_CONFIG, Advice, advise_repair


def apply_exports_argv(config: Config, node: str, service: str) -> Call:
    """The folder of a share keeps the share's rights."""
    shared = {(config.mount_of(one), one.folder_names) for one in config.share.values() if one.is_managed}
    served = render_exports(config) + ("" if config.nfs.version3 is None else f"NFS 3: {config.nfs.version3}")
    words = [hashlib.sha256(served.encode()).hexdigest()[:16], followed_address(config) or "-"]
    for name, one in config.export.items():
        opens = one.write and (config.mount_of(one), one.folder_names) not in shared
        words += (name, config.mount_of(one), "/".join(one.folder_names), "open" if opens else "leave")
    return "apply_exports", *words


_APPLIED = once_per_mount_driver(apply_exports_argv, "subjects/shares/folders.sh", "subjects/exports/act.sh")


def _read(name: str, sections: OutputSections, expected: ExpectedStack) -> LayerFact:
    address = expected.config.nfs_address if sections.get("nfs-missing") is not None else ""
    if sections.get("nfs-hangs") is not None:
        what = "the kernel's NFS server does not stop: only a reboot of this node helps"
        return LayerFact(name, HUNG, what, needs_reboot=True, without_nfs=address)
    if address:
        return LayerFact(name, DOWN, f"this node has {address}, and its NFS server does not run", without_nfs=address)
    fact = _APPLIED.read(name, sections, expected)
    if fact.state is UP and sections.get("nfs-untracked") is not None:
        what = "the NFS server does not record its clients on the replicated disk, so a move would lose their locks"
        words = "restart nfs-server. If that does not help, `journalctl -u nfsdcld -u orchestrate-nfs-state` says why"
        return evolve(fact, notes=((what, advise_repair(expected.node, f"on {expected.node}, {words}")),))
    return fact


def _look_calls(expected: ExpectedStack) -> list[Call]:
    """In a service, and on the one node of [nfs], another layer watches the server."""
    address = expected.config.nfs_address
    if not address:
        return []
    return [("look_nfs_clients",), *([("look_nfs_at", address)] if "exports" in expected.layers else [])]


def _boot_links(expected: ExpectedStack) -> tuple[str, ...]:
    return systemd_wants_symlink_patterns("nfs-server.service") if "exports" in expected.layers else ()


SUBJECT = Subject(
    layers={"exports": evolve(_APPLIED, read=_read)},
    look_script=read_scripts("subjects/exports/look.sh"),
    look_calls=_look_calls,
    files=nfs_files,
    programs=lambda config, node: ["exportfs"] if config.nfs_address and node in config.storage_nodes else [],
    boot_links=_boot_links,
)


# Finds and removes exports that a node still has after the last one has left cluster.toml.
#
# Only `up --apply-config` removes them, because a supervisor may only have an older cluster.toml.


EXPORTS_LEFT = ProblemKind("exports-left", Severity.NOTICE)
LEFT, REMOVE = f"{EXPORTS} has exports that cluster.toml has no longer", Advice("to remove them", APPLY_CONFIG)
REMOVAL = f"""remove_exports() {{
PATH=$PATH:/usr/sbin:/sbin
: >{EXPORTS} || return
! systemctl -q is-active nfs-server || exportfs -r
[ "$1" = stays ] || grep -qs . /var/lib/nfs/etab || systemctl stop nfs-server || return
rm -f {SERVER} {STATE_UNIT_PATH} /etc/nfs.conf.d/orchestrate-nfs.conf /etc/systemd/system/*/orchestrate-nfs.conf \\
	/etc/ctdb/events/*/*.orchestrate-nfs.script && systemctl daemon-reload && rm {EXPORTS}
}}"""
"""The server goes on if it has exports of the owner, or if a layer starts and stops it."""


def with_leftover_exports(read_files: FactReader) -> FactReader:
    """The reader of the layer `files`, with a note for `check`."""

    def read(name: str, sections: OutputSections, expected: ExpectedStack) -> LayerFact:
        fact = read_files(name, sections, expected)
        if expected.config.export or sections.get("has-exports") is None:
            return fact
        return evolve(fact, notes=(*fact.notes, (LEFT, REMOVE)))

    return read


async def remove_leftover_exports(config: Config, transport: Transport, facts: ClusterFacts) -> list[Problem]:
    """Remove them from each node that answers, and return the failures."""
    nodes = (one.name for one in facts.nodes if one.reachable and (LEFT, REMOVE) in one.layer("files").notes)
    call = "remove_exports", "stops" if config.has_gfs2 and not config.nfs.node else "stays"
    remove = partial(call_node, transport, effect=CommandEffect.IDEMPOTENT)
    outcomes = await ask_each(nodes, lambda node: remove(node, REMOVAL, call))
    failed = {node: one for node, one in outcomes.items() if output_of(one) is None}
    return [Problem(EXPORTS_LEFT, node, LEFT, complaint_of(one), REMOVE) for node, one in failed.items()]
