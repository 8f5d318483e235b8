"""`orchestrate splitbrain`: shows and restores what was saved before a split brain was repaired. Only `put-back`
connects to the nodes."""

from __future__ import annotations

import datetime as dt
import json
import os
import shlex
from collections.abc import Callable, Iterator
from functools import partial
from itertools import islice
from pathlib import Path

import click

from orchestrator.advice_output import add_current_config_flag
from orchestrator.cli.progress_bars import progress_bars
from orchestrator.cli.suggesting_group import SuggestingGroup
from orchestrator.subjects.splitbrain.archive import Archive
from orchestrator.subjects.splitbrain.extents import SECTOR_BYTES, Extents
from orchestrator.subjects.splitbrain.large_files import LargeFile, verify_large_file
from orchestrator.subjects.splitbrain.manifest import ChangedBlocks, Manifest
from orchestrator.subjects.splitbrain.put_back_command import put_back
from orchestrator.subjects.splitbrain.saved_files import SavedFiles
from orchestrator.subjects.splitbrain.volume_archives import VolumeArchives
from states.model.size_format import format_size

# `orchestrate splitbrain extract`: copies saved files out of an archive. Connects to no node.


LISTED_FILES = 10


@click.command()
@click.argument("archive", type=click.Path(path_type=Path, exists=True, file_okay=False))
@click.option(
    "--file",
    "path",
    help="Copy one file. Give its path below the mount point, VG/LV/PATH, or r0/1/PATH for volume 1 of r0.",
)
@click.option("--all", "everything", is_flag=True, help="Copy all files into a new or empty folder.")
@click.option(
    "--to",
    type=click.Path(path_type=Path),
    help="The new file, or the folder. Default: a file of the same name in the current folder.",
)
@click.option(
    "--base",
    type=click.Path(path_type=Path, exists=True, dir_okay=False),
    help="For a file that was saved with --changed-parts: a copy of the survivor's file. It is only read.",
)
@click.option("--json", "as_json", is_flag=True, help="Print the result as JSON.")
def extract(
    archive: Path, path: str | None, everything: bool, to: Path | None, base: Path | None, as_json: bool
) -> int:
    """Copy files of the discarded side out of ARCHIVE. Checksums are compared, and no existing file is overwritten."""
    from orchestrator.subjects.splitbrain.saved_files import PARTS_SUFFIX, extract_all_files, extract_one_file
    from orchestrator.subjects.splitbrain.volume_archives import saved_files_holding_path, saved_files_in

    if everything == (path is not None):
        raise click.UsageError("give either --file PATH or --all")
    if everything and base is not None:
        raise click.UsageError("--base needs --file PATH")
    saved = saved_files_in(archive)
    if path is not None:
        written = extract_one_file(saved_files_holding_path(saved, path), path, to, base)
        # a name may be in any encoding
        click.echo(json.dumps({"to": str(written), "names": 1}) if as_json else os.fsencode(written))
    elif to is None:
        raise click.UsageError("--all also needs --to FOLDER")
    else:
        names = extract_all_files(saved[0], to, *saved[1:])
        click.echo(json.dumps({"to": str(to), "names": names}) if as_json else f"{names} names below {to}")
        if not as_json and (first := list(islice(_files_of_users(to), LISTED_FILES))):
            click.echo("\n  ".join(["Among them:", *map(repr, first)]), err=True)
        if any(large.needs_base for one in saved for large in one.large.values()):
            click.echo(
                f"Files named *{PARTS_SUFFIX} are incomplete. To complete one: --file PATH --base FILE", err=True
            )
    return 0


def _files_of_users(top: Path) -> Iterator[str]:
    from orchestrator.subjects.shares.section import STATE_FOLDER

    for folder, below, files in os.walk(top):
        below[:] = sorted(set(below) - {STATE_FOLDER})
        yield from (f"{folder}/{name}" for name in sorted(files))


ARCHIVE = click.Path(path_type=Path, exists=True, file_okay=False)


@click.group(cls=SuggestingGroup)
def splitbrain() -> None:
    """Show or restore what was saved before a split brain was repaired."""


splitbrain.add_command(extract)
splitbrain.add_command(put_back)


@splitbrain.command()
@click.argument("archive", type=ARCHIVE)
@click.option("--json", "as_json", is_flag=True, help="Print the manifest as JSON.")
@click.option("--verify", is_flag=True, help="Read the whole archive and compare its checksums.")
def show(archive: Path, as_json: bool, verify: bool) -> int:
    """Show what ARCHIVE holds: blocks of which node, from when, how many, and whether changed files were saved by name.

    If the resource has several volumes, ARCHIVE/0 is the archive of volume 0."""
    several = VolumeArchives.from_folder(archive)
    archives = several.opened_archives if several is not None else (Archive.open(archive),)
    if verify:
        with progress_bars() as told:
            for one in archives:
                one.verify(partial(_report_archive_check_progress, told, one.manifest))
                for large in set(_large_files(one).values()):
                    verify_large_file(large, one.folder)
    if as_json:
        documents = [{**json.loads(one.manifest.to_json()), "verified_now": verify} for one in archives]
        found = documents[0] if several is None else {**several.manifest_json(), "volumes": documents}
        click.echo(json.dumps(found, indent=1))
        return 0
    for one in archives:
        click.echo("\n".join(archive_summary_lines(one)))
    if several is not None:
        for number in several.unchanged:
            why = f"because {several.victim} had changed nothing there"
            click.echo(f"{several.resource}/{number}: nothing was saved, {why}")
    if verify:
        click.echo("Every checksum is right.")
    return 0


def _report_archive_check_progress(told: Callable[[str, int, int], None], manifest: Manifest, done: int) -> None:
    told(f"checking the archive of {manifest.resource}", done, manifest.saved_bytes)


@splitbrain.command()
@click.argument("archive", type=ARCHIVE)
@click.option(
    "--to",
    "target",
    type=click.Path(path_type=Path, exists=True, dir_okay=False),
    required=True,
    help="A device or an image file that holds a copy of the surviving node's disk, made when the archive was made.",
)
@click.option(
    "--trust-copy", is_flag=True, help="Restore a large disk, although only samples of the copy can be checked."
)
@click.option("--json", "as_json", is_flag=True, help="Print the result as JSON.")
def restore(archive: Path, target: Path, trust_copy: bool, as_json: bool) -> int:
    """Restore the discarded side, byte for byte, from ARCHIVE and a copy of the surviving side.

    If the resource has several volumes, name the archive of one: ARCHIVE/0 for volume 0."""
    from orchestrator.subjects.splitbrain.restore_image import restore_victim_image as bring_back

    found = Archive.open(archive)
    with progress_bars() as told:
        changed = bring_back(found, target, told, trust_copy=trust_copy)
    manifest = found.manifest
    if as_json:
        click.echo(
            json.dumps(
                {"resource": manifest.resource, "node": manifest.victim.node, "to": str(target), "changed": changed}
            )
        )
        return 0
    what = f"{manifest.resource} as {manifest.victim.node} had it"
    click.echo(f"{target} now holds {what}." if changed else f"{target} held {what} already.")
    return 0


def archive_summary_lines(archive: Archive) -> Iterator[str]:
    """Yield the lines that `splitbrain show` prints for an archive."""
    manifest = archive.manifest
    saved = manifest.saved
    yield f"{manifest.resource}: data that only {manifest.victim.node} had, and not {manifest.survivor.node}"
    yield f"  taken          {_format_utc_time(manifest.flushed)}, verified {_format_utc_time(manifest.verified)}"
    yield f"  device         {format_size(manifest.size / 1024)}"
    yield (
        f"  saved          {saved.block_count} blocks ({format_size(manifest.saved_bytes / 1024)}) in "
        f"{len(saved.runs)} runs"
    )
    crashed = bool(manifest.victim.inflated or manifest.survivor.inflated)
    yield from _side_summary_lines("victim", manifest.victim, manifest.covers_whole_disk, crashed)
    yield from _side_summary_lines("survivor", manifest.survivor, manifest.covers_whole_disk, crashed)
    both = manifest.victim.extents & manifest.survivor.extents
    yield f"  both changed   {both.block_count} blocks"
    yield f"  image          {_image_restore_hint(archive)}"
    if manifest.survivor_base_sha256:
        equal = manifest.survivor_base_sha256 == manifest.base_sha256
        words = (
            "is the same on both"
            if equal
            else f"differs, because {manifest.survivor.node} also wrote elsewhere before it was read"
        )
        yield f"  all the rest   {words}"
    yield f"  changed files  {'also saved by name' if manifest.files is not None else 'not saved by name'}"
    if manifest.files is not None:
        command = shlex.join(["orchestrate", "splitbrain", "put-back", str(archive.folder)])
        yield f"                 to put them back: {add_current_config_flag(command)}"
    for name, large in _large_files(archive).items():
        kept = format_size(large.saved.size_bytes(large.size, SECTOR_BYTES) / 1024)
        what = "only its changed parts" if large.needs_base else "all its data"
        yield f"  large file     {name!r}, {format_size(large.size / 1024)}: {what} ({kept})"


def _large_files(archive: Archive) -> dict[str, LargeFile]:
    return SavedFiles.from_folder(archive.folder).large if (archive.manifest.files or {}).get("large") else {}


def _image_restore_hint(archive: Archive) -> str:
    manifest = archive.manifest
    if manifest.covers_whole_disk:
        restore = f"orchestrate splitbrain restore {archive.folder} --to FILE"
        return f"complete. To restore it: truncate -s {manifest.size} FILE; {restore}"
    if manifest.base_sha256:
        return "can be restored onto a copy of the surviving node's disk of that time"
    if manifest.sampled:
        return "can be restored onto a copy of the surviving node's disk of that time, with --trust-copy"
    return "cannot be restored: made with --no-image"


def _side_summary_lines(what: str, side: ChangedBlocks, whole: bool, crashed: bool) -> Iterator[str]:
    """Yield the lines that say how many blocks one side changed. `whole`: all of the disk was saved. A bitmap that
    marks nothing or everything then proves nothing, because a power cut can leave either. `crashed`: a side has lost
    its power."""
    guess = f"; after a crash: up to {format_size(side.inflated)} of it may be unchanged" if side.inflated else ""
    if (whole and Extents.whole_device(side.size) <= side.extents) or (not side.extents and (whole or crashed)):
        yield f"  {what:<14} {side.node}: it is not known which blocks it changed"
    else:
        yield (
            f"  {what:<14} {side.node} changed {side.extents.block_count} blocks "
            f"({format_size(side.extents.size_kib)}){guess}"
        )
    yield f"                 identifiers {side.identifiers}; {side.versions}"


def _format_utc_time(at: float) -> str:
    return dt.datetime.fromtimestamp(at, dt.UTC).strftime("%Y-%m-%d %H:%M:%S UTC")
