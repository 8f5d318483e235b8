"""How the layers of this subject are read, started and stopped."""

from __future__ import annotations

from orchestrator.layers.layer_driver_types import LayerDriver, Subject, call
from orchestrator.layers.state_reader_helpers import fact_reader
from orchestrator.subjects.nfs.parse import nfs_server_state
from orchestrator.text.read_shell_scripts import read_scripts

SUBJECT = Subject(
    layers={"nfs": LayerDriver(fact_reader(nfs_server_state), call("start_nfs"), call("stop_nfs"), "nfs-server")},
    look_script=read_scripts("subjects/nfs/look.sh"),
    act_script=read_scripts("subjects/nfs/act.sh"),
    look_calls=lambda expected: [("look_nfs",)] if "nfs" in expected.layers else [],
    programs=lambda config, node: ["exportfs"] if config.nfs.node == node else [],
)
