"""The set-up that `test_settings.py` shares with other tests."""

from __future__ import annotations

from orchestrator.config import load
from orchestrator.subjects.installation.settings import settings_files

NODES = """
[cluster]
name = "nas"
journal = "here.jsonl"
[ssh]
proxy_command = "ssh -W %h:%p bastion"
[node."fs1.example.org"]
address = "fs1"
address_on_nodes = "192.0.2.11"
replication_address = "198.51.100.11"
fence = {agent = "fence_ipmilan", options = {ip = "192.0.2.21", password = "a \\"b\\" \\\\ ü"}}
[node.fs2]
address = "192.0.2.12"
replication_address = "198.51.100.12"
[node.fs2.fence.device.left]
agent = "fence_apc_snmp"
options = {ip = "192.0.2.31", plug = "4"}
[supervise]
on_nodes = true
alerts = {command = ["./bin/tell", "a b"], webhook = "https://example.org/hook", webhook_secret_file = "secret"}
"""
SERVICE = """
[resource.r0]
disk = "/dev/vg0/r0"
ping_timeout = 5
resync = {rate = "100M"}
volume.1 = {minor = 7, disk = "/dev/vg0/r1"}
[service.files]
resource = "r0"
mount = "/srv/my-files"
address = "192.0.2.50/24"
units = ["smbd", "nfs-server"]
check = {ports = [445]}
"""
GFS2 = """
[resource.r0]
disk = "/dev/vg0/r0"
[filesystem.data]
resource = "r0"
mount = "/srv/data"
[share."our files"]
filesystem = "data"
options = {"guest ok" = "yes"}
"""


def written(folder, text):
    (folder / "bin").mkdir(parents=True)
    (folder / "bin/tell").write_text("#!/bin/sh\n")
    (folder / "secret").write_text("whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw")
    (folder / "cluster.toml").write_text(NODES + text)
    return load(folder / "cluster.toml")


def on_a_node(folder, config):
    for file in settings_files(config):
        (folder / file.name).parent.mkdir(parents=True, exist_ok=True)
        (folder / file.name).write_bytes(file.content)
    return load(folder / "cluster.toml")
