"""`orchestrate check-files`: names the files that clients cannot see or use, and repairs their names."""

from __future__ import annotations

import json
import shlex
from collections import Counter
from collections.abc import Iterator, Sequence
from functools import partial
from pathlib import Path

import anyio
import click

from orchestrator.advice_output import add_current_config_flag
from orchestrator.cli.busy_notice import run_with_busy_notice
from orchestrator.cli.common import confirm_or_abort, connect_to_nodes, read_config
from orchestrator.cli.progress_bars import progress_bars
from orchestrator.config import Config
from orchestrator.errors import ConfigError, StepFailedError
from orchestrator.subjects.contents.on_node import find_unfit as kinds
from orchestrator.subjects.contents.room_command import take_version_first
from orchestrator.subjects.contents.trees import Tree, Trees, look_at_trees, places_of
from orchestrator.subjects.contents.unfit_files import (
    Findings,
    UnfitFile,
    find_unfit_files,
    rename_files,
    starts_of,
)
from orchestrator.subjects.versions.paths import format_time
from orchestrator.text.sanitize import printable

SHOWN_FILES, SOMETHING_TO_DO, USUAL_ENCODING = 10, 10, "cp1252"
HEADINGS = {
    kinds.NOT_UTF8: "Names that are not in UTF-8, so clients do not see them",
    kinds.CHARACTER: "Names with a character that Windows forbids, so clients see them garbled",
    kinds.ENDING: "Names that end with a dot or a space, so clients see them garbled",
    kinds.RESERVED: "Names that Windows keeps for devices",
    kinds.TWIN: "Names that differ from another one only in case or Unicode form, so clients may open the other file",
    kinds.LONG_PATH: "Paths that are too long for many Windows programs, with all below them. Shorten a folder's name",
    kinds.OWNER: "Owners that the pair does not know, also inside these folders. Add the user and copy again, or chown",
    kinds.GROUP: "Groups that the pair does not know, also inside these folders. Add the group and copy again, or chgrp",
    kinds.BROKEN_LINK: "Symbolic links that lead nowhere. Delete them, or correct them",
    kinds.LINK_OUTSIDE: "Symbolic links that lead out of the share, which clients cannot follow. Copy their targets in",
    kinds.SPECIAL: "Special files, which clients cannot open. Delete them",
    kinds.UNREADABLE: "Files and folders that could not be read",
}
NO_VERSION_OF_GFS2 = """\
{mount} is on GFS2 and has no version. To read all its files gathers locks that slow a take-over.
  While no client works, type the same with --live
  Or turn versions on, which are read without locks: orchestrate explain versions"""


def _check_encoding(_context: click.Context, _option: click.Parameter, name: str) -> str:
    try:
        if b"Name 1.txt".decode(name, "replace") == "Name 1.txt":
            return name
    except (LookupError, ValueError) as error:
        raise click.BadParameter(
            f"{name!r} is not known. Usual ones are cp1252, cp850, cp1250 and mac_roman"
        ) from error
    raise click.BadParameter(f"the names of files cannot be in {name}")


@click.command(name="check-files")
@click.argument("path", required=False)
@click.option("--repair", is_flag=True, help="Rename the files whose names are at fault. It shows each one, and asks.")
@click.option(
    "--encoding",
    default=USUAL_ENCODING,
    show_default=True,
    callback=_check_encoding,
    help="What the names that are not in UTF-8 are written in, such as cp850, cp1250 or mac_roman.",
)
@click.option("--all", "everything", is_flag=True, help=f"List every file, and not only {SHOWN_FILES} of each kind.")
@click.option("--live", is_flag=True, help="On GFS2, read the files that are served, in place of a new version.")
@click.option("--yes", is_flag=True, help="Do not ask.")
@click.option("--json", "as_json", is_flag=True, help="Print the result as JSON.")
@click.pass_obj
def check_files(
    obj: dict[str, Path | None],
    path: str | None,
    repair: bool,
    encoding: str,
    everything: bool,
    live: bool,
    yes: bool,
    as_json: bool,
) -> int:
    """Name the files that SMB clients cannot see or use, such as after a copy from an old server.

    PATH is a folder, such as files/projects. Without it, all shares are checked. On GFS2 it takes a version, and reads
    that. The exit code is 10 if something is found and is not repaired."""
    config = read_config(obj)
    searches = [(one, starts_of(config, one, is_typed=path is not None)) for one in places_of(config, path)]
    searches = [(place, starts) for place, starts in searches if starts]
    if not searches:
        raise ConfigError("there is no share, and NFS clients can use any name.\n  To check a folder, type its PATH")
    trees = anyio.run(_look, config)
    in_versions = [one.mount for one, _ in searches if trees.require_live(one.mount).is_gfs2 and not live]
    if in_versions:
        take_version_first(obj, config)
        trees = anyio.run(_look, config)
    if lacking := next((mount for mount in in_versions if mount not in trees.versions), None):
        raise ConfigError(NO_VERSION_OF_GFS2.format(mount=lacking))

    def tree_of(mount: str) -> Tree:
        return trees.versions[mount][-1] if mount in in_versions else trees.require_live(mount)

    async def find() -> list[Findings]:
        async with connect_to_nodes(config, compare=False) as remote:
            search = partial(find_unfit_files, config, remote.transport)
            return [await search(tree_of(one.mount), one, starts, encoding, show) for one, starts in searches]

    with progress_bars(in_bytes=False) as show:
        found = anyio.run(find)
    counts = sum((Counter(one.counts) for one in found), Counter[str]())
    planned = sum(bool(file.new_name) for one in found for file in one.files)
    if not as_json or (repair and not yes):
        click.echo("\n".join(_lines_of(found, counts, everything=everything, is_plan=repair)), err=as_json)
    left: dict[str, str] = {}
    if repair and planned:
        if not yes:
            confirm_or_abort(f"Rename {_count(planned)}?")
        left = anyio.run(_rename, config, trees, found)
    renamed = planned - len(left) if repair else 0
    if as_json:
        files = [_file_json(file, left, is_repaired=repair) for one in found for file in one.files]
        click.echo(json.dumps({"checked": sum(one.seen for one in found), "counts": counts, "files": files}))
    elif repair and planned:
        kept = (f"{printable(name)} has kept its name: {printable(why)}" for name, why in left.items())
        click.echo("\n".join((f"Renamed {_count(renamed)}.", *kept)))
    elif planned:
        click.echo(_how_to_repair(path, encoding, live=live, has_old_names=kinds.NOT_UTF8 in counts))
    return StepFailedError.code if left else SOMETHING_TO_DO if counts.total() > renamed else 0


async def _look(config: Config) -> Trees:
    async with connect_to_nodes(config, compare=False) as remote:
        return await run_with_busy_notice("looking at the nodes", partial(look_at_trees, config, remote.transport))


async def _rename(config: Config, trees: Trees, found: Sequence[Findings]) -> dict[str, str]:
    left: dict[str, str] = {}
    async with connect_to_nodes(config, compare=False) as remote:
        for one in found:
            if files := [file for file in one.files if file.new_name]:
                rename = partial(rename_files, remote.transport, trees.require_live(one.mount), files)
                left |= await run_with_busy_notice("renaming", rename)
    return left


def _count(number: int) -> str:
    return "1 file or folder" if number == 1 else f"{number:,} files and folders"


def _lines_of(found: Sequence[Findings], counts: Counter[str], *, everything: bool, is_plan: bool) -> Iterator[str]:
    for kind in (kind for kind in HEADINGS if kind in counts):
        files = [file for one in found for file in one.files if file.kind == kind]
        listed = files if everything or (is_plan and files[0].new_name) else files[:SHOWN_FILES]
        yield f"{HEADINGS[kind]} ({counts[kind]:,}):"
        for one in listed:
            yield printable(f"  {one.path}  {f'->  {one.new_name}' if one.new_name else f'({one.detail})'}")
        if more := counts[kind] - len(listed):
            yield f"  and {more:,} more" + (", which `check-files --all` lists" if len(listed) < len(files) else "")
        yield ""
    at = next((f" in the version of {format_time(one.tree.at)}" for one in found if one.tree.at), "")
    yield f"Checked {_count(sum(one.seen for one in found))}{at}.{'' if counts else ' Nothing is wrong.'}"


def _how_to_repair(path: str | None, encoding: str, *, live: bool, has_old_names: bool) -> str:
    words = [*filter(None, [path]), *["--live"] * live, *["--encoding", encoding] * (encoding != USUAL_ENCODING)]
    command = add_current_config_flag("orchestrate check-files ") + printable(shlex.join((*words, "--repair")))
    hint = "\nIf the new names have wrong letters, try --encoding cp850, cp1250 or mac_roman."
    return f"To give them the names behind the arrows: {command}{hint * has_old_names}"


def _file_json(file: UnfitFile, left: dict[str, str], *, is_repaired: bool) -> dict[str, object]:
    """JSON cannot have a name that is not in UTF-8, so such bytes are escaped."""
    path, detail = (
        one.encode(errors="surrogateescape").decode(errors="backslashreplace") for one in (file.path, file.detail)
    )
    why = left.get(file.path) if file.new_name else None
    renamed = is_repaired and bool(file.new_name) and why is None
    told = {"kind": file.kind, "path": path, "detail": detail or None, "new_name": file.new_name or None}
    return told | {"renamed": renamed, "why_not_renamed": why}
