"""What one node says of a cluster that exists already: DRBD's definitions, and what else serves files there. Pure.

The far-side script is `survey.sh` beside this file.
"""

from __future__ import annotations

import re

from attrs import frozen

from orchestrator.drbd.definitions.parse_dump import DefinedResource, parse_definitions
from orchestrator.node import look
from orchestrator.text.output_sections import OutputSections
from orchestrator.text.read_shell_scripts import read_scripts
from states.model.distributions import DEBIAN, Distribution, parse_os_release

SCRIPT = "\n".join((look.SCRIPT, read_scripts("subjects/adoption/survey.sh"), "survey"))

MANAGERS = {
    "pacemaker": "Pacemaker",
    "pacemaker_remote": "Pacemaker",
    "drbd-reactor": "drbd-reactor",
    "linstor-satellite": "LINSTOR",
    "ganeti-noded": "Ganeti",
    "pve-cluster": "Proxmox",
}


@frozen
class NodeSurvey:
    """One node. `typed`: the name by which it was reached; `name`: what `uname -n` says there. `unreadable`: drbdadm's
    complaint, if it cannot read its files. `serves`: what else was found there, in words. `mounts`: device, place and
    type of each. `moving`: addresses beside an interface's first one, with their prefix. `using`: mounts of DRBD's
    devices, each with a unit that has something open there. `here`: whose names its units have. `runs`: what the kernel
    has, defined or not: devices of DRBD 8, resources of 9. `volumes`: DRBD's devices, each with a logical volume on it,
    as device mapper calls it.
    """

    typed: str
    name: str
    version: str = ""
    user: str = ""
    defined: tuple[DefinedResource, ...] = ()
    unreadable: str = ""
    addresses: frozenset[str] = frozenset()
    cluster: str = ""
    managers: tuple[str, ...] = ()
    serves: tuple[str, ...] = ()
    mounts: tuple[tuple[str, str, str], ...] = ()
    moving: tuple[str, ...] = ()
    using: tuple[tuple[str, str], ...] = ()
    here: Distribution = DEBIAN
    runs: tuple[str, ...] = ()
    volumes: tuple[tuple[str, str], ...] = ()
    has_drbdadm: bool = True


def parse_node_survey(typed: str, text: str) -> NodeSurvey | None:
    """A node's answer; None if it was cut off."""
    sections = OutputSections.parse(text)
    head = dict(line.partition(" ")[::2] for line in (sections.get("node") or "").splitlines())
    if not sections.whole or not head.get("hostname"):
        return None
    units = [line.partition(" ")[2] for line in (sections.get("managers") or "").splitlines()]
    found = re.search(r"^(?:version: |absent )(\d\S*)", sections.get("proc-drbd") or "", re.MULTILINE)
    named = re.search(r"cluster_name:\s*(\S+)|<cluster [^>]*\bname=\"([^\"]+)\"", sections.get("corosync") or "")
    return NodeSurvey(
        typed,
        head["hostname"],
        found[1] if found else "",
        head.get("user", ""),
        parse_definitions(sections.get("definitions") or ""),
        (sections.get("unreadable") or "").strip(),
        _parse_ip_addresses(sections.get("addresses") or ""),
        (named[1] or named[2]) if named else "",
        tuple(dict.fromkeys(MANAGERS[unit] for unit in units if unit in MANAGERS)),
        (
            *_pacemaker_fence_devices(sections.get("pacemaker") or ""),
            *_parse_samba_shares(sections.get("shares") or ""),
            *_parse_nfs_exports(sections.get("exports") or ""),
        ),
        tuple(
            (one, where, kind)
            for one, where, kind in re.findall(r"^(\S+) (\S+) (\S+)", sections.get("mounts") or "", re.MULTILINE)
        ),
        tuple(re.findall(r"inet6? (\S+) .*\bsecondary\b", sections.get("addresses") or "")),
        tuple(dict.fromkeys(re.findall(r"^(\S+) (\S+)$", sections.get("using") or "", re.MULTILINE))),
        parse_os_release(sections.get("os") or "") or DEBIAN,
        tuple(
            name or f"/dev/drbd{minor}"
            for minor, name in re.findall(
                r"^(?: *(\d+): cs:(?!Unconfigured)|(\S+) role:)", sections.get("kernel") or "", re.MULTILINE
            )
        ),
        tuple(re.findall(r"^(\S+) (\S+)$", sections.get("volumes") or "", re.MULTILINE)),
        "missing drbdadm" not in (sections.get("os") or ""),
    )


def _pacemaker_fence_devices(text: str) -> list[str]:
    """Pacemaker's fencing devices, from the tags that `look_pacemaker` prints."""
    tags = re.findall(r"<primitive ([^>]*)>", text)
    found = [dict(re.findall(r'([\w-]+)="([^"]*)"', tag)) for tag in tags]
    return [
        f"fencing device {one.get('id', '')} ({one.get('type', '')})" for one in found if one.get("class") == "stonith"
    ]


def _parse_samba_shares(text: str) -> list[str]:
    """Samba's shares that have a folder; printers and [global] have none, or are no shares."""
    found: dict[str, str] = {}
    name = ""
    for line in text.splitlines():
        section = re.match(r"\s*\[([^\]]+)\]", line)
        if section is not None:
            name = section[1].strip()
        elif name.lower() not in ("global", "printers", "print$", ""):
            found.setdefault(name, line.partition("=")[2].strip())
    return [f"Samba share {name} on {path}" for name, path in found.items()]


def _parse_ip_addresses(text: str) -> frozenset[str]:
    words = (word.rstrip(".:") for word in re.findall(r"(?:^| )([0-9a-f.:]+)", text, re.MULTILINE))
    return frozenset(word for word in words if "." in word or ":" in word)


def _parse_nfs_exports(text: str) -> list[str]:
    return [f"NFS export {line.split()[0].strip(chr(34))}" for line in text.splitlines() if line.strip()]
