"""`orchestrate backups`: the backups of [backup]."""

from __future__ import annotations

import io
import json
import os
import stat
import sys
import time
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from typing import TypeVar

import anyio
import click
from attrs import asdict

from orchestrator.advice_output import add_current_config_flag
from orchestrator.cli.busy_notice import run_with_busy_notice
from orchestrator.cli.common import confirm_or_abort, connect_to_nodes, read_config, wall_clock
from orchestrator.cli.invocation import carry_out_job
from orchestrator.cli.suggesting_group import SuggestingGroup
from orchestrator.config import Config
from orchestrator.errors import RefusedError
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.run.job import JobSite
from orchestrator.subjects.backup.backup_table import local_time, table_of_backups
from orchestrator.subjects.backup.files_command import find_files, json_option, place_name_option, restore_files
from orchestrator.subjects.backup.nodes import (
    BackupNodes,
    KnownBackups,
    NodeFailedError,
    require_backup_section,
)
from orchestrator.subjects.backup.restore import follow_job
from orchestrator.subjects.backup.sheet import SheetTrial, render_sheet, try_and_note_sheet
from orchestrator.subjects.backup.start import BackupResult, BackupWish, make_backup
from orchestrator.subjects.backup.stop import stop_running_job
from states.model.size_format import format_size
from states.subjects.backup.causes import BLANK_DISK
from states.subjects.backup.place import place_option
from states.subjects.backup.problems import DECIDE, PAUSED, describe_job, left_out_problem
from states.subjects.backup.record import JobOnNode
from states.subjects.backup.restore import StoredBackup

Options = dict[str, Path | None]
Result = TypeVar("Result")
LINE_SECONDS = 10
NOT_STARTED = (
    "warning: No backup was started, because one is running already. It lacks what has changed since it began.\n"
    "  To wait for it, and then make another one: orchestrate backups now"
)
DAMAGE_IS_STORED = (
    "warning: You have not decided about the ransomware, so this backup may store damaged files.\n"
    "  Delete no older backup until you have. To decide: orchestrate ransomware"
)
MAY_LEAVE_BACKUP = "You may leave with Ctrl-C. The backup goes on, and `orchestrate backups list` shows it."
MAY_LEAVE_RESTORE = (
    "You may leave with Ctrl-C, and the restore goes on. Then type `orchestrate up` again: only that starts the shares."
)


@click.group(cls=SuggestingGroup)
def backups() -> None:
    """Start, list and stop backups, get files back, and print the sheet for a fire.

    A supervisor starts them by itself. To set them up: `orchestrate explain backup`."""


backups.add_command(find_files)
backups.add_command(restore_files)


@backups.command("now")
@click.option("--trial", is_flag=True, help="Also try a restore, even if none is due.")
@click.option("--no-wait", is_flag=True, help="Return when the backup has begun.")
@click.option("--new-disk", is_flag=True, help="Set up the blank disk that is mounted now, and do not ask.")
@place_name_option
@json_option
@click.pass_obj
def back_up_now(obj: Options, trial: bool, no_wait: bool, new_disk: bool, place: str, as_json: bool) -> int:
    """Back up the files as they are now. The backup goes on if you leave with Ctrl-C.

    If a backup is running already, this command follows that one to its end, and then makes another one."""

    config, wish = require_backup_section(read_config(obj), place), BackupWish(place, trial, new_disk)

    async def back_up(wish: BackupWish, site: JobSite) -> BackupResult:
        nodes = BackupNodes.of(site.remote.transport, config, place)

        async def follow(node: str) -> None:
            with job_progress(MAY_LEAVE_BACKUP, quiet=as_json) as show:
                await follow_job(nodes, node, show)

        known = await nodes.read_all(site.remote.config)
        if known.is_paused:
            click.echo(add_current_config_flag(DAMAGE_IS_STORED), err=True)
        return await make_backup(site, known, None if no_wait else follow, wish)

    try:
        known, has_latest_changes = carry_out_job(obj, config, partial(back_up, wish), quiet=as_json)
    except NodeFailedError as error:
        if error.failure.code != BLANK_DISK or as_json or not sys.stdin.isatty():
            raise
        confirm_or_abort(
            f"On {error.failure.node}, {error.failure.said}. Use the disk that is mounted there for backups?"
        )
        known, has_latest_changes = carry_out_job(obj, config, partial(back_up, wish._replace(is_new_disk=True)))
    if not has_latest_changes:
        click.echo(
            add_current_config_flag(" ".join((NOT_STARTED, *["--trial"] * trial, *place_option(place)))), err=True
        )
    click.echo(json.dumps(_known_to_json(known)) if as_json else "\n".join(_describe(known)))
    if not no_wait:
        _warn_of_left_out(known, place)
    return 0


@backups.command("list")
@place_name_option
@json_option
@click.pass_obj
def list_backups(obj: Options, place: str, as_json: bool) -> int:
    """List the complete backups in the repository, and show the one that is running. Changes nothing."""

    async def ask(
        _: NodeScriptRunner, nodes: BackupNodes, known: KnownBackups
    ) -> tuple[KnownBackups, list[StoredBackup]]:
        return known, list(await nodes.list_backups(nodes.reader(known)))

    config = require_backup_section(read_config(obj), place)
    known, stored = _run(config, place, ask)
    if as_json:
        click.echo(json.dumps({"backups": [asdict(one) for one in stored], **_known_to_json(known)}))
    else:
        table = [table_of_backups(stored)] if stored else []
        others = (f"For [backup_to.{one}], add --place {one}." for one in config.backup_to if not place)
        click.echo("\n".join((*table, *_describe(known, has_stored=bool(stored)), *others)))
        _warn_of_left_out(known, place)
    return 0


@backups.command("stop")
@json_option
@click.pass_obj
def stop_backup(obj: Options, as_json: bool) -> int:
    """Stop the backup or restore that is running. The next backup does not send again what this one has stored."""

    job, then = _run(require_backup_section(read_config(obj)), "", partial(stop_running_job, now=wall_clock()))
    text = "Nothing to do: no backup is running."
    if job is not None:
        text = f"Stopped the {'restore' if job.restores else 'backup'} on {job.node}. {then}"
    click.echo(json.dumps({"stopped_on": job and job.node}) if as_json else add_current_config_flag(text))
    return 0


@backups.command("sheet")
@click.option("--json", "as_json", is_flag=True, help="Print the sheet's text in a JSON object.")
@place_name_option
@click.pass_obj
def print_sheet(obj: Options, place: str, as_json: bool) -> int:
    """Print all that you need after the loss of both servers. It has the password, so keep it safe, and elsewhere.

    It tries the repository, and warns if the sheet does not open it."""

    async def try_sheet(_: NodeScriptRunner, nodes: BackupNodes, known: KnownBackups) -> tuple[int | None, SheetTrial]:
        size = known.record.backup.bytes if known.record.backup else None
        return size, await run_with_busy_notice("trying the repository", partial(try_and_note_sheet, nodes, known))

    config = require_backup_section(read_config(obj), place)
    try:
        size, trial = _run(config, place, try_sheet)
    except RefusedError:  # the servers may be lost already
        size, trial = None, SheetTrial(None, "no node answers")
    sheet = trial.as_comment() + render_sheet(config, size, place)
    _make_output_file_private()
    click.echo(json.dumps({"sheet": sheet, "opens": trial.opens}) if as_json else sheet, nl=as_json)
    if not trial.opens:
        click.echo(add_current_config_flag(trial.as_warning(place)), err=True)
    return 0


def _make_output_file_private() -> None:
    """Make stdout private if it is a file. After `> FILE`, the shell has made a file that every user of this machine
    can read."""
    try:
        found = os.fstat(descriptor := sys.stdout.fileno())
        if stat.S_ISREG(found.st_mode):
            os.fchmod(descriptor, found.st_mode & stat.S_IRWXU)
    except io.UnsupportedOperation:  # the output is no file at all
        return
    except OSError as error:
        click.echo(f"warning: Other users may be able to read the sheet's file: {error.strerror}", err=True)


@contextmanager
def job_progress(introduction: str, *, quiet: bool) -> Iterator[Callable[[JobOnNode], None]]:
    """Yield a function that shows a job's progress on stderr. A terminal gets one line that is rewritten; any other
    output gets a line every ten seconds."""
    in_place, last = sys.stderr.isatty(), list[float]()

    def show(job: JobOnNode) -> None:
        if quiet:
            return
        if not last:
            click.echo(add_current_config_flag(introduction), err=True)
        if in_place or not last or time.monotonic() - last[0] >= LINE_SECONDS:
            last[:] = [time.monotonic()]
            click.echo(f"\r\x1b[K{describe_job(job)}" if in_place else describe_job(job), err=True, nl=not in_place)

    try:
        yield show
    finally:
        if in_place and last:
            click.echo("\r\x1b[K", err=True, nl=False)


def _run(
    config: Config, place: str, work: Callable[[NodeScriptRunner, BackupNodes, KnownBackups], Awaitable[Result]]
) -> Result:
    """Connect to the nodes, read what they know about the backups, and run `work`. Raises RefusedError if no node
    answers."""

    async def connect_and_work() -> Result:
        async with connect_to_nodes(config) as remote:
            nodes = BackupNodes.of(remote.transport, config, place)
            return await work(remote, nodes, await nodes.read_all(config))

    return anyio.run(connect_and_work)


def _describe(known: KnownBackups, *, has_stored: bool = False) -> Iterator[str]:
    if (backup := known.record.backup) is None:
        none = "The repository has these backups, but the nodes have no record of making one."
        yield (none if has_stored else "This pair has made no backup yet.") + (
            "" if known.job else " To make one: orchestrate backups now"
        )
    else:
        yield (
            f"Last backup: {local_time(backup.at)}, by {backup.node}. Files: {backup.files}, new or changed: "
            f"{backup.read_files}. The repository grew by {format_size(backup.added_bytes / 1024)}."
        )
    if len(known.record.disks) > 1:
        for number, disk in enumerate(known.record.disks, 1):
            yield f"Disk {number} has its last backup from {local_time(disk.at)}."
    if (trial := known.record.trial) is not None:
        yield f"Last trial restore: {local_time(trial.at)}. {trial.files} files came back with their content and rights."
    if known.job is not None and known.job.runs:
        yield f"{describe_job(known.job)}."
    if known.is_paused:
        yield add_current_config_flag(f"{PAUSED}.\n  next: {DECIDE}")


def _warn_of_left_out(known: KnownBackups, place: str) -> None:
    if known.record.backup is not None and known.record.backup.left_out:
        found = left_out_problem(known.record.backup, place)
        text = f"warning: {found.what}.\n  seen: {found.evidence}\n  next: {found.remedy}"
        click.echo(add_current_config_flag(text), err=True)


def _known_to_json(known: KnownBackups) -> dict[str, object]:
    record, job = known.record, known.job
    running: dict[str, object] | None = None
    if job is not None and job.runs:
        running = {"node": job.node, "stage": job.stage.value, "done": job.done, "total": job.total}
        running |= {"seconds_left": job.seconds_left}
    return {
        "last_backup": record.backup and asdict(record.backup),
        "last_trial": record.trial and asdict(record.trial),
        "disks": [asdict(one) for one in record.disks],
        "running": running,
        "is_paused": known.is_paused,
    }
