"""Asks the nodes about the disks of [prepare], and about the volume group on them. The script is `look.sh`."""

from __future__ import annotations

import json
import re
from typing import Any

from attrs import evolve

from orchestrator.config import Config
from orchestrator.errors import failure
from orchestrator.node import look
from orchestrator.node_call import NodeShell
from orchestrator.text.output_sections import OutputSections
from orchestrator.text.read_shell_scripts import read_scripts
from orchestrator.transport import Transport
from states.subjects.disk.plan import NamedDisk, VolumeGroup
from states.subjects.versions.layout import PoolLayout

SCRIPT = "\n".join((look.SCRIPT, read_scripts("subjects/disk/look.sh")))
CACHE_TAG = "orchestrate-cache"
"""Of the cache's disk. `look.sh` has it, too."""

Rows = list[dict[str, Any]]


def group_and_volume(config: Config, node: str) -> tuple[str, str]:
    """Return the names of the logical volume that [prepare] makes."""
    group, _, volume = config.backing_disk_of(next(iter(config.resource)), node).removeprefix("/dev/").partition("/")
    return group, volume


async def read_group(config: Config, transport: Transport, node: str) -> VolumeGroup:
    """Raises StepFailedError."""
    named = *config.prepare.disks_of(node), *filter(None, [config.prepare.cache.get(node)])
    call = "look_group", *group_and_volume(config, node), *named
    said = await NodeShell(transport, node, SCRIPT).call("ask LVM", *call)
    try:
        return parse_group(config, node, OutputSections.parse(said))
    except (ValueError, LookupError) as error:
        raise failure(f"The answer of LVM on {node} cannot be read", repr(error), f"type `lvs -a` on {node}") from error


def parse_group(config: Config, node: str, said: OutputSections) -> VolumeGroup:
    """`volume_kib` stays 0 if the node has no such volume, or if that is not active."""
    members, volumes = _rows(said, "members", "pv"), _rows(said, "volumes", "lv")
    cache_path, name = config.prepare.cache.get(node), group_and_volume(config, node)[1]
    cache = _named_disk(cache_path, said, members) if cache_path else None
    cache_disks = [row["pv_name"] for row in members if CACHE_TAG in row["pv_tags"].split(",")]
    data_disks = [
        row for row in members if row["pv_name"] not in cache_disks and row["pv_name"] != _device(cache_path, said)
    ]
    group = VolumeGroup(
        node,
        tuple(_named_disk(path, said, members) for path in config.prepare.disks_of(node)),
        cache,
        free_kib=sum(_kib(row["pv_free"]) for row in data_disks),
        cache_disk=next(iter(cache_disks), ""),
        memory_kib=int(said.get("memory") or 0),
    )
    own = next((row for row in volumes if row["lv_name"] == name), None)
    if own is None or not said.get("sector"):
        return group
    group = evolve(group, volume_kib=_kib(own["lv_size"]), sector_bytes=int(said.get("sector") or 0))
    return _with_pool(group, own["pool_lv"], volumes) if own["segtype"] == "thin" else group


def _with_pool(group: VolumeGroup, name: str, volumes: Rows) -> VolumeGroup:
    pool = next(row for row in volumes if row["lv_name"] == name)
    below_metadata = " ".join(row["devices"] for row in volumes if row["lv_name"] == f"[{name}_tmeta]")
    return evolve(
        group,
        pool=PoolLayout(_kib(pool["lv_size"]), _kib(pool["lv_metadata_size"]), _kib(pool["chunk_size"])),
        is_cached=any(row["lv_name"] == f"[{name}_tdata]" and row["segtype"] == "writecache" for row in volumes),
        has_metadata_on_cache=bool(group.cache_disk) and f"{group.cache_disk}(" in below_metadata,
    )


def _rows(said: OutputSections, section: str, kind: str) -> Rows:
    text = said.get(section)
    return [row for report in json.loads(text)["report"] for row in report[kind]] if text else []


def _kib(size: str) -> int:
    return int(float(size))


def _device(path: str | None, said: OutputSections) -> str:
    """LVM's name of a disk, if it is a member of any group."""
    found = re.search(r"^member (\S+)$", said.get(f"disk {path}") or "", re.MULTILINE)
    return found[1] if found else ""


def _named_disk(path: str, said: OutputSections, members: Rows) -> NamedDisk:
    told = dict(line.partition(" ")[::2] for line in (said.get(f"disk {path}") or "").splitlines())
    member = next((row for row in members if row["pv_name"] == _device(path, said)), None)
    if member is None:
        return NamedDisk(path, int(told["kib"]), int(told.get("sector") or 0), unfit=told.get("used", ""))
    is_cache = CACHE_TAG in member["pv_tags"].split(",")
    has_data = member["pv_free"] != member["pv_size"] and not is_cache
    return NamedDisk(path, int(told["kib"]), int(told["sector"]), True, is_cache, has_data)
