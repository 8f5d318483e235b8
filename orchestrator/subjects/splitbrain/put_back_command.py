"""`orchestrate splitbrain put-back`: puts the saved files of an archive onto the share again."""

from __future__ import annotations

import json
from functools import partial
from pathlib import Path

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
from orchestrator.subjects.placing.on_node import PlacingAction
from orchestrator.subjects.splitbrain.print_put_back import count_in_words, put_back_as_json, put_back_lines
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
