"""The service of `service_pair` under Pacemaker without a power switch: sbd without a disk, and a qdevice.

The time-outs are those that crmsh sets for this pair of programs. corosync-qdevice(8) advises against changing its
`sync_timeout` of 30 s, the watchdog has to be 5 s longer, and Pacemaker waits twice the watchdog's time. DRBD has the
handlers for Pacemaker that come with drbd-utils.
"""

from __future__ import annotations

from attrs import define

from tests.bench import debian_packages
from tests.lab import cib
from tests.lab.cluster import N1, N2
from tests.lab.pacemaker_service import GROUP, WITH_ITS_OWN_TOKEN, PacemakerService

THIRD, THIRD_ADDRESS = "linux-nas03", "10.99.0.13"
WATCHDOG_SECONDS = 35
START = "systemctl start corosync-qdevice pacemaker"
QUORUM = f"""\
quorum {{
    provider: corosync_votequorum
    device {{
        model: net
        votes: 1
        net {{
            host: {THIRD_ADDRESS}
            algorithm: ffsplit
            tls: off
        }}
    }}
}}
"""
OPTIONS = {
    "stonith-watchdog-timeout": f"{2 * WATCHDOG_SECONDS}s",
    "stonith-timeout": f"{2.4 * WATCHDOG_SECONDS:.0f}s",
    "stonith-action": "reboot",
}
MEND_HANDLER = r"""
sed -i 's/in_ccm=$x ;;/in_ccm=true; [ "$x" != 0 ] || in_ccm=false ;;/; s/crmd=$x ;;/crmd=online; [ "$x" != 0 ] || crmd=offline ;;/' \
    /usr/lib/drbd/crm-fence-peer.sh
"""
"""Debian 13's handler expects words where Pacemaker 3 keeps the times at which a node joined. It would wait 90 s more
in each event, which is no fault of Pacemaker."""
# -T: the lab's watchdog gets its time from outside the node.
PREPARE = f"""
set -e
cat >/etc/corosync/corosync.conf <<'END'
{WITH_ITS_OWN_TOKEN.partition("quorum {")[0]}{QUORUM}END
sed -i 's/^SBD_WATCHDOG_TIMEOUT=.*/SBD_WATCHDOG_TIMEOUT={WATCHDOG_SECONDS}/; s/^SBD_OPTS=.*/SBD_OPTS=-T/' /etc/default/sbd
cat >/etc/drbd.d/global_common.conf <<END
global {{ usage-count no; }}
common {{
    disk {{ fencing $1; }}
    handlers {{
        fence-peer "/usr/lib/drbd/crm-fence-peer.sh --role Promoted";
        after-resync-target "/usr/lib/drbd/crm-unfence-peer.sh --role Promoted";
    }}
}}
END
{MEND_HANDLER}
drbdadm dump | grep -q "fencing *$1"
systemctl disable corosync-qdevice
systemctl enable sbd
systemctl daemon-reload
sync
systemctl start corosync-qdevice
"""
"""Its argument is DRBD's `fencing`."""


@define
class PacemakerSbd(PacemakerService):
    """A third lab node runs corosync-qnetd."""

    fencing: str = "resource-and-stonith"

    def take_over(self) -> None:
        """See PacemakerService."""
        self.start_with_sbd(f'{cib.drbd(1)}<group id="notes">{GROUP}</group>', cib.on_drbd("notes"))

    def start_with_sbd(self, resources: str, constraints: str) -> None:
        packages = dict.fromkeys((N1, N2), ("sbd", "corosync-qdevice"))
        debian_packages.install(self.lab, {**packages, THIRD: ("corosync-qnetd",)})
        self.lab.run(THIRD, "systemctl daemon-reload && systemctl start corosync-qnetd", check=True)
        for node in (N1, N2):
            self.lab.set_watchdog(node, WATCHDOG_SECONDS)
            self.lab.run(node, f"sh -s {self.fencing}", stdin=PREPARE, timeout=300, check=True)
        self.both(cib.started_with({}, resources, constraints, OPTIONS))
        self.until(lambda: any(map(self.serves_alone, (N1, N2))), "Pacemaker serves", 400)

    def ready(self) -> bool:
        """Also: the qdevice votes, sbd runs, and DRBD's handler has left no constraint."""
        votes = "corosync-quorumtool -s | grep -q 'Total votes: *3' && systemctl -q is-active sbd && echo yes"
        return (
            all("yes" in said for said in self.both(votes).values())
            and "drbd-fence-by-handler" not in self.sh(N1, "cibadmin --query --scope constraints")
            and super().ready()
        )
