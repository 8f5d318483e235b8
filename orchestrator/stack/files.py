"""Writes the files of the layers above DRBD from cluster.toml, and names the programs that the layers need."""

from __future__ import annotations

import ipaddress
from pathlib import Path

from attrs import field, frozen

from orchestrator.config import Config, replication_address
from orchestrator.probes.stack import LVM_CONF, NO_DEVICES_FILE
from orchestrator.text.file_templates import (
    FENCE_PATH,
    GENERATED_FILE_NOTICE,
    brace_block,
    ini_section,
    join_nonempty_lines,
)
from states.advice.boot_order import lvm_reject_pattern

FENCE_SCRIPT = Path(__file__).with_name("fence.sh").read_text("utf-8")
FENCE_FOLDER = "/etc/orchestrate/fence/"

WHY_HIDDEN = """\
# The disks below DRBD are DRBD's: who activates a volume on one of them changes data behind its back. No "a" pattern
# may follow: a disk with one name that is accepted is accepted, and each has several (lvm.conf(5), filter)."""
WHY_NO_DEVICES_FILE = "# With a devices file LVM ignores every filter (lvmdevices(8))."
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


@frozen
class NodeFile:
    """A file that a node has to have. `mode`: as chmod takes it. `secret`: its lines are never shown. `ours`: a
    program of this package, which a newer one replaces without a question. `earlier`: what an earlier release
    wrote, which is replaced in the same way."""

    path: str
    text: str = field(repr=False)  # with a password in it, some of them
    mode: str = "0644"
    secret: bool = False
    ours: bool = False
    earlier: tuple[str, ...] = field(default=(), repr=False)


def required_programs(config: Config, node: str) -> tuple[str, ...]:
    """The programs and libraries that a node needs. `states/model/distributions.py` has their packages."""
    if node in config.quorum_only_nodes:
        return ("corosync",)
    wanted = ["corosync", "dlm_controld", "lvmlockd", "vgs", "mkfs.gfs2"]
    if config.share and config.samba.clustering != "none":
        wanted += ["smbd", *(["ctdbd", "samba/vfs/fileid.so"] if config.samba.clustering == "ctdb" else [])]
    wanted += ["exportfs"] if config.nfs.node == node else []
    agents = {
        one.agent
        for node in config.node.values()
        if node.fence is not None
        for one in node.fence.usable_devices.values()
    }
    return (*wanted, *sorted(agents))


def stack_config_files(config: Config, node: str) -> tuple[NodeFile, ...]:
    """Every file of the stack on one node, except the cluster's key."""
    if node in config.quorum_only_nodes:
        return (NodeFile("/etc/corosync/corosync.conf", render_corosync_conf(config)),)
    found = [
        NodeFile("/etc/corosync/corosync.conf", render_corosync_conf(config)),
        NodeFile("/etc/dlm/dlm.conf", render_dlm_conf(config)),
        NodeFile(LVM_CONF, render_lvm_conf(config, node), earlier=(render_lvm_conf(config, node, devices_file=True),)),
    ]
    if config.share and config.samba.clustering != "none":
        found.append(NodeFile("/etc/samba/orchestrate.conf", render_samba_conf(config)))
    if config.share and config.samba.clustering == "ctdb":
        found.append(
            NodeFile(
                "/etc/ctdb/nodes", "".join(f"{replication_address(config, name)}\n" for name in config.storage_nodes)
            )
        )
        found.append(NodeFile("/etc/ctdb/ctdb.conf", render_ctdb_conf(config)))
    if any(
        section.fence is not None for section in config.node.values()
    ):  # one of them alone: for hands, and for a recovery
        found += render_fence_files(config)
    return tuple(found)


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
    fencing = config.fencing_mode != "none"
    return join_nonempty_lines(
        f"# {GENERATED_FILE_NOTICE}", f"enable_fencing={int(fencing)}", f"fence_all {FENCE_PATH}" if fencing else ""
    )


def render_lvm_conf(config: Config, node: str, *, devices_file: bool = False) -> str:
    """Switches LVM's lock daemon on, and hides DRBD's disks from LVM. `devices_file`: leave LVM's devices file in
    use, as earlier releases did."""
    hidden = ", ".join(lvm_reject_pattern(disk) for disk in config.backing_disks_on_node(node))
    unlisted = () if devices_file else (WHY_NO_DEVICES_FILE, NO_DEVICES_FILE)
    return join_nonempty_lines(
        f"# {GENERATED_FILE_NOTICE}",
        brace_block("global", "use_lvmlockd = 1"),
        brace_block("devices", WHY_HIDDEN, f"global_filter = [ {hidden} ]", *unlisted),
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


def render_fence_files(config: Config) -> list[NodeFile]:
    """The fencing program, its lists of nodes, devices and addresses, and the options of each agent. All nodes get the
    same files, so a node also finds its own line there."""
    devices, found = [], []
    for name, node in config.node.items():
        for label, device in node.fence.configured_devices.items() if node.fence is not None else ():
            file = f"{name}+{label}" if label else name
            options = "".join(f"{key}={quote_fence_agent_option(value)}\n" for key, value in device.options.items())
            as_written = "".join(f"{key}={value}\n" for key, value in device.options.items())
            found.append(NodeFile(f"{FENCE_FOLDER}{file}", options, "0600", secret=True, earlier=(as_written,)))
            if node.fence is not None and node.fence.is_automatic:
                devices.append(f"{name} {device.level} {device.agent} {file} {device.timeout:g}\n")
    addresses = (" ".join((name, *node_only_addresses(config, name))) + "\n" for name in config.node_names)
    return [
        NodeFile(FENCE_PATH, FENCE_SCRIPT, "0755", ours=True),
        NodeFile(
            f"{FENCE_FOLDER}nodes",
            _render_fence_node_list(config),
            earlier=(_render_fence_node_list(config, trusting=True),),
        ),
        NodeFile(f"{FENCE_FOLDER}+devices", "".join(devices), ours=True),
        NodeFile(f"{FENCE_FOLDER}+addresses", "".join(addresses), ours=True),
        *found,
    ]


def _render_fence_node_list(config: Config, *, trusting: bool = False) -> str:
    """The list of nodes, in the form that the scripts of earlier releases read, too: one of them may be running.
    `trusting`: with every agent, as these releases wrote it."""
    table = []
    for number, (name, node) in enumerate(config.node.items(), 1):
        fence, votes = node.fence, "" if node.storage else " votes"
        if fence is None:
            table += [f"{number} {name} manual - off 20 0{votes}\n"] if votes else []
            continue
        delay = config.corosync.fence_delay if name == config.storage_nodes[0] else 0.0
        method = fence.method if trusting or fence.is_automatic else "manual"
        table.append(
            f"{number} {name} {method} {fence.agent or '-'} {fence.action} {fence.timeout or 20:g} {delay:g}{votes}\n"
        )
    return "".join(table)


def node_only_addresses(config: Config, node: str) -> tuple[str, ...]:
    """Addresses at which only this node can answer, DRBD's first. An address for SSH with another port, or behind a
    proxy, may be that of a router, which still answers when the node is off."""
    section = config.node[node]
    direct = section.port == 22 and not config.ssh.proxy_command
    drbd = (config.resource_placement(name, node).address for name in config.resource if node in config.storage_nodes)
    return tuple(
        one for one in dict.fromkeys((next(drbd, ""), section.address if direct else "")) if _is_unique_ip_address(one)
    )


def _is_unique_ip_address(address: str) -> bool:
    try:
        found = ipaddress.ip_address(address)
    except ValueError:  # a name: the nodes may resolve it in another way, or not at all
        return False
    return not (found.is_loopback or found.is_unspecified or found.is_link_local)


def quote_fence_agent_option(value: str) -> str:
    """Write an option so that the agent reads it unchanged. An agent removes blanks at the end of a line, then a
    pair of quotes around the value (fencing.py, _parse_input_stdin)."""
    quoted = len(value) > 1 and value.startswith('"') and value.endswith('"')
    return f'"{value}"' if quoted or value != value.rstrip() else value
