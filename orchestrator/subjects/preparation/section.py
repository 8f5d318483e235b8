"""[prepare]: what `up` may do to a blank server."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping

from attrs import Factory, field, frozen

DEVICE = re.compile(r"/dev/[^\s\x00*?\[]+")
LOGICAL_VOLUME = re.compile(r"/dev/(?!(?:mapper|md|disk)/)(\w[\w+.-]*)/(\w[\w+.-]*)", re.ASCII)


@frozen
class PrepareSection:
    """[prepare]: What `up` may do to a blank server before it sets DRBD up. `init` writes this section. A supervisor
    never does any of it."""

    packages: bool = False
    """Install the packages that are missing, with apt-get, dnf or zypper. With them, apt-get also installs `smartmontools`,
    `nvme-cli` if the node has an NVMe disk, and `systemd-timesyncd` if it has no time service, as far as it finds them.
    Values: boolean."""
    disks: dict[str, str | tuple[str, ...]] = Factory(dict)
    """If a node lacks the first resource's `disk`, `/dev/GROUP/NAME`, make that logical volume on this disk. **That
    overwrites the disk.** A disk with partitions or a signature is refused. The volume is as large as that of the other
    node. On a new pair it takes four fifths of the smaller disk, or 99 % for a GFS2 without `[versions]`. With
    `[versions]`, the volume lies in a thin pool. With a list, the pair [grows onto all of these
    disks](../guide/storage.md#one-more-disk). Values: table: node to path, or to a list of paths."""
    sudo_without_password: bool | None = None
    """`true`: let the user of `[ssh]` run every command through `sudo` without a password, by a line in
    `/etc/sudoers.d/orchestrate`. [The nodes do not need that](../start/access.md#the-nodes-own-account). `false`: remove
    that line. Values: boolean."""
    cache: dict[str, str] = field(factory=dict, kw_only=True)
    """An SSD that [takes the writes](../guide/storage.md#an-ssd-as-a-cache) before the disks do. **That overwrites it.**
    Without this key, `up` removes the cache again. Values: table: node to path."""

    def disks_of(self, node: str) -> tuple[str, ...]:
        """Return the disks that are named for a node."""
        named = self.disks.get(node, ())
        return (named,) if isinstance(named, str) else named

    def problems(self, volumes: Mapping[str, str], *, has_versions: bool = False) -> Iterator[str]:
        """Yield the mistakes in this section. `volumes`: the first resource's disk on each node with storage."""
        for node in self.disks:
            if node not in volumes:
                yield f"prepare.disks: {node} is no node with storage"
            elif wrong := [one for one in self.disks_of(node) or ("",) if not DEVICE.fullmatch(one)]:
                yield f"prepare.disks: a path below /dev was expected, found {wrong[0]!r}"
            elif len(set(self.disks_of(node))) < len(self.disks_of(node)):
                yield f"prepare.disks: {node} has the same disk twice"
            elif not LOGICAL_VOLUME.fullmatch(volumes[node]):
                yield 'prepare.disks: the first resource needs a logical volume, such as disk = "/dev/pair/r0"'
        for node, disk in self.cache.items():
            if node not in volumes:
                yield f"prepare.cache: {node} is no node with storage"
            elif not DEVICE.fullmatch(disk):
                yield f"prepare.cache: a path below /dev was expected, found {disk!r}"
            elif disk in self.disks_of(node):
                yield f"prepare.cache: {disk} is one of the `disks` of {node}"
            elif set(self.disks) != set(volumes) or not has_versions:
                yield "prepare.cache: it needs `disks` for each node, and [versions], whose thin pool it serves"
