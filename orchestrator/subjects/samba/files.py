"""Writes the files of Samba from cluster.toml."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator

from orchestrator.config import Config
from orchestrator.config.stack_sections import SambaSection
from orchestrator.layers.node_file import NodeFile, TextsOnNode
from orchestrator.subjects.ctdb.files import durable_handle_lines
from orchestrator.subjects.domain.settings import domain_global_lines
from orchestrator.subjects.flusher.samba_lines import flusher_global_lines, takes_modules
from orchestrator.subjects.samba.changes import describe_samba_changes
from orchestrator.subjects.samba.share_lines import PRIVATE_FOLDER_SCRIPT, guest_lines, share_lines
from orchestrator.subjects.users.settings import identity_global_lines, restricting_section
from orchestrator.text.config_syntax_helpers import GENERATED_FILE_NOTICE, ini_section, join_nonempty_lines
from orchestrator.text.node_parts import PLACES
from orchestrator.text.read_shell_scripts import read_scripts
from states.model.change import Change

# Keeps samba-dcerpcd running beside a clustered smbd. It passes name lookups and password changes to its workers.
#
# If smbd starts it on demand, it runs nine programs for the first request after each idle minute, and drops that
# request if its worker needs more than 10 s to start. A daemon has no such limit. If the daemon ends, smbd starts it
# on demand again.


ON_DEMAND = "rpc start on demand helpers"
DROP_IN = f"""\
# {GENERATED_FILE_NOTICE}
[Service]
# With this capability, GFS2 would not count what administrators write for any quota.
CapabilityBoundingSet=~CAP_SYS_RESOURCE
# Starts samba-dcerpcd, unless smb.conf says that you do. It listens only on this node, and it ends with smbd.
ExecStartPost=-/bin/sh -c 'unset NOTIFY_SOCKET; \\
    testparm -s --parameter-name="{ON_DEMAND}" 2>/dev/null | grep -qx Yes && \\
    exec /usr/libexec/samba/samba-dcerpcd --foreground --libexec-rpcds --option="{ON_DEMAND}=no" \\
    --option=interfaces=lo --option="bind interfaces only=yes" &'
"""


def rpc_daemon_files(config: Config) -> Iterator[NodeFile]:
    """Yield the drop-in for smbd's unit that starts samba-dcerpcd. It is used only with ctdb's addresses, because smbd
    then starts before clients wait for it. It also needs the usual smb.conf, because the daemon reads that file."""
    if (
        config.samba.clustering == "ctdb"
        and config.samba.addresses
        and config.samba.smb_conf == SambaSection().smb_conf
    ):
        yield NodeFile(PLACES["SMBD_DROP_IN"], DROP_IN, ours=True)


SAMBA_ORIGIN = "# written by orchestrate from cluster.toml; included by smb.conf, which is yours"
CLUSTERED = (
    "clustering = yes",
    "ctdbd socket = /run/ctdb/ctdbd.socket",
    "vfs objects = fileid",
    "fileid:algorithm = fsname",
)


def _clustering_lines(config: Config) -> Iterable[str]:
    return CLUSTERED if config.samba.clustering == "ctdb" else ()


def _desktop_lines(config: Config) -> Iterator[str]:
    if config.samba.streams:
        yield "fruit:nfs_aces = no"  # a Mac would set its own modes, and so shut the other users of a share out
    if config.samba.multichannel is not None:
        yield f"server multi channel support = {'yes' if config.samba.multichannel else 'no'}"
    if config.samba.announce:
        yield "multicast dns register = no"  # smbd would announce the node's own name


def _lost_client_lines(config: Config) -> Iterator[str]:
    """Keepalives find an idle client gone, and the last option one that has not confirmed data. Linux waits two hours."""
    if (seconds := config.samba.lost_client_seconds) and not config.cluster.uses_cman:
        keepalive = f"TCP_KEEPIDLE={seconds // 2} TCP_KEEPINTVL={seconds // 12} TCP_KEEPCNT=6"
        yield f"socket options = TCP_NODELAY {keepalive} TCP_USER_TIMEOUT={seconds * 1000}"


def _closing_lines(config: Config) -> Iterator[str]:
    """`up` writes that file for each node. Samba skips it while it is missing."""
    if takes_modules(config):
        yield f"include = {PLACES['CLOSED_CONF']}"


GLOBAL_LINES: tuple[Callable[[Config], Iterable[str]], ...] = (
    _clustering_lines,
    _closing_lines,
    durable_handle_lines,
    guest_lines,
    _desktop_lines,
    domain_global_lines,
    identity_global_lines,
    _lost_client_lines,
    flusher_global_lines,
)
"""Each gives lines for [global], and none if cluster.toml does not ask for its subject."""


def render_samba_conf(config: Config) -> str:
    """Samba's configuration of the shares."""
    return join_nonempty_lines(
        SAMBA_ORIGIN,
        ini_section("global", *(line for lines in GLOBAL_LINES for line in lines(config))),
        *("\n" + ini_section(name, *share_lines(config, share)) for name, share in config.share.items()),
        restricting_section(config),
    )


def samba_files(config: Config, node: str) -> Iterator[NodeFile]:
    """The files of one node."""
    clustering = _clustering_on_node(config, node)
    if clustering != "none":
        yield NodeFile(PLACES["SHARES_CONF"], render_samba_conf(config), describe=_describe_changes)
        yield from rpc_daemon_files(config)
        if any(share.private for share in config.share.values()):
            script = read_scripts("subjects/samba/private_folder.sh")
            yield NodeFile(PRIVATE_FOLDER_SCRIPT, f"# {GENERATED_FILE_NOTICE}\n{script}", ours=True)


def samba_programs(config: Config, node: str) -> tuple[str, ...]:
    """The programs and libraries that one node needs."""
    programs = {"none": (), "plain": ("smbd",), "ctdb": ("smbd", "ctdbd", "samba/vfs/fileid.so")}
    return programs[_clustering_on_node(config, node)]


def _clustering_on_node(config: Config, node: str) -> str:
    return config.samba.kind if config.share and node in config.storage_nodes else "none"


def _describe_changes(file: NodeFile, on_node: TextsOnNode) -> Iterator[Change]:
    return describe_samba_changes(on_node(file.path), file.text)
