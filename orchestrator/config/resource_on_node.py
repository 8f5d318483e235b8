"""Where a node has a DRBD resource: volumes, devices, disks, and the address at which it waits for its peer."""

from __future__ import annotations

from attrs import frozen


@frozen
class VolumePlacement:
    """One volume of a resource on one node: `/dev/drbdMINOR` and the disk below it. `metadata`: "internal", or its own
    device."""

    number: int
    minor: int
    disk: str
    metadata: str = "internal"

    @property
    def metadata_device_and_index(self) -> tuple[str, str]:
        """The device that has its metadata and the place on it, as drbdmeta wants them; twice "" if that is the disk
        itself."""
        device, _, index = self.metadata.partition("[")
        if device == "internal":
            return "", ""
        return device.strip(), index.rstrip("]") or "flex-external"


def volumes_with_drbdadm_names(
    resource: str, volumes: tuple[VolumePlacement, ...]
) -> tuple[tuple[str, VolumePlacement], ...]:
    """Each volume with its name for drbdadm: r0, or r0/1 where there are several."""
    alone = len(volumes) == 1 and volumes[0].number == 0
    return tuple((resource if alone else f"{resource}/{one.number}", one) for one in volumes)


@frozen
class ResourcePlacement:
    """One resource on one node. `volumes` are in the order of their numbers."""

    volumes: tuple[VolumePlacement, ...]
    address: str
    port: int
    node_id: int | None = None  # as a definition that others made has it

    @property
    def minors(self) -> tuple[int, ...]:
        """The numbers of its DRBD devices."""
        return tuple(volume.minor for volume in self.volumes)

    @property
    def is_diskless(self) -> bool:
        """The node has the devices and no disks: it is a tie-breaker."""
        return all(volume.disk == "none" for volume in self.volumes)

    def volume_by_number(self, number: int | None) -> VolumePlacement:
        """The volume of that number; None: the only one. KeyError if the resource does not have it here."""
        found = next((one for one in self.volumes if number in (None, one.number)), None)
        if found is None:
            raise KeyError(number)
        return found
