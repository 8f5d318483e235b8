"""Writes the fencing program and its lists of nodes and devices from cluster.toml."""

from __future__ import annotations

import ipaddress

from orchestrator.config import Config
from orchestrator.layers.node_file import NodeFile
from orchestrator.subjects.fencing.all_arbiters import DRIVERS
from orchestrator.text.config_syntax_helpers import FENCE_PATH
from orchestrator.text.node_parts import PLACES

FENCE_FOLDER = f"{PLACES['FENCE_SETTINGS']}/"


def render_fence_files(config: Config) -> list[NodeFile]:
    """The fencing program, its lists of nodes, devices and addresses, and the options of each agent. All nodes get the
    same files, so a node also finds its own line there."""
    devices, found = [], []
    for name, node in config.node.items():
        for label, device in node.fence.configured_devices.items() if node.fence is not None else ():
            file = f"{name}+{label}" if label else name
            options = "".join(f"{key}={quote_fence_agent_option(value)}\n" for key, value in device.options.items())
            found.append(NodeFile(f"{FENCE_FOLDER}{file}", options, "0600", secret=True))
            if node.fence is not None and node.fence.is_automatic:
                devices.append(f"{name} {device.level} {device.agent} {file} {device.timeout:g}\n")
    addresses = (" ".join((name, *addresses_unique_to_node(config, name))) + "\n" for name in config.node_names)
    return [
        NodeFile(FENCE_PATH, fence_script(config), "0755", ours=True),
        NodeFile(f"{FENCE_FOLDER}nodes", _render_fence_node_list(config)),
        NodeFile(f"{FENCE_FOLDER}+devices", "".join(devices), ours=True),
        NodeFile(f"{FENCE_FOLDER}+addresses", "".join(addresses), ours=True),
        *found,
    ]


def fence_script(config: Config) -> str:
    """The fencing program."""
    return DRIVERS[config.arbiter].handler(config)


def _render_fence_node_list(config: Config) -> str:
    """The list of nodes, in the form that the scripts of earlier releases read, too: one of them may be running."""
    table = []
    for number, (name, node) in enumerate(config.node.items(), 1):
        fence, votes = node.fence, "" if node.storage else " votes"
        if fence is None:
            table += [f"{number} {name} manual - off 20 0{votes}\n"] if votes else []
            continue
        delay = config.corosync.fence_delay if name == config.storage_nodes[0] else 0.0
        table.append(
            f"{number} {name} {fence.method} {fence.agent or '-'} {fence.action} {fence.timeout or 20:g} {delay:g}{votes}\n"
        )
    return "".join(table)


def addresses_unique_to_node(config: Config, node: str) -> tuple[str, ...]:
    """Addresses at which only this node can answer, DRBD's first. An address for SSH with another port, or behind a
    proxy, may be that of a router, which still answers when the node is off."""
    address, port = config.ssh_endpoint_on_nodes(node)
    direct = port == 22 and (config.supervise.on_nodes or not config.ssh.proxy_command)
    drbd = (config.resource_placement(name, node).address for name in config.resource if node in config.storage_nodes)
    return tuple(
        one for one in dict.fromkeys((next(drbd, ""), address if direct else "")) if _is_routable_ip_address(one)
    )


def _is_routable_ip_address(address: str) -> bool:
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


def fence_files_of_node(config: Config, node: str) -> list[NodeFile]:
    """The files of one node beside a shared file system. One fence is enough, because `orchestrate fence` and a
    recovery use it."""
    fenced = any(section.fence is not None for section in config.node.values())
    return render_fence_files(config) if fenced and node in config.storage_nodes else []


def fence_agents_of_node(config: Config, node: str) -> list[str]:
    """The agents that one node needs."""
    fences = (section.fence for section in config.node.values() if section.fence is not None)
    agents = {device.agent for fence in fences for device in fence.usable_devices.values()}
    return sorted(agents) if node in config.storage_nodes else []
