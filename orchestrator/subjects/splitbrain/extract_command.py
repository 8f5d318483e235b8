"""`orchestrate splitbrain extract`: copies saved files out of an archive. Connects to no node."""

from __future__ import annotations

import json
import os
from collections.abc import Iterator
from itertools import islice
from pathlib import Path

import click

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
    from orchestrator.config.share import STATE_FOLDER

    for folder, below, files in os.walk(top):
        below[:] = sorted(set(below) - {STATE_FOLDER})
        yield from (f"{folder}/{name}" for name in sorted(files))
