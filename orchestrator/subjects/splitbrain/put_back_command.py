"""`orchestrate splitbrain put-back`: puts the saved files of an archive onto the share again."""

from __future__ import annotations

import json
from collections.abc import Iterator, Sequence
from functools import partial
from pathlib import Path
from typing import Any

import anyio
import click

from orchestrator.advice_output import add_current_config_flag
from orchestrator.cli.busy_notice import run_with_busy_notice
from orchestrator.cli.common import confirm_or_abort, connect_to_nodes, read_config
from orchestrator.cli.invocation import carry_out_job
from orchestrator.cli.progress_bars import progress_bars
from orchestrator.config import Config
from orchestrator.errors import StepFailedError
from orchestrator.node.look_at_all import look_at_all_nodes
from orchestrator.subjects.placing.files import FileKind, Placement
from orchestrator.subjects.placing.on_node import PlacingAction, Reason
from orchestrator.subjects.splitbrain.put_back import (
    Outcomes,
    PreparedVolume,
    SavedVolume,
    prepare,
    put_files_back,
    read_archive,
    refuse_if_split,
    refuse_without_room,
)
from states.model.size_format import format_size

LISTED_NAMES = 10
HEADINGS = {
    # before, and afterwards
    PlacingAction.NEW: ("To be put back", "Put back"),
    PlacingAction.BESIDE: ("To be put beside what has that name now", "Put beside what has that name now"),
    PlacingAction.EQUAL: ("Skipped, because the contents are equal",) * 2,
    PlacingAction.EARLIER: ("Put back by an earlier run",) * 2,
    PlacingAction.LEFT_OUT: ("Left out",) * 2,
    PlacingAction.FAILED: ("Cannot be put back", "Not put back"),
}
REASONS = {
    Reason.ACLS_NOT_SAVED: "for the owner alone, because an earlier release did not save the ACLs",
    Reason.FOLDER_NOT_SAVED: "for root alone, because an earlier release did not save the rights of the folder",
    Reason.ACLS_NOT_SUPPORTED: "for the owner alone, because the file system is mounted without ACLs",
    Reason.ACCOUNTS_CHANGED: "for the owner alone, because a user or group is gone or has another number",
    Reason.FOLDER_IS_WIDER: "for the owner alone, because more people can enter a folder above now",
    Reason.RIGHTS_DIFFER: "but the saved rights differ from the present ones, which stay",
    Reason.OWNER_UNKNOWN: "because the owner is no user here (to add one: orchestrate user add NAME)",
    Reason.SERVER_STATE: "because the server's own state (users, passwords, locks) is never put back",
    Reason.SPECIAL_FILE: "because devices and pipes are never put back",
    Reason.INCOMPLETE: "because only the changed parts were saved (see: orchestrate splitbrain extract --help)",
    Reason.OTHER_FILE_SYSTEM: "because another file system is mounted on a folder above",
    Reason.CHECKSUM: "because the checksum was wrong on the node (type the same again)",
    Reason.SYSTEM_ERROR: "because of an error on the node",
}
OWNER_ONLY_HINT = "To let others in, set the rights as usual: in Windows, or with chmod or setfacl on the node."


def put_back_lines(volume: PreparedVolume, placements: Sequence[Placement], *, done: bool) -> Iterator[str]:
    """Yield the lines of the report on one file system. Each outcome lists at most LISTED_NAMES names."""
    mount, source = volume.preview.mount, volume.saved.source
    yield f"{mount.path} on {mount.node}, files of {volume.saved.manifest.victim.node}:"
    for action, headings in HEADINGS.items():
        for reason in (None, *Reason):
            if group := [one for one in placements if one.action is action and one.reason is reason]:
                yield f"  {headings[done]}{f', {REASONS[reason]}' if reason else ''}: {count_in_words(group)}"
                needs_no_list = reason is Reason.SERVER_STATE or (reason is None and not group[0].is_written)
                yield from () if needs_no_list else _name_lines(group)
    if any(one.is_written and one.reason for one in placements):
        yield f"  {OWNER_ONLY_HINT}"
    if done:
        return
    if source.removed_names:
        yield f"  Names that {source.saved.victim} had deleted or renamed stay as they are: {source.removed_names}"
    yield from (f"  The archive may lack files: {_printable(why)}" for why in source.saved.unmapped)
    if volume.preview.to_send:
        needed, free = format_size(volume.preview.needed_bytes / 1024), format_size(mount.free_bytes / 1024)
        yield f"  Room: {needed} needed, {free} free"


def count_in_words(placements: Sequence[Placement]) -> str:
    """Count the files and folders in words, such as "2 files and 1 folder"."""
    folders = sum(one.kind is FileKind.FOLDER for one in placements)
    counts = (len(placements) - folders, "file"), (folders, "folder")
    return " and ".join(f"{count} {word}{'s' * (count != 1)}" for count, word in counts if count) or "nothing"


def _name_lines(group: Sequence[Placement]) -> Iterator[str]:
    for one in group[:LISTED_NAMES]:
        name = (one.placed_as or one.path) + "/" * (one.kind is FileKind.FOLDER)
        yield _printable(f"    {name}{f' ({one.detail})' if one.detail else ''}")
    if len(group) > LISTED_NAMES:
        yield f"    ... and {len(group) - LISTED_NAMES} more (--json lists all)"


def _printable(text: str) -> str:
    return "".join(letter if letter.isprintable() else letter.encode("unicode_escape").decode() for letter in text)


def put_back_as_json(volume: PreparedVolume, placements: Sequence[Placement]) -> dict[str, Any]:
    """Return the report on one file system in JSON form."""
    mount = volume.preview.mount
    return {
        "node": mount.node,
        "mount": mount.path,
        "needed_bytes": volume.preview.needed_bytes,
        "free_bytes": mount.free_bytes,
        "files": [
            {
                "path": one.path,
                "kind": one.kind.value,
                "action": one.action.value,
                "placed_as": one.placed_as or None,
                "reason": one.reason and one.reason.value,
                "detail": one.detail or None,
            }
            for one in placements
        ],
    }


SOMETHING_TO_DO = 10


@click.command(name="put-back")
@click.argument("archive", type=click.Path(path_type=Path, exists=True, file_okay=False))
@click.option("--plan", "only_plan", is_flag=True, help="Only show what would be put back. Changes nothing.")
@click.option("--yes", is_flag=True, help="Do not ask.")
@click.option("--json", "as_json", is_flag=True, help="Print what becomes of every file as JSON.")
@click.pass_obj
def put_back(obj: dict[str, Path | None], archive: Path, only_plan: bool, yes: bool, as_json: bool) -> int:
    """Put the files of ARCHIVE back onto the share, with their owners and ACLs.

    It shows what it will do, and asks. Nothing is overwritten: if a name is taken by a different file, the saved one is
    put beside it as "NAME (conflict copy NODE DATE)". Clients can go on working.

    If the command is interrupted, type it again: it continues."""
    config = read_config(obj)
    with progress_bars() as progress:
        saved = read_archive(config, archive, progress)
    volumes = anyio.run(_prepare_all, config, saved)
    outcomes: Outcomes = [(one, one.preview.placements) for one in volumes]
    wanted = [one for _, placements in outcomes for one in placements if one.is_written]
    if not (as_json and (only_plan or yes)):
        _print_lines(outcomes, done=False, on_stderr=as_json)
    for volume in volumes:
        refuse_without_room(volume.preview)
    if not only_plan:
        if wanted and not yes:
            confirm_or_abort(f"Put back {count_in_words(wanted)}?")
        with progress_bars(in_bytes=False) as progress:
            outcomes = carry_out_job(
                obj,
                config,
                partial(put_files_back, archive=str(archive.absolute()), volumes=volumes, progress=progress),
            )
    placements = [one for _, placements in outcomes for one in placements]
    if as_json:
        click.echo(json.dumps({"done": not only_plan, "mounts": [put_back_as_json(*one) for one in outcomes]}))
    elif not wanted:
        click.echo("Nothing is left that can be put back.")
    elif not only_plan:
        _print_result(outcomes)
    if only_plan and wanted:
        return SOMETHING_TO_DO
    return StepFailedError.code if any(one.action is PlacingAction.FAILED for one in placements) else 0


def _print_lines(outcomes: Outcomes, *, done: bool, on_stderr: bool = False) -> None:
    for volume, placements in outcomes:
        click.echo(add_current_config_flag("\n".join(put_back_lines(volume, placements, done=done))), err=on_stderr)


def _print_result(outcomes: Outcomes) -> None:
    """Print how many files were put back. A name is listed again only if its outcome differs from the preview."""
    surprises: Outcomes = []
    for volume, placements in outcomes:
        shown = set(volume.preview.placements)
        if other := [one for one in placements if one not in shown]:
            surprises.append((volume, other))
    if surprises:
        click.echo("Other than shown above:")
        _print_lines(surprises, done=True)
    placements = [one for _, placements in outcomes for one in placements]
    failed = [one for one in placements if one.action is PlacingAction.FAILED]
    written = count_in_words([one for one in placements if one.is_written])
    click.echo(f"Put back: {written}." + (f" Not put back: {count_in_words(failed)}." if failed else ""))


async def _prepare_all(config: Config, saved: list[SavedVolume]) -> list[PreparedVolume]:
    async with connect_to_nodes(config, compare=False) as remote:
        facts = await run_with_busy_notice("looking at the nodes", partial(look_at_all_nodes, remote))
        for resource in {one.resource for one in saved}:
            refuse_if_split(config, facts, resource)
        with progress_bars(in_bytes=False) as progress:
            return [await prepare(remote, facts, one, progress) for one in saved]
