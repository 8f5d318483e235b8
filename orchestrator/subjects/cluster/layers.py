"""How the layers of this subject are read, started and stopped."""

from __future__ import annotations

from orchestrator.layers.layer_driver_types import LayerDriver, Subject, call
from orchestrator.layers.state_reader_helpers import debian_unit_of, fact_reader, make_systemd_layer_driver
from orchestrator.subjects.cluster import files, parse, steps
from orchestrator.text.read_shell_scripts import read_scripts

CLUSTER = Subject(
    layers={
        "authkey": LayerDriver(
            fact_reader(parse.corosync_authkey_state, version=parse.authkey_digest), steps.write_authkey_argv
        ),
        "corosync": make_systemd_layer_driver(
            debian_unit_of("corosync"), steps.start_corosync_argv, call("stop_corosync"), parse.corosync_state
        ),
        "dlm": make_systemd_layer_driver(
            debian_unit_of("dlm"),
            steps.start_dlm_argv,
            call("stop_dlm"),
            parse.dlm_state,
            parse.orphaned_lockspaces_state,
            awaits_fencing=parse.locks_await_fencing,
            needs_reboot=parse.has_dlm_left_lockspaces,
        ),
    },
    look_script=read_scripts("subjects/cluster/look.sh"),
    act_script=read_scripts("subjects/cluster/act.sh"),
    look_calls=lambda _: [("look_cluster",)],
    files=files.corosync_and_dlm_files,
    programs=files.corosync_and_dlm_programs,
)
