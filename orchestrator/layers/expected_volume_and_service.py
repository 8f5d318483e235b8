"""A file system and a service as they have to be on one node."""

from __future__ import annotations

from attrs import frozen


@frozen
class DrbdDisk:
    """A volume of a resource on one node. `name`: as `also_on` spells it."""

    name: str
    minor: int
    disk: str


@frozen
class ExpectedVolume:
    """A file system as it is to be: GFS2's table is `cluster:name`, the device below everything is `/dev/drbdMINOR`.

    `size`: of its volume in bytes, 0 where cluster.toml does not say it. `further`: the other disks that its group has
    to have. `possible`: every DRBD device of cluster.toml, onto which somebody may have extended it.
    """

    name: str
    vg: str
    lv: str
    mount: str
    minor: int
    disk: str
    table: str
    size: int = 0
    further: tuple[DrbdDisk, ...] = ()
    possible: tuple[DrbdDisk, ...] = ()


@frozen
class ExpectedService:
    """A service as it is to be on one node. `address`: without its prefix. `units`: as systemd's files are called.
    `group`: the volume group on DRBD's device; `volume`: the device of the volume that is mounted. `writes`: it is not
    to be mounted read-only."""

    name: str
    minor: int
    disk: str
    mount: str
    address: str
    interface: str
    units: tuple[str, ...]
    group: str = ""
    volume: str = ""
    writes: bool = True
    node: str = ""
    address_first: bool = False
    options_for_shares: tuple[str, ...] = ()
    is_sync_unwanted: bool = False
    has_shares: bool = False

    @property
    def device_to_mount(self) -> str:
        """What is mounted."""
        return self.volume or f"/dev/drbd{self.minor}"
