"""`orchestrate backup`: runs a backup program on a snapshot."""

from __future__ import annotations

import json
import re
import sys
from functools import partial
from pathlib import Path

import click
from anyio import to_thread

from orchestrator.cli import completers
from orchestrator.cli.common import (
    read_config,
    require_known_resource,
    require_storage_node,
)
from orchestrator.cli.invocation import carry_out_job
from orchestrator.errors import StepFailedError
from orchestrator.subjects.backup.own_program import BackupOutcome, BackupRequest, remove_left_snapshot, run_own_backup


def _parse_size(_context: click.Context, _option: click.Parameter, text: str | None) -> int | None:
    if text is None:
        return None
    if not re.fullmatch(r"[1-9][0-9]{0,8}[MGT]", text):
        raise click.BadParameter(f"a size like 500M or 20G was expected, found {text!r}")
    return int(text[:-1]) << {"M": 20, "G": 30, "T": 40}[text[-1]]


@click.command()
@click.argument("resource", shell_complete=completers.complete_resource_names)
@click.argument("command", nargs=-1, metavar="-- COMMAND...")
@click.option("--node", metavar="NODE", shell_complete=completers.complete_node_names, help="Take the snapshot there.")
@click.option(
    "--size", metavar="SIZE", callback=_parse_size, help="Room for what clients change meanwhile, such as 20G."
)
@click.option(
    "--freeze",
    metavar="SECONDS",
    type=click.IntRange(1, 300),
    default=10,
    show_default=True,
    help="The Primary thaws by itself after this time.",
)
@click.option("--remove", is_flag=True, help="Only remove a snapshot that is left after a power cut.")
@click.option("--json", "as_json", is_flag=True, help="Print the outcome as JSON, and the command's output on stderr.")
@click.option("-q", "--quiet", is_flag=True, help="Print only errors and the command's output.")
@click.pass_obj
def backup(
    obj: dict[str, Path | None],
    resource: str,
    command: tuple[str, ...],
    node: str | None,
    size: int | None,
    freeze: int,
    remove: bool,
    as_json: bool,
    quiet: bool,
) -> int:
    """Run COMMAND in a read-only snapshot of RESOURCE, on the standby if there is one.

    Clients wait for a moment, while the snapshot is taken. It is removed afterwards, also if this command is killed.
    COMMAND has to keep ACLs and extended attributes, or restored files lose their rights. For an example, and for how to
    restore: `orchestrate explain backup-reference`. For scheduled backups, see `orchestrate backups`."""
    if remove == bool(command):
        raise click.UsageError(
            "type either a command after --, or --remove. To back up the files now: orchestrate backups now"
        )
    config = read_config(obj)
    require_known_resource(config, resource)
    request = BackupRequest(resource, command, require_storage_node(config, node) if node else "", size, freeze)
    if remove:
        carry_out_job(obj, config, partial(remove_left_snapshot, resource=resource), quiet=quiet)
        _print_result({"resource": resource}, f"No node has a snapshot of {resource}.", as_json=as_json, quiet=quiet)
        return 0

    def write_and_flush(piece: bytes) -> None:
        out = (sys.stderr if as_json else sys.stdout).buffer
        out.write(piece)
        out.flush()

    async def write(piece: bytes) -> None:
        await to_thread.run_sync(write_and_flush, piece)  # a slow reader must not hold up the renewals

    done = carry_out_job(obj, config, partial(run_own_backup, request=request, write=write), quiet=quiet)
    click.echo(done.complaint, err=True, nl=bool(done.complaint) and not done.complaint.endswith("\n"))
    _raise_if_failed(done)
    document: dict[str, object] = {
        "resource": resource,
        "node": done.node,
        "frozen_seconds": done.frozen_seconds and round(done.frozen_seconds, 2),
        "used_percent": done.used_percent,
    }
    words = f"The command has ended. The snapshot was {done.used_percent:.0f} % full, and is removed."
    _print_result(document, words, as_json=as_json, quiet=quiet)
    return 0


def _print_result(document: dict[str, object], words: str, *, as_json: bool, quiet: bool) -> None:
    if as_json:
        click.echo(json.dumps(document))
    elif not quiet:
        click.echo(words, err=True)  # stdout belongs to the command


def _raise_if_failed(done: BackupOutcome) -> None:
    if done.used_percent is None:
        raise StepFailedError(
            "The backup is not complete, because its snapshot ran full.\n"
            "  seen: clients changed more than the snapshot had room for. Their data is not affected\n"
            f"  next: give a larger --size, or make room in the volume group on {done.node}"
        )
    if done.code:
        raise StepFailedError(
            f"The command failed on {done.node}. The snapshot is removed.\n"
            f"  seen: exit {done.code}\n  next: correct the command, then type the same again"
        )
