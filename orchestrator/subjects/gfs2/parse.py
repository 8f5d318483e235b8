"""Reads the state of one file system's layers from a look: group, volume, GFS2, mount, sizes. Pure."""

from __future__ import annotations

import re
from collections.abc import Callable

from attrs import evolve, frozen

from orchestrator.config.mount_options import harmful_gfs2_option
from orchestrator.layers.layer_driver_types import DrbdDisk, ExpectedStack, ExpectedVolume
from orchestrator.layers.state_reader_helpers import (
    DOWN,
    FAILED,
    HUNG,
    UNKNOWN,
    UP,
    StateAndDetail,
    parse_mount_point_files,
    unprotected_mount_point_notes,
)
from orchestrator.subjects.cluster.parse import stopped_lockspaces
from orchestrator.text.output_sections import OutputSections
from states.model.facts import LayerFact
from states.model.fullness import FULL_PERCENT, NEARLY_FULL_PERCENT, UNUSABLE_ON_GFS2_KIB, Fullness
from states.model.layer_names import layer_id
from states.model.remedy import Advice, ManualTask, ManualTaskKind
from states.model.sizes import ActiveVolume


@frozen
class _ObservedVolume:
    """What a look saw of one file system's devices."""

    text: str
    below: tuple[str, ...]  # devices the active volume stands on; () where it is not active
    mounted: str  # the type it is mounted as, "" where it is not
    source: str
    spaces: frozenset[str]
    stopped: frozenset[str]
    withdrawn: frozenset[str]
    blocked: frozenset[str]

    @property
    def mount_options(self) -> str:
        """The mount options as the kernel shows them; "" if the volume is not mounted."""
        found = re.search(r"^mounted \S+ \S+ (\S+)", self.text, re.MULTILINE)
        return found[1] if found else ""

    @property
    def size_bytes(self) -> int | None:
        """Bytes of the active volume, by this kernel; None if it is not active."""
        found = re.search(r"^sectors (\d+)", self.text, re.MULTILINE)
        return int(found[1]) * 512 if found else None

    @property
    def file_system_bytes(self) -> int | None:
        """Bytes of the mounted file system without the headers of its resource groups; None if that was not read."""
        found = re.search(r"^blocks (\d+) (\d+)", self.text, re.MULTILINE)
        return int(found[1]) * int(found[2]) if found else None

    @property
    def room(self) -> Fullness | None:
        """How full the file system is; None if that was not read. GFS2 keeps no blocks for root, and makes inodes from
        free blocks."""
        found = re.search(r"^blocks ([1-9]\d*) (\d+) (\d+)", self.text, re.MULTILINE)
        if found is None:
            return None
        blocks, block_bytes, free = map(int, found.groups())
        free_kib = free * block_bytes // 1024
        used = (blocks - free) * 100 // blocks
        is_full = used >= NEARLY_FULL_PERCENT and free_kib < UNUSABLE_ON_GFS2_KIB
        return Fullness(FULL_PERCENT if is_full else used, free_kib, blocks * block_bytes // 1024)

    @property
    def lock_recovery_seconds(self) -> int:
        """How long this node would need to recover the other node's locks; 0 if nothing measures that."""
        found = re.search(r"^lock-recovery (\d+)", self.text, re.MULTILINE)
        return int(found[1]) if found else 0

    @property
    def is_drbd_primary(self) -> bool:
        """True if the device below could be read."""
        return "primary yes" in self.text

    @property
    def device_content_kind(self) -> str:
        """What is at the start of the device: lvm, bare (a physical volume without a group), blank, data, unread
        (no answer); "" if it was not read."""
        found = re.search(r"^held (\w+)", self.text, re.MULTILINE)
        return found[1] if found else ""

    def lvm_tool_succeeded(self, tool: str) -> bool:
        """True if LVM's tool `pv` or `lv` gave a complete answer, so that what it did not list does not exist."""
        return f"{tool}-code 0" in self.text.splitlines()


def _parse_volume_section(sections: OutputSections, one: ExpectedVolume) -> _ObservedVolume | None:
    text = sections.get(f"volume {one.name}")
    locks = sections.get("kernel-locks")
    if text is None or locks is None:
        return None
    mounted = re.search(r"^mounted (\S+) (\S+)", text, re.MULTILINE)
    words = [line.split() for line in locks.splitlines()]
    tables = {kind: frozenset(w[1] for w in words if w[:1] == [kind]) for kind in ("space", "withdrawn", "blocked")}
    below = tuple(re.findall(r"^active on (\S+)", text, re.MULTILINE))
    return _ObservedVolume(
        text,
        below,
        mounted[1] if mounted else "",
        mounted[2] if mounted else "",
        tables["space"],
        frozenset(stopped_lockspaces(sections)),
        tables["withdrawn"],
        tables["blocked"],
    )


def volume_layer_fact(name: str, sections: OutputSections, expected: ExpectedStack) -> LayerFact:
    """One layer of a file system, as its section of a look says."""
    kind, volume = layer_id(name)
    one = next(one for one in expected.volumes if one.name == volume)
    seen = _parse_volume_section(sections, one)
    if seen is None:
        return LayerFact(name, UNKNOWN, "not seen")
    if kind == "disks":
        states = [_further_disk_state(sections.get(f"further {disk.minor}"), one, disk) for disk in one.further]
        worst = min((state for state, _ in states), key=(FAILED, UNKNOWN, DOWN, UP).index, default=UP)
        return LayerFact(name, worst, "; ".join(words for state, words in states if state is worst))
    fact = LayerFact(name, *VOLUME_READERS[kind](seen, one))
    if kind == "mount":
        fact = _mount_with_harmful_option(name, seen, one, expected) or fact
        fact = evolve(fact, needs_reboot=fact.state is HUNG and one.table in seen.withdrawn)
        fact = evolve(fact, lock_recovery_seconds=seen.lock_recovery_seconds)
        room = seen.room if fact.state is UP else None
        notes = unprotected_mount_point_notes(seen.text, one.mount, expected.node)
        return evolve(fact, room=room, notes=notes, would_hide=parse_mount_point_files(sections, one.mount))
    if kind == "gfs2" and fact.state is FAILED and "TYPE=gfs2" not in seen.text.splitlines():
        volume = f"/dev/{one.vg}/{one.lv}"  # a new volume on a used disk has the old bytes
        return evolve(fact, commands=(f"wipefs -a {volume}", f"dd if=/dev/zero of={volume} bs=1M count=1 conv=fsync"))
    return _with_size_and_disks(fact, seen, one) if kind == "active" and fact.state is UP else fact


def _mount_with_harmful_option(
    name: str, seen: _ObservedVolume, one: ExpectedVolume, expected: ExpectedStack
) -> LayerFact | None:
    """Return a failed fact if GFS2 is mounted with a harmful option, else None. Such a mount was made by hand or by
    fstab. GFS2 cannot change its locking options while it is mounted."""
    harmful = harmful_gfs2_option(expected.config, one.name, seen.mount_options)
    if harmful is None or seen.mounted != "gfs2" or one.table in seen.withdrawn:
        return None
    unmount = f"`orchestrate down --node {expected.node}` unmounts it"
    return LayerFact(name, FAILED, f"{one.mount} is mounted with {harmful[0]}: {harmful[1]}. {unmount}")


def _with_size_and_disks(fact: LayerFact, seen: _ObservedVolume, one: ExpectedVolume) -> LayerFact:
    """Add the size and the resources of an active volume to its fact. Also adds a note if the volume was extended onto
    a disk that cluster.toml does not name for it."""
    below = [disk for disk in one.possible if f"drbd{disk.minor}" in seen.below]
    resources = tuple(dict.fromkeys(disk.name.partition("/")[0] for disk in below))
    fact = evolve(fact, volume=ActiveVolume(f"{one.vg}/{one.lv}", (seen.size_bytes or 0) // 1024, resources))
    unnamed = [disk for disk in below if disk.minor != one.minor and disk not in one.further]
    if not unnamed:
        return fact
    names = ", ".join(f'"{disk.name}"' for disk in (*one.further, *unnamed))
    words = f"write also_on = [{names}] in the first [filesystem.NAME] of {one.vg}, so that `up` waits for all disks"
    advice = Advice(first=ManualTask(ManualTaskKind.EDIT_CONFIG, words))
    return evolve(fact, notes=(("its volume group has a disk that cluster.toml does not name", advice),))


def _further_disk_state(text: str | None, one: ExpectedVolume, disk: DrbdDisk) -> StateAndDetail:
    said = dict(line.partition(" ")[::2] for line in (text or "").splitlines())
    held, group, device = said.get("held"), said.get("group", "").strip(), f"/dev/drbd{disk.minor}"
    if group == one.vg:
        return UP, f"{one.vg} has {device}"
    if held in ("blank", "bare"):
        return DOWN, f"{device} is blank"
    if group:
        return FAILED, f"{device} belongs to volume group {group}, not to {one.vg}"
    if held == "data" and said.get("primary") == "yes":
        kind = re.search(r"\b(?:TYPE|PTTYPE)=(\S+)", text or "")
        return FAILED, f"{device} holds {kind[1] if kind else 'data'}, not LVM"
    return UNKNOWN, f"{device} could not be read, or LVM does not show its group"


def _shared_volume_group_state(seen: _ObservedVolume, one: ExpectedVolume) -> StateAndDetail:
    if seen.below or f"lvm_{one.vg}" in seen.spaces:
        return UP, f"{one.vg} is in use"
    if seen.device_content_kind == "blank":
        return DOWN, "blank"
    if seen.device_content_kind == "bare":
        return DOWN, "a physical volume without a group"
    if not seen.is_drbd_primary:
        return (
            UNKNOWN,
            f"{one.disk} holds {seen.device_content_kind or 'something'}; /dev/drbd{one.minor} cannot be read while "
            "it is Secondary",
        )
    if seen.device_content_kind == "unread":
        return UNKNOWN, f"/dev/drbd{one.minor} did not answer in time"
    if seen.device_content_kind != "lvm":
        kind = re.search(r"\b(?:TYPE|PTTYPE)=(\S+)", seen.text)
        return FAILED, f"/dev/drbd{one.minor} holds {kind[1] if kind else 'data'}, not LVM"
    rows = [line.removeprefix("pv ").strip().split("|") for line in seen.text.splitlines() if line.startswith("pv ")]
    rows = [[word.strip() for word in row] for row in rows if len(row) == 3]
    ours = [row for row in rows if row[0] == f"/dev/drbd{one.minor}"]
    foreign = [row for row in rows if row[1] == one.vg and row[0].removeprefix("/dev/") not in _drbd_devices(one)]
    if foreign:
        return FAILED, f"{one.vg} resolves to {foreign[0][0]}, not to /dev/drbd{one.minor}"
    if not ours:
        late = "" if seen.lvm_tool_succeeded("pv") else ": pvs did not answer, or failed"
        return UNKNOWN, f"LVM does not show /dev/drbd{one.minor}, which has its label{late}"
    if not ours[0][1]:
        return UNKNOWN, "LVM does not show its group: its locks are not there"
    if ours[0][1] != one.vg:
        return FAILED, f"/dev/drbd{one.minor} belongs to volume group {ours[0][1]}, not to {one.vg}"
    if ours[0][2] not in ("dlm", "clvm"):  # clvm: clustered, as LVM before 2.03 has it
        return FAILED, f"{one.vg} is not shared: its lock type is {ours[0][2] or 'none'}"
    return UP, f"{one.vg} on /dev/drbd{one.minor}"


def _lockspace_state(seen: _ObservedVolume, one: ExpectedVolume) -> StateAndDetail:
    name = f"lvm_{one.vg}"
    if name not in seen.spaces:
        return DOWN, f"there is no lockspace {name}"
    return (HUNG, f"lockspace {name} is stopped") if name in seen.stopped else (UP, f"lockspace {name}")


def _logical_volume_state(seen: _ObservedVolume, one: ExpectedVolume) -> StateAndDetail:
    if seen.below:
        return UP, f"{one.vg}/{one.lv} is active"
    if seen.device_content_kind == "blank":
        return DOWN, "blank"
    if not seen.is_drbd_primary or seen.device_content_kind != "lvm":
        return UNKNOWN, f"/dev/drbd{one.minor} was not read"
    rows = [line.removeprefix("lv ").strip().split("|") for line in seen.text.splitlines() if line.startswith("lv ")]
    if any([word.strip() for word in row] == [one.vg, one.lv] for row in rows):
        return UP, f"{one.vg}/{one.lv}"
    return (
        (DOWN, f"{one.vg} has no {one.lv}")
        if seen.lvm_tool_succeeded("lv")
        else (UNKNOWN, "lvs did not answer, or failed")
    )


def _volume_activation_state(seen: _ObservedVolume, one: ExpectedVolume) -> StateAndDetail:
    if not seen.below:
        return DOWN, "not active"
    if not _drbd_devices(one).issuperset(seen.below):
        return FAILED, f"{one.vg}/{one.lv} stands on {', '.join(seen.below)}, behind DRBD's back"
    return UP, f"on {', '.join(seen.below)}"


def _drbd_devices(one: ExpectedVolume) -> set[str]:
    return {f"drbd{minor}" for minor in (one.minor, *(disk.minor for disk in one.possible))}


def _gfs2_format_state(seen: _ObservedVolume, one: ExpectedVolume) -> StateAndDetail:
    if seen.mounted == "gfs2":
        return UP, f"{one.table} is mounted"
    if seen.device_content_kind == "blank":
        return DOWN, "blank"
    if not seen.below or not seen.is_drbd_primary:
        return UNKNOWN, "the volume is not active, so it was not read"
    found = dict(re.findall(r"^(TYPE|LABEL|PTTYPE)=(.*)$", seen.text, re.MULTILINE))
    if not found and "unread" in seen.text.splitlines():
        return UNKNOWN, "the volume did not answer in time"
    if found.get("TYPE") == "gfs2":
        label = found.get("LABEL", "")
        return (
            (UP, label)
            if label == one.table
            else (FAILED, f"its GFS2 belongs to {label!r}, but this cluster is {one.table!r}")
        )
    if found:
        return FAILED, f"the volume holds {found.get('TYPE') or found.get('PTTYPE')}, not GFS2"
    return (DOWN, "blank") if "\nblank" in seen.text else (FAILED, "the volume holds something that no tool knows")


def _gfs2_mount_state(seen: _ObservedVolume, one: ExpectedVolume) -> StateAndDetail:
    if not seen.mounted:
        return DOWN, "not mounted"
    if seen.mounted != "gfs2":
        return FAILED, f"{one.mount} is {seen.source}, a {seen.mounted}"
    space = one.table.partition(":")[2]
    if one.table in seen.withdrawn:
        return HUNG, "GFS2 has withdrawn itself after an error: only a reboot of this node helps"
    if space in seen.stopped or one.table in seen.blocked or space not in seen.spaces:
        return HUNG, f"its lockspace {space} is stopped: whoever needs a lock there waits"
    return UP, f"{seen.source} on {one.mount}"


MIN_RESOURCE_GROUP_BYTES = 32 * 2**20
"""Bytes of the smallest resource group that gfs2_grow adds. For less it says "The calculated resource group size
is too small"."""


def _volume_size_state(seen: _ObservedVolume, one: ExpectedVolume) -> StateAndDetail:
    """The state of the volume's size. LVM rounds up to its extents, so the volume may be a little larger than
    wanted."""
    there = seen.size_bytes
    if there is None:
        return UNKNOWN, "the volume is not active: its size was not read"
    words = f"{one.vg}/{one.lv} has {_format_mib(there)}, cluster.toml wants {_format_mib(one.size)}"
    least = MIN_RESOURCE_GROUP_BYTES + one.size // 1024  # more than what the heads of the resource groups may take
    if there - one.size >= MIN_RESOURCE_GROUP_BYTES and not one.may_be_larger:
        return FAILED, f"{words}: a GFS2 cannot be made smaller"
    if 0 < one.size - there < least:
        return (
            FAILED,
            f"{words}: a GFS2 of this size grows by {_format_mib(least)} at least, and "
            f"{_format_mib(one.size - there)} would stay unused",
        )
    return (UP, _format_mib(there)) if there >= one.size else (DOWN, words)


def _gfs2_size_state(seen: _ObservedVolume, one: ExpectedVolume) -> StateAndDetail:
    """The state of GFS2's size. The space left at the end may be too small for another resource group, whose
    headers take room, too."""
    if seen.mounted != "gfs2" or seen.file_system_bytes is None:
        return UNKNOWN, "not mounted, or its locks are stopped: its size was not read"
    least = one.size - one.size // 2048 - MIN_RESOURCE_GROUP_BYTES
    return (
        (UP, _format_mib(seen.file_system_bytes))
        if seen.file_system_bytes >= least
        else (DOWN, f"{_format_mib(seen.file_system_bytes)} of the {_format_mib(one.size)} wanted")
    )


def _format_mib(size: int) -> str:
    return f"{-(-size // 2**20)} MiB"


VOLUME_READERS: dict[str, Callable[[_ObservedVolume, ExpectedVolume], StateAndDetail]] = {
    "vg": _shared_volume_group_state,
    "lockspace": _lockspace_state,
    "lv": _logical_volume_state,
    "active": _volume_activation_state,
    "gfs2": _gfs2_format_state,
    "mount": _gfs2_mount_state,
    "extended": _volume_size_state,
    "grown": _gfs2_size_state,
}
