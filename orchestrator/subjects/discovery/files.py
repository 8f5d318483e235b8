"""Writes the files with which a node announces the pair. Pure, but for reading its own program."""

from __future__ import annotations

import hashlib
from ipaddress import ip_address
from xml.sax.saxutils import escape

from orchestrator.config import Config
from orchestrator.text.config_syntax_helpers import GENERATED_FILE_NOTICE
from orchestrator.text.node_parts import PLACES
from orchestrator.text.read_shell_scripts import PACKAGE

UNIT = PLACES["ANNOUNCE_UNIT"]
FOLDER, RUN_FOLDER, UNIT_PATH = PLACES["ANNOUNCE_FOLDER"], f"/run/{UNIT}", f"/etc/systemd/system/{UNIT}.service"
AVAHI_CONF = """\
[server]
host-name={name}
allow-interfaces=INTERFACE
enable-dbus=no

[publish]
publish-addresses=no
publish-hinfo=no
publish-workstation=no
"""
UNIT_TEXT = """\
# {notice}
# Its files: {version}
[Unit]
Description=orchestrate: announces the file server while this node has its address

[Service]
ExecStart={command}
RuntimeDirectory={unit}
Restart=always
RestartSec=5
KillMode=mixed
Nice=10

[Install]
WantedBy=multi-user.target
"""


def announcer_command(config: Config) -> tuple[str, ...]:
    """Return the command line of the announcer. Where both nodes serve, the node with the first address announces all
    addresses."""
    own = (config.samba_addresses[0], config.server_name, FOLDER, RUN_FOLDER)
    mounts = (one.mount for one in config.service.values() if one.mount)
    return (
        "/usr/bin/python3",
        "-ISu",
        f"{FOLDER}/on_node.py",
        *own,
        *mounts,
        *(one.mount for one in config.filesystem.values()),
    )


def announcer_files(config: Config) -> dict[str, str]:
    """Return the announcer's files by their paths below FOLDER. WS-Discovery knows a server by its machine-id, so both
    nodes show the same one."""
    name, addresses = config.server_name.lower(), config.samba_addresses
    files = {
        "on_node.py": (PACKAGE / "subjects/discovery/on_node.py").read_text("utf-8"),
        "machine-id": hashlib.sha256(f"{name} {addresses[0]}".encode()).hexdigest()[:32] + "\n",
        "avahi/avahi-daemon.conf": AVAHI_CONF.format(name=name),
        "avahi/hosts": "".join(f"{ip_address(one)} {name}.local\n" for one in addresses),
        "avahi/services/smb.service": _avahi_service(name, "_smb._tcp", 445),
    }
    if backups := [share for share, one in config.share.items() if one.time_machine]:
        disks = (f"dk{number}=adVN={share},adVF=0x82" for number, share in enumerate(backups))
        files["avahi/services/time-machine.service"] = _avahi_service(name, "_adisk._tcp", 9, "sys=adVF=0x100", *disks)
    return files


def _avahi_service(name: str, kind: str, port: int, *records: str) -> str:
    """Render a service file as in avahi.service(5)."""
    texts = "".join(f"<txt-record>{escape(one)}</txt-record>" for one in records)
    service = f"<service><type>{kind}</type><port>{port}</port>{texts}</service>"
    return f'<?xml version="1.0"?>\n<service-group><name>{name}</name>{service}</service-group>\n'


def announcer_unit(config: Config) -> str:
    """Render the announcer's systemd unit. The unit contains a digest of the announcer's files, so it changes whenever
    a file changes."""
    version = hashlib.sha256(repr(announcer_files(config)).encode()).hexdigest()[:16]
    return UNIT_TEXT.format(
        notice=GENERATED_FILE_NOTICE, version=version, command=" ".join(announcer_command(config)), unit=UNIT
    )
