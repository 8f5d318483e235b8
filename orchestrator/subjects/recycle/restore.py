"""Finds a path in the recycle bin, and brings it back, for the commands of the versions and of the audit log."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from functools import partial

from attrs import frozen

from orchestrator.errors import RefusedError
from orchestrator.run.job import JobSite
from orchestrator.subjects.versions.node_commands import run_on_node
from orchestrator.subjects.versions.pair import VersionedPair, look_at_versions
from orchestrator.subjects.versions.paths import PathInMount, format_time
from states.machines.requests import EMPTY_BIN, TAKE_FROM_BIN
from states.subjects.versions.take import refuse_to_lose_kept


@frozen
class InBin:
    """The files that the bin has of one path. `since`: only those that were deleted after that. `is_file`: the path is
    one of them, and no folder. `listed`: the first paths, from the top of the mount. `closed`: how many have
    come back for administrators alone."""

    since: float = 0
    count: int = 0
    size: int = 0
    deleted_at: float = 0
    is_file: bool = False
    listed: Sequence[str] = ()
    closed: int = 0

    def describe(self) -> str:
        """Return one sentence."""
        what = "it" if self.is_file else f"{self.count} of its files" if self.count > 1 else "one of its files"
        return f"The recycle bin has {what}, last deleted at {format_time(self.deleted_at)}."

    def paths_as_typed(self, place: PathInMount) -> Iterator[str]:
        """Yield the listed paths."""
        return map(place.as_typed, self.listed)


async def _ask(
    pair: VersionedPair, source: PathInMount, target: PathInMount | None, since: float, *, with_old_rights: bool = False
) -> InBin:
    found = await run_on_node(
        pair.remote.transport,
        pair.serving_node(),
        "read the recycle bin",
        "recycle.take_out",
        mount=pair.remote.config.mounts[source.mount],
        source=source.names,
        target=target and target.names,
        since=since,
        name="" if with_old_rights else source.mount,
    )
    return InBin(since, **found)


async def find_in_bin(pair: VersionedPair, place: PathInMount, since: float = 0) -> InBin:
    """Changes nothing. Raises StepFailedError."""
    rules = pair.remote.config.versions
    return await _ask(pair, place, None, since) if rules is not None and rules.recycle_days else InBin()


async def take_from_bin(
    site: JobSite, source: PathInMount, target: PathInMount, since: float, *, with_old_rights: bool
) -> InBin:
    """Return what has come back. Raises RefusedError and StepFailedError."""
    pair = await look_at_versions(site.remote)
    return await site.carry_out(
        TAKE_FROM_BIN,
        pair.serving_node(),
        pair.facts,
        partial(_ask, pair, source, target, since, with_old_rights=with_old_rights),
    )


async def _empty(pair: VersionedPair, place: PathInMount, *, removes: bool) -> InBin:
    mount, transport = pair.remote.config.mounts[place.mount], pair.remote.transport
    what, node = "empty the recycle bin", pair.serving_node()
    return InBin(
        **await run_on_node(transport, node, what, "recycle.empty", mount=mount, source=place.names, removes=removes)
    )


async def count_in_bin(pair: VersionedPair, place: PathInMount) -> InBin:
    """Return what `empty_bin` would delete. Raises StepFailedError."""
    return await _empty(pair, place, removes=False)


async def empty_bin(site: JobSite, place: PathInMount) -> InBin:
    """Delete for good what the bin has of a path, and return that. Raises RefusedError and StepFailedError."""
    pair = await look_at_versions(site.remote)
    if pair.kept:
        raise RefusedError(refuse_to_lose_kept("empty the recycle bin"))
    return await site.carry_out(EMPTY_BIN, pair.serving_node(), pair.facts, partial(_empty, pair, place, removes=True))
