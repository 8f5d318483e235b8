"""`orchestrate backups find` and `backups restore`: single files and folders in the backups."""

from __future__ import annotations

import json
import shlex
import sys
from collections.abc import Iterable, Iterator
from functools import partial
from pathlib import Path
from typing import Any

import anyio
import click

from orchestrator.advice_output import add_current_config_flag
from orchestrator.cli.busy_notice import run_with_busy_notice
from orchestrator.cli.common import confirm_or_abort, connect_to_nodes, read_config
from orchestrator.cli.invocation import carry_out_job, note_complete_restore
from orchestrator.cli.moments import FORMS, MomentOption
from orchestrator.cli.progress_bars import progress_bars
from orchestrator.config import Config
from orchestrator.errors import ConfigError, StepFailedError
from orchestrator.subjects.backup.get_back import (
    Changes,
    FileRestorePlan,
    NameSearch,
    backups_up_to,
    first_plan,
    plan_file_restore,
    seconds_of,
    shown_path,
)
from orchestrator.subjects.backup.nodes import BackupNodes, require_backup_section
from orchestrator.subjects.versions.paths import as_typed, format_time, parse_path
from orchestrator.text.columns import align_columns
from states.model.job import JobKind
from states.model.size_format import format_size
from states.subjects.backup.place import place_option

SOMETHING_TO_DO = 10
SHOWN_NAMES = 10
RECENT_BACKUPS = 7
SEARCHING = "searching the backups"
PLANNED = {
    "new": "bring back",
    "changed": "overwrite",
    "unsure": "overwrite if it differs",
    "kept": "leave, as they are newer",
    "closed": "close to all but administrators (see --old-rights)",
    "failed": "cannot restore",
}
NO_WAY_BACK = (
    "warning: This cannot be undone, because no version keeps what is overwritten.\n"
    "  To keep both, type the same with --to and a new name."
)

json_option = click.option("--json", "as_json", is_flag=True, help="Print the result as JSON.")
place_name_option = click.option(
    "--place", metavar="NAME", default="", help="Use [backup_to.NAME] instead of [backup]."
)


@click.command("find")
@click.argument("text")
@click.option("--since", type=MomentOption(), help=f"Search only the backups from then on, and do not ask: {FORMS}.")
@place_name_option
@json_option
@click.pass_obj
def find_files(obj: dict[str, Path | None], text: str, since: float | None, place: str, as_json: bool) -> int:
    """Find files and folders in all backups, by a part of their name. Changes nothing.

    Letter case is ignored, and no character has a special meaning. The newest backup comes first, and each name is
    printed when it is found. At a terminal, it asks before it searches more than the last seven backups."""
    config = require_backup_section(read_config(obj), place)
    if not text or "/" in text:
        raise ConfigError("a part of one name was expected, without its folders, such as: offer")
    rows: list[tuple[str, str]] = []

    def show(new: list[dict[str, Any]]) -> None:
        printed = len(rows) + bool(rows)
        rows.extend(
            (format_time(seconds_of(one["time"])), shown_path(_typed_path(config, one) + "/" * one["is_folder"]))
            for one in new
        )
        if not as_json:
            click.echo("\n".join(align_columns([("LAST BACKUP WITH IT", "PATH"), *rows]).split("\n")[printed:]))

    async def run(search: NameSearch | None, count: int) -> NameSearch:
        async with connect_to_nodes(config) as remote:
            nodes = BackupNodes.of(remote.transport, config, place)
            if search is None:
                search = await NameSearch.begin(nodes, nodes.reader(await nodes.read_all(config)), text, since or 0)
            await search.go_on(nodes, count, show)
            return search

    asks = since is None and not as_json and sys.stdin.isatty() and sys.stdout.isatty()
    search = anyio.run(run_with_busy_notice, SEARCHING, partial(run, None, RECENT_BACKUPS if asks else sys.maxsize))
    if search.waiting and not search.has_more:
        newest = format_time(seconds_of(search.waiting[0]["time"]))
        if click.confirm(f"Also search the backups of {newest} and before ({len(search.waiting)})?", not rows):
            anyio.run(run_with_busy_notice, SEARCHING, partial(run, search, sys.maxsize))
    _print_end_of_search(config, search, place, is_partial=bool(search.waiting) or since is not None, as_json=as_json)
    return 0


def _typed_path(config: Config, found: dict[str, Any]) -> str:
    return as_typed(config, "{mount}/{path}".format(**found))


def _print_end_of_search(config: Config, search: NameSearch, place: str, *, is_partial: bool, as_json: bool) -> None:
    found = [
        {"path": _typed_path(config, one), "is_folder": one["is_folder"], "backup": one["time"]} for one in search.found
    ]
    if as_json:
        click.echo(json.dumps({"found": found, "has_more": search.has_more}))
    elif not found:
        click.echo(f"No backup{' that was searched' * is_partial} has a name with {shown_path(search.text)} in it.")
    else:
        path, when = shown_path(found[0]["path"]), format_time(seconds_of(found[0]["backup"]))
        command = shlex.join(("orchestrate", "backups", "restore", path, "--at", when, *place_option(place)))
        more = "There are more. Type a longer part of the name.\n" * search.has_more
        click.echo(more + add_current_config_flag(f"To restore the first one: {command}"))


@click.command("restore")
@click.argument("path")
@click.option(
    "--at",
    "time",
    metavar="TIME",
    help='The last backup up to then: "2030-05-17 14:00", the end of a day, or a time from `backups list`. '
    "Default, if PATH was deleted or with --to: the last backup that has it.",
)
@click.option("--to", metavar="PATH", help="Restore under this name, and leave PATH as it is.")
@click.option("--old-rights", is_flag=True, help="Also restore owners and ACLs. That can open what was closed since.")
@click.option("--plan", "only_plan", is_flag=True, help="Only show what would be restored. Changes nothing.")
@click.option("--yes", is_flag=True, help="Do not ask.")
@place_name_option
@json_option
@click.pass_obj
def restore_files(
    obj: dict[str, Path | None],
    path: str,
    time: str | None,
    to: str | None,
    old_rights: bool,
    only_plan: bool,
    yes: bool,
    place: str,
    as_json: bool,
) -> int:
    """Restore a file, a folder or a share from a backup. Nobody gets a right back that was withdrawn since.

    PATH begins with the name of a share or an export: files/letters/offer.odt

    It shows what it will do, and asks. With [versions], it takes a version before it overwrites anything. It replaces no
    file that a client has open, and deletes nothing. Users and passwords stay as they are."""
    config = require_backup_section(read_config(obj), place)
    plan = anyio.run(
        run_with_busy_notice,
        "comparing the files",
        partial(_plan, config, path, to, time, place, old_rights=old_rights),
    )
    changes, when = plan.changes, format_time(seconds_of(plan.time))
    if not (as_json and (only_plan or yes)):
        click.echo(
            "\n".join(
                (f"From the backup of {when}{plan.place and f' in {plan.place}'}:", *_lines_of(changes, PLANNED))
            ),
            err=as_json,
        )
    if plan.overwrites and plan.versions is None:
        click.echo(NO_WAY_BACK, err=True)
    if plan.count and not only_plan:
        if not yes:
            things = "1 file or folder" if plan.count == 1 else f"{plan.count} files and folders"
            size = format_size(changes["written_bytes"] / 1024)
            confirm_or_abort(f"{'Change' if plan.overwrites else 'Restore'} {things}, and write {size}?")
        with progress_bars() as progress:
            changes = carry_out_job(obj, config, partial(plan.carry_out, show=partial(progress, "restoring")))
    elif not only_plan and "failed" not in changes["counts"]:
        note_complete_restore(obj, config, JobKind.BACKUP_RESTORE, plan.arguments, plan.facts)
    if as_json:
        at = {"at": round(seconds_of(plan.time)), "backup": plan.time}
        click.echo(json.dumps({"done": not only_plan, **at, **_changes_to_json(changes)}))
    elif not only_plan and changes["counts"].keys() & {"new", "changed"}:
        part = "only a part of " if "failed" in changes["counts"] else ""
        click.echo(f"Restored {part}{shown_path(to or path)} from the backup of {when}.")
        click.echo("".join(f"{line}\n" for line in _lines_of(changes, ["closed", "failed"])), nl=False)
    elif not only_plan or not plan.count:
        failed = _lines_of(changes, ["failed"] if plan.count else [])
        click.echo("\n".join(("Nothing is left that can be restored.", *failed)))
    if only_plan and plan.count:
        return SOMETHING_TO_DO
    return StepFailedError.code if "failed" in changes["counts"] else 0


async def _plan(
    config: Config, path: str, to: str | None, time: str | None, place: str, *, old_rights: bool
) -> FileRestorePlan:
    source, target = parse_path(config, path), None if to is None else parse_path(config, to)
    if target is not None and (source.mount != target.mount or not target.names or not source.names):
        raise ConfigError(f"with --to, both paths have to name a file or folder in the mount of {source.mount}")
    if time is not None:
        backups_up_to((), time)  # a mistake is reported before the nodes are asked
    async with connect_to_nodes(config, compare=False) as remote:
        plan_from = partial(plan_file_restore, remote, source, target, time, with_old_rights=old_rights)
        plan = await first_plan(plan_from, [place] if place else list(config.backup_places))
        if plan.count:
            await plan.require_room(remote)
        return plan


def _lines_of(changes: Changes, kinds: Iterable[str]) -> Iterator[str]:
    for kind in (kind for kind in kinds if kind in changes["counts"]):
        count, listed = changes["counts"][kind], [one[1:] for one in changes["listed"] if one[0] == kind]
        yield f"{PLANNED[kind]}: {count}"
        yield from (f"  {shown_path(path)}{why and f': {shown_path(why)}'}" for path, why in listed[:SHOWN_NAMES])
        if count > SHOWN_NAMES:
            yield f"  and {count - SHOWN_NAMES} more"


def _changes_to_json(changes: Changes) -> dict[str, object]:
    return {
        "counts": {kind: changes["counts"].get(kind, 0) for kind in PLANNED},
        "bytes": changes["written_bytes"],
        "names": [{"action": kind, "path": name, "why": why or None} for kind, name, why in changes["listed"]],
    }
