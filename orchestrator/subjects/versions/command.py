"""`orchestrate versions`: takes, lists, restores, hides and deletes previous versions."""

from __future__ import annotations

import json
import os
import shlex
import string
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable, Mapping
from contextlib import asynccontextmanager
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple, TypeVar

import anyio
import click

from orchestrator.advice_output import add_current_config_flag
from orchestrator.cli.busy_notice import run_with_busy_notice
from orchestrator.cli.common import confirm_or_abort, connect_to_nodes, read_config, wall_clock
from orchestrator.cli.invocation import carry_out_job, note_complete_restore
from orchestrator.cli.progress_bars import progress_bars
from orchestrator.cli.suggesting_group import SuggestingGroup
from orchestrator.config import Config
from orchestrator.errors import ConfigError, RefusedError, StepFailedError, failure
from orchestrator.node.look_at_all import look_at_all_nodes
from orchestrator.run.job import JobSite
from orchestrator.subjects.recycle.restore import InBin, count_in_bin, empty_bin, find_in_bin, take_from_bin
from orchestrator.subjects.versions.copy_back import CHANGED, CLOSED, DELETED, FAILED, HIDDEN, KEPT, NEW
from orchestrator.subjects.versions.files import guard_settings
from orchestrator.subjects.versions.hide import hide, read_lists, unhide
from orchestrator.subjects.versions.history_lines import history_lines
from orchestrator.subjects.versions.pair import VersionedPair, delete_versions, look_at_versions, resume_writes
from orchestrator.subjects.versions.paths import (
    PathInMount,
    as_typed,
    format_time,
    parse_path,
    parse_time,
    shown,
    versions_of,
)
from orchestrator.subjects.versions.restore import RestoreRequest, destroys
from orchestrator.subjects.versions.restore_source import check_request, find_source, not_asked_lines, similar_lines
from orchestrator.subjects.versions.settings import GuardSettings
from orchestrator.subjects.versions.take import TakenVersion, take_version
from states.model.job import JobKind
from states.model.size_format import format_size
from states.subjects.versions.hidden import NO_VERSION
from states.subjects.versions.problems import GuardReport
from states.subjects.versions.room import PoolLevel, PoolUse, Snapshots
from states.subjects.versions.take import refuse_restore_without_inodes, refuse_restore_without_room

SOMETHING_TO_DO = 10
SHOWN_NAMES = 10
PLAIN = f"{string.ascii_letters}{string.digits}/._- "
KEPT_WORDS = "  kept, as the last one before ransomware"
PLANNED = {
    NEW: "bring back",
    CHANGED: "overwrite",
    DELETED: "delete",
    KEPT: "leave, as they are newer",
    HIDDEN: "leave, as they are hidden (see --with-hidden)",
    CLOSED: "close to all but administrators (see --old-rights)",
    FAILED: "cannot restore",
}

Result = TypeVar("Result")

json_option = click.option("--json", "as_json", is_flag=True, help="Print the result as JSON.")
yes_option = click.option("--yes", is_flag=True, help="Do not ask.")


@click.group(cls=SuggestingGroup)
def versions() -> None:
    """Take, list and restore previous versions of the shares.

    They need [versions] in cluster.toml. Times are those of this machine's time zone."""


def read_versions_config(obj: dict[str, Path | None]) -> tuple[Config, GuardSettings]:
    """Read cluster.toml and the guard's settings. Raises ConfigError, also if the file has no [versions]."""
    config = read_config(obj)
    if (settings := guard_settings(config)) is None:
        raise ConfigError(
            f"{config.path} has no [versions].\n  To read how to turn them on: `orchestrate explain versions`"
        )
    return config, settings


@asynccontextmanager
async def open_pair(config: Config) -> AsyncIterator[VersionedPair]:
    """Connect to the nodes, and look at their versions."""
    async with connect_to_nodes(config, compare=False) as remote:
        yield await run_with_busy_notice("looking at the nodes", partial(look_at_versions, remote))


def _count(number: int, noun: str) -> str:
    return f"{number} {noun}{'' if number == 1 else 's'}"


# -- take --------------------------------------------------------------------------------------------------------------


@versions.command()
@click.option("--if-due", is_flag=True, help="Do nothing if the current period of `every_hours` has a version.")
@json_option
@click.pass_obj
def take(obj: dict[str, Path | None], if_due: bool, as_json: bool) -> int:
    """Take a version now. Clients wait for a moment."""
    config, settings = read_versions_config(obj)

    async def look_and_take(site: JobSite) -> TakenVersion | None:
        return await take_version(site, settings, await look_at_all_nodes(site.remote), if_due=if_due)

    taken = carry_out_job(obj, config, look_and_take, notice="taking a version")
    if as_json:
        found = taken and {"at": taken.at, "nodes": taken.nodes, "left_out": taken.left_out}
        click.echo(json.dumps({"version": found, "frozen_seconds": taken and round(taken.frozen_seconds, 2)}))
    else:
        click.echo("No version is due." if taken is None else _describe_taken(taken))
    return 0


def _describe_taken(taken: TakenVersion) -> str:
    """Describe a new version: its time, how long clients waited, and which nodes lack it."""
    lines = [f"Took the version of {format_time(taken.at)}. Clients waited for {taken.frozen_seconds:.1f} s."]
    return "\n".join(
        (*lines, *(f"This version is missing on {node}. The cause: {why}" for node, why in taken.left_out.items()))
    )


# -- list --------------------------------------------------------------------------------------------------------------


@versions.command(name="list")
@click.argument("path", required=False)
@json_option
@click.pass_obj
def list_versions(obj: dict[str, Path | None], path: str | None, as_json: bool) -> int:
    """List the versions, or which of them have which state of one file. Changes nothing.

    PATH begins with the name of a share or an export: files/letters/offer.odt"""
    config, settings = read_versions_config(obj)
    if path is None:
        document, lines = anyio.run(_list_all, config, settings.rules.protect_days)
    else:
        document, lines = anyio.run(_list_one, config, parse_path(config, path))
    click.echo(json.dumps(document) if as_json else "\n".join(lines))
    return 0


def _what_comes_next(report: GuardReport, use: PoolUse, protect_days: int) -> tuple[str, int]:
    if report.writable_bytes is not None:
        return "stops writes", report.writable_bytes
    has_old = Snapshots(report.versions, marked=frozenset(report.marked)).unprotected(wall_clock(), protect_days)
    return "deletes old versions", use.bytes_above(PoolLevel.LOW if has_old else PoolLevel.SHORT)


def _why_it_stays(pair: VersionedPair, at: int) -> str:
    if at in pair.kept:
        return KEPT_WORDS
    change = pair.marked.get(at)
    return f"  marked, as {shown(change.client) or 'a client'} has changed many files after it" if change else ""


async def _list_all(config: Config, protect_days: int) -> tuple[object, list[str]]:
    async with open_pair(config) as pair:
        reports = pair.reports
    if not reports:
        raise failure("The versions cannot be listed", "no node runs its pool guard", "orchestrate status")
    having = {at: [node for node, one in reports.items() if at in one.versions] for at in pair.versions}
    lines = [
        format_time(at) + f"  only on {nodes[0]}" * (len(nodes) < len(reports)) + _why_it_stays(pair, at)
        for at, nodes in having.items()
    ] or ["There is no version yet."]
    gave_way = sorted({at for one in reports.values() for at, _ in one.gave_way} - having.keys())
    if gave_way:
        lines.append(f"The last versions that have given way to new data: {', '.join(map(format_time, gave_way[-3:]))}")
    pools = {node: one.pool for node, one in reports.items() if one.pool is not None}
    for node, pool in pools.items():
        what, spare = _what_comes_next(reports[node], pool.use, protect_days)
        more = format_size(max(spare, 0) // 1024)
        lines.append(f"{node} {what} after {more} more of new or changed data. Its thin pool {pool.use}.")
    lines += [f"{node} cannot be asked." for node in config.storage_nodes if node not in reports]
    document = {
        "versions": [{"at": at, "nodes": nodes} for at, nodes in having.items()],
        "pools": {
            node: {"name": one.name, "bytes": one.use.size_bytes, "free_bytes": one.use.free_bytes}
            | {"metadata_percent": round(one.use.metadata_percent, 1)}
            for node, one in pools.items()
        },
        "writes_stopped": pair.is_stopped,
        "kept": sorted(pair.kept),
        "marked": sorted(pair.marked),
        "gave_way": gave_way,
    }
    return document, lines


def _lines_of_bin(place: PathInMount, in_bin: InBin) -> list[str]:
    if not in_bin.count:
        return []
    paths = [] if in_bin.is_file else [f"  {shown(path)}" for path in in_bin.paths_as_typed(place)]
    more = [f"  and {in_bin.count - len(paths)} more"] if 0 < len(paths) < in_bin.count else []
    return [in_bin.describe(), *paths, *more]


async def _list_one(config: Config, place: PathInMount) -> tuple[object, list[str]]:
    async with open_pair(config) as pair:
        place, rows = await pair.history_of(place)
        in_bin = await find_in_bin(pair, place)
    lines = [*history_lines(rows), *_lines_of_bin(place, in_bin)]
    lines += similar_lines(place, rows[-1].pop("similar", ()))
    lines += not_asked_lines(pair)
    return {"versions": rows[:-1], "now": rows[-1], "in_bin": in_bin.count}, lines


# -- restore -----------------------------------------------------------------------------------------------------------


def _require_room_or_warn(pair: VersionedPair, request: RestoreRequest, changes: dict[str, Any]) -> None:
    if refused := refuse_restore_without_inodes(changes.get("new_inodes", 0), changes.get("free_inodes")):
        raise RefusedError(refused)
    if request.discards:
        later = sum(at > request.at for at in pair.versions)
        click.echo(f"What is overwritten is lost. Later versions that are deleted: {later}", err=True)
    elif refused := refuse_restore_without_room(
        pair.reports.values(), changes["written_bytes"], request.at, destroys=destroys(changes)
    ):
        raise RefusedError(refused)


def _confirm_restore(count: int, changes: dict[str, Any]) -> None:
    things = "1 file or folder" if count == 1 else f"{count} files and folders"
    verb = "Change" if destroys(changes) else "Restore"
    confirm_or_abort(f"{verb} {things}, and write {format_size(changes['written_bytes'] / 1024)}?")


def lines_of_changes(changes: dict[str, Any], headings: Mapping[str, str]) -> Iterable[str]:
    """Yield the first names of each kind of change that has a heading."""
    for kind in (kind for kind in headings if kind in changes["counts"]):
        count, listed = changes["counts"][kind], [one[1:] for one in changes["listed"] if one[0] == kind]
        yield f"{headings[kind]}: {count}"
        yield from (f"  {shown(path)}{why and f': {shown(why)}'}" for path, why in listed[:SHOWN_NAMES])
        if count > SHOWN_NAMES:
            yield f"  and {count - SHOWN_NAMES} more"


def changes_to_json(changes: dict[str, Any]) -> dict[str, object]:
    """Return the keys of --json for the changes of a restore."""
    return {
        "counts": {kind: changes["counts"].get(kind, 0) for kind in PLANNED},
        "bytes": changes["written_bytes"],
        "names": [{"action": kind, "path": name, "why": why or None} for kind, name, why in changes["listed"]],
    }


def _print_restored(pair: VersionedPair, path: str, at: int, changes: dict[str, Any], in_bin: InBin) -> None:
    part = "only a part of " if FAILED in changes["counts"] else ""
    done = f"Restored {part}{shown(path)} from the version of {format_time(at)}."
    click.echo(
        "\n".join((done, *lines_of_changes(changes, {kind: PLANNED[kind] for kind in (HIDDEN, CLOSED, FAILED)})))
    )
    if in_bin.count:
        click.echo(f"{_count(in_bin.count, 'file')} came from the recycle bin, which had the last state.")
    if pair.is_stopped:
        command = "ransomware end" if pair.kept else "versions resume"
        click.echo(add_current_config_flag(f"Clients can still only read. To let them write: orchestrate {command}"))


@versions.command()
@click.argument("path")
@click.option(
    "--at",
    "time",
    metavar="TIME",
    help='The last version up to then: "2030-05-17 14:00", or the end of a day: 2030-05-17. '
    "Default, if PATH was deleted: the recycle bin, or the last version that has it.",
)
@click.option("--to", metavar="PATH", help="Restore under this name, and leave PATH as it is.")
@click.option("--delete", is_flag=True, help="Also delete the files that the version does not have.")
@click.option(
    "--discard-newer", is_flag=True, help="If room is short: take no version first, and delete all later ones."
)
@click.option("--with-hidden", is_flag=True, help="Also restore hidden paths.")
@click.option("--old-rights", is_flag=True, help="Also restore owners and ACLs. That can open what was closed since.")
@click.option("--plan", "only_plan", is_flag=True, help="Only show what would be restored. Changes nothing.")
@yes_option
@json_option
@click.pass_obj
def restore(
    obj: dict[str, Path | None],
    path: str,
    time: str | None,
    to: str | None,
    delete: bool,
    discard_newer: bool,
    with_hidden: bool,
    old_rights: bool,
    only_plan: bool,
    yes: bool,
    as_json: bool,
) -> int:
    """Restore a file, a folder or a share. Nobody gets a right back that was withdrawn since.

    PATH begins with the name of a share or an export: files/letters/offer.odt. You can also paste it from Windows,
    in single quotation marks.

    It shows what it will do, and asks. Before it overwrites anything, it takes a version. Users, passwords and hidden
    paths stay as they are. If the command is interrupted, type it again: it continues."""
    config, settings = read_versions_config(obj)
    source, target = parse_path(config, path), parse_path(config, path if to is None else to)
    check_request(source, None if to is None else target, time, delete=delete)

    async def compare() -> tuple[VersionedPair, RestoreRequest, dict[str, Any] | None, InBin]:
        async with open_pair(config) as pair:
            spelled, at, in_bin = await find_source(
                pair, source, None if to is None else target, path, time, partial(click.echo, err=True)
            )
            place = spelled if to is None else target
            request = RestoreRequest(spelled, place, at or 0, delete, discard_newer, with_hidden, old_rights)
            if at is None:
                return pair, request, None, in_bin
            changes = await run_with_busy_notice("comparing the files", partial(request.compare, pair))
            return pair, request, changes, in_bin

    pair, request, changes, in_bin = anyio.run(compare)
    if in_bin.count and not (as_json and (only_plan or yes)):
        click.echo("\n".join(_lines_of_bin(request.source, in_bin)), err=as_json)
    manner = _Manner(only_plan, yes, as_json)
    if changes is None:
        return _restore_from_bin(obj, config, request, in_bin, manner)
    return _restore_from_version(obj, pair, settings, request, changes, in_bin, manner)


class _Manner(NamedTuple):
    only_plan: bool
    yes: bool
    as_json: bool


def _take_from_bin(obj: dict[str, Path | None], config: Config, request: RestoreRequest, found: InBin) -> InBin:
    take_out = partial(
        take_from_bin,
        source=request.source,
        target=request.target,
        since=found.since,
        with_old_rights=request.with_old_rights,
    )
    taken = carry_out_job(obj, config, take_out, notice="restoring") if found.count else found
    if taken.closed:
        click.echo(
            f"Closed to all but administrators, as a closed folder has gone (see --old-rights): {taken.closed}",
            err=True,
        )
    return taken


def _restore_from_bin(
    obj: dict[str, Path | None], config: Config, request: RestoreRequest, found: InBin, manner: _Manner
) -> int:
    only_plan, yes, as_json = manner
    if not (only_plan or yes):
        confirm_or_abort(f"Restore {_count(found.count, 'file')}?")
    taken = found if only_plan else _take_from_bin(obj, config, request, found)
    if as_json:
        nothing = changes_to_json({"counts": {}, "written_bytes": 0, "listed": ()})
        click.echo(json.dumps({"done": not only_plan, "at": None, "from_bin": taken.count, **nothing}))
    elif not only_plan:
        click.echo(f"Restored {_count(taken.count, 'file')} from the recycle bin: {shown(request.target.typed)}")
    if left := found.count - taken.count:
        click.echo(f"Not restored, because another file has that name now, or the bin has given way: {left}", err=True)
        return StepFailedError.code
    return SOMETHING_TO_DO if only_plan else 0


def _restore_from_version(
    obj: dict[str, Path | None],
    pair: VersionedPair,
    settings: GuardSettings,
    request: RestoreRequest,
    changes: dict[str, Any],
    in_bin: InBin,
    manner: _Manner,
) -> int:
    (only_plan, yes, as_json), config = manner, pair.remote.config
    at = request.at
    count = sum(changes["counts"].get(kind, 0) for kind in (NEW, CHANGED, DELETED))
    if not (as_json and (only_plan or yes)):
        click.echo(
            "\n".join((f"From the version of {format_time(at)}:", *lines_of_changes(changes, PLANNED))), err=as_json
        )
    if count:
        _require_room_or_warn(pair, request, changes)
    if count and not only_plan:
        if not yes:
            _confirm_restore(count, changes)
        with progress_bars(in_bytes=False) as progress:
            copy_back = partial(request.carry_out, settings=settings, plan=changes, show=partial(progress, "restoring"))
            changes = carry_out_job(obj, config, copy_back)
        in_bin = _take_from_bin(obj, config, request, in_bin)
    elif not only_plan and FAILED not in changes["counts"]:
        note_complete_restore(obj, config, JobKind.RESTORE, request.arguments, pair.facts)
    if as_json:
        click.echo(json.dumps({"done": not only_plan, "at": at, "from_bin": in_bin.count, **changes_to_json(changes)}))
    elif not count:
        click.echo("Nothing is left that can be restored.")
    elif not only_plan:
        _print_restored(pair, request.target.typed, at, changes, in_bin)
    if only_plan and count:
        return SOMETHING_TO_DO
    return StepFailedError.code if FAILED in changes["counts"] else 0


# -- hide, unhide, hidden ----------------------------------------------------------------------------------------------


def _on_pair(
    config: Config, notice: str, work: Callable[[VersionedPair], Awaitable[Result]]
) -> tuple[Result, list[str]]:
    """Return the result, and the nodes that cannot be reached."""

    async def run() -> tuple[Result, list[str]]:
        async with open_pair(config) as pair:
            result = await run_with_busy_notice(notice, partial(work, pair))
        return result, [node for node in config.storage_nodes if node not in pair.reachable]

    return anyio.run(run)


def _print_told(lines: list[str], absent: list[str], document: dict[str, object], *, as_json: bool) -> None:
    lines += [f"{node} cannot be reached. It learns this from the other node when it is back." for node in absent]
    click.echo(json.dumps({**document, "not_reached": absent}) if as_json else "\n".join(lines))


@versions.command(name="hide")
@click.argument("path")
@json_option
@click.pass_obj
def hide_path(obj: dict[str, Path | None], path: str, as_json: bool) -> int:
    """Keep all clients from reading a file or folder in any version, also in later ones.

    PATH begins with the name of a share or an export: files/salaries.xlsx. The present file stays as it is, and nothing is
    deleted."""
    config, _ = read_versions_config(obj)
    typed = parse_path(config, path)
    (place, count), absent = _on_pair(config, "hiding", partial(hide, place=typed, now=wall_clock()))
    spelled = place.as_typed("/".join(place.names))
    lines = [
        f"{shown(spelled)} is hidden in {_count(count, 'version')}, and in all later ones.",
        f"To undo that: {_command('unhide', spelled)}",
    ]
    _print_told(lines, absent, {"path": spelled, "versions": count}, as_json=as_json)
    return 0


@versions.command(name="unhide")
@click.argument("path")
@json_option
@click.pass_obj
def unhide_path(obj: dict[str, Path | None], path: str, as_json: bool) -> int:
    """Let clients read a hidden path again, with the rights that it has in each version."""
    config, _ = read_versions_config(obj)
    typed = parse_path(config, path)
    above, absent = _on_pair(config, "showing it", partial(unhide, place=typed, now=wall_clock()))
    folders = [as_typed(config, one.path) for one in above]
    lines = [f"It stays hidden with the folder {shown(one)}." for one in folders] or [f"{shown(path)} is shown again."]
    _print_told(lines, absent, {"hidden_with": folders}, as_json=as_json)
    return 0


@versions.command(name="hidden")
@json_option
@click.pass_obj
def list_hidden(obj: dict[str, Path | None], as_json: bool) -> int:
    """List the hidden paths. Changes nothing."""
    config, _ = read_versions_config(obj)
    lists, absent = _on_pair(config, "asking the nodes", read_lists)
    lines, rows = [], []
    for one in lists.decisions:
        path, lacking = as_typed(config, one.path), lists.nodes_without(one)
        if one.is_hidden and one.until != NO_VERSION:
            withdrawn = f"  in versions up to {format_time(one.until)}, as a right was withdrawn" * bool(one.until)
            lines.append(f"{format_time(one.at)}  {shown(path)}{withdrawn}")
            rows.append({"path": path, "at": one.at, "until": one.until or None, "not_on": lacking})
        command = _command("hide" if one.is_hidden else "unhide", path)
        lines += [f"{node} has missed a command. Type it again: {command}" for node in lacking if not one.until]
    lines = [*(lines or ["No path is hidden."]), *(f"{node} cannot be asked." for node in absent)]
    document = {"hidden": rows, "not_reached": absent}
    click.echo(json.dumps(document) if as_json else "\n".join(lines))
    return 0


def _command(word: str, path: str) -> str:
    return f"{add_current_config_flag(f'orchestrate versions {word}')} {'-- ' * path.startswith('-')}{_quoted(path)}"


def _quoted(path: str) -> str:
    """Return a path as a word for bash or zsh that cannot steer a terminal."""
    if path.isprintable():
        return shlex.quote(path)
    return "$'" + "".join(chr(one) if chr(one) in PLAIN else f"\\x{one:02x}" for one in os.fsencode(path)) + "'"


# -- delete, resume ----------------------------------------------------------------------------------------------------


@versions.command()
@click.argument("time", required=False)
@click.option("--all", "everything", is_flag=True, help="Delete every version. It also works without [versions].")
@yes_option
@json_option
@click.pass_obj
def delete(obj: dict[str, Path | None], time: str | None, everything: bool, yes: bool, as_json: bool) -> int:
    """Delete the versions of TIME, which is a day, a minute or a second, on both nodes."""
    if everything == (time is not None):
        raise click.UsageError("type either a TIME, or --all")
    config, chosen = read_config(obj), None
    if time is not None:
        parse_time(time)
        chosen = versions_of(anyio.run(_read_pair, config).versions, time)
        if not chosen:
            raise ConfigError(f"there is no version of {time}.\n  To list them: `orchestrate versions list`")
    if not yes:
        confirm_or_abort(f"Delete {'every version' if chosen is None else _count(len(chosen), 'version')} for good?")
    deleted = carry_out_job(obj, config, partial(delete_versions, chosen=chosen), notice="deleting")
    _print_deleted(config, deleted, as_json=as_json)
    return 0


async def _read_pair(config: Config) -> VersionedPair:
    async with open_pair(config) as pair:
        return pair


def _print_deleted(config: Config, deleted: dict[str, list[int]], *, as_json: bool) -> None:
    if as_json:
        click.echo(json.dumps({"deleted": deleted}))
        return
    for node in config.storage_nodes:
        if node in deleted:
            click.echo(f"{node} has deleted {_count(len(deleted[node]), 'version')}.")
        else:
            click.echo(f"{node} cannot be reached. Type the same again when it is back.")


@versions.command(name="empty-bin")
@click.argument("path")
@yes_option
@json_option
@click.pass_obj
def empty_recycle_bin(obj: dict[str, Path | None], path: str, yes: bool, as_json: bool) -> int:
    """Delete for good what the recycle bin has of a share, a folder or a file. Versions and backups keep it."""
    config, _ = read_versions_config(obj)
    place = parse_path(config, path)
    found, _ = _on_pair(config, "reading the recycle bin", partial(count_in_bin, place=place))
    if found.count and not yes:
        confirm_or_abort(f"Delete {_count(found.count, 'file')} with {format_size(found.size / 1024)} for good?")
    if found.count:
        found = carry_out_job(obj, config, partial(empty_bin, place=place), notice="deleting")
    done = f"Deleted {_count(found.count, 'file')} from the recycle bin."
    click.echo(json.dumps({"deleted": found.count, "bytes": found.size}) if as_json else done)
    return 0


@versions.command()
@yes_option
@json_option
@click.pass_obj
def resume(obj: dict[str, Path | None], yes: bool, as_json: bool) -> int:
    """Let clients write again, after a nearly full pool has stopped them.

    It deletes the oldest versions until the pools have room, also protected ones. So first restore what you need."""
    config, _ = read_versions_config(obj)
    pair = anyio.run(_read_pair, config)
    pools = [one.pool.use for one in pair.reports.values() if one.pool is not None]
    has_room = len(pools) == len(pair.reachable) and all(one.room() is PoolLevel.ENOUGH for one in pools)
    if not yes and not has_room:
        confirm_or_abort("The oldest versions are deleted until the pools have room. That can be all of them. Go on?")
    elif not yes and pair.kept:  # a pool that fills fast stops the clients while it still has room
        confirm_or_abort("The ransomware goes on if its machine is still connected. Let clients write?")
    deleted = carry_out_job(obj, config, partial(resume_writes, makes_room=not has_room), notice="making room")
    _print_deleted(config, deleted, as_json=as_json)
    if not as_json:
        click.echo("Clients can write.")
    return 0
