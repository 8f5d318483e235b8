"""[prepare]: what `up` may do to a blank server."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping

from attrs import Factory, frozen

LOGICAL_VOLUME = re.compile(r"/dev/(?!(?:mapper|md|disk)/)(\w[\w+.-]*)/(\w[\w+.-]*)", re.ASCII)


@frozen
class PrepareSection:
    """[prepare]: What `up` may do to a blank server before it sets DRBD up. `init` writes this section. A supervisor
    never does any of it."""

    packages: bool = False
    """Install the packages that are missing, with apt-get, dnf or zypper. With them, apt-get also installs `smartmontools`,
    and `systemd-timesyncd` if the node has no time service, as far as it finds these two. Values: boolean."""
    disks: dict[str, str] = Factory(dict)
    """If a node lacks the first resource's `disk`, `/dev/GROUP/NAME`, make that logical volume on this disk. **That
    overwrites the disk.** A disk with partitions or a signature is refused. The volume is as large as that of the other
    node. On a new pair it takes four fifths of the smaller disk, or 99 % for a GFS2 without `[versions]`. With
    `[versions]`, the volume lies in a thin pool. Values: table: node to path."""
    sudo_without_password: bool | None = None
    """`true`: let the user of `[ssh]` run every command through `sudo` without a password, by a line in
    `/etc/sudoers.d/orchestrate`. [The nodes do not need that](../start/access.md#the-nodes-own-account). `false`: remove
    that line. Values: boolean."""

    def problems(self, volumes: Mapping[str, str]) -> Iterator[str]:
        """Yield the mistakes in `disks`. `volumes`: the first resource's disk on each node with storage."""
        for node, disk in self.disks.items():
            if node not in volumes:
                yield f"prepare.disks: {node} is no node with storage"
            elif not re.fullmatch(r"/dev/[^\s\x00]+", disk):
                yield f"prepare.disks: a path below /dev was expected, found {disk!r}"
            elif not LOGICAL_VOLUME.fullmatch(volumes[node]):
                yield 'prepare.disks: the first resource needs a logical volume, such as disk = "/dev/pair/r0"'
