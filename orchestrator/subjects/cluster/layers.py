"""corosync and the lock manager as layers: their files, and the calls that start them."""

from __future__ import annotations

from collections.abc import Iterator

from orchestrator.config import Config, replication_address
from orchestrator.layers.layer_driver_types import Call, LayerDriver, LayerStep, Subject, call
from orchestrator.layers.node_file import NodeFile
from orchestrator.layers.state_reader_helpers import debian_unit_of, fact_reader, make_systemd_layer_driver
from orchestrator.subjects.cluster import parse
from orchestrator.text.config_syntax_helpers import FENCE_PATH, GENERATED_FILE_NOTICE, brace_block, join_nonempty_lines
from orchestrator.text.read_shell_scripts import read_scripts
from states.model.state_enums import Layer


def write_authkey_argv(to: LayerStep) -> Call:
    """Copy the key that another node has, or make one."""
    return "write_authkey", to.context.authkey


def start_corosync_argv(to: LayerStep) -> Call:
    """Start corosync, which must not wait for nodes that are off."""
    return "start_corosync", *_node_ids(to.config, set(to.context.facts.nodes_fenced))


def start_dlm_argv(to: LayerStep) -> Call:
    """Start the lock manager. It would switch off each node that does not join it, so it is told of nodes that are off,
    only vote, or are in maintenance without a lock manager."""
    facts = to.context.facts
    kept = {node.name for node in facts.nodes if node.maintenance and node.layer("dlm").state is Layer.DOWN}
    return "start_dlm", *_node_ids(to.config, {*facts.nodes_fenced, *kept, *to.config.quorum_only_nodes})


def _node_ids(config: Config, nodes: set[str]) -> list[str]:
    return [str(number) for number, node in enumerate(config.node_names, 1) if node in nodes]


def render_corosync_conf(config: Config) -> str:
    """Membership over the replication addresses, the same file on every node."""
    nodes = (
        brace_block("node", f"name: {name}", f"nodeid: {number}", f"ring0_addr: {replication_address(config, name)}")
        for number, name in enumerate(config.node_names, 1)
    )
    return join_nonempty_lines(
        f"# {GENERATED_FILE_NOTICE}",
        brace_block(
            "totem",
            "version: 2",
            f"cluster_name: {config.cluster.name}",
            "transport: knet",
            f"token: {config.corosync.token}",
            "crypto_cipher: aes256",
            "crypto_hash: sha256",
            brace_block("interface", "linknumber: 0", f"mcastport: {config.corosync.port}"),
        ),
        brace_block("nodelist", *nodes),
        brace_block("quorum", "provider: corosync_votequorum", "two_node: 1" if len(config.node_names) == 2 else ""),
        brace_block("logging", "to_stderr: no", "to_logfile: no", "to_syslog: yes"),
    )


def render_dlm_conf(config: Config) -> str:
    """The lock manager's configuration: whether it has lost nodes fenced, and by which program."""
    fencing = config.arbiter.has_handler
    return join_nonempty_lines(
        f"# {GENERATED_FILE_NOTICE}", f"enable_fencing={int(fencing)}", f"fence_all {FENCE_PATH}" if fencing else ""
    )


def corosync_and_dlm_files(config: Config, node: str) -> Iterator[NodeFile]:
    """The files of one node. A node that only votes has no lock manager."""
    yield NodeFile("/etc/corosync/corosync.conf", render_corosync_conf(config))
    if node in config.storage_nodes:
        yield NodeFile("/etc/dlm/dlm.conf", render_dlm_conf(config))


def corosync_and_dlm_programs(config: Config, node: str) -> tuple[str, ...]:
    """The programs that one node needs."""
    return ("corosync", "dlm_controld") if node in config.storage_nodes else ("corosync",)


SUBJECT = Subject(
    hung_since=parse.uptime_when_locks_hung,
    layers={
        "authkey": LayerDriver(
            fact_reader(parse.corosync_authkey_state, version=parse.authkey_digest), write_authkey_argv
        ),
        "corosync": make_systemd_layer_driver(
            debian_unit_of("corosync"), start_corosync_argv, call("stop_corosync"), parse.corosync_state
        ),
        "dlm": make_systemd_layer_driver(
            debian_unit_of("dlm"),
            start_dlm_argv,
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
    files=corosync_and_dlm_files,
    programs=corosync_and_dlm_programs,
)
