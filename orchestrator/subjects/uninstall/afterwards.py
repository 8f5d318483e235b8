"""What a pair is without `orchestrate`: what it loses, what stays, and how its files are reached. Pure."""

from __future__ import annotations

import re
from collections.abc import Iterator

from orchestrator.config import Config
from orchestrator.subjects.samba.share_lines import share_lines
from orchestrator.text.config_syntax_helpers import ini_section
from orchestrator.text.node_parts import PLACES
from orchestrator.text.node_records import STATE

FORMER_SHARES = "/etc/samba/former-shares.conf"
NEEDS_OUR_PROGRAMS = re.compile(
    r"include =|root preexec|dfree |inherit owner|(full_audit|recycle|shadow|syncops|fileid):", re.IGNORECASE
)
OUR_MODULES = frozenset({"full_audit", "recycle", "shadow_copy2", "syncops", "fileid"})


def render_former_shares(config: Config) -> str:
    """Return the shares as sections of smb.conf that need nothing of ours."""

    def lines(name: str) -> Iterator[str]:
        for line in share_lines(config, config.share[name]):
            if line.startswith("vfs objects ="):
                yield " ".join(word for word in line.split() if word not in OUR_MODULES)
            elif not NEEDS_OUR_PROGRAMS.match(line):
                yield line

    return "".join(f"{ini_section(name, *lines(name))}\n\n" for name in config.share)


def describe_uninstalling(config: Config) -> list[str]:
    """Return the plan, in sentences."""
    lost = {
        "take-overs and alerts": config.supervise.on_nodes,
        "fencing": config.arbiter.has_handler,
        "new versions, the recycle bin and the watch for ransomware": config.versions is not None,
        "backups": bool(config.backup.repository),
        "the promise that a confirmed write is on the disks": bool(config.share),
        "the holding back of automatic updates": bool(config.share or config.export or config.has_gfs2),
    }
    lines = ["Both nodes stop. Nothing is served afterwards, and nothing starts at boot."]
    lines += [f"The nodes lose the programs, units, settings and records of orchestrate: {_names(config.node_names)}."]
    lines += [f"The pair loses {what}." for what, has in lost.items() if has]
    lines += ["All files stay on both disks, with their owners and rights. So do DRBD's resources."]
    lines += [f"The shares are written to {FORMER_SHARES}. Their users need new passwords."] * bool(config.share)
    lines += [f"The audit log stays in {PLACES['AUDIT_FOLDER']}."] * (config.versions is not None)
    lines += [f"The supervisors' journal and history stay in {STATE}."] * config.supervise.on_nodes
    return lines


def _names(names: tuple[str, ...]) -> str:
    return " and ".join(names)


def commands_to_mount(config: Config, node: str) -> list[str]:
    """Return what root types on one node to reach the files, after `drbdadm up all` on both."""
    lines = [f"drbdadm primary {name}" for name in config.resource]
    for group in dict.fromkeys(config.lvm_group_and_volume(name)[0] for name in config.filesystem):
        lines += [
            f"vgchange --yes --config global/use_lvmlockd=1 --lock-type none --lockopt force {group}",
            f"vgchange -ay {group}",
        ]
    for name, section in config.filesystem.items():
        lines.append(f"mount -t gfs2 -o lockproto=lock_nolock,acl {config.lvm_device(name)} {section.mount}")
    for service in (one for one in config.service.values() if one.mount):
        device = service.device_to_mount(config.minor_of(service.resource, node))
        lines += [f"vgchange -ay {device.split('/')[2]}"] * (not device.startswith("/dev/drbd"))
        lines.append(f"mount {device} {service.mount}")
    return lines
