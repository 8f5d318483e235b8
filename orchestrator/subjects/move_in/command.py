"""`orchestrate move-in`."""

from __future__ import annotations

import json
import sys
from collections.abc import Iterator
from functools import partial

import click
from attrs import evolve

from orchestrator.cli.common import confirm_or_abort, read_config
from orchestrator.cli.invocation import carry_out_job
from orchestrator.cli.passwords import password_option, read_password
from orchestrator.cli.progress_bars import progress_bars
from orchestrator.errors import StepFailedError
from orchestrator.subjects.contents.check_command import check_files
from orchestrator.subjects.contents.trees import places_of
from orchestrator.subjects.move_in import job
from orchestrator.subjects.move_in.on_node import merge
from orchestrator.subjects.versions.paths import PathInMount
from orchestrator.text.sanitize import printable

SOMETHING_TO_DO, SHOWN_NAMES = 10, 10
HEADINGS = {
    merge.NEW: ("copy", "Files copied"),
    merge.REPLACED: (
        "replace, as they have changed on the old server",
        "Replaced, as they had changed on the old server",
    ),
    merge.CONFLICT: ("keep both, as both sides have changed them", "Both kept, as both sides had changed them"),
    merge.DELETED: ("delete, as the old server no longer has them", "Deleted, as the old server no longer has them"),
    merge.CHANGED_HERE: ("leave, as they were changed on the pair", "Left, as they were changed on the pair"),
    merge.DELETED_HERE: (
        "leave out, as they were deleted on the pair (see --with-deleted)",
        "Left out, as they were deleted on the pair (see --with-deleted)",
    ),
    merge.CLOSED: (
        "close to all but administrators, as their rights are not known",
        "Closed to all but administrators, as their rights are not known",
    ),
}
"""In the preview, and in the result."""


@click.command(name="move-in")
@click.argument("source")
@click.argument("folder")
@click.option("--user", default="", metavar="NAME", help="Who logs in to the old share. Default: a guest.")
@password_option
@click.option("--open-unknown", is_flag=True, help="Let each user of FOLDER open what has rights that are not known.")
@click.option("--with-deleted", is_flag=True, help="Also copy again what was deleted on the pair.")
@click.option("--plan", "only_plan", is_flag=True, help="Only show what would be copied.")
@click.option("--yes", is_flag=True, help="Do not ask.")
@click.option("--json", "as_json", is_flag=True, help="Print the result as JSON, and do not check the files.")
@click.pass_context
def move_in(
    context: click.Context,
    source: str,
    folder: str,
    user: str,
    password_stdin: bool,
    open_unknown: bool,
    with_deleted: bool,
    only_plan: bool,
    yes: bool,
    as_json: bool,
) -> int:
    """Copy the files of an old server into FOLDER, such as office or office/archive.

    SOURCE is root@old-nas:/volume1/office, //old-nas/office, or a folder on the node that serves. Type the same again to
    fetch the last changes. It shows what it will do, and asks at a terminal. At the end it lists the files that clients
    cannot use, and then exits with 10."""
    config = read_config(context.obj)
    old, (target,) = job.parse_source(source, user), places_of(config, folder)
    old = evolve(old, password=_password_for(old, from_stdin=password_stdin))
    copy = job.MoveIn(old, target, open_unknown, with_deleted)
    plan = carry_out_job(context.obj, config, copy.preview, notice="comparing the files")
    if only_plan:
        click.echo(json.dumps(_to_json(plan, target)) if as_json else "\n".join(_lines_of(plan, target, is_done=False)))
        return SOMETHING_TO_DO if plan.count(*merge.FETCHED, merge.DELETED) else 0
    if not yes and sys.stdin.isatty():
        click.echo("\n".join(_lines_of(plan, target, is_done=False)), err=as_json)
        confirm_or_abort("Go on?")
    with progress_bars(in_bytes=False) as show:
        done = carry_out_job(context.obj, config, partial(copy.carry_out, plan=plan, show=partial(show, "copying")))
    click.echo(json.dumps(_to_json(done, target)) if as_json else "\n".join(_lines_of(done, target, is_done=True)))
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


def _to_json(found: job.Merged, target: PathInMount) -> dict[str, object]:
    counts = {one: found.count(one) for one in ("found", "spared", "own_rights", "converted", *HEADINGS)}
    counts |= {"copied": found.count(*merge.FETCHED), "newer_here": found.count(merge.CHANGED_HERE)}
    names = [
        {"action": one, "path": f"{target.typed}/{path}", "copy": other or None} for one, path, other in found.names
    ]
    return {**counts, "names": names, "unknown_accounts": found.unknown_accounts, "errors": found.errors}


def _lines_of(found: job.Merged, target: PathInMount, *, is_done: bool) -> Iterator[str]:
    for action, headings in HEADINGS.items():
        if (count := found.count(action)) or action == merge.NEW:
            yield f"{headings[is_done]}: {count:,}"
        named = [(path, other) for one, path, other in found.names if one == action][:SHOWN_NAMES]
        yield from (printable(f"  {target.typed}/{path}{other and f', and {other}'}") for path, other in named)
        if 0 < len(named) < count:
            yield f"  and {count - len(named):,} more"
    if found.count(merge.CLOSED):
        yield from (f"warning: No ACL can be read, because {one}" for one in (found.why_closed,) if one)
        yield "An administrator can set their rights from a client. To open them to all users: --open-unknown"
    if found.unknown_accounts:
        names = printable(", ".join(found.unknown_accounts[:SHOWN_NAMES]))
        yield f"warning: ACLs name accounts that the pair lacks: {names}. Add those who need the files, and copy again."
    if spared := found.count("spared"):
        yield (
            f"warning: The old server has lost most of its files, or all that were in a folder ({spared:,}). "
            "A disk may be missing there, so they stay on the pair. If you do not need them, delete them on the pair."
        )
    if own := found.count("own_rights"):
        yield f"Files and folders that keep the rights set on the pair: {own:,}"
    if converted := found.count("converted"):
        yield f"Files ._NAME of Macs that are now a part of NAME: {converted:,}"
    if found.errors:
        yield "Some files could not be copied. Correct that, and type the same again:"
    yield from (f"  {printable(one)}" for one in found.errors)
