"""Deletes the backups that `keep_days` and `keep_months` no longer ask for."""

from __future__ import annotations

import re
from collections.abc import Collection

from orchestrator.subjects.backup.on_node.failure import JobError
from orchestrator.subjects.backup.on_node.restic import Restic, complete_backups

FORGET_SECONDS = 3600
APPEND_ONLY = re.compile(r"403 forbidden|access denied", re.IGNORECASE)
DAY, MONTH = slice(len("2030-05-17")), slice(len("2030-05"))


def times_to_keep(times: Collection[str], days: int, months: int) -> set[str]:
    """Return all backups of the last `days` days, and the last backup of each of the last `months` months.

    Only days and months that have a backup count. So neither a wrong clock nor a long pause deletes the good ones."""
    last_days = sorted({one[DAY] for one in times}, reverse=True)[:days]
    last_of_month = {one[MONTH]: one for one in sorted(times)}
    return {one for one in times if one[DAY] in last_days} | set(sorted(last_of_month.values(), reverse=True)[:months])


def expire_backups(restic: Restic, newest: str, days: int, months: int, *prune_options: str) -> None:
    """Delete whole backups before `newest`, and what interrupted ones have left. An append-only repository keeps them.
    Raises JobError."""
    snapshots = restic.snapshots()
    kept = times_to_keep([one["time"] for one in complete_backups(snapshots) if one["time"] <= newest], days, months)
    expired = [one["id"] for one in snapshots if one["time"] < newest and one["time"] not in kept]
    if not expired:
        return
    try:
        said = restic.run("expire", "forget", *expired, limit=FORGET_SECONDS).text
    except JobError as error:
        said = error.said
    if not set(expired) & {one["id"] for one in restic.snapshots()}:  # some releases of restic hide a refusal
        restic.run("expire", "prune", *prune_options)
    elif not APPEND_ONLY.search(said):
        raise JobError("expire", said, 1)
