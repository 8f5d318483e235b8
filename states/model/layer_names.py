"""What people read in place of a layer's name. Keys, labels and plans keep the name itself, such as `sealed files`."""

from __future__ import annotations

from functools import cache
from typing import NamedTuple

from states.model.state_enums import Layer

# A layer's kind and subject. Journals, looks and cluster.toml write the two as one name, such as `mount data`.


class LayerId(NamedTuple):
    """`subject`: the file system or service; "" for a layer of the whole cluster."""

    kind: str
    subject: str


@cache
def layer_id(name: str) -> LayerId:
    """Read a layer's name."""
    return LayerId(*name.partition(" ")[::2])


NAMES_OF_WHAT_RUNS = {
    "corosync": "corosync",
    "dlm": "the lock manager",
    "lvmlockd": "LVM's lock daemon",
    "cman": "cman",
    "fenced": "the fence daemon",
    "clvmd": "clvmd",
    "rgmanager": "rgmanager",
    "lockspace": "the volume group lock{of}",
    "group": "the volume group{of}",
    "active": "the block device{of}",
    "mount": "the mount{of}",
    "units": "the server program{of}",
    "address": "the address{of}",
    "ctdb": "ctdb",
    "samba": "Samba",
    "winbind": "winbind",
    "addresses": "the address for clients",
    "nfs": "the NFS server",
}
NAMES_OF_WHAT_IS_SET_UP = {
    "config": "DRBD's resource file",
    "module": "DRBD's kernel module",
    "boot": "DRBD's boot setting",
    "port": "DRBD's firewall rule",
    "packages": "the software{of}",
    "files": "the cluster's configuration",
    "authkey": "the cluster's key",
    "hosts": "the name resolution",
    "lvmconf": "LVM's configuration",
    "version": "the current cluster.conf",
    "settings": "the file server's configuration",
    "sealed": "the mount point protection{of}",
    "vg": "the volume group{of}",
    "disks": "the added disk space{of}",
    "lv": "the logical volume{of}",
    "gfs2": "the file system{of}",
    "formatted": "the file system{of}",
    "extended": "the enlarged volume{of}",
    "grown": "the enlarged file system{of}",
    "users": "the user list",
    "domain": "the domain membership",
    "shares": "the folder tree of the shares",
    "exports": "the NFS export",
}
"""Each name is singular, so that one verb fits all. `of` names the file system or the service."""
PLAIN_NAMES = NAMES_OF_WHAT_RUNS | NAMES_OF_WHAT_IS_SET_UP

STATE_WORDS = {
    Layer.UP: "is up",
    Layer.DOWN: "is down",
    Layer.STARTING: "is starting",
    Layer.STOPPING: "is stopping",
    Layer.FAILED: "has a fault",
    Layer.HUNG: "hangs",
    Layer.UNKNOWN: "is in an unknown state",
}
SET_UP_STATE_WORDS = STATE_WORDS | {Layer.UP: "is set up", Layer.DOWN: "is not set up", Layer.STARTING: "is not ready"}


def plain_name(layer: str, node: str = "") -> str:
    """Return a layer's name for people, such as "the file system of files on nas01". A layer that only another release
    has keeps its name."""
    kind, subject = layer_id(layer)
    name = PLAIN_NAMES[kind].format(of=subject and f" of {subject}") if kind in PLAIN_NAMES else layer
    return f"{name} on {node}" if node else name


def plain_label(layer: str) -> str:
    """The plain name without its article, for tables and lists."""
    return plain_name(layer).removeprefix("the ")


def machine_label(machine: str) -> str:
    """Return the plain label for "LAYER on NODE". The name of a node or a resource stays as it is."""
    layer, _, node = machine.rpartition(" on ")
    return f"{plain_label(layer)} on {node}" if layer else machine


def state_words(layer: str, state: Layer) -> str:
    """Return the words for a layer's state, such as "is up", to follow the layer's plain name."""
    return (SET_UP_STATE_WORDS if layer_id(layer).kind in NAMES_OF_WHAT_IS_SET_UP else STATE_WORDS)[state]


def describe_layer(layer: str, state: Layer, node: str = "") -> str:
    """Describe the state of a layer, such as "the mount of files on nas01 hangs"."""
    return f"{plain_name(layer, node)} {state_words(layer, state)}"
