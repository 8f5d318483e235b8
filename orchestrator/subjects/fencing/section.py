"""[node.NAME.fence]: the agents that switch a node off, and those that cannot be trusted with it."""

from __future__ import annotations

from typing import Annotated

from attrs import field, frozen

from orchestrator.text.durations import SECONDS
from orchestrator.text.number_range import Range

LONGEST_TRY_SECONDS = 300
AROUND_A_TRY_SECONDS = 25.0
"""What the handler adds to a try: it reads the agent's metadata, kills an agent that does not end, and waits for the node
to fall silent."""

_SHARED_DISK = "only blocks shared storage, and DRBD writes to the node's own disks"
AGENTS_WITHOUT_POWER_OFF = {
    "fence_sbd": "only leaves a message on a disk. The daemon that obeys it runs with Pacemaker",
    "fence_watchdog": "only waits for sbd's watchdog, which runs with Pacemaker",
    "fence_sanlock": "only leaves a message on a disk, for a daemon that orchestrate does not watch",
    **dict.fromkeys(
        (
            "fence_scsi",
            "fence_mpath",
            "fence_brocade",
            "fence_cisco_mds",
            "fence_sanbox2",
            "fence_mcdata",
            "fence_vixel",
        ),
        _SHARED_DISK,
    ),
    **dict.fromkeys(
        ("fence_ifmib", "fence_aws_vpc_net"), "only cuts a network, and the node goes on writing to its own disks"
    ),
    "fence_heuristics_ping": "only tests the network",
    "fence_kdump": "only waits for a message of a kernel that has crashed",
    "fence_crosslink": "takes a node for off if one cable does not answer",
    **dict.fromkeys(("fence_compute", "fence_evacuate"), "only tells OpenStack that a node is down"),
    "fence_ack_manual": "only passes on what a person says",
}
"""Programs of fence-agents that report success while the node runs on, each with what it does instead."""


@frozen
class FenceDeviceSection:
    """[node.NAME.fence.device.NAME]: A [further agent](../guide/fencing.md#several-agents-for-one-node) for a node. All
    devices of one level have to switch the node off. If one of them fails, the next level is tried. The agent of
    `[node.NAME.fence]` is at level 1. Profile `rhcs` has no devices."""

    agent: str
    """As in `[node.NAME.fence]`. Values: a program of fence-agents."""
    options: dict[str, str] = field(factory=dict, repr=False)  # with a password in it
    """As in `[node.NAME.fence]`. Values: table: name to text."""
    level: Annotated[int, Range(1, 9)] = 1
    """Lower levels are tried first."""
    timeout: Annotated[float, SECONDS, Range(1, LONGEST_TRY_SECONDS, or_zero=True)] = 0.0
    """As in `[node.NAME.fence]`."""


@frozen
class FenceSection:
    """[node.NAME.fence]: How this node is switched off. For automatic fencing, both nodes need this section. If only
    one has it, its agent is used by `orchestrate fence` and `recover-splitbrain` only, and no node is switched off
    automatically.

    To choose and test [the agents](../guide/fencing.md#fence-agents): `orchestrate explain 'fence agents'`.
    """

    method: str = "agent"
    """`manual`: the other node waits until you have switched this one off and typed `orchestrate fence-ack NAME`.
    Values: `"agent"`, `"manual"`."""
    agent: str = ""
    """The agent, such as `fence_ipmilan` or `fence_virsh`. Required with `method = "agent"`, unless the node has
    [devices](#nodenamefencedevicename). Values: a program of fence-agents."""
    options: dict[str, str] = field(factory=dict, repr=False)  # with a password in it
    """The agent's STDIN PARAMETERS, as in its man page. Never shown; stored on the nodes in
    `/etc/orchestrate/fence/NAME`, mode 0600. Values: table: name to text, each a
    [secret](../guide/security.md#secrets-outside-clustertoml)."""
    action: str = "off"
    """`reboot` brings the node back without you. Values: `"off"`, `"reboot"`."""
    timeout: Annotated[float, SECONDS, Range(1, LONGEST_TRY_SECONDS, or_zero=True)] = 0.0
    """The time limit for one attempt. 0: the agent's own limits (`delay`, `login_timeout`, `shell_timeout`,
    `power_timeout`, `power_wait`), from its metadata and `options`, plus 10 s."""
    device: dict[str, FenceDeviceSection] = field(factory=dict)

    @property
    def configured_devices(self) -> dict[str, FenceDeviceSection]:
        """Every device by its name, in the order in which they are tried. The section's own agent has the name "", and
        level 1."""
        own = (
            {"": FenceDeviceSection(self.agent, self.options, 1, self.timeout)} if self.agent or not self.device else {}
        )
        return dict(sorted({**own, **self.device}.items(), key=lambda item: item[1].level))

    @property
    def is_automatic(self) -> bool:
        """Whether agents switch the node off."""
        return self.method == "agent"

    @property
    def usable_devices(self) -> dict[str, FenceDeviceSection]:
        """The devices that may switch the node off; none unless fencing is automatic."""
        return self.configured_devices if self.is_automatic else {}

    @property
    def max_fence_seconds(self) -> float:
        """How long it can take to try every device once."""
        return sum((one.timeout or LONGEST_TRY_SECONDS) + AROUND_A_TRY_SECONDS for one in self.usable_devices.values())


CYCLE = 'with method = "cycle", an agent may report success before the power is gone'


def cuts_no_power_message(agent: str) -> str:
    return f"{agent} cuts no power: it {AGENTS_WITHOUT_POWER_OFF[agent]}"


def uses_cycle_method(options: dict[str, str]) -> bool:
    return options.get("method", "").strip().lower() == "cycle"
