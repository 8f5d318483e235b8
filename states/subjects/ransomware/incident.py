"""The record of one attack. Each node has a copy, and two copies can always be merged. Times are seconds since the
epoch, and a path begins with the name of its mount."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Any, NamedTuple

from attrs import asdict, evolve, frozen

from states.subjects.versions.room import DAY_SECONDS

FORMAT = 1
SPARED_SECONDS = 3600
"""After a false alarm, so that the work which has raised it can be finished."""


@frozen
class Client:
    """Who has changed a file over SMB. `machine`: the name that it has given itself, or "". `is_known`: the user has
    logged in as such, and is no guest."""

    user: str
    address: str
    machine: str = ""
    is_known: bool = True

    @property
    def key(self) -> str:
        """What is watched and locked out: the user at every machine, or else the machine."""
        return f"user {self.user.lower()}" if self.is_known else f"machine {self.address}"

    def is_called(self, name: str) -> bool:
        """Whether the owner means this client by a user's name, or by a machine's name or address."""
        names = (self.user,) if self.is_known else (self.address, self.machine)
        return name.lower() in (one.lower() for one in names if one)

    @property
    def name(self) -> str:
        """What the owner types for this client."""
        return self.user if self.is_known else self.address

    def __str__(self) -> str:
        return f"{self.user} at {self.machine} ({self.address})" if self.machine else f"{self.user} at {self.address}"


class Touch(NamedTuple):
    """A client has written or deleted `path`, or has moved it to `target`."""

    at: float
    path: str
    target: str = ""


@frozen
class RansomwareIncident:
    """`began_at`: the files were still good then. `node`: the one that has noticed it. `client`: None if a comparison
    with a version has found the damage. `count`: of the files that were seen damaged. `touches`: all that the client
    has done since it began. `cut`: the files that it still had open for writing when it was disconnected."""

    name: str
    noticed_at: float
    began_at: float
    node: str
    client: Client | None
    count: int
    examples: tuple[str, ...]
    touches: tuple[Touch, ...] = ()
    restored_at: float = 0.0
    ended_at: float = 0.0
    is_false_alarm: bool = False
    cut: tuple[str, ...] = ()

    @property
    def is_undecided(self) -> bool:
        """While it is, the last good version is kept."""
        return not (self.restored_at or self.ended_at)

    @property
    def accepted_until(self) -> float:
        """The owner has accepted the files as they were up to then; 0 if they were restored, or nothing is decided."""
        if not self.ended_at or self.restored_at:
            return 0.0
        return self.ended_at + (SPARED_SECONDS if self.is_false_alarm else 0)

    def merged_with(self, other: RansomwareIncident) -> RansomwareIncident:
        """Return all that either copy knows."""
        return evolve(
            self,
            touches=tuple(sorted({*self.touches, *other.touches})),
            restored_at=max(self.restored_at, other.restored_at),
            ended_at=max(self.ended_at, other.ended_at),
            is_false_alarm=self.is_false_alarm or other.is_false_alarm,
            cut=tuple(sorted({*self.cut, *other.cut})),
        )

    def to_json(self) -> dict[str, Any]:
        """Return the form that `from_json` reads."""
        return {"format": FORMAT, **asdict(evolve(self, touches=())), "touches": [list(one) for one in self.touches]}

    @classmethod
    def from_json(cls, found: dict[str, Any]) -> RansomwareIncident:
        """Raises KeyError, TypeError and ValueError."""
        return cls(
            str(found["name"]),
            float(found["noticed_at"]),
            float(found["began_at"]),
            str(found["node"]),
            found["client"] and Client(**found["client"]),
            int(found["count"]),
            tuple(found["examples"]),
            tuple(Touch(*one) for one in found["touches"]),
            float(found["restored_at"]),
            float(found["ended_at"]),
            bool(found["is_false_alarm"]),
            tuple(found.get("cut", ())),
        )


def merge_incidents(copies: Iterable[RansomwareIncident]) -> list[RansomwareIncident]:
    """Return each incident once, the oldest first."""
    merged: dict[str, RansomwareIncident] = {}
    for one in copies:
        merged[one.name] = merged.get(one.name, one).merged_with(one)
    return sorted(merged.values(), key=lambda one: one.noticed_at)


def distinct_incidents(incidents: Sequence[RansomwareIncident]) -> list[RansomwareIncident]:
    """Return one incident for each culprit, the one that began first. Both nodes can notice the same damage."""
    by_start = sorted(incidents, key=lambda one: -one.began_at)
    return list({(one.client and one.client.key, one.is_undecided): one for one in by_start}.values())


def last_good_version(incident: RansomwareIncident, versions: Sequence[int]) -> int | None:
    """Return the newest version from before the damage. If there is none, the oldest one has the most good files."""
    return max((at for at in versions if at <= incident.began_at), default=min(versions, default=None))


def kept_versions(incidents: Iterable[RansomwareIncident], versions: Sequence[int]) -> frozenset[int]:
    """Return the versions that stay until the owner has decided."""
    good = (last_good_version(one, versions) for one in incidents if one.is_undecided)
    return frozenset(at for at in good if at is not None)


# A client that changes or deletes many files is accused of nothing, but the version before that is marked. Such a
# version does not expire for a while, and gives way last.


MASS_WEIGHT, MASS_SECONDS = 50.0, 3600.0
"""So many files of the last version, within so long."""
MARKED_SECONDS = 14 * DAY_SECONDS


class MassChange(NamedTuple):
    """`client`: in words; "" if it is not known."""

    began_at: float
    client: str


def marked_versions(
    changes: Iterable[MassChange], incidents: Iterable[RansomwareIncident], versions: Sequence[int], now: float
) -> dict[int, MassChange]:
    """Return each marked version with the first change after it. An incident that has ended without a restore counts,
    too, because the decision may have been wrong."""
    recent = [one for one in changes if now - one.began_at < MARKED_SECONDS]
    recent += [
        MassChange(one.began_at, str(one.client or ""))
        for one in incidents
        if one.accepted_until and now - one.ended_at < MARKED_SECONDS
    ]
    marked: dict[int, MassChange] = {}
    for change in sorted(recent):
        if earlier := [at for at in versions if at <= change.began_at]:
            marked.setdefault(max(earlier), change)
    return marked
