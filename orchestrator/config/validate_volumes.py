"""Finds mistakes in the sections [resource.NAME.volume.N] of a cluster.toml, and in `meta_disk`."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping

from orchestrator.config.sections import Config, ResourceSection, VolumeSection

DEVICE = r"/dev/(?!drbd(?:\d|/))[A-Za-z0-9_./:+-]+"
MOST_VOLUMES = 65535


def volume_problems(config: Config) -> list[str]:
    """Every mistake as `key: what was expected`."""
    found = [
        problem
        for name, section in config.resource.items()
        for problem in _resource_volume_problems(f"resource.{name}", section, config.storage_nodes)
    ]
    if config.cluster.uses_cman:
        found += [
            f"resource.{name}.volume: DRBD 8.3, which profile rhcs has, knows only one volume in a resource"
            for name, section in config.resource.items()
            if section.volume
        ]
    return found or list(_duplicate_minors_and_disks(config.resource, config.storage_nodes))


def _resource_volume_problems(at: str, section: ResourceSection, storage: tuple[str, ...]) -> Iterator[str]:
    yield from _meta_disk_problems(at, section.meta_disk)
    for number, one in section.volume.items():
        below = f"{at}.volume.{number}"
        if not re.fullmatch(r"[1-9][0-9]{0,4}", number) or int(number) > MOST_VOLUMES:
            yield (
                f"{below}: a number from 1 to {MOST_VOLUMES} was expected. The keys of volume 0 are those of [{at}] "
                "itself"
            )
        yield from (
            f"{below}.disks.{node}: there is no such node with storage" for node in one.disks if node not in storage
        )
        for node in storage:
            disk = one.disks.get(node) or one.disk
            if not re.fullmatch(DEVICE, disk):
                yield (
                    f"{below}.disk: a device path below /dev, and not one of DRBD, was expected for {node}, found "
                    f"{disk!r}"
                )
        yield from _meta_disk_problems(below, one.meta_disk)


def _meta_disk_problems(at: str, place: str) -> Iterator[str]:
    if place not in ("", "internal") and not re.fullmatch(DEVICE + r"(\[[0-9]{1,4}\])?", place):
        yield (
            f'{at}.meta_disk: a device such as "/dev/vg0/md" was expected, or one with an index such as "/dev/sdc[0]", '
            f"found {place!r}"
        )


def _duplicate_minors_and_disks(resources: Mapping[str, ResourceSection], storage: tuple[str, ...]) -> Iterator[str]:
    """Two volumes with one minor, or with one disk. Of volumes 0 alone others say it."""
    minors: dict[int, str] = {}
    devices: dict[tuple[str, str], str] = {}

    def register_minor_and_disks(at: str, one: ResourceSection | VolumeSection) -> None:
        minors.setdefault(one.minor, at)
        for node in storage:
            for device in (one.disks.get(node) or one.disk, one.meta_disk):
                devices.setdefault((node, device), at)

    for name, section in resources.items():
        register_minor_and_disks(f"resource.{name}", section)
    for name, section in resources.items():
        for number, one in section.volume.items():
            at = f"resource.{name}.volume.{number}"
            if one.minor in minors:
                yield f"{at}.minor: {minors[one.minor]} has {one.minor} already"
            for node in storage:
                disk = one.disks.get(node) or one.disk
                if (node, disk) in devices:
                    yield f"{at}.disk: {devices[node, disk]} has {disk} on {node} already"
            register_minor_and_disks(at, one)
