"""Writes the files of Fedora 14 and RHEL 6 from cluster.toml, and names the programs that the layers need."""

from __future__ import annotations

from pathlib import Path

from orchestrator.config import Config
from orchestrator.layers.node_file import NodeFile
from orchestrator.subjects.fencing.section import FenceSection
from orchestrator.subjects.samba.files import render_samba_conf
from orchestrator.text.config_syntax_helpers import FENCE_PATH, GENERATED_FILE_NOTICE, join_nonempty_lines
from orchestrator.text.node_parts import PLACES
from states.health.boot_order import lvm_reject_pattern

FENCE_SCRIPT = Path(__file__).with_name("fence.sh").read_text("utf-8")
XML = str.maketrans({"&": "&amp;", "<": "&lt;", ">": "&gt;", '"': "&quot;", "'": "&#x27;"})
CLUSTER_CONF = "/etc/cluster/cluster.conf"
CMAN = ("CMAN_QUORUM_TIMEOUT=120", "FENCED_MEMBER_DELAY=45", "FENCE_JOIN_TIMEOUT=60")
"""Timeouts in /etc/sysconfig/cman, in seconds."""
PROGRAMS = ("cman_tool", "fence_tool", "ccs_config_validate", "clvmd", "vgs", "mkfs.gfs2", "clustat")


def rhcs_required_programs(config: Config) -> tuple[str, ...]:
    """The programs that each node needs."""
    smbd = ("smbd",) if config.share and config.samba.clustering != "none" else ()
    agents = {node.fence.agent for node in config.node.values() if node.fence is not None and node.fence.is_automatic}
    return (*PROGRAMS, *smbd, *sorted(agents))


def rhcs_config_files(config: Config) -> tuple[NodeFile, ...]:
    """Every file of the stack, the same on both nodes. cluster.conf has version 1 here; the real version is filled
    in when it is written."""
    secret = any(node.fence is not None and node.fence.options for node in config.node.values())
    found = [
        NodeFile(CLUSTER_CONF, render_cluster_conf(config), "0640" if secret else "0644", secret=secret),
        NodeFile("/etc/sysconfig/cman", join_nonempty_lines(f"# {GENERATED_FILE_NOTICE}", *CMAN)),
        NodeFile("/etc/sysconfig/clvmd", join_nonempty_lines(f"# {GENERATED_FILE_NOTICE}", 'CLVMDOPTS="-I cman"')),
    ]
    if config.share and config.samba.clustering != "none":
        found.append(NodeFile(PLACES["SHARES_CONF"], render_samba_conf(config)))
    if config.arbiter.has_handler:
        found.append(NodeFile(FENCE_PATH, FENCE_SCRIPT, "0755", ours=True))
        methods = (
            f"{number} {name} {'manual' if _automatic_fence_agent(config, name) is None else 'agent'}\n"
            for number, name in enumerate(config.node, 1)
        )
        found.append(NodeFile(f"{PLACES['FENCE_SETTINGS']}/nodes", "".join(methods)))
    return tuple(found)


def render_cluster_conf(config: Config, version: int = 1) -> str:
    """Render cluster.conf as `ccs_tool create -2`, `addfence` and `addnode` would make it, with an agent's options as
    attributes of its device.

    A node whose fence is a human has an empty <fence/>: fenced then waits for `fence_ack_manual`.
    """
    nodes = "".join(_render_cluster_node(config, name, number) for number, name in enumerate(config.node_names, 1))
    devices = "".join(
        _render_fence_device(name, agent)
        for name in config.node_names
        if (agent := _automatic_fence_agent(config, name)) is not None
    )
    return f"""\
<?xml version="1.0"?>
<!-- {GENERATED_FILE_NOTICE} -->
<cluster name="{config.cluster.name.translate(XML)}" config_version="{version}">
	<cman two_node="1" expected_votes="1" port="{config.corosync.port}"/>
	<totem token="{config.corosync.token}"/>
	<!-- a node that starts alone waits so long for the other before it has it fenced -->
	<fence_daemon clean_start="0" post_fail_delay="0" post_join_delay="60"/>
	<clusternodes>
{nodes}	</clusternodes>
	<fencedevices>
{devices}	</fencedevices>
	<rm/>
</cluster>
"""


def _automatic_fence_agent(config: Config, name: str) -> FenceSection | None:
    fence = config.node[name].fence
    return fence if fence is not None and fence.is_automatic else None


def _render_cluster_node(config: Config, name: str, number: int) -> str:
    agent, fence = _automatic_fence_agent(config, name), "\t\t\t<fence/>"
    if agent is not None:
        delay = (
            f' delay="{config.corosync.fence_delay:g}"'
            if name == config.storage_nodes[0] and config.corosync.fence_delay
            else ""
        )
        fence = f"""\
			<fence>
				<method name="1">
					<device name="fence_{name.translate(XML)}" action="{agent.action}"{delay}/>
				</method>
			</fence>"""
    return f"""\
		<clusternode name="{name.translate(XML)}" nodeid="{number}" votes="1">
{fence}
		</clusternode>
"""


def _render_fence_device(name: str, agent: FenceSection) -> str:
    options = "".join(f' {key}="{value.translate(XML)}"' for key, value in agent.options.items())
    return f'\t\t<fencedevice name="fence_{name.translate(XML)}" agent="{agent.agent}"{options}/>\n'


def render_lvm_filter(config: Config, node: str) -> str:
    """LVM's `filter` on one node, which refuses DRBD's disks. It must have no "a" pattern, because a disk has
    several names (lvm.conf(5))."""
    return f"[ {', '.join(lvm_reject_pattern(disk) for disk in config.backing_disks_on_node(node))} ]"
