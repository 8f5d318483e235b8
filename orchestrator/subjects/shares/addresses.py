"""How clients reach the shares that cluster.toml describes."""

from __future__ import annotations

import shlex
from ipaddress import ip_address
from urllib.parse import quote

from attrs import frozen

from orchestrator.config import Config
from orchestrator.config.stack_sections import server_name_from


@frozen
class DnsRecord:
    """An address record for the file server. `name` is without its zone."""

    name: str
    type: str
    address: str


def dns_records(config: Config) -> list[DnsRecord]:
    """Return the DNS records that the owner has to make for the file server. The list is empty if a supervisor or
    `domain join` makes them."""
    if config.supervise.names.backend or config.domain.realm:
        return []
    name = (config.server_name or server_name_from(config.cluster.name)).lower()
    addresses = map(ip_address, filter(None, config.samba_addresses or (config.nfs_address,)))
    return [DnsRecord(name, "A" if one.version == 4 else "AAAA", str(one)) for one in addresses]


def dns_lines(config: Config) -> list[str]:
    """Return the lines that say which DNS records to make."""
    if not (records := dns_records(config)):
        return []
    heading = (
        "To spread the clients over both nodes, give them this name. Make these records in your DNS:"
        if len(records) > 1
        else "To let clients use a name, make this record in your DNS:"
    )
    return [heading, *(f"  {one.name}  IN  {one.type}  {one.address}" for one in records)]


def share_address_lines(config: Config) -> list[str]:
    """Return the lines that say how to open the first share. There are none if no address follows the serving node."""
    service = config.service.get(config.samba_service or "")
    address = (service.address if service else next(iter(config.samba.addresses), "")).partition("/")[0]
    if not config.share or not address:
        return []
    share = next(iter(config.share))
    # a UNC path cannot have a colon
    windows, mac = (
        (f"{address.replace(':', '-')}.ipv6-literal.net", f"[{address}]") if ":" in address else (address,) * 2
    )
    return [
        f"To open the share {share}:",
        f"  Windows  \\\\{windows}\\{share}",
        f"  macOS    smb://{mac}/{quote(share)}",
        f"  Linux    sudo mount -t cifs -o user=USER,hard,iocharset=utf8 {shlex.quote(f'//{address}/{share}')} /mnt",
        *(["The other shares open in the same way, each under its own name."] if len(config.share) > 1 else []),
        *(["To add a user: orchestrate user add NAME"] if config.server_name and not config.domain.realm else []),
    ]
