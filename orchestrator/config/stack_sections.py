"""The sections of cluster.toml for what stands on DRBD: corosync, file systems, Samba.

A cluster.toml with a [filesystem.NAME] has the whole stack; without one it is DRBD only. `validate_stack` checks them.
"""

from __future__ import annotations

import re
from typing import Annotated

from attrs import Factory, field, frozen

from orchestrator.text.durations import MILLISECONDS, SECONDS
from orchestrator.text.number_range import PORT, Range

NAME = re.compile(r"[a-z0-9][a-z0-9_]{0,29}")
"""A file system's name: GFS2 takes 30 characters, and it is part of device and lockspace names."""
LVM_NAME = re.compile(r"[A-Za-z0-9_][A-Za-z0-9_.+-]{0,59}")
NO_STORAGE = "node {node} has storage = false"
LONGEST_SERVER_NAME = 15
CLUSTERINGS = ("plain", "ctdb", "none")


@frozen
class CorosyncSection:
    """[corosync]: The membership of a cluster with a `[filesystem.NAME]`."""

    token: Annotated[int, MILLISECONDS, Range(300, 60000)] = 3000
    """A node that is silent for 2.2 times this value is fenced. Raise it if
    [your machines stall](hazards.md#a-busy-machine-is-taken-for-a-dead-one)."""
    port: Annotated[int, PORT] = 5405
    """The port of corosync on the replication addresses. Values: UDP port."""
    fence_delay: Annotated[float, SECONDS, Range(0, 60)] = 10.0
    """How long the other nodes wait before they fence the first node with storage. They do not wait if its fence agent
    reports that it is off."""


@frozen
class FilesystemSection:
    """[filesystem.NAME]: A GFS2 on a logical volume, in a shared volume group, on a DRBD resource. `NAME` has at most
    30 characters: small letters, digits, `_`. The cluster's name may then have at most 32: letters, digits, `_`, `-`.
    Do not change either name later, because GFS2 stores both."""

    resource: str
    """The resource below it. File systems on the same resource need the same `vg`. Values: a [resource.NAME]."""
    mount: str
    """Where it is mounted. `up` makes the folder if necessary,
    [protects it](../guide/services.md#the-empty-mount-point), and adds a `noauto` line to `/etc/fstab`. Values:
    absolute path."""
    vg: str = ""
    """Volume group. Empty: `vg_NAME`. Values: name, up to 59 characters."""
    lv: str = ""
    """Logical volume. Empty: `NAME`. Values: name; not one that LVM reserves (`snapshot...`, `pvmove...`,
    `..._mlog`)."""
    size: str = "100%FREE"
    """The size of the volume. A size in M, G or T can be [raised later](../guide/storage.md#growing-a-file-system).
    Values: such as `"20G"` or `"50%VG"`."""
    options: str = "noatime"
    """As in mount(8) and gfs2(5). Values: mount options."""
    journal: Annotated[int, Range(8, 1024)] = 32
    """The size of each node's journal, when the file system is made. Values: MiB."""
    also_on: list[str] = Factory(list)
    """[Further disks](../guide/storage.md#adding-a-disk-to-a-gfs2) of its volume group. Values: resources or volumes,
    such as `"r1"` or `"r0/1"`."""
    cached_files: Annotated[int, Range(1000, 10**9, or_zero=True)] = field(default=5000, kw_only=True)
    """If both nodes have more than about so many of the same files in memory, one empties its caches. That [keeps
    take-overs short](hazards.md#many-cached-files-on-gfs2). 0: no limit."""
    write_cache: bool = field(default=False, kw_only=True)
    """Whether the disks below it may [keep their write cache on](hazards.md#gfs2-and-a-disks-write-cache). That is safe
    only if the cache outlasts a power cut, or with a UPS. Values: true, false."""


@frozen
class SambaSection:
    """[samba]: The Samba that serves each `[share.NAME]`.

    With `ctdb`, each share needs Samba's module `fileid`, so that a file has the same lock on both nodes. Whenever `up`
    starts smbd, it adds the module to all shares, also to those in your smb.conf, through
    `/etc/samba/orchestrate.modules.conf`. `orchestrate check` names the shares that lack it.
    """

    clustering: str = ""
    """`ctdb`: the nodes' smbd [share their locks and users](../guide/ctdb.md).
    `plain`: [they do not](hazards.md#two-plain-smbd-on-one-gfs2). `none`: no Samba. Empty: `ctdb` if two nodes serve a
    GFS2, else `plain`.
    Values: `"plain"`, `"ctdb"`, `"none"`."""
    serve_on: list[str] = field(factory=list)
    """The nodes that run smbd. Empty: both, which is safe only with `ctdb`. With `plain`, name one. Values: node
    names."""
    name: str = field(default="", kw_only=True)
    """Both nodes are one server of this name, with one SID and [the same users](../guide/users.md). GFS2 needs `ctdb`
    for it. Empty: a service uses the cluster's name, and with GFS2 each node has its own. Values: up to 15 letters,
    digits, `-`, `_`."""
    addresses: list[str] = field(factory=list, kw_only=True)
    """Addresses for clients, which [ctdb keeps on nodes that serve](../guide/ctdb.md). They need `name`. Values: each
    address/prefix."""
    interface: str = field(default="", kw_only=True)
    """The interface for `addresses`. Empty: for each address, the interface that is in its network. Values: network
    interface."""
    smb_conf: str = "/etc/samba/smb.conf"
    """Your own file. `up` adds `include = /etc/samba/orchestrate.conf` at its end, and keeps the old file as `.before`.
    Values: path on the nodes."""
    admins: list[str] | None = field(default=None, kw_only=True)
    """The [administrators](../guide/shares.md#administrators) of each share whose rights `up` sets, except for private
    folders. No ACL holds them back, and only they can change the rights of a share's top folder. Not set:
    `["@admins"]`. Values: `"USER"` or `"@GROUP"`."""
    streams: bool | None = field(default=None, kw_only=True)
    """`true`: each share has [streams and Apple's extensions](../guide/shares.md#windows-and-macos), and ext4 gets room
    for them and for large ACLs. Values: boolean."""
    guest_fallback: bool | None = field(default=None, kw_only=True)
    """`true`: an unknown user may be taken for a guest, as your smb.conf says. Otherwise that user is refused, so that
    Windows asks for a password, unless a share admits guests. Values: boolean."""
    multichannel: bool | None = field(default=None, kw_only=True)
    """`true`: clients may open further connections to a node's own addresses, which do not move. Not set: `false`, if
    the clients have an address that moves. Values: boolean."""
    announce: bool | None = field(default=None, kw_only=True)
    """`true`: Explorer and Finder [find the pair by its name](../guide/shares.md#finding-the-pair-by-its-name). Values:
    boolean."""
    sync_names: bool = field(default=True, kw_only=True)
    """`false`: confirmed contents stay safe, but a new, renamed or deleted name reaches the disks
    [a second or two later](../guide/shares.md#speed-instead-of-safety). That saves some flushes. Values: boolean."""
    lost_client_seconds: Annotated[int, SECONDS, Range(60, 7200, or_zero=True)] = field(default=120, kw_only=True)
    """The locks of a client that has vanished from the network end after so long. It replaces `socket options` of your
    smb.conf. 0: that setting stays yours, and Linux waits two hours."""

    @property
    def kind(self) -> str:
        """One of CLUSTERINGS. A configuration that was loaded names ctdb wherever that is the default."""
        return self.clustering or "plain"


@frozen
class NfsSection:
    """[nfs]: The NFS server.

    With `node`, the NFS server stays on that node. It serves each [`[export.NAME]`](../guide/nfs.md) and that node's `/etc/exports`. Do not
    write the same files through NFS and Samba, because they do not share their locks."""

    node: str = ""
    """The only node that runs the NFS server, because two on one GFS2 do not share their locks and clients. Empty:
    none. Values: node name."""
    version3: bool | None = None
    """Whether the exports are also served with NFS 3. Without this key, they are in a service, and are not on GFS2, where
    its locks [can crash a node](../guide/nfs.md#nfs-3). Values: true, false."""


def server_name_from(cluster_name: str) -> str:
    """Turn a cluster's name into the nearest name that a Samba server can have."""
    return cluster_name.replace(".", "-")[:LONGEST_SERVER_NAME].rstrip("-")


def lvm_size_in_bytes(size: str) -> int | None:
    """Convert a volume's size to bytes, as LVM does. Returns None for a percentage of the group (100%FREE), which
    applies only when the volume is made."""
    return None if size.endswith(("%FREE", "%VG")) else int(size[:-1]) << {"M": 20, "G": 30, "T": 40}[size[-1]]
