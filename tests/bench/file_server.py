"""How long Samba's clients wait if something happens to one of two nodes that both serve, with `orchestrate` and with
Pacemaker.

    python -m tests.bench.file_server [--runs 3] [--only orchestrate] [--state FILE]

Both get the same nodes, disks, corosync.conf, DRBD settings and fence agent. Each write of a client is on both disks
before it counts.
"""

from __future__ import annotations

import time
from contextlib import AbstractContextManager
from pathlib import Path

from attrs import frozen

from fixtures.lab import Lab, LabSpec
from orchestrator.config import load
from orchestrator.text.config_syntax_helpers import FENCE_PATH
from tests.bench.rounds import MONITOR_SECONDS, ORCHESTRATE, PACEMAKER, Rounds, at_any_moment, command
from tests.lab import cib
from tests.lab.cluster import N1, N2, UNLEASED
from tests.lab.smb_client import SmbClient, writing_to
from tests.lab.stack_cluster import DEVICE, MOUNT, NAME, VG, StackCluster

SPEC = LabSpec(memory=600, disk=96, flavour="full")
SETTINGS = {
    "token = 5000": "token = 1500",
    "ping_timeout = 50": "ping_timeout = 20",
    '"guest ok" = "yes"': '"guest ok" = "yes"\n"sync always" = "yes"',
}
"""Half of the default token, which `check` proposes for nodes that never stand still."""
KILLED, POWER, BACK, CABLE = EVENTS = (
    "smbd killed",
    "power cut",
    "a node is back: boot to serving",
    "replication cable cut",
)
FOR_PACEMAKER = f"""
sed -i 's|{FENCE_PATH} --drbd|/usr/lib/drbd/stonith_admin-fence-peer.sh|' /etc/drbd.d/r0.res
echo enable_fencing=1 >/etc/dlm/dlm.conf
(cd /usr/lib/*-linux-gnu && ln -s libstonithd.so.56 libstonithd.so.26)
"""
"""Debian 13's dlm_stonith asks for the library of Pacemaker 2, and without it the locks wait for ever."""
LOCKS = cib.primitive("p_dlm", 'class="ocf" provider="pacemaker" type="controld"', {}, 30) + cib.primitive(
    "p_lvmlockd", f'{cib.HEARTBEAT}"lvmlockd"', {}, 30
)
SHARED = {"vgname": VG, "lvname": NAME, "vg_access_mode": "lvmlockd", "activation_mode": "shared"}
MOUNTED = {"device": DEVICE, "directory": MOUNT, "fstype": "gfs2", "options": "noatime"}
DATA = (
    cib.primitive("p_vg", f'{cib.HEARTBEAT}"LVM-activate"', SHARED, 30)
    + cib.primitive("p_fs", f'{cib.HEARTBEAT}"Filesystem"', MOUNTED, 20)
    + cib.primitive("p_smb", 'class="systemd" type="smbd"', {}, MONITOR_SECONDS)
)
CONSTRAINTS = (
    cib.on_drbd("data") + '<rsc_colocation id="data-with-locks" rsc="data" with-rsc="locks" score="INFINITY"/>'
    '<rsc_order id="locks-then-data" first="locks" then="data"/>'
)


def on_both_nodes(data: str) -> str:
    """Pacemaker's resources: two Primaries, the lock manager, and these above them."""
    return cib.drbd(2) + "".join(
        cib.clone(name, f'<group id="g_{name}">{inside}</group>', {"interleave": "true"})
        for name, inside in (("locks", LOCKS), ("data", data))
    )


@frozen
class Watched:
    """The pair while a product looks after it. Everything happens to the second node. `idle`: a script that ends when
    the product has nothing left to do."""

    pair: StackCluster
    idle: str

    def client(self, node: str) -> AbstractContextManager[SmbClient]:
        """A client of this node."""
        return writing_to(self.pair.lab, next(one.address for one in SPEC.plan() if one.name == node), NAME)

    def whole(self) -> float:
        """Give the second node its cable and its power. Returns the seconds until it has served a client."""
        self.pair.lab.heal()
        began = time.monotonic()
        self.pair.lab.power_on(N2)
        with self.client(N2) as client:
            return client.answered[0] - began

    def happen(self, event: str, number: int) -> float:
        """Seconds that clients wait."""
        lab = self.pair.lab
        if event == BACK:
            lab.power_off(N2)
            with self.client(N1):
                return self.whole()
        self.whole()
        self.pair.sh(N1, self.idle)
        at_any_moment(number)
        with self.client(N2 if event == KILLED else N1) as client:
            if event == KILLED:
                self.pair.sh(N2, "systemctl kill -s KILL smbd")
            else:
                (lab.power_off if event == POWER else lab.cut)(N2)
        assert lab.is_on(N2) is (event == KILLED), (
            "a node was switched off without need, or served beside one that it had lost"
        )
        return client.longest


def measure(lab: Lab, folder: Path, rounds: Rounds) -> None:
    """Both products on the same nodes, one after the other."""
    lab.up(SPEC)
    pair = StackCluster(lab, folder, SETTINGS)
    pair.up()
    if rounds.left(ORCHESTRATE):
        ours = Watched(pair, f"until {UNLEASED}; do sleep 1; done")
        with pair.supervisor(flaps=100):  # it would give up a node that fails three times in ten minutes
            rounds.play(ORCHESTRATE, ours.happen)
            ours.whole()
    if rounds.left(PACEMAKER):
        assert pair.run("down").code == 0
        config = load(pair.config())
        delays = {N1: f"{config.corosync.fence_delay:.0f}s", N2: "0s"}
        switches = {
            name: (
                node.fence.agent,
                {**node.fence.options, "pcmk_reboot_action": "off", "pcmk_delay_base": delays[name]},
            )
            for name, node in config.node.items()
        }
        pair.both(
            FOR_PACEMAKER + "systemctl enable pacemaker" + cib.started_with(switches, on_both_nodes(DATA), CONSTRAINTS)
        )
        rounds.play(PACEMAKER, Watched(pair, "crm_resource --wait").happen)


if __name__ == "__main__":
    command(EVENTS, measure)()
