"""How clients reach the shares that cluster.toml describes."""

from __future__ import annotations

import shlex
from urllib.parse import quote

from orchestrator.config import Config


def share_address_lines(config: Config) -> list[str]:
    """For the first share. Nothing if no address follows the node that serves."""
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
        f"  Linux    sudo mount -t cifs -o user=USER,hard {shlex.quote(f'//{address}/{share}')} /mnt",
        *(["To add a user: orchestrate user add NAME"] if config.server_name and not config.domain.realm else []),
    ]


def places_of_clients(config: Config) -> list[str]:
    """Each share and export with its address, and the addresses of the other services."""
    samba, nfs = next(iter(config.samba_addresses), ""), config.nfs_address
    others = [one.address.partition("/")[0] for one in config.service.values()]
    return [
        *(f"//{samba}/{share}" for share in config.share if samba),
        *(f"{f'[{nfs}]' if ':' in nfs else nfs}:{config.folder_of(one)}" for one in config.export.values() if nfs),
        *(address for address in others if address not in ("", samba, nfs)),
    ]
