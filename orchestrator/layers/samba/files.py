"""Writes the files of Samba and ctdb from cluster.toml."""

from __future__ import annotations

from collections.abc import Iterator

from orchestrator.config import Config, replication_address
from orchestrator.layers.node_file import NodeFile
from orchestrator.text.config_syntax_helpers import GENERATED_FILE_NOTICE, ini_section, join_nonempty_lines

WHY_NOT_REALTIME = (
    "# with it, a starting ctdb was seen to stall a small node for two seconds, long enough for corosync to lose it"
)
SAMBA_ORIGIN = "# written by orchestrate from cluster.toml; included by smb.conf, which is yours"
CLUSTERED = (
    "clustering = yes",
    "ctdbd socket = /run/ctdb/ctdbd.socket",
    "vfs objects = fileid",
    "fileid:algorithm = fsname",
)


def ctdb_recovery_lock_path(config: Config) -> str:
    """A file on the first shared file system. The ctdb node that holds its lock leads the others."""
    first = next(iter(config.share.values()))
    return f"{config.filesystem[first.filesystem].mount}/.ctdb/recovery"


def render_ctdb_conf(config: Config) -> str:
    """ctdb's configuration: the recovery lock, and the services that ctdb leaves to `orchestrate`."""
    return join_nonempty_lines(
        f"# {GENERATED_FILE_NOTICE}",
        ini_section("logging", "location = syslog"),
        ini_section("cluster", f"recovery lock = {ctdb_recovery_lock_path(config)}"),
        ini_section("legacy", WHY_NOT_REALTIME, "realtime scheduling = false"),
    )


def render_samba_conf(config: Config) -> str:
    """Samba's configuration of the shares."""
    parts = [SAMBA_ORIGIN, ini_section("global", *(CLUSTERED if config.samba.clustering == "ctdb" else ()))]
    for name, share in config.share.items():
        path = f"{config.filesystem[share.filesystem].mount}/{share.path}".rstrip("/")
        options = (f"{key} = {value}" for key, value in share.options.items())
        parts.append("\n" + ini_section(name, f"path = {path}", "read only = no", *options))
    return join_nonempty_lines(*parts)


def samba_files(config: Config, node: str) -> Iterator[NodeFile]:
    """The files of one node."""
    clustering = _clustering_on_node(config, node)
    if clustering != "none":
        yield NodeFile("/etc/samba/orchestrate.conf", render_samba_conf(config))
    if clustering == "ctdb":
        addresses = "".join(f"{replication_address(config, name)}\n" for name in config.storage_nodes)
        yield NodeFile("/etc/ctdb/nodes", addresses)
        yield NodeFile("/etc/ctdb/ctdb.conf", render_ctdb_conf(config))


def samba_programs(config: Config, node: str) -> tuple[str, ...]:
    """The programs and libraries that one node needs."""
    programs = {"none": (), "plain": ("smbd",), "ctdb": ("smbd", "ctdbd", "samba/vfs/fileid.so")}
    return programs[_clustering_on_node(config, node)]


def _clustering_on_node(config: Config, node: str) -> str:
    return config.samba.clustering if config.share and node in config.storage_nodes else "none"
