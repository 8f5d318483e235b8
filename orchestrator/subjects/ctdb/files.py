"""Writes the files of ctdb from cluster.toml."""

from __future__ import annotations

import ipaddress
import math
import shlex
from collections.abc import Iterator

from orchestrator.config import Config, replication_address
from orchestrator.layers.node_file import NodeFile, TextsOnNode
from orchestrator.subjects.ctdb.follow import WATCH_FUNCTIONS
from orchestrator.text.config_syntax_helpers import GENERATED_FILE_NOTICE, ini_section, join_nonempty_lines
from orchestrator.text.node_parts import PLACES
from orchestrator.text.read_shell_scripts import read_scripts
from states.model.change import Change

CTDB_CONF, CTDB_NODES = "/etc/ctdb/ctdb.conf", "/etc/ctdb/nodes"
EVENT_SCRIPT = PLACES["CTDB_EVENT_SCRIPT"]
SCRIPTS_HOOK = PLACES["CTDB_HOOK"]
ONLY_WITH_MOUNT = 'ExecCondition=/bin/grep -q " gfs2 " /proc/mounts'
"""Without the mount, ctdb would take its recovery lock on the node's own disk. ConditionPathIsMountPoint would make
systemd itself wait for a GFS2 that hangs."""
LOCKS_IN_MEMORY = """\
# Each open of a file changes these databases, and they have the sessions' keys. ctdb empties them at its start anyway.
ExecStartPre=-/bin/sh -c 'mountpoint -q {0} || mount -t tmpfs -o mode=0755 {1} {0}'
ExecStopPost=-/bin/umount --lazy --quiet {1}""".format("/var/lib/ctdb/volatile", "orchestrate-ctdb")
INTERFACE_OPTIONS = f"""\
# {GENERATED_FILE_NOTICE}
# ctdb_killtcp would hold an address back for five seconds. 08.orchestrate has the new node reset the connections.
kill_tcp_connections() {{ :; }}
"""
LONGEST_LEADER_TIMEOUT_SECONDS = 10
"""Clients wait that long if only the leader's ctdb is killed."""
WHY_NOT_REALTIME = (
    "# with it, a starting ctdb was seen to stall a small node for two seconds, long enough for corosync to lose it"
)


def ctdb_recovery_lock_path(config: Config) -> str:
    """A file on the first shared file system. The ctdb node that holds its lock leads the others."""
    first = next(iter(config.share.values()))
    return f"{config.filesystem[first.filesystem].mount}/.ctdb/recovery"


def _keepalive_seconds(config: Config) -> int:
    return max(5, math.ceil(config.node_loss_seconds))  # GFS2 waits for corosync anyway


def _leader_timeout_lines(config: Config) -> tuple[str, ...]:
    """An election fails while ctdb still counts the dead leader as connected, and the next one comes a whole time-out
    later. So the first one has to begin after the keepalives have ended. Each of the two can be off by a second."""
    seconds = _keepalive_seconds(config) + 2
    return (f"leader timeout = {seconds}",) if seconds <= LONGEST_LEADER_TIMEOUT_SECONDS else ()


def render_ctdb_conf(config: Config, *cluster_lines: str) -> str:
    """ctdb's configuration: the recovery lock, and the services that ctdb leaves to `orchestrate`."""
    return join_nonempty_lines(
        f"# {GENERATED_FILE_NOTICE}",
        ini_section("logging", "location = syslog"),
        ini_section("cluster", f"recovery lock = {ctdb_recovery_lock_path(config)}", *cluster_lines),
        ini_section("legacy", WHY_NOT_REALTIME, "realtime scheduling = false"),
    )


def wished_addresses(config: Config) -> tuple[str, ...]:
    """The addresses that move, with their prefixes, spelled as `ip` prints them."""
    return tuple(str(ipaddress.ip_interface(one)) for one in config.samba.addresses)


def durable_handle_lines(config: Config) -> tuple[str, ...]:
    """For [global]. Samba grants no durable handle while it passes locks on to the kernel (smb.conf(5))."""
    return ("posix locking = no", "kernel share modes = no") if config.samba.addresses else ()


def _tunables(config: Config) -> dict[str, int]:
    """See ctdb-tunables(7)."""
    return {
        "DatabaseHashSize": 10007,  # as smbd's own for open files. Clients wait while a recovery locks each chain
        "KeepaliveInterval": 1,
        "KeepaliveLimit": _keepalive_seconds(config),
        "MonitorInterval": 12,  # each time, it starts a process for each event script
        "RecoveryBanPeriod": 30,  # recoveries fail while GFS2 waits for a fence, and the node may be the only one left
        "RerecoveryTimeout": 2,  # each start waits for it
        "TakeoverTimeout": 30,  # the NFS server may start with an address
        "VacuumInterval": 120,  # each time, ctdb starts a process for each database
    }


def render_event_script(config: Config) -> str:
    """The program with which ctdb asks smbd, and the network of the clients."""
    tunables = shlex.join(f"{name}={value}" for name, value in _tunables(config).items())
    own = (f"subjects/ctdb/{name}.sh" for name in ("network", "election", "failback", "event"))
    functions = read_scripts("node/load.sh", *WATCH_FUNCTIONS, *own)
    ours = f"set_our_tunables() {{ set_tunables {tunables}; }}"
    return join_nonempty_lines("#!/bin/sh", f"# {GENERATED_FILE_NOTICE}", functions, ours, 'handle_event "$@"')


def runs_ctdb(config: Config, node: str) -> bool:
    """True if the node has the layer `ctdb`."""
    return bool(config.share) and config.samba.clustering == "ctdb" and node in config.storage_nodes


def ctdb_files(config: Config, node: str) -> Iterator[NodeFile]:
    """The files of one node."""
    if runs_ctdb(config, node):
        ends = f"ExecStopPost=-{EVENT_SCRIPT} ended" if config.samba.addresses else ""
        drop_in = join_nonempty_lines(f"# {GENERATED_FILE_NOTICE}", "[Service]", ONLY_WITH_MOUNT, LOCKS_IN_MEMORY, ends)
        yield NodeFile(PLACES["CTDB_DROP_IN"], drop_in, ours=True)  # first: Debian's unit starts once it has the nodes
        addresses = "".join(f"{replication_address(config, name)}\n" for name in config.storage_nodes)
        yield NodeFile(CTDB_NODES, addresses)
        timeout = _leader_timeout_lines(config) if config.samba.addresses else ()  # only then the tunables are ours
        yield NodeFile(CTDB_CONF, render_ctdb_conf(config, *timeout))
    if runs_ctdb(config, node) and config.samba.addresses:
        # ctdb's own list needs the node's interfaces. This one makes a change wait for `up`.
        wished = join_nonempty_lines(*sorted(wished_addresses(config)), config.samba.interface)
        yield NodeFile(PLACES["CTDB_ADDRESSES"], wished, describe=_describe_address_changes)
        yield NodeFile("/etc/ctdb/events/legacy/10.interface.options", INTERFACE_OPTIONS)
        yield NodeFile(EVENT_SCRIPT, render_event_script(config), "0755", ours=True)
        hook = join_nonempty_lines(f"# {GENERATED_FILE_NOTICE}", read_scripts("subjects/ctdb/spare_monitors.sh"))
        yield NodeFile(SCRIPTS_HOOK, hook, "0755", ours=True)


def _describe_address_changes(file: NodeFile, on_node: TextsOnNode) -> Iterator[Change]:
    old, new = ({line for line in text.split() if "/" in line} for text in (on_node(file.path), file.text))
    yield from (Change(f"Clients can now use the address {one}.") for one in sorted(new - old) if old)
    yield from (Change(f"Clients lose the address {one}.", needs_consent=True) for one in sorted(old - new))
