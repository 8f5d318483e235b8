"""The NFS server as a layer."""

from __future__ import annotations

from orchestrator.layers.layer_driver_types import ExpectedStack, LayerDriver, Subject, call
from orchestrator.layers.state_reader_helpers import DOWN, UNKNOWN, UP, StateAndDetail, fact_reader
from orchestrator.text.output_sections import OutputSections
from orchestrator.text.read_shell_scripts import read_scripts


def nfs_server_state(sections: OutputSections, expected: ExpectedStack) -> StateAndDetail:
    """The state of the NFS server, by the kernel's own threads. Its unit (nfs-server.service) is a oneshot without
    a process."""
    text = sections.get("nfs")
    if text is None:
        return UNKNOWN, "not seen"
    threads = text.strip() or "0"
    return (DOWN, "no thread of nfsd runs") if threads == "0" else (UP, f"nfsd runs, {threads} threads")


SUBJECT = Subject(
    layers={"nfs": LayerDriver(fact_reader(nfs_server_state), call("start_nfs"), call("stop_nfs"), "nfs-server")},
    look_script=read_scripts("subjects/nfs/look.sh"),
    act_script=read_scripts("subjects/nfs/act.sh"),
    look_calls=lambda expected: [("look_nfs",)] if "nfs" in expected.layers else [],
    programs=lambda config, node: ["exportfs"] if config.nfs.node == node else [],
)
