"""What is to be saved, from where, and what has to be true there."""

from __future__ import annotations

from attrs import frozen

from orchestrator.config import Config
from states.model.generation_identifiers import Identifiers
from states.subjects.splitbrain.table import have_same_bitmap_uuid, is_shared_uuid_kept

LARGE_DISK_BYTES = 64 << 30
"""A larger disk is not read to its end unless the user asks for that, because the pair has one copy meanwhile."""


def drbdadm_volume_name(resource: str, volume: int | None) -> str:
    """A resource, or one of its volumes, as drbdadm calls it: r0 or r0/1. `volume`: None where it has one."""
    return resource if volume is None else f"{resource}/{volume}"


def volume_key_for_paths(resource: str, volume: int | None) -> str:
    """The same for names of files and of device-mapper devices on a node: r0 or r0+1. No resource's name has a
    plus sign."""
    return drbdadm_volume_name(resource, volume).replace("/", "+")


def volume_numbers(config: Config, resource: str, node: str) -> tuple[int | None, ...]:
    """The numbers of a resource's volumes; only None if volume 0 is the only one."""
    numbers = tuple(one.number for one in config.resource_placement(resource, node).volumes)
    return (None,) if numbers == (0,) else numbers


@frozen
class VictimAndSurvivor:
    """A resource, with the node that is taken as the victim, and the one that is taken as the survivor. `volume`: as in
    SaveRequest."""

    resource: str
    victim: str
    survivor: str
    volume: int | None = None

    @property
    def volume_name(self) -> str:
        """As drbdadm and people call it."""
        return drbdadm_volume_name(self.resource, self.volume)


@frozen
class SaveRequest:
    """One split brain, as it was assessed.

    `*_disk`: the backing devices. `*_identifiers`: current:bitmap:newer:older as a look had them
    (`str(side.identifiers)`, without the flags); the nodes are refused if they have others now. `mount`: where the
    survivor has the file system that is on the resource, "" if nowhere; it is frozen for the moment of the flush.

    `image`: read all the rest of the victim's disk, too, once: a restore of its whole image needs that checksum.
    Of a large disk only samples are read, unless `read_all`. `files_saved`: every changed file was saved by name.
    `whole`: save all of the victim's device and not only what differs: a restore then needs no base. `compare`: read
    the survivor's disk as well, outside what is saved: equal checksums prove that nothing else differs (a survivor that
    goes on writing elsewhere meanwhile has another). `leases`: node, holder, epoch: where given, the steps that change
    something on that node ask for it right before. `volume`: the number of the volume where the resource has several,
    else None. `survivor_minor`: of the survivor's DRBD device, where it is not `minor` as well. `third`: the two have
    connections to a third node, which have to stay: the survivor may need its vote.
    """

    resource: str
    minor: int
    victim: str
    survivor: str
    victim_disk: str
    survivor_disk: str
    victim_identifiers: str
    survivor_identifiers: str
    mount: str = ""
    image: bool = True
    whole: bool = False
    compare: bool = False
    leases: tuple[tuple[str, str, int], ...] = ()
    volume: int | None = None
    survivor_minor: int | None = None
    third: bool = False
    read_all: bool = False
    files_saved: bool = False

    @property
    def is_counted(self) -> bool:
        """Whether the bitmaps count from the moment when the two sides parted."""
        one, other = map(Identifiers.parse_without_flags, (self.victim_identifiers, self.survivor_identifiers))
        return have_same_bitmap_uuid(one, other) or is_shared_uuid_kept(one, other)

    @property
    def volume_name(self) -> str:
        """What is saved, as drbdadm and people call it."""
        return drbdadm_volume_name(self.resource, self.volume)

    @property
    def volume_key(self) -> str:
        """The same in names of files and devices on the nodes."""
        return volume_key_for_paths(self.resource, self.volume)

    def peer_of(self, node: str) -> str:
        """The other one of the two."""
        return self.survivor if node == self.victim else self.victim

    def minor_of(self, node: str) -> int:
        """Of one of the two."""
        return self.minor if node == self.victim or self.survivor_minor is None else self.survivor_minor

    def backing_disk_of(self, node: str) -> str:
        """Of one of the two."""
        return self.victim_disk if node == self.victim else self.survivor_disk

    def identifiers_of(self, node: str) -> str:
        """Of one of the two."""
        return self.victim_identifiers if node == self.victim else self.survivor_identifiers

    def lease_of(self, node: str) -> tuple[str, int]:
        """Holder and epoch on a node; ("", 0) where none is asked for."""
        return next(((holder, epoch) for name, holder, epoch in self.leases if name == node), ("", 0))
