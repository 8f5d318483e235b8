"""`orchestrate move-in`."""

from __future__ import annotations

import json
import sys
from functools import partial

import click
from attrs import asdict, evolve

from orchestrator.cli.common import confirm_or_abort, read_config
from orchestrator.cli.invocation import carry_out_job
from orchestrator.cli.passwords import password_option, read_password
from orchestrator.cli.progress_bars import progress_bars
from orchestrator.errors import StepFailedError
from orchestrator.subjects.contents.check_command import check_files
from orchestrator.subjects.contents.trees import places_of
from orchestrator.subjects.move_in import job
from orchestrator.text.sanitize import printable


@click.command(name="move-in")
@click.argument("source")
@click.argument("folder")
@click.option("--user", default="", metavar="NAME", help="Who logs in to the old share. Default: a guest.")
@password_option
@click.option("--yes", is_flag=True, help="Do not ask.")
@click.option("--json", "as_json", is_flag=True, help="Print the result as JSON, and do not check the files.")
@click.pass_context
def move_in(
    context: click.Context, source: str, folder: str, user: str, password_stdin: bool, yes: bool, as_json: bool
) -> int:
    """Copy the files of an old server into FOLDER, such as office or office/archive.

    SOURCE is root@old-nas:/volume1/office, //old-nas/office, or a folder on the node that serves. Type the same again to
    fetch the last changes. At the end it lists the files that clients cannot use, and then exits with 10."""
    config = read_config(context.obj)
    old, (target,) = job.parse_source(source, user), places_of(config, folder)
    if old.is_share and not yes:
        confirm_or_abort(
            f"SMB brings no owners and rights, so each user of {printable(folder)} can open every file. Go on?"
        )
    old = evolve(old, password=_password_for(old, from_stdin=password_stdin))
    with progress_bars(in_bytes=False) as show:
        done = carry_out_job(
            context.obj, config, partial(job.move_in, source=old, target=target, show=partial(show, "copying"))
        )
    click.echo(json.dumps(asdict(done)) if as_json else "\n".join(_lines_of(done)))
    if done.errors or as_json:
        return StepFailedError.code if done.errors else 0
    code: int = context.invoke(check_files, path=folder, live=config.versions is None)
    return code


def _password_for(source: job.Source, *, from_stdin: bool) -> str:
    if from_stdin or source.user:
        return read_password(f"Password of {source.user}", from_stdin=from_stdin, twice=False)
    if not (source.is_login and sys.stdin.isatty()):
        return ""
    question = f"Password of {source.place.rpartition(':')[0]}, or nothing for the key of root on the node"
    typed: str = click.prompt(question, "", hide_input=True, show_default=False, err=True)
    return typed


def _lines_of(done: job.Copied) -> list[str]:
    lines = [f"Files copied: {done.copied:,}"]
    lines += [f"Deleted, because the old server no longer has them: {done.deleted:,}"] * bool(done.deleted)
    if done.spared:
        lines += [
            f"warning: The old server has lost most of its files, or all that were in a folder ({done.spared:,}). "
            "A disk may be missing there, so they stay on the pair. If you do not need them, delete them on the pair."
        ]
    lines += [f"Left as they are, because they are newer on the pair: {done.newer_here:,}"] * bool(done.newer_here)
    lines += [f"Files and folders that keep the rights set on the pair: {done.own_rights:,}"] * bool(done.own_rights)
    lines += [f"Files ._NAME of Macs that are now a part of NAME: {done.converted:,}"] * bool(done.converted)
    if done.errors:
        lines += ["Some files could not be copied. Correct that, and type the same again:"]
    return [*lines, *(f"  {printable(one)}" for one in done.errors)]
