"""The floor of a take-over: DRBD's own time to notice, the fence agent, and the bare commands in a script on the node.

The script looks at nothing before or after a command, and it is not safe. No program can be much quicker.
"""

from __future__ import annotations

from attrs import define

from fixtures.lab.notes import ADDRESS, WHERE
from tests.lab.cluster import N1, N2
from tests.lab.service_events import other
from tests.lab.service_pair import ServicePair

SCRIPT = f"""
device=$(ip -o addr show to {ADDRESS}/24 | while read -r _ name _; do echo "$name"; break; done)
start() {{
	drbdadm primary r0 && mount /dev/drbd1 {WHERE} && systemctl start notes && ip addr add {ADDRESS}/24 dev "$device"
	ping -q -c 3 -W 1 -I {ADDRESS} 10.99.0.51 >/dev/null 2>&1 </dev/null # tells the neighbours where the address is
}}
case $1 in
start) start ;;
stop) ip addr del {ADDRESS}/24 dev "$device"
	systemctl --job-mode=ignore-dependencies stop notes && umount {WHERE} && drbdadm secondary r0 ;;
stand-by) # PEER
	drbdsetup events2 r0 | while read -r event; do
		case $event in
		exists*) : >/run/standing-by ;;
		change*may_promote:yes*) start; break ;;
		change*connection:[NTB]*) [ -x /usr/sbin/fence_lab ] || continue
			printf 'action=off\\nplug=%s\\n' "$2" | fence_lab && start; break ;;
		change*connection*role:Secondary*) start; break ;;
		esac
	done ;;
esac
"""
"""It stands by until the connection is in NetworkFailure, Timeout or BrokenPipe, or until the other node lets go.
Without a fence agent, it waits until DRBD 9 allows the promotion."""


@define
class BareService(ServicePair):
    """A script serves `notes` from one of the nodes."""

    def take_over(self) -> None:
        """Start it on a pair whose service and DRBD are down."""
        self.both(f"cat >/root/bare <<'END'\n{SCRIPT}END\nsync; drbdadm up r0")
        for voter in set(self.lab.names()) - {N1, N2}:
            self.sh(voter, "drbdadm up r0")
        self.until(self.whole, "the nodes are connected")
        self.sh(N1, "sh /root/bare start")

    def move(self, to: str) -> None:
        """The other node's script starts the service as soon as this one is Secondary."""
        self.sh(other(to), "sh /root/bare stop")

    def stop_at_shutdown(self, node: str) -> None:
        """The next shutdown runs the script before it stops the unit, the mount and the network."""
        after = "After=notes.service srv-notes.mount network.target drbd-graceful-shutdown.service"
        self.sh(node, f"systemd-run -q -r -p '{after}' -p 'ExecStop=/bin/sh /root/bare stop' true")

    def ready(self) -> bool:
        """Have the script stand by on the node that does not serve. True once it listens."""
        serving = next((node for node in (N1, N2) if self.serves_alone(node)), None)
        if serving is None:
            return False
        self.sh(serving, "systemctl stop bare; rm -f /run/standing-by")
        stand_by = f"systemctl -q is-active bare || systemd-run -q --collect -u bare sh /root/bare stand-by {serving}"
        return "yes" in self.sh(other(serving), f"{stand_by}; [ -e /run/standing-by ] && echo yes")
