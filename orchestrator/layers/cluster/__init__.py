"""Membership and locks: corosync, its key, and the lock manager."""

from __future__ import annotations

from orchestrator.layers.cluster import files, parse, steps
from orchestrator.layers.readers import daemon_layer, debian_unit_of, fact_reader
from orchestrator.layers.subject import LayerDriver, Subject, call
from orchestrator.text.shell_scripts import read_scripts

CLUSTER = Subject(
    layers={
        "authkey": LayerDriver(fact_reader(parse.corosync_authkey_state), steps.write_authkey),
        "corosync": daemon_layer(
            debian_unit_of("corosync"), steps.start_corosync, call("stop_corosync"), parse.corosync_state
        ),
        "dlm": daemon_layer(
            debian_unit_of("dlm"), steps.start_dlm, call("stop_dlm"), parse.dlm_state, parse.orphaned_lockspaces_state
        ),
    },
    look_script=read_scripts("layers/cluster/look.sh"),
    act_script=read_scripts("layers/cluster/act.sh"),
    look_calls=lambda _: [("look_cluster",)],
    files=files.cluster_files,
    programs=files.cluster_programs,
)
