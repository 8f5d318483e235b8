"""What runs on a node, beside what is wished: DRBD's settings in the kernel, and the parts of a service that `up` has
set up."""

from __future__ import annotations

from attrs import frozen

from states.model.drill_record import DrillRecord

WRITE_GUARD_SETTINGS = ("quorum", "on-no-quorum", "fencing")
"""Settings that keep a node which is cut off from writing."""
ADDRESS_SETTING = "address"
"""The name of a difference in the addresses or ports of a connection."""
TIE_BREAKER_SETTING = "tie-breaker"
"""That of a connection to a node without a disk, which the definition no longer has."""


@frozen
class SettingDifference:
    """A setting that the kernel has otherwise than it is wished. `place`: the words of `drbdsetup` that name the object
    which has it. `peer`: the other end of the connection that it is about, where the kernel names it."""

    name: str
    runs: str
    wished: str
    place: tuple[str, ...]
    peer: str = ""

    def __str__(self) -> str:
        return f"{self.name} {self.runs} in place of {self.wished}"


@frozen
class KernelSettings:
    """The settings of a resource in one kernel. `guards`: the value of each of WRITE_GUARD_SETTINGS that the kernel
    shows. `voteless`: peers whose vote it does not count (`tiebreaker no`)."""

    guards: tuple[tuple[str, str], ...] = ()
    differences: tuple[SettingDifference, ...] = ()
    voteless: tuple[str, ...] = ()
    notice_seconds: float = 0.0  # at most so long after its peer has dropped the connection, this kernel knows that


@frozen
class DeviceGrowth:
    """A device has grown by `kib`, and DRBD has marked the new part. `uncopied`: it grew while the sides met, so no
    resync began."""

    kib: int
    uncopied: bool = False

    def explains_out_of_sync(self, marked: int) -> bool:
        """Whether the `marked` KiB are the new part and nothing else. DRBD marks blocks of 4 KiB."""
        return abs(marked - self.kib) < 8


@frozen
class ServicePart:
    """One part of a service. `kind`: its layer: group, mount, units or address. `name`: the volume group, path, unit or
    address."""

    kind: str
    name: str

    def __str__(self) -> str:
        return f"{SERVICE_PART_KINDS[self.kind]} {self.name}"


SERVICE_PART_KINDS = {"group": "volume group", "mount": "mount", "units": "unit", "address": "address"}
"""Kinds of parts in the order in which they start, with their names for people."""


@frozen
class ServiceRecord:
    """The service on one resource, as cluster.toml names it or as a node has it on record.

    `retired`: parts that `up` has stopped because cluster.toml named them no more. `running`: those of `parts` that a
    look saw running; it asks only about those that cluster.toml does not name.
    """

    resource: str
    cluster: str
    service: str
    minor: int
    parts: tuple[ServicePart, ...]
    retired: tuple[ServicePart, ...] = ()
    running: tuple[ServicePart, ...] = ()
    device: bool = False  # the look saw its DRBD device


@frozen
class RecordsOnNode:
    """The records on a node. `unguarded`: a resource, another node, and the guards that this other node was last seen
    without."""

    started: tuple[ServiceRecord, ...] = ()
    unguarded: tuple[tuple[str, str, str], ...] = ()
    drill: DrillRecord | None = None
    verifies: tuple[tuple[str, str], ...] = ()  # a resource, and the text of its record
    successes: tuple[tuple[str, int], ...] = ()  # a routine job, such as "backup", and when it last succeeded


@frozen
class Retirement:
    """`stops`: the parts of a service to stop, in this order. `record`: what the node has on record afterwards."""

    stops: ServiceRecord
    record: ServiceRecord
