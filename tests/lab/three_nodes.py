"""Three nodes with a real DRBD 9. Debian has no such module: ORCHESTRATE_DRBD9 names a folder with one
(docs/internals/lab.md)."""

from __future__ import annotations

import hashlib
import json
from pathlib import Path

from attrs import define

from tests.lab.cluster import DISK, N1, N2, Cluster
from tests.lab.service_pair import RESET

N3 = "linux-nas03"
ALL = (N1, N2, N3)
BLANK = f"""
drbdsetup down r0
rm -rf /var/lib/orchestrate /run/orchestrate /etc/drbd.d/r0.res*; blkdiscard -z {DISK} && dmesg -C && echo blank
"""


def digest(disk: Path) -> str:
    """Without DRBD's metadata at the end. pytest would take minutes to show how two disks differ."""
    return hashlib.sha256(disk.read_bytes()[: -(1 << 20)]).hexdigest()


@define
class Three(Cluster):
    """Two copies and a tie-breaker, or three copies."""

    def reset(self) -> None:
        """See Cluster."""
        self.lab.heal()
        for node in filter(self.lab.is_on, ALL):
            self.sh(node, f"{RESET} drbdsetup secondary r0")
        for node in ALL:
            self.lab.power_on(node)
            assert "blank" in self.sh(node, BLANK)

    def do(self, node: str, script: str) -> None:
        """Run commands that have to succeed."""
        self.lab.run(node, "sh -e", stdin=script, check=True)

    def peers(self, node: str) -> dict[str, str]:
        """The state of each connection, as this node's kernel has it."""
        found = json.loads(self.sh(node, "drbdsetup status --json"))
        return {one["name"]: one["connection-state"] for resource in found for one in resource["connections"]}

    def write(self, node: str, block: int, text: str) -> None:
        """Write one block of 4 KiB through DRBD, behind the file system."""
        self.do(node, f"echo {text} | dd of=/dev/drbd1 bs=4096 seek={1024 + block} conv=sync,fsync oflag=direct")

    def image(self, node: str) -> str:
        """The digest of what is on a node's disk."""
        return digest(self.lab.layout.node(node) / "disk1.img")

    def whole(self) -> bool:
        """`status` says that one node serves, and that every copy is good."""
        return self.state()["state"] == "Primary"

    def force_alone(self, node: str) -> None:
        """Cut a node off, and make it Primary against the quorum."""
        self.lab.cut(node)
        self.until(lambda: "Connected" not in self.peers(node).values(), "it has lost the others")
        self.do(node, "drbdadm secondary r0; drbdadm primary --force r0")

    def split(self) -> None:
        """The first node has written alone, and the second one together with the third."""
        # else all of a victim is saved, whatever the bitmaps say
        self.do(N1, "mkfs.ext4 -q -E nodiscard /dev/drbd1 4M")
        self.force_alone(N1)
        self.write(N1, 2, "minority")
        self.until(lambda: all(self.peers(node)[N1] != "Connected" for node in (N2, N3)), "the others have lost it")
        self.do(N2, "drbdadm primary r0")
        self.write(N2, 3, "majority")

    def meet(self) -> None:
        """All cables are in again, and DRBD finds the split brain."""
        self.lab.heal()
        self.until(lambda: "StandAlone" in (self.peers(N1)[N2], self.peers(N2)[N1]), "DRBD gives up")

    def recover(self, victim: str, survivor: str, code: int = 0) -> None:
        """Type what --plan prints for this choice."""
        shown = self.run("recover-splitbrain", "r0", "--plan", "--json").json()
        tokens = {frozenset(side["node"] for side in one["sides"]): one["token"] for one in shown if one["split_brain"]}
        assert {victim, survivor} in list(tokens), shown
        said = self.run(
            "recover-splitbrain", "r0", "--victim", victim, "--shown", tokens[frozenset((victim, survivor))]
        )
        assert said.code == code, said.err

    def restored(self, victim: str, survivor: str) -> str:
        """The digest of the victim's disk as it was, from its archive and the survivor's disk."""
        (archive,) = (self.folder / "archives").glob(f"*{victim}*/")
        copy = self.folder / "copy.img"
        copy.write_bytes((self.lab.layout.node(survivor) / "disk1.img").read_bytes())
        said = self.run("splitbrain", "restore", str(archive), "--to", str(copy))
        assert said.code == 0, said.err
        return digest(copy)
