"""A pair that serves from one node: `notes` of the lab, which a client writes to through the moving address."""

from __future__ import annotations

import re
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

from attrs import define

from fixtures.lab.notes import ADDRESS, SERVICE, WHERE, install
from tests.lab.cluster import N1, N2, Cluster
from tests.lab.power_switch import FENCE, INSTALL, power_switch

RESET = f"""
systemctl stop notes; systemctl disable notes; rm -f /etc/systemd/system/notes.service
ip -o addr show to {ADDRESS} | while read -r _ device _ address _; do ip addr del $address dev $device; done
umount {WHERE}
rm -rf /run/orchestrate /etc/orchestrate
"""
ANYTHING = (
    f"grep -q ' {WHERE} ' /proc/mounts || ip -o addr show | grep -q {ADDRESS} || systemctl -q is-active notes && echo "
    "yes"
)
FAIL_DISK = """
cd /sys/module/drbd/parameters && echo 2 >fault_devs && echo 100 >fault_rate && echo 48 >enable_faults
"""
"""DRBD's own fault injection: each read and write of minor 1's disk fails, until it lets go of the disk."""
STATE = "read -r _ v _ </proc/drbd; case $v in 9*) drbdsetup status r0 ;; *) cat /proc/drbd ;; esac"
WHOLE = re.compile(r"cs:Connected .* ds:UpToDate/UpToDate| disk:UpToDate.* peer-disk:UpToDate", re.DOTALL)
MEND_DISK = "echo 0 >/sys/module/drbd/parameters/enable_faults"


@define
class ServicePair(Cluster):
    """Two nodes with a [service.notes]."""

    def config(self):
        """See Cluster."""
        path = super().config()
        path.write_text(path.read_text() + SERVICE)
        return path

    def install(self) -> None:
        """Both nodes are blank, and have the service's unit, which would start at boot."""
        self.both(RESET)
        self.reset()
        install(self.lab)

    def both(self, script: str) -> dict[str, str]:
        """See Cluster; of a node without power it is ""."""
        with ThreadPoolExecutor(2) as pool:
            return dict(
                zip(
                    (N1, N2),
                    pool.map(lambda node: self.sh(node, script) if self.lab.is_on(node) else "", (N1, N2)),
                    strict=True,
                )
            )

    @contextmanager
    def supervised(self) -> Iterator[list[str]]:
        """A supervisor that watches the whole pair, and a power switch that it can use. Yields what the switch was
        asked for."""
        self.both(INSTALL)
        self.changes["[resource.r0]"] = FENCE.format(name=N1) + FENCE.format(name=N2) + "\n[resource.r0]"
        self.up("--apply-config")
        with power_switch(self.lab) as asked, self.supervisor():
            yield asked

    def lose_disk(self, node: str) -> None:
        """DRBD there detaches its disk, because it cannot read or write it any more."""
        self.sh(node, FAIL_DISK)
        self.until(
            lambda: self.sh(node, "drbdadm dstate r0 2>/dev/null").startswith("Diskless"), "it lets go of the disk"
        )

    def whole(self) -> bool:
        """Both nodes have a disk with all the data."""
        return all(map(WHOLE.search, self.both(STATE).values()))

    def looks_after_itself(self) -> bool:
        """With `on_nodes`: all is well, the other node would take over, and it is the one that leads."""
        said = self.run("status", "--json").json()
        if said["advice"] is not None or said["what_if"] is None or said["what_if"]["needs_person"]:
            return False
        return f"@{said['what_if']['serving'][0]} " in self.sh(N1, "cat /run/orchestrate/watching")

    def written(self, node: str) -> set[int]:
        """The lines in the file of the node that serves."""
        return {int(line) for line in self.sh(node, f"cat {WHERE}/notes").split()}

    def serves(self) -> list[str]:
        """Nodes that have the mount, the address or the unit."""
        return [node for node in (N1, N2) if self.lab.is_on(node) and "yes" in self.sh(node, ANYTHING)]

    def serving(self) -> str:
        """The node that clients reach."""
        return next(node for node, said in self.both("ip -o addr show").items() if ADDRESS in said)

    def serves_alone(self, node: str) -> bool:
        """The address is there, which comes last."""
        return ADDRESS in self.sh(node, "ip -o addr show")
