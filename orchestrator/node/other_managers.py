"""Finds other programs that manage our resources, from the sections of a look. Pure. The script on the node is
`look_managers.sh`.

A program that manages none of our resources is left out. If its resources cannot be read, it counts as a manager
of ours.
"""

from __future__ import annotations

import re
import tomllib
from collections.abc import Callable
from typing import Any

from attrs import evolve, frozen

from orchestrator.text.output_sections import OutputSections
from states.model.facts import OtherManagerFact

TAG = re.compile(r"<(/?)([a-z]+)([^>]*?)(/?)>")
ATTRIBUTE = re.compile(r"""([\w-]+)\s*=\s*(?:"([^"]*)"|'([^']*)')""")
SET = re.compile(r"<(cluster_property_set|meta_attributes)\b[^>]*(?<!/)>.*?</\1>", re.DOTALL)
NO_RESOURCE = frozenset({"cluster", "meta", "rule"})
"""How TAG reads the names of sets and rules."""
OPENS_A_DEVICE = frozenset(
    {
        "Filesystem",
        "LVM",
        "LVM-activate",
        "VirtualDomain",
        "Xen",
        "iSCSILogicalUnit",
        "ZFS",
        "crypt",
        "Raid1",
        "nvmet-namespace",
    }
)
"""Resource agents that DRBD 9 promotes a device for, although they may name only a UUID, a volume group or a virtual
machine."""
TRUE = frozenset({"true", "yes", "on", "1", "y"})
OF_GANETI = re.compile(r"/[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}\.disk\d+(?:_data)?$")
OF_PROXMOX = re.compile(r"(?:drbdmanage_)?(?:vm|base|subvol)-\d+-\w+(?:-\w+)*|pm-[0-9a-f]{8}")
"""Names that Proxmox gives to resources on a storage of type drbd."""


@frozen
class ConfiguredResource:
    """One resource of cluster.toml on this node."""

    name: str
    minor: int
    disk: str

    @property
    def device_paths(self) -> tuple[str, ...]:
        """The names by which others may refer to the DRBD device."""
        by_disk = f"/dev/drbd/by-disk/{self.disk.removeprefix('/dev/')}"
        return f"/dev/drbd{self.minor}", f"/dev/drbd/by-res/{self.name}", f"/dev/drbd_{self.name}", by_disk

    def is_device(self, path: str) -> bool:
        """True for one of those names, or for a volume below it."""
        return any(path == device or path.startswith(f"{device}/") for device in self.device_paths)


Found = OtherManagerFact | None
Reader = Callable[[OutputSections, ConfiguredResource], Found]


def find_other_cluster_managers(
    sections: OutputSections, resources: tuple[ConfiguredResource, ...]
) -> tuple[OtherManagerFact, ...]:
    """One fact for each program and each of our resources that it manages, or may manage."""
    found: dict[tuple[str, str], OtherManagerFact] = {}
    for line in (sections.get("managers") or "").splitlines():
        runs, _, unit = line.partition(" ")
        for ours in resources if unit in READERS else ():
            fact = READERS[unit](sections, ours)
            if fact is not None and (fact.sure or runs == "runs"):
                told = fact.program == "Pacemaker" and ours.name in (sections.get("paused") or "").splitlines()
                found.setdefault((fact.program, ours.name), evolve(fact, runs=runs == "runs", ours=told))
    return tuple(found.values())


# -- Pacemaker ---------------------------------------------------------------------------------------------------------


def _find_resource_in_pacemaker(sections: OutputSections, ours: ConfiguredResource) -> Found:
    """Find our resource in Pacemaker's CIB, by its name or its device."""
    text = sections.get("pacemaker") or ""
    if not text.startswith("read "):
        return OtherManagerFact("Pacemaker", ours.name, sure=False)
    inside: list[str] = []  # clones and groups are around what they are made of
    uses: dict[str, tuple[str, ...]] = {}  # resources that use the DRBD device, and what each of them is inside of
    has: dict[str, tuple[str, ...]] = {}  # resources that are the DRBD resource itself
    paused, opens = set(), set()
    # a rule can end a maintenance at any time
    always = SET.sub(lambda found: "" if "<rule" in found[0] else found[0], text)
    for ends, tag, words, empty in (one for one in TAG.findall(always) if one[1] not in NO_RESOURCE):
        if ends:
            del inside[-1:]
            continue
        about = {name: one or other for name, one, other in ATTRIBUTE.findall(words)}
        name, value = about.get("name", ""), about.get("value", "")
        if tag != "nvpair":
            inside.append(about.get("id", ""))
            if about.get("class") != "ocf" and _unit_starts_resource(about.get("type", ""), ours):
                has[inside[-1]] = tuple(inside)
            opens |= {inside[-1]} if about.get("type") in OPENS_A_DEVICE else set()
            if empty:
                inside.pop()
        elif name == "maintenance-mode" or (name == "maintenance" and inside):  # of a node, it is not about all of them
            if value.lower() in TRUE:
                paused.add(inside[-1] if name == "maintenance" else "")
        elif inside and name == "drbd_resource" and ours.name in re.split(r"[\s,]+", value):
            has[inside[-1]] = tuple(inside)
        elif inside and ours.is_device(value):
            uses[inside[-1]] = tuple(inside)
        opens -= set(inside[-1:]) if value.startswith("/dev/drbd") else set()
    if opens and not has and not uses and '"drbd_resource"' not in text:
        return OtherManagerFact("Pacemaker", ours.name, sure=False, paused="" in paused)
    called, around = next(iter({**has, **uses}.items()), ("", ()))
    return OtherManagerFact("Pacemaker", ours.name, called, paused=bool(paused & {"", *around})) if called else None


def _unit_starts_resource(unit: str, ours: ConfiguredResource) -> bool:
    """True if a unit or an init script of DRBD starts the resource: `drbd` starts all of them, `drbd@r0` one."""
    return (
        unit in ("drbd", "drbd.service", "drbddisk")
        or re.match(rf"drbd[\w-]*@{re.escape(ours.name)}(?:\.|$)", unit) is not None
    )


# -- the others --------------------------------------------------------------------------------------------------------


def _find_resource_in_reactor(sections: OutputSections, ours: ConfiguredResource) -> Found:
    """Find the resource in drbd-reactor's promoter, which makes it Primary on any node. Its other plugins only
    watch."""
    if sections.get("reactor") is None:
        return OtherManagerFact("drbd-reactor", ours.name, sure=False)
    unsure = False
    for name, text in sections.found.items():
        path = name.removeprefix("reactor ")
        if path == name:
            continue
        try:
            if ours.name in _reactor_promoter_resources(tomllib.loads(text)):
                return OtherManagerFact("drbd-reactor", ours.name, path.rpartition("/")[2].removesuffix(".toml"))
        except (tomllib.TOMLDecodeError, AttributeError, TypeError):  # not TOML, or not as its manual has it
            unsure = True
    return OtherManagerFact("drbd-reactor", ours.name, sure=False) if unsure else None


def _reactor_promoter_resources(data: dict[str, Any]) -> frozenset[str]:
    """Resources in the `[[promoter]]` sections. Raises AttributeError or TypeError for what is none."""
    return frozenset(name for section in data.get("promoter", ()) for name in section.get("resources", {}))


def _find_resource_in_linstor(sections: OutputSections, ours: ConfiguredResource) -> Found:
    names = (sections.get("linstor") or "").splitlines()
    if not names:
        return OtherManagerFact("LINSTOR", ours.name, sure=False)
    return OtherManagerFact("LINSTOR", ours.name, ours.name) if f"{ours.name}.res" in names[1:] else None


def _find_resource_in_ganeti(sections: OutputSections, ours: ConfiguredResource) -> Found:
    """Recognise a resource of Ganeti. It names them after their minors, and their disks after a random number."""
    mine = ours.name == f"resource{ours.minor}" or OF_GANETI.search(ours.disk) is not None
    return OtherManagerFact("Ganeti", ours.name, ours.name) if mine else None


def _find_resource_in_proxmox(sections: OutputSections, ours: ConfiguredResource) -> Found:
    lines = (sections.get("proxmox") or "").splitlines()
    if not lines:
        return OtherManagerFact("Proxmox", ours.name, sure=False)
    mine = len(lines) > 1 and OF_PROXMOX.fullmatch(ours.name) is not None
    return OtherManagerFact("Proxmox", ours.name, ours.name) if mine else None


def _find_resource_in_keepalived(sections: OutputSections, ours: ConfiguredResource) -> Found:
    """A keepalived that only follows DRBD's role with its address manages nothing."""
    unsure = False
    for line in (sections.get("keepalived") or "").splitlines():
        tool, *words = re.findall(r"""[^\s"'`()]+""", line) or [""]
        if tool == "mount" or "primary" in words:
            if {ours.name, "all"} & set(words) or any(map(ours.is_device, words)):
                return OtherManagerFact("keepalived", ours.name)
            unsure = unsure or (tool != "mount" and "$" in line)
    return OtherManagerFact("keepalived", ours.name, sure=False) if unsure else None


def _find_resource_in_heartbeat(sections: OutputSections, ours: ConfiguredResource) -> Found:
    """`drbddisk` without a name promotes all resources."""
    words = (sections.get("heartbeat") or "").split()
    mine = {"drbddisk", "drbddisk::all", f"drbddisk::{ours.name}"} & set(words) or any(map(ours.is_device, words))
    return OtherManagerFact("Heartbeat", ours.name) if mine else None


READERS: dict[str, Reader] = {
    "pacemaker": _find_resource_in_pacemaker,
    "pacemaker_remote": _find_resource_in_pacemaker,
    "drbd-reactor": _find_resource_in_reactor,
    "linstor-satellite": _find_resource_in_linstor,
    "ganeti-noded": _find_resource_in_ganeti,
    "pve-cluster": _find_resource_in_proxmox,
    "keepalived": _find_resource_in_keepalived,
    "heartbeat": _find_resource_in_heartbeat,
}
"""By systemd unit."""
