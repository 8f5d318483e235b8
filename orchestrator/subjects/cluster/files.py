"""Writes the files of corosync and the lock manager from cluster.toml."""

from __future__ import annotations

from collections.abc import Iterator

from orchestrator.config import Config, replication_address
from orchestrator.layers.node_file import NodeFile
from orchestrator.text.config_syntax_helpers import FENCE_PATH, GENERATED_FILE_NOTICE, brace_block, join_nonempty_lines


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
