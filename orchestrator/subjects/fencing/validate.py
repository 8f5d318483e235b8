"""Finds mistakes in [node.NAME.fence], and in what the cluster's arbiter needs."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator

from orchestrator.config.sections import Config
from orchestrator.subjects.fencing.all_arbiters import DRIVERS
from orchestrator.subjects.fencing.section import (
    AGENTS_WITHOUT_POWER_OFF,
    CYCLE,
    FenceDeviceSection,
    FenceSection,
    cuts_no_power_message,
    uses_cycle_method,
)

CONTROL = re.compile(r"[\x00-\x08\x0a-\x1f\x7f]")
"""What no line of text has; a tab may be."""
OPTION = re.compile(r"[A-Za-z][A-Za-z0-9_-]*")
MODES = ("agent", "manual")
ACTIONS = ("off", "reboot")
MOST_DEVICES = 8


def mistakes(config: Config) -> Iterator[str]:
    """Yield each as `key: what was expected`."""
    for name, node in config.node.items():
        yield from fence_problems(name, node.fence, uses_cman=config.cluster.uses_cman)
        yield from unsafe_agent_problems(name, node.fence)
        options = node.fence.options if node.fence is not None and config.cluster.uses_cman else {}
        for key in (key for key, value in options.items() if value != value.rstrip()):
            yield (
                f"node.{name}.fence.options.{key}: no blanks at its end were expected: the agents of profile rhcs do "
                "not get them"
            )


def conflicts(config: Config) -> Iterable[str]:
    """What the arbiter needs, and cluster.toml lacks."""
    return DRIVERS[config.arbiter].problems(config)


def describe_fencing(config: Config) -> str:
    """The line about fencing in what `check` says of cluster.toml."""
    return f"fencing: {DRIVERS[config.arbiter].summary(config)}"


def fence_problems(node: str, fence: FenceSection | None, *, uses_cman: bool) -> Iterator[str]:
    """What is wrong in one [node.NAME.fence], each as `key: what was expected`."""
    if fence is None:
        return
    at = f"node.{node}.fence"
    if fence.agent == "fence_manual":
        yield (
            f'{at}.agent: fence_manual does not exist since cluster 3 (Fedora 14, RHEL 6). Write method = "manual". '
            f"After you have switched {node} off, confirm that with `orchestrate fence-ack {node}`"
        )
    if fence.method not in MODES:
        yield f"{at}.method: agent or manual was expected, found {fence.method!r}"
    if fence.action not in ACTIONS:
        yield f"{at}.action: off or reboot was expected, found {fence.action!r}"
    for name, device in fence.configured_devices.items():
        yield from _device_problems(node, name, device, needs_agent=fence.method == "agent")
    if not fence.device:
        return
    if not fence.agent and (fence.options or fence.timeout):
        yield f"{at}.agent: options and timeout of this section need an agent. Each device has its own"
    if uses_cman:
        yield f"{at}.device: profile rhcs has one agent for each node"
    if len(fence.device) > MOST_DEVICES:
        yield f"{at}.device: at most {MOST_DEVICES} devices were expected, found {len(fence.device)}"
    yield from unsafe_agent_problems(node, fence)


def _device_key_path(node: str, device: str) -> str:
    return f"node.{node}.fence.device.{device}" if device else f"node.{node}.fence"


def _device_problems(node: str, name: str, device: FenceDeviceSection, *, needs_agent: bool) -> Iterator[str]:
    at = _device_key_path(node, name)
    if name and not re.fullmatch(r"[A-Za-z0-9][A-Za-z0-9_-]{0,29}", name):
        yield f"{at}: a name of at most 30 letters a to z, digits, _ and - was expected"
    if needs_agent and not re.fullmatch(r"fence_[a-z0-9_]+", device.agent):
        yield f"{at}.agent: a program like fence_ipmilan was expected, found {device.agent!r}"
    if "action" in device.options:
        yield f"{at}.options.action: write it as node.{node}.fence.action"
    yield from (
        f"{at}.options.{key}: remove it, because orchestrate sets it"
        for key in ("name", "agent")
        if key in device.options
    )
    yield from (
        f"{at}.options.{key}: a name and one line of text were expected"
        for key, value in device.options.items()
        if not OPTION.fullmatch(key) or CONTROL.search(value)
    )


def unsafe_agent_problems(node: str, fence: FenceSection | None) -> Iterator[str]:
    """Yield the agents and options that are refused, in the form of `fence_problems`."""
    for name, device in fence.configured_devices.items() if fence is not None and fence.method == "agent" else ():
        at = _device_key_path(node, name)
        if device.agent in AGENTS_WITHOUT_POWER_OFF:
            yield (
                f"{at}.agent: {cuts_no_power_message(device.agent)}. Name an agent for the node's BMC, power strip or "
                'hypervisor, or write method = "manual"'
            )
        if uses_cycle_method(device.options):
            yield f"{at}.options.method: {CYCLE}. Remove this option"
        yield from (
            f"{at}.options.{key}: only Pacemaker reads this option. Remove it, and write the outlet or virtual machine "
            f'of {node} as plug = "..." if the agent needs one'
            for key in device.options
            if key.startswith("pcmk_")
        )
