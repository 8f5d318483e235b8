"""The exports as a layer, and the note about those that cluster.toml no longer has."""

from __future__ import annotations

import hashlib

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
from orchestrator.subjects.exports.files import (
    EXPORTS,
    followed_address,
    nfs_files,
    render_exports,
)
from orchestrator.text.output_sections import OutputSections
from orchestrator.text.read_shell_scripts import read_scripts
from states.model.facts import LayerFact
from states.model.remedy import UP as UP_COMMAND
from states.model.remedy import Advice, advise_repair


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


LEFT, REMOVE = f"{EXPORTS} has exports that cluster.toml has no longer", Advice("to remove them", UP_COMMAND)


def with_leftover_exports(read_files: FactReader) -> FactReader:
    """The reader of the layer `files`, with a note for `check`."""

    def read(name: str, sections: OutputSections, expected: ExpectedStack) -> LayerFact:
        fact = read_files(name, sections, expected)
        if expected.config.export or sections.get("has-exports") is None:
            return fact
        return evolve(fact, notes=(*fact.notes, (LEFT, REMOVE)))

    return read
