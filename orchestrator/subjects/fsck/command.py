"""`orchestrate fsck`: checks a file system while it is served, or repairs it."""

from __future__ import annotations

import json
from functools import partial
from pathlib import Path
from textwrap import indent

import anyio
import click

from orchestrator.advice_output import add_current_config_flag
from orchestrator.cli import completers
from orchestrator.cli.common import confirm_or_abort, read_config, require_known_resource
from orchestrator.cli.invocation import carry_out_job, open_invocation
from orchestrator.config import Config
from orchestrator.errors import ConfigError, RefusedError, StepFailedError
from orchestrator.run.job_records import require_no_job
from orchestrator.subjects.backup.nodes import resources_with_mounts
from orchestrator.subjects.fsck.check import Checked, FsckVerdict, check_while_served
from orchestrator.subjects.fsck.repair import can_take_version, repair_file_systems, require_repairable
from orchestrator.text.node_records import RECORD_PATHS
from states.model.job import JobKind


@click.command()
@click.argument("resource", required=False, shell_complete=completers.complete_resource_names)
@click.option("--repair", is_flag=True, help="Stop the shares, repair the file system, and start the shares again.")
@click.option("--no-version", is_flag=True, help="Repair without taking a version first.")
@click.option("--yes", is_flag=True, help="Do not ask before the shares are stopped.")
@click.option("--json", "as_json", is_flag=True, help="Print the result as JSON.")
@click.pass_obj
def fsck(
    obj: dict[str, Path | None], resource: str | None, repair: bool, no_version: bool, yes: bool, as_json: bool
) -> int:
    """Check the file systems of RESOURCE for damage, or all if you name none.

    The check reads a snapshot, so clients go on working. It exits with 10 if it finds damage. A check that passes ends
    the alarm `file-system-errors`.

    With --repair, no client is served until fsck has ended. If that is interrupted, type the same command again."""
    config = read_config(obj)
    names = [require_known_resource(config, resource)] if resource else resources_with_mounts(config)
    if not names or not set(names) <= set(resources_with_mounts(config)):
        raise ConfigError(
            f"{config.path} has no service or file system that mounts {resource or 'a resource'}.\n"
            "  To read how to check it by hand: orchestrate explain fsck"
        )
    results: dict[str, list[Checked]] = {}
    for name in names:
        results[name] = _repair(obj, config, name, no_version, yes) if repair else _check(obj, config, name)
    found = [(name, one) for name in names for one in results[name]]
    if as_json:
        documents = [
            {"resource": name, "mount": one.mount, "node": one.node, "result": one.verdict.value, "said": one.said}
            for name, one in found
        ]
        click.echo(json.dumps({"file_systems": documents}))
    else:
        click.echo(add_current_config_flag("\n".join(_describe(name, one) for name, one in found)))
    return 10 if any(one.verdict is FsckVerdict.DAMAGED for _, one in found) else 0


def _check(obj: dict[str, Path | None], config: Config, resource: str) -> list[Checked]:
    try:
        return carry_out_job(obj, config, partial(check_while_served, resource=resource), notice="checking")
    except (RefusedError, StepFailedError):
        advice = f"To check without a snapshot, while no client is served: orchestrate fsck --repair {resource}"
        click.echo(add_current_config_flag(advice), err=True)
        raise


def _repair(obj: dict[str, Path | None], config: Config, resource: str, no_version: bool, yes: bool) -> list[Checked]:
    with open_invocation(obj, config, quiet=False) as typed:
        facts = anyio.run(typed.look)
        require_no_job(facts, typed.holder, JobKind.FSCK_REPAIR)
        require_repairable(config, facts, resource)
        takes_version = not no_version and can_take_version(config, facts, resource)
        kept = (
            "A version is taken first" if takes_version else "No version is taken, so make sure that you have a backup"
        )
        typed.screen.show_message(
            f"No client is served from {resource} until fsck has ended.\nfsck can drop damaged files on both nodes. {kept}."
        )
        if not yes:
            confirm_or_abort("Stop the shares, and repair now?")
        return anyio.run(partial(repair_file_systems, typed, resource, takes_version=takes_version))


def _describe(resource: str, checked: Checked) -> str:
    log = f"{RECORD_PATHS['FSCK_LOG_FILE']} on {checked.node}"
    if checked.verdict is FsckVerdict.CLEAN:
        return f"{checked.mount} has no damage."
    if checked.verdict is FsckVerdict.CORRECTED:
        return (
            f"{checked.mount} is repaired, and is served again. {log} lists the corrections.\n"
            f"Files that have lost their names are in {checked.mount}/lost+found."
        )
    return (
        f"{checked.mount} is damaged. {log} ends with:\n{indent(checked.said, '    ')}\n"
        f"To repair it, at a time when clients can wait: orchestrate fsck --repair {resource}"
    )
