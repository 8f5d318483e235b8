"""Finds the virtual machines and containers that use a DRBD device. A part of the guard.

They run in cgroups of their own, outside the unit that starts them. No file of the device is touched, because it may be
frozen.
"""

from __future__ import annotations

import os
import re
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

GUEST_GROUPS = (
    "machine.slice/*.scope",  # libvirt, Podman
    "machine.slice/*.service",  # systemd-nspawn
    "system.slice/docker-*.scope",
    "docker/*",
    "lxc.payload.*",
    "lxc/*",  # Proxmox
    "qemu.slice/*.scope",  # Proxmox
)


class _MountLine(NamedTuple):
    """Of /proc/PID/mountinfo. `folder`: which part of the file system is mounted."""

    device_number: str
    folder: str
    place: str
    source: str
    options: str


def guests_on_device(minor: int, root: Path) -> list[Path]:
    """Their cgroups. `root`: the root folder of the node."""
    groups = [group for pattern in GUEST_GROUPS for group in root.glob(f"sys/fs/cgroup/{pattern}") if group.is_dir()]
    if not groups:
        return []
    devices, own = set(_device_and_holders(f"drbd{minor}", root)), _mounts_of(root / "proc/self")
    return [group for group in groups if any(_uses(process, devices, own) for process in _processes_in(group, root))]


def _device_and_holders(name: str, root: Path) -> Iterator[str]:
    """The paths of a device, and of the logical volumes above it."""
    entry = root / "sys/class/block" / name
    yield f"/dev/{name}"
    yield from (f"/dev/mapper/{file.read_text().strip()}" for file in entry.glob("dm/name"))
    for holder in entry.glob("holders/*"):
        yield from _device_and_holders(holder.name, root)


def _processes_in(group: Path, root: Path) -> Iterator[Path]:
    """One of each cgroup below it, so that a container with thousands of processes costs no time."""
    for folder, _, _ in os.walk(group):
        with suppress(OSError):  # the group has ended, or has only threads
            yield from (root / "proc" / pid for pid in Path(folder, "cgroup.procs").read_text().split()[:1])


def _uses(process: Path, devices: set[str], own: list[_MountLine]) -> bool:
    """A container counts by its mounts. A virtual machine sees all mounts of the node, so it counts by its open files."""
    places = tuple(f"{one.place}/" for one in own if one.source in devices)
    try:
        mounts, files = _mounts_of(process), list(_open_files(process))
    except OSError:  # the process has ended
        return False
    if _root_mount(mounts) != _root_mount(own):
        return any(one.source in devices or any(f"dir={place}" in one.options for place in places) for one in mounts)
    return any(file in devices or file.startswith(places) for file in files)


def _open_files(process: Path) -> Iterator[str]:
    for link in (process / "fd").iterdir():
        with suppress(FileNotFoundError):  # the file has been closed
            yield str(link.readlink())


def _root_mount(mounts: list[_MountLine]) -> list[tuple[str, str]]:
    return [(one.device_number, one.folder) for one in mounts if one.place == "/"]


def _mounts_of(process: Path) -> list[_MountLine]:
    lines = (line.split(b" ") for line in (process / "mountinfo").read_bytes().split(b"\n") if line)
    return [_MountLine(*map(_unescape, (*words[2:5], *words[-2:]))) for words in lines]


def _unescape(word: bytes) -> str:
    return os.fsdecode(re.sub(rb"\\([0-3][0-7]{2})", lambda found: bytes([int(found[1], 8)]), word))
