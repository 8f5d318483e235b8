"""The service of `service_pair` under Pacemaker, on the same nodes: the same disks, program, address and power
switch."""

from __future__ import annotations

from attrs import define

from fixtures.lab.notes import ADDRESS, WHERE
from tests.lab import cib
from tests.lab.cluster import N1, N2
from tests.lab.pacemaker_pair import COROSYNC
from tests.lab.service_pair import ServicePair

MOUNTED = {"device": "/dev/drbd1", "directory": WHERE, "fstype": "ext4"}
GROUP = (
    cib.primitive("p_fs", f'{cib.HEARTBEAT}"Filesystem"', MOUNTED, 20)
    + cib.primitive("p_unit", 'class="systemd" type="notes"', {}, 10)
    + cib.primitive("p_ip", f'{cib.HEARTBEAT}"IPaddr2"', {"ip": ADDRESS, "cidr_netmask": "24"}, 10)
)
"""Monitors every 10 to 20 s, as in the examples of its documentation."""
WITH_ITS_OWN_TOKEN = COROSYNC.replace("    token: 20000\n", "")
MAKE = f"cat >/etc/corosync/corosync.conf <<'END'\n{WITH_ITS_OWN_TOKEN}\nEND" + cib.started_with(
    {node: ("fence_lab", {"plug": node}) for node in (N1, N2)},
    f'{cib.drbd(1)}<group id="notes">{GROUP}</group>',
    cib.on_drbd("notes"),
)


@define
class PacemakerService(ServicePair):
    """Pacemaker serves `notes` from one of the nodes."""

    def take_over(self) -> None:
        """Start it on a pair whose service and DRBD are down, and wait until one node serves."""
        self.both(MAKE)
        self.until(lambda: any(map(self.serves_alone, (N1, N2))), "Pacemaker serves", 400)

    def move(self, to: str) -> None:
        """What an administrator types. The constraint that this leaves is removed again."""
        self.sh(
            to,
            f"crm_resource --resource ms_drbd --move --promoted --node {to} && crm_resource --wait && "
            "crm_resource --resource ms_drbd --clear",
            timeout=400,
        )

    def ready(self) -> bool:
        """Both nodes are members, each has its role, and Pacemaker has nothing left to do."""
        shown = self.sh(N1, "crm_mon --one-shot")
        whole = f"Online: [ {N1} {N2} ]" in shown and " Promoted: [" in shown and " Unpromoted: [" in shown
        return whole and "idle" in self.sh(N1, "crm_resource --wait && echo idle")

    def give_up(self) -> None:
        """Stop it on both nodes, with all that it runs."""
        self.both("systemctl stop pacemaker corosync")
