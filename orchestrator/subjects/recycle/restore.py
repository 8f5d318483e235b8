"""Finds a path in the recycle bin, and brings it back, for the commands of the versions and of the audit log."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from functools import partial

from attrs import frozen

from orchestrator.run.job import JobSite
from orchestrator.subjects.versions.node_commands import run_on_node
from orchestrator.subjects.versions.pair import VersionedPair, look_at_versions
from orchestrator.subjects.versions.paths import PathInMount, format_time
from states.machines.requests import TAKE_FROM_BIN


@frozen
class InBin:
    """The files that the bin has of one path. `since`: only those that were deleted after that. `is_file`: the path is
    one of them, and no folder. `listed`: the first paths, from the top of the mount."""

    since: float = 0
    count: int = 0
    size: int = 0
    deleted_at: float = 0
    is_file: bool = False
    listed: Sequence[str] = ()

    def describe(self) -> str:
        """Return one sentence."""
        what = "it" if self.is_file else f"{self.count} of its files" if self.count > 1 else "one of its files"
        return f"The recycle bin has {what}, last deleted at {format_time(self.deleted_at)}."

    def paths_as_typed(self, place: PathInMount) -> Iterator[str]:
        """Yield the listed paths."""
        return map(place.as_typed, self.listed)


async def _ask(pair: VersionedPair, source: PathInMount, target: PathInMount | None, since: float) -> InBin:
    found = await run_on_node(
        pair.remote.transport,
        pair.serving_node(),
        "read the recycle bin",
        "recycle.take_out",
        mount=pair.remote.config.mounts[source.mount],
        source=source.names,
        target=target and target.names,
        since=since,
    )
    return InBin(since, **found)


async def find_in_bin(pair: VersionedPair, place: PathInMount, since: float = 0) -> InBin:
    """Changes nothing. Raises StepFailedError."""
    rules = pair.remote.config.versions
    return await _ask(pair, place, None, since) if rules is not None and rules.recycle_days else InBin()


async def take_from_bin(site: JobSite, source: PathInMount, target: PathInMount, since: float) -> InBin:
    """Return what has come back. Raises RefusedError and StepFailedError."""
    pair = await look_at_versions(site.remote)
    return await site.carry_out(
        TAKE_FROM_BIN, pair.serving_node(), pair.facts, partial(_ask, pair, source, target, since)
    )
