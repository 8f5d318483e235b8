"""`orchestrate room`: what fills the disk."""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping, Sequence
from functools import partial
from pathlib import Path

import anyio
import click
from attrs import asdict

from orchestrator.cli.common import connect_to_nodes, read_config
from orchestrator.cli.invocation import carry_out_job
from orchestrator.cli.moments import FORMS, MomentOption
from orchestrator.cli.progress_bars import progress_bars
from orchestrator.config import Config
from orchestrator.node.look_at_all import look_at_all_nodes
from orchestrator.run.job import JobSite
from orchestrator.subjects.contents.room import RoomReport, Use, measure_room
from orchestrator.subjects.contents.trees import look_at_trees, places_of
from orchestrator.subjects.quotas.limits import ask_quotas
from orchestrator.subjects.versions.files import guard_settings
from orchestrator.subjects.versions.paths import format_time
from orchestrator.subjects.versions.take import take_version
from orchestrator.text.columns import align_columns
from orchestrator.text.sanitize import printable
from states.model.size_format import format_size
from states.subjects.quotas.problems import QuotaUse

LARGEST_ROWS, GROWING_ROWS, PATH_END = 10, 3, 100


@click.command()
@click.argument("path", required=False)
@click.option(
    "--since", type=MomentOption(), help=f"Show the growth since the version of then: {FORMS}. Default: a week."
)
@click.option("--now", is_flag=True, help="Take a version first, so that the figures are those of now.")
@click.option("--recount", is_flag=True, help="Count all files anew for the quotas, as after a restore.")
@click.option("--json", "as_json", is_flag=True, help="Print the result as JSON, with all folders and owners.")
@click.pass_obj
def room(
    obj: dict[str, Path | None], path: str | None, since: float | None, now: bool, recount: bool, as_json: bool
) -> int:
    """Show what fills the disk: shares, folders, owners and the largest files, how much each has grown, and the quotas.

    PATH is a folder, such as files/projects. It reads the newest version, on the standby if there is one. Without
    versions it reads the files that are served, but not on GFS2."""
    config = read_config(obj)
    places = places_of(config, path)
    if now:
        take_version_first(obj, config)

    async def measure() -> tuple[list[RoomReport], list[QuotaUse], dict[str, str]]:
        async with connect_to_nodes(config, compare=False) as remote:
            trees = await look_at_trees(config, remote.transport)
            rooms, uses = [], list[QuotaUse]()
            for place in places:
                owners: Mapping[str, str] = {}
                if config.has_quotas(place.mount) and (live := trees.live.get(place.mount)):
                    call, progress = "recount" if recount else "read", partial(show, f"counting {place.mount}")
                    found = await ask_quotas(config, remote.transport, live.node, place.mount, call, progress)
                    owners, uses = found.owners, [*uses, *found.uses]
                rooms.append(await measure_room(config, remote.transport, trees, place, since, show, owners))
            return rooms, uses, dict(trees.unasked)

    with progress_bars(in_bytes=False) as show:
        rooms, quotas, unasked = anyio.run(measure)
    if as_json:
        lists = {"file_systems": list(map(asdict, rooms)), "quotas": list(map(asdict, quotas))}
        click.echo(json.dumps({**lists, "not_asked": unasked}))
        return 0
    parts = [part for one in rooms for part in _parts_of(one, asks_growth=since is not None, is_new=now)]
    parts += [_table_of_quotas(quotas)] if quotas else []
    parts += [f"{node} could not be asked, and may have other versions: {why}" for node, why in unasked.items()]
    click.echo("\n\n".join(parts))
    return 0


def take_version_first(obj: dict[str, Path | None], config: Config) -> None:
    """Take a version, if cluster.toml has [versions]."""
    if (settings := guard_settings(config)) is None:
        return

    async def take(site: JobSite) -> None:
        await take_version(site, settings, await look_at_all_nodes(site.remote))

    carry_out_job(obj, config, take, notice="taking a version")


def _size(amount: int) -> str:
    return format_size(amount / 1024)


def _short(path: str) -> str:
    return printable(path if len(path) <= 2 * PATH_END else f"{path[:PATH_END]} ... {path[-PATH_END:]}")


def _growth(amount: int | None) -> str:
    return "" if not amount else f"{'+' if amount > 0 else '-'}{_size(abs(amount))}"


def _parts_of(found: RoomReport, *, asks_growth: bool, is_new: bool) -> Iterator[str]:
    total = found.total
    lines = [
        f"{printable(total.name)} has {_size(total.bytes)} in {total.files:,} {'file' if total.files == 1 else 'files'}."
        f" {_size(found.free_bytes)} of {_size(found.size_bytes)} are free."
    ]
    if found.at is not None:
        lines.append(
            f"These are the figures of {format_time(found.at)}.{'' if is_new else ' For those of now, add --now.'}"
        )
    if found.since is not None:
        lines.append(f"Growth since {format_time(found.since)}: {_growth(total.growth_bytes) or 'none'}")
    elif asks_growth or found.at is not None:
        lines.append("There is no earlier version that would show the growth.")
    yield "\n".join(lines)
    for heading, uses in (("SHARE", found.shares), ("FOLDER", found.folders), ("OWNER", found.owners)):
        if uses:
            yield _table(heading, uses, has_growth=found.since is not None)
    if found.largest_files:
        rows = [(f"{_size(one.bytes):>10}", printable(one.owner), _short(one.path)) for one in found.largest_files]
        yield align_columns([(f"{'SIZE':>10}", "OWNER", "LARGEST FILES"), *rows])
    if found.unread:
        unread = (f"  {_short(path)}: {why}" for path, why in list(found.unread.items())[:LARGEST_ROWS])
        yield "\n".join(("These could not be read, and are not counted:", *unread))


def _table(heading: str, uses: Sequence[Use], *, has_growth: bool) -> str:
    """The largest ones, and those that have changed most."""
    changed = sorted((one for one in uses if one.growth_bytes), key=lambda one: -abs(one.growth_bytes or 0))
    listed = [*uses[:LARGEST_ROWS], *(one for one in changed[:GROWING_ROWS] if one not in uses[:LARGEST_ROWS])]
    rows = [("SIZE", "GROWTH", "FILES", heading)]
    rows += [(_size(one.bytes), _growth(one.growth_bytes), f"{one.files:,}", printable(one.name)) for one in listed]
    lines = [f"{size:>10}{f'  {growth:>11}' * has_growth}  {files:>9}  {name}" for size, growth, files, name in rows]
    more = len(uses) - len(listed)
    return "\n".join((*lines, *[f"and {more} more, which --json lists"] * bool(more)))


def _table_of_quotas(uses: Sequence[QuotaUse]) -> str:
    """The fullest first."""
    rows = [("USED NOW", "LIMIT", "", "QUOTA")]
    for one in sorted(uses, key=lambda one: -one.share_used):
        limit, percent = (_size(one.limit_bytes), f"{one.share_used * 100:.0f} %") if one.limit_bytes else ("none", "")
        rows.append((_size(one.used_bytes), limit, percent, f"{one.kind} {printable(one.name)}"))
    return "\n".join(f"{used:>10}  {limit:>10}  {percent:>5}  {name}" for used, limit, percent, name in rows)
