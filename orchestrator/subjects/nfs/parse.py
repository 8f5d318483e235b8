"""Reads the state of the NFS server from a look. Pure."""

from __future__ import annotations

from orchestrator.layers.layer_driver_types import ExpectedStack
from orchestrator.layers.state_reader_helpers import DOWN, UNKNOWN, UP, StateAndDetail
from orchestrator.text.output_sections import OutputSections


def nfs_server_state(sections: OutputSections, expected: ExpectedStack) -> StateAndDetail:
    """The state of the NFS server, by the kernel's own threads. Its unit (nfs-server.service) is a oneshot without
    a process."""
    text = sections.get("nfs")
    if text is None:
        return UNKNOWN, "not seen"
    threads = text.strip() or "0"
    return (DOWN, "no thread of nfsd runs") if threads == "0" else (UP, f"nfsd runs, {threads} threads")
