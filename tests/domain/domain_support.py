"""A cluster.toml with a domain."""

from __future__ import annotations

from fixtures.domain_controller import REALM

TEAM = f"//files.{REALM}/team"
SHARE = f"""
[share.team]
path = "team"
write = ['@OFFICE\\Office Staff', "dora"]
[domain]
realm = "{REALM}"
"""
SERVICE = f"""
[cluster]
name = "files"
journal = "journal.jsonl"
[node.linux-nas01]
address = "10.99.0.11"
[node.linux-nas02]
address = "10.99.0.12"
[resource.r0]
disk = "/dev/vg0/r0"
[service.files]
resource = "r0"
mount = "/srv/files"
address = "10.99.0.50/24"
{SHARE}"""
