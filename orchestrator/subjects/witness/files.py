"""The files that a node needs for the witness: the handler, its login there, the guard, and their units."""

from __future__ import annotations

import hashlib
import json
import shlex
from functools import cache

from orchestrator.config.on_node_paths import NODE_CONFIG
from orchestrator.config.sections import Config
from orchestrator.config.service import full_systemd_unit_name
from orchestrator.errors import ConfigError
from orchestrator.subjects.fencing.handler_script import join_handler
from orchestrator.subjects.installation.archive import PackedFile, content_digest
from orchestrator.subjects.witness.device import ANSWER_SCRIPT
from orchestrator.subjects.witness.section import WitnessSection
from orchestrator.text.read_shell_scripts import read_scripts
from states.subjects.witness.facts import WITHDRAW_SECONDS

LOGIN = """\
# Written by orchestrate up.
Host witness
HostName {address}
Port {port}
User {user}
HostKeyAlias witness
UserKnownHostsFile {folder}/witness_hosts
StrictHostKeyChecking yes
UpdateHostKeys no
CheckHostIP no
IdentityFile {folder}/key
IdentitiesOnly yes
BatchMode yes
ConnectTimeout 5
ServerAliveInterval 2
LogLevel ERROR
"""


def witness_of(config: Config) -> WitnessSection:
    """Raises ConfigError if there is none."""
    if config.witness is None:
        raise ConfigError(f"{config.path} has no [witness]")
    return config.witness


def handler_text(config: Config) -> str:
    """The text of orchestrate-fence."""
    resources = shlex.quote(" ".join(filter(config.needs_tickets, config.resource)))
    settings = f"WITNESSED={resources} TRY_SECONDS={witness_of(config).interval}\n"
    return join_handler("subjects/witness/round.sh", "subjects/witness/handler.sh", settings=settings)


def login_files(config: Config, host_key: str) -> list[PackedFile]:
    """The same on both nodes."""
    witness = witness_of(config)
    address = witness.address_on_nodes or witness.address
    login = LOGIN.format(address=address, port=witness.port, user=witness.user, folder=NODE_CONFIG.parent)
    return [
        PackedFile("witness.ssh", login.encode(), 0o600),
        PackedFile("witness_hosts", f"witness {host_key}\n".encode(), 0o600),
        _own_file("orchestrate-witness.service"),
    ]


def enrolment_digest(config: Config, logins_digest: str) -> str:
    """It changes with the witness, with what runs there, and with the keys of the nodes."""
    parts = (content_digest(login_files(config, "")), ANSWER_SCRIPT, str(witness_of(config).interval), logins_digest)
    return hashlib.sha256(" ".join(parts).encode()).hexdigest()[:16]


def guard_files(config: Config, node: str) -> list[PackedFile]:
    """The guard of one node, and what it guards."""
    witness = witness_of(config)
    services = [
        {
            "resource": one.resource,
            "minor": config.minor_of(one.resource, node),
            "address": one.address.partition("/")[0],
            "units": list(map(full_systemd_unit_name, one.units)),
        }
        for one in config.service.values()
    ]
    settings = {
        "watchdog": witness.watchdog,
        "watchdog_seconds": witness.watchdog_timeout,
        "withdraw_seconds": WITHDRAW_SECONDS,
        "services": services,
    }
    return [
        _own_file("guard.py", "guard/__main__.py"),
        *(_own_file(name, f"guard/orchestrator/subjects/witness/{name}") for name in ("guests.py", "watchdog.py")),
        PackedFile("guard.json", json.dumps(settings, indent=1).encode()),
        _own_file("orchestrate-guard.service"),
    ]


def guard_digest(config: Config, node: str) -> str:
    """Of `guard_files`."""
    return content_digest(guard_files(config, node))


@cache
def _own_file(name: str, packed_as: str = "") -> PackedFile:
    return PackedFile(packed_as or name, read_scripts(f"subjects/witness/{name}").encode())
