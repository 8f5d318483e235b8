"""Has each node's own program send a test alert, with the certificates and variables that its supervisor has."""

from __future__ import annotations

import json
import os
from pathlib import Path

from orchestrator.config.on_node_paths import NODE_CONFIG, NODE_FOLDER, NODE_UNIT
from orchestrator.node_call import run_program
from orchestrator.remote_command import CommandEffect
from orchestrator.text.sanitize import sanitize_text
from orchestrator.transport import CommandExited, CommandNotSent, Transport

SUPERVISOR_VARIABLE = "ORCHESTRATE_TEST_AS_PROCESS"
"""The supervisor's process. Its variables are not passed as arguments, because a proxy's URL can have a password."""
NO_SUPERVISOR = 69
SCRIPT = f"""process=$(systemctl show --value -p MainPID {NODE_UNIT})
[ "${{process:-0}}" != 0 ] && cd {NODE_FOLDER} || exit {NO_SUPERVISOR}
{SUPERVISOR_VARIABLE}=$process exec /usr/local/lib/orchestrate/orchestrate -c {NODE_CONFIG} test-alert --json "$@\""""
LIMIT_SECONDS = 120.0


def adopt_supervisor_environment() -> bool:
    """True if this process was started by `send_from_node`. It then has the supervisor's variables."""
    process = os.environ.get(SUPERVISOR_VARIABLE)
    if not process:
        return False
    pairs = [one.partition(b"=")[::2] for one in Path("/proc", process, "environ").read_bytes().split(b"\0") if one]
    os.environb.clear()
    os.environb.update(pairs)
    return True


async def send_from_node(
    transport: Transport, node: str, channels: tuple[str, ...], severity: str
) -> dict[str, str | None] | str:
    """For each channel, why it has failed, or None. A text instead says why the node has tried nothing."""
    argv = ("sh", "-c", SCRIPT, "sh", "--severity", severity, *channels)
    outcome = await run_program(transport, node, argv, effect=CommandEffect.IDEMPOTENT, limit=LIMIT_SECONDS)
    if isinstance(outcome, CommandNotSent):
        return str(outcome)
    if not isinstance(outcome, CommandExited):
        return dict.fromkeys(channels, str(outcome))
    if outcome.code == NO_SUPERVISOR:
        return "no supervisor runs there. To start it: `orchestrate up`"
    try:
        rows = {row["channel"]: row["why"] for row in json.loads(outcome.stdout)}
        return {name: rows[name] and sanitize_text(rows[name]) for name in channels}
    except (ValueError, TypeError, KeyError):
        return dict.fromkeys(channels, f"{outcome}. To give the node this cluster.toml: `orchestrate up`")
