"""What a node's own tools say about it, as text for a person who has no access to the node."""

from __future__ import annotations

from orchestrator.node_call import run_program
from orchestrator.text.sanitize import decode_and_sanitize
from orchestrator.transport import CommandExited, CommandNotSent, OutcomeUnknown, Transport

COMMAND_SECONDS = 15.0
LOG_LINES = 2000
PACKAGES = "drbd|corosync|dlm|lvm2|gfs2|samba|ctdb|nfs-|fence|pacemaker|cman|rgmanager"
REPORT_COMMANDS = (
    "date -u; uptime; uname -a",
    "cat /etc/os-release || cat /etc/redhat-release",
    f"{{ dpkg-query -W || rpm -qa; }} 2>/dev/null | grep -E '{PACKAGES}'",
    "drbdadm --version",
    "cat /proc/drbd",
    "drbdsetup status --verbose --statistics",
    'drbdadm dump "$@"',
    "cat /proc/partitions",
    "cat /proc/mounts",
    "cat /proc/meminfo",
    "ip address; ip route; ip rule",
    "systemctl --no-pager list-units --failed",
    "corosync-quorumtool -s || cman_tool status",
    "dlm_tool ls",
    "ls -lR /var/lib/orchestrate /run/orchestrate",
    "find /run/orchestrate -type f -size -9k -exec grep -HI '' {} +",
    "grep -H '' /sys/class/watchdog/*/identity /sys/class/watchdog/*/state /sys/class/watchdog/*/timeout",
    *(f"journalctl --no-pager -q -o short-iso -u 'orchestrate-{units}' -n {LOG_LINES}" for units in ("node*", "[!n]*")),
    f"dmesg | tail -n {LOG_LINES}",
    f"journalctl --no-pager -q -o short-iso -p warning -n {LOG_LINES} || tail -n {LOG_LINES} /var/log/messages",
)
"""`$@`: the cluster's resources. No command reads a DRBD device or its file system, as `df` or `lvs` would, because
that hangs while DRBD is frozen. The supervisor's log is read by itself, so that it does not push out the guard's."""


async def read_system_report(transport: Transport, node: str, resources: tuple[str, ...]) -> tuple[str, str]:
    """Each command with its output, and why the report ends early; "" if it is whole. It may hold secrets."""
    parts: list[str] = []
    for line in REPORT_COMMANDS:
        outcome = await run_program(transport, node, ("sh", "-c", line, "sh", *resources), limit=COMMAND_SECONDS)
        if isinstance(outcome, CommandNotSent | OutcomeUnknown):
            return "".join(parts), str(outcome)
        end = f"exit {outcome.code}" if isinstance(outcome, CommandExited) else str(outcome)
        parts.append(f"# {line}\n{decode_and_sanitize(outcome.stdout + outcome.stderr)}({end})\n\n")
    return "".join(parts), ""
