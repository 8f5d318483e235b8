"""How the layers of this subject are read, started and stopped."""

from __future__ import annotations

from collections.abc import Iterator

from orchestrator.layers.layer_driver_types import Call, ExpectedStack, LayerDriver, Subject, call
from orchestrator.layers.state_reader_helpers import debian_unit_of, fact_reader
from orchestrator.subjects.ctdb import files, parse, steps, versions
from orchestrator.text.read_shell_scripts import read_scripts
from states.machines.addresses import RECORD_MOVE, TAKE_ADDRESSES

START_SCRIPTS = (
    "subjects/ctdb/start.sh",
    "subjects/ctdb/start_addresses.sh",
    "subjects/ctdb/keep_identity.sh",
)


def _look_calls(expected: ExpectedStack) -> Iterator[Call]:
    if "ctdb" in expected.layers:
        yield "look_ctdb", expected.config.samba.smb_conf
        yield ("look_ctdb_version",)
    if "addresses" in expected.layers:
        yield ("look_addresses",)


CTDB = Subject(
    layers={
        "ctdb": LayerDriver(
            fact_reader(parse.ctdb_state, plain_users=parse.count_plain_users, program=versions.ctdb_version),
            steps.start_ctdb_argv,
            call("stop_ctdb"),
            debian_unit_of("ctdb"),
            START_SCRIPTS,
        ),
        "addresses": LayerDriver(
            parse.addresses_fact,
            steps.start_addresses_argv,
            call("stop_addresses"),
            scripts=(*START_SCRIPTS, "subjects/ctdb/move.sh"),
            further={RECORD_MOVE: steps.record_move_argv, TAKE_ADDRESSES: steps.take_addresses_argv},
        ),
    },
    look_script=read_scripts(
        "subjects/ctdb/held_addresses.sh", "subjects/ctdb/look.sh", "subjects/ctdb/look_versions.sh"
    ),
    act_script=read_scripts("subjects/ctdb/act.sh"),
    look_calls=_look_calls,
    files=files.ctdb_files,
)
