"""A client that changes or deletes many files is accused of nothing, but the version before that is marked. Such a
version does not expire for a while, and gives way last."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from states.subjects.ransomware.incident import RansomwareIncident
from states.subjects.versions.room import DAY_SECONDS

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
