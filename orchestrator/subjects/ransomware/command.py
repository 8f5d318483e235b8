"""`orchestrate ransomware`: shows what was damaged, restores it, and ends the alarm."""

from __future__ import annotations

import json
import shlex
from collections.abc import Iterator, Sequence
from functools import partial
from pathlib import Path

import anyio
import click
from attrs import asdict

from orchestrator.advice_output import add_current_config_flag
from orchestrator.cli.busy_notice import run_with_busy_notice
from orchestrator.cli.common import confirm_or_abort
from orchestrator.cli.invocation import carry_out_job
from orchestrator.cli.progress_bars import progress_bars
from orchestrator.cli.suggesting_group import SuggestingGroup
from orchestrator.config import Config
from orchestrator.errors import StepFailedError
from orchestrator.subjects.ransomware.job import end_incidents, read_standing, restore_damaged, undo_on_node
from orchestrator.subjects.versions.command import (
    SOMETHING_TO_DO,
    changes_to_json,
    json_option,
    lines_of_changes,
    open_pair,
    read_versions_config,
    yes_option,
)
from orchestrator.subjects.versions.copy_back import CHANGED, DELETED, FAILED, KEPT, NEW
from orchestrator.subjects.versions.pair import VersionedPair
from orchestrator.subjects.versions.paths import as_typed, format_time, shown
from orchestrator.subjects.versions.restore import Changes
from states.model.size_format import format_size
from states.subjects.ransomware.incident import (
    MARKED_SECONDS,
    SPARED_SECONDS,
    RansomwareIncident,
    distinct_incidents,
    last_good_version,
)
from states.subjects.ransomware.problems import nodes_that_admit
from states.subjects.versions.room import DAY_SECONDS

Options = dict[str, Path | None]
NOTHING = "No ransomware has been noticed."
HEADINGS = {
    NEW: "bring back",
    CHANGED: "overwrite",
    DELETED: "delete, as they are unreadable copies",
    KEPT: "leave as they are",
    FAILED: "cannot restore",
}
GIVEN_UP_HEADINGS = {NEW: "gone", CHANGED: "unreadable, changed or cut off"}
WAYS_ON = """Disconnect the infected machine, and then choose:
  To restore just these files: orchestrate ransomware restore{who}
  If it was ordinary work:     orchestrate ransomware false-alarm{who}"""
WAY_TO_END = """Clean the infected machine, and give its user a new password.
  To let that user in again: orchestrate ransomware end{who}"""
NO_CLIENT = "unknown"
NO_CHANGES: Changes = {"counts": {}, "written_bytes": 0, "listed": []}
who_argument = click.argument("who", metavar="[USER]", required=False)


@click.group(cls=SuggestingGroup, invoke_without_command=True)
@json_option
@click.pass_context
def ransomware(ctx: click.Context, as_json: bool) -> int:
    """Show who has made files unreadable, and which version is kept. The exit code is 10 while you have to decide.

    It needs [versions] in cluster.toml. To read what is noticed: `orchestrate explain ransomware`."""
    if ctx.invoked_subcommand is not None:
        return 0
    config, _ = read_versions_config(ctx.obj)
    pair, standing = anyio.run(_read, config)
    if as_json:
        listed = [_incident_to_json(config, pair, one) for one in standing]
        click.echo(json.dumps({"incidents": listed, "writes_stopped": pair.is_stopped, "not_asked": pair.not_asked}))
    else:
        click.echo(add_current_config_flag("\n".join(_describe(config, pair, standing))))
    return SOMETHING_TO_DO if standing else 0


async def _read(config: Config) -> tuple[VersionedPair, list[RansomwareIncident]]:
    async with open_pair(config) as pair:
        return pair, await read_standing(pair)


def _incident_to_json(config: Config, pair: VersionedPair, incident: RansomwareIncident) -> dict[str, object]:
    return {
        "client": incident.client and asdict(incident.client),
        "node": incident.node,
        "noticed_at": incident.noticed_at,
        "began_at": incident.began_at,
        "count": incident.count,
        "examples": [as_typed(config, one) for one in incident.examples],
        "version": last_good_version(incident, pair.versions),
        "restored_at": incident.restored_at or None,
        "is_locked_out": incident.client is not None and not _nodes_that_admit(pair, incident),
        "cut": [as_typed(config, one) for one in incident.cut],
    }


def _nodes_that_admit(pair: VersionedPair, incident: RansomwareIncident) -> list[str]:
    held = {node: pair.reports[node].locked_out if node in pair.reports else frozenset() for node in pair.reachable}
    return nodes_that_admit(incident, held)


def _name_of(incident: RansomwareIncident) -> str:
    return incident.client.name if incident.client else NO_CLIENT


def _argument_for(incident: RansomwareIncident, standing: Sequence[RansomwareIncident]) -> str:
    """What follows a command, so that it decides about this incident alone."""
    return f" {shown(shlex.quote(_name_of(incident)))}" if len(set(map(_name_of, standing))) > 1 else ""


def _choose(standing: Sequence[RansomwareIncident], who: str | None, *, needs_one: bool) -> list[RansomwareIncident]:
    """Return the incidents of a user or a machine, or else all. Raises click.UsageError."""
    names = sorted(set(map(_name_of, standing)))
    if who is None:
        if needs_one and len(names) > 1:
            raise click.UsageError(f"each incident is decided by itself. Add one of these: {shown(', '.join(names))}")
        return list(standing)
    chosen = [one for one in standing if (one.client.is_called(who) if one.client else who == NO_CLIENT)]
    if standing and not chosen:
        raise click.UsageError(f"{shown(who)} has no incident. These have one: {shown(', '.join(names))}")
    return chosen


def _describe(config: Config, pair: VersionedPair, standing: Sequence[RansomwareIncident]) -> Iterator[str]:
    if pair.is_stopped and standing:
        yield "All clients can only read, because the pool has no other room for the last good version."
    yield from (f"{node} could not be asked." for node in pair.not_asked)
    if not standing:
        yield NOTHING
    for number, one in enumerate(distinct_incidents(standing)):
        yield from [""] * bool(number)
        files, noticed, began = f"at least {one.count} files", format_time(one.noticed_at), format_time(one.began_at)
        if one.client is None:
            yield f"At {noticed}, {one.node} found {files} that have become unreadable since {began}."
            yield "Samba has not reported that, so it was done over NFS, on a node, or slowly. Nobody is locked out."
        else:
            yield f"{shown(str(one.client))} has made {files} unreadable, from {began} on."
            who = shown(one.client.user) + " is locked out" if one.client.is_known else "That machine can only read"
            open_on = " and ".join(_nodes_that_admit(pair, one))
            yield f"The lock-out does not hold on {open_on} yet." if open_on else f"{who} since {noticed}."
        yield from (f"  {shown(as_typed(config, path))}" for path in one.examples[:5])
        if one.cut and one.is_undecided:
            yield "These files were still open when it was disconnected, and may be cut off:"
            yield from (f"  {shown(as_typed(config, path))}" for path in one.cut)
        good = last_good_version(one, pair.versions)
        if one.restored_at:
            yield f"These files were restored at {format_time(one.restored_at)}."
        elif good is None or good > one.began_at:
            yield "No version from before the damage is left. Try: orchestrate backups restore PATH"
        else:
            yield f"The version of {format_time(good)} is kept, and scheduled backups wait, until you decide."
        yield (WAYS_ON if one.is_undecided else WAY_TO_END).format(who=_argument_for(one, standing))


@ransomware.command()
@who_argument
@click.option("--plan", "only_plan", is_flag=True, help="Only show what would be restored. Changes nothing.")
@yes_option
@json_option
@click.pass_obj
def restore(obj: Options, who: str | None, only_plan: bool, yes: bool, as_json: bool) -> int:
    """Restore just the damaged files, with owners and ACLs. All other work stays. With USER, only that user's damage.

    It shows what it will do, and asks. If it is interrupted, type it again: it continues."""
    config, settings = read_versions_config(obj)

    pair, standing, chosen, plan = anyio.run(partial(_compare, config, who, restores=True))
    undecided = [one for one in chosen if one.is_undecided]
    if plan is None:
        nothing = {"done": not only_plan, **changes_to_json(NO_CHANGES)}
        click.echo(json.dumps(nothing) if as_json else "Nothing to do: no damage waits for a restore.")
        return 0
    changes = _with_typed_paths(config, plan)
    if not (as_json and (only_plan or yes)):
        click.echo("\n".join(lines_of_changes(changes, HEADINGS)) or "No damaged file is left.", err=as_json)
    if not pair.has_room_for(plan["written_bytes"]):
        click.echo("The pool has no room for a version of the damaged files, so this cannot be undone.", err=True)
    if not only_plan:
        if not yes:
            confirm_or_abort(f"Restore these files, and write {format_size(plan['written_bytes'] / 1024)}?")
        with progress_bars(in_bytes=False) as progress:
            names, show = [one.name for one in undecided], partial(progress, "restoring")
            job = partial(restore_damaged, settings=settings, names=names, plan=plan, show=show)
            changes = _with_typed_paths(config, carry_out_job(obj, config, job))
    if as_json:
        click.echo(json.dumps({"done": not only_plan, **changes_to_json(changes)}))
    elif not only_plan:
        click.echo(add_current_config_flag("\n".join(_describe_restored(changes, undecided, standing))))
    return SOMETHING_TO_DO if only_plan else StepFailedError.code if FAILED in changes["counts"] else 0


async def _compare(
    config: Config, who: str | None, *, restores: bool
) -> tuple[VersionedPair, list[RansomwareIncident], list[RansomwareIncident], Changes | None]:
    """Return the standing incidents, the chosen ones, and what a restore would do. A user who waits to be let in does
    not wait for a comparison of all files."""
    async with open_pair(config) as pair:
        standing = await read_standing(pair)
        chosen = _choose(standing, who, needs_one=not restores)
        undecided = [one for one in chosen if one.is_undecided]
        if not undecided or not (restores or pair.versions):
            return pair, standing, chosen, None
        plan = partial(undo_on_node, pair, undecided, lambda _: None, writes=False, compares=restores)
        return pair, standing, chosen, await run_with_busy_notice("comparing the files", plan)


def _with_typed_paths(config: Config, changes: Changes) -> Changes:
    return changes | {"listed": [(kind, as_typed(config, path), why) for kind, path, why in changes["listed"]]}


def _describe_restored(
    changes: Changes, incidents: Sequence[RansomwareIncident], standing: Sequence[RansomwareIncident]
) -> Iterator[str]:
    yield f"Restored {sum(changes['counts'].get(kind, 0) for kind in (NEW, CHANGED))} files and folders."
    if FAILED in changes["counts"]:
        yield from lines_of_changes(changes, {FAILED: HEADINGS[FAILED]})
        yield "Correct that, and type the same again. To give these files up instead: orchestrate ransomware end"
    else:
        yield from dict.fromkeys(WAY_TO_END.format(who=_argument_for(one, standing)) for one in incidents if one.client)


@ransomware.command()
@who_argument
@yes_option
@json_option
@click.pass_obj
def end(obj: Options, who: str | None, yes: bool, as_json: bool) -> int:
    """End the alarm, and let the user in again. Type it when the infected machine is clean."""
    return _end(obj, who, yes=yes, as_json=as_json, is_false_alarm=False)


@ransomware.command("false-alarm")
@who_argument
@yes_option
@json_option
@click.pass_obj
def false_alarm(obj: Options, who: str | None, yes: bool, as_json: bool) -> int:
    """Say that it was ordinary work. The user is let in again, and may go on with that work for an hour."""
    return _end(obj, who, yes=yes, as_json=as_json, is_false_alarm=True)


def _end(obj: Options, who: str | None, *, yes: bool, as_json: bool, is_false_alarm: bool) -> int:
    config, _ = read_versions_config(obj)
    _, standing, chosen, plan = anyio.run(partial(_compare, config, who, restores=False))
    left = _with_typed_paths(config, plan or NO_CHANGES)
    if named := list(lines_of_changes(left, GIVEN_UP_HEADINGS)):
        click.echo("\n".join(("These files are not restored:", *named)), err=as_json)
    undecided = [one for one in chosen if one.is_undecided]
    if undecided and not yes:
        confirm_or_abort("The files stay as they are. Go on?")
    told: Sequence[str] = config.storage_nodes
    if chosen:
        job = partial(end_incidents, names=[one.name for one in chosen], is_false_alarm=is_false_alarm)
        told = carry_out_job(obj, config, job, notice="telling the nodes")
    others = sorted({_name_of(one) for one in standing if one not in chosen})
    ended = f"The alarm stays for {shown(', '.join(others))}." if others else "The alarm has ended."
    lines = [ended if chosen else f"Nothing to do. {NOTHING}"]
    lines += dict.fromkeys(f"{shown(str(one.client))} can write again." for one in chosen if one.client)
    if chosen and is_false_alarm:
        lines.append(f"The same work raises no alarm for {SPARED_SECONDS // 60} min.")
    if undecided:
        lines.append(f"The version before the change stays for {MARKED_SECONDS // DAY_SECONDS} days, if there is room.")
    absent = (node for node in config.storage_nodes if node not in told)
    lines += [f"{node} cannot be reached, and learns that when it is back." for node in absent]
    not_restored = [path for kind, path, _ in left["listed"] if kind in GIVEN_UP_HEADINGS]
    document = {"ended": len(chosen), "nodes": list(told), "not_restored": not_restored}
    click.echo(json.dumps(document) if as_json else "\n".join(lines))
    return 0
