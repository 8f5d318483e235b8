"""How a guard reaches the other node, with the key of the supervisors. Runs on a node."""

from __future__ import annotations

from orchestrator.config.on_node_paths import NODE_FOLDER
from orchestrator.subjects.versions.node_tools import read_note, run
from orchestrator.subjects.versions.settings import GuardSettings

OPTIONS = (
    f"UserKnownHostsFile={NODE_FOLDER}/known_hosts",
    "BatchMode=yes",
    "ConnectTimeout=10",
    "ServerAliveInterval=5",
)


def run_on_peer(settings: GuardSettings, node: str, script: str) -> str:
    """Run a shell script as root on the other node, and return its output. `node`: the name of this one. Raises
    NodeError."""
    ssh = ("ssh", "-F", "/dev/null", "-i", f"{NODE_FOLDER}/key", *(f"-o{one}" for one in OPTIONS))
    for name, login, address, port in map(str.split, read_note(NODE_FOLDER / "peers").splitlines()):
        if name != node and name in settings.volumes:
            return run(*ssh, "-p", port, "-l", login, address, "sh" if login == "root" else "sudo -n sh", stdin=script)
    return ""
