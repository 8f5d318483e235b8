"""ctdb and its addresses as layers, and the calls that start them."""

from __future__ import annotations

from collections.abc import Iterator

from orchestrator.layers.layer_driver_types import Call, ExpectedStack, LayerDriver, LayerStep, Subject, call
from orchestrator.layers.state_reader_helpers import debian_unit_of, fact_reader
from orchestrator.subjects.ctdb import files, parse
from orchestrator.subjects.ctdb.files import CTDB_CONF, CTDB_NODES, ctdb_recovery_lock_path, wished_addresses
from orchestrator.text.read_shell_scripts import read_scripts
from states.machines.addresses import RECORD_MOVE, TAKE_ADDRESSES
from states.model.address_move import AddressMove


def start_ctdb_argv(to: LayerStep) -> Call:
    """Start ctdb with the users and the SID that the server had before."""
    samba = to.config.samba
    return (
        "start_ctdb",
        ctdb_recovery_lock_path(to.config),
        samba.smb_conf,
        _seed_argument(to),
        "yes" if samba.addresses else "no",
        samba.name or "-",
        *to.config.storage_nodes,
    )


def _seed_argument(to: LayerStep) -> str:
    """Whose plain Samba gives ctdb its first databases: the one with the most users, else the first one."""
    nodes = to.config.storage_nodes
    users = {
        node: count for node in nodes if (count := to.context.facts.node(node).layer("ctdb").plain_users) is not None
    }
    if not users or {CTDB_CONF, CTDB_NODES} & set(to.config.cluster.own_files):
        return "-"
    source = max(users, key=users.__getitem__)
    return str(nodes.index(source)) if source == to.step.node else "other"


def start_addresses_argv(to: LayerStep) -> Call:
    """Let ctdb put the addresses on this node."""
    return "start_addresses", to.config.samba.interface or "-", *wished_addresses(to.config)


def record_move_argv(to: LayerStep) -> Call:
    """Write the node's record of a move, or remove it."""
    move = to.step.arguments(AddressMove)
    return "record_move", " ".join((move.node, *move.addresses, *([move.unreached.value] if move.unreached else [])))


def take_addresses_argv(to: LayerStep) -> Call:
    """Move addresses to this node."""
    return "take_addresses", *to.step.arguments(AddressMove).addresses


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


SUBJECT = Subject(
    layers={
        "ctdb": LayerDriver(
            fact_reader(parse.ctdb_state, plain_users=parse.count_plain_users, program=parse.ctdb_version),
            start_ctdb_argv,
            call("stop_ctdb"),
            debian_unit_of("ctdb"),
            START_SCRIPTS,
        ),
        "addresses": LayerDriver(
            parse.addresses_fact,
            start_addresses_argv,
            call("stop_addresses"),
            scripts=(*START_SCRIPTS, "subjects/ctdb/failback.sh", "subjects/ctdb/move.sh"),
            further={RECORD_MOVE: record_move_argv, TAKE_ADDRESSES: take_addresses_argv},
        ),
    },
    look_script=read_scripts(
        "subjects/ctdb/held_addresses.sh", "subjects/ctdb/look.sh", "subjects/ctdb/look_versions.sh"
    ),
    act_script=read_scripts("subjects/ctdb/act.sh"),
    look_calls=_look_calls,
    files=files.ctdb_files,
)
