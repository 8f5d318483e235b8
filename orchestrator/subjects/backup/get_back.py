"""The job that restores a file or folder from a backup, while clients work. The node's part is `on_node/file_job.py`."""

from __future__ import annotations

import json
import shlex
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from datetime import datetime
from typing import Any

import anyio
from attrs import Factory, define, evolve, frozen

from orchestrator.config import Config
from orchestrator.errors import ConfigError, RefusedError, StepFailedError, failure
from orchestrator.node.look_at_all import look_at_all_nodes
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.node_call import NodeShell
from orchestrator.run.job import JobSite, RowWork, running_job
from orchestrator.subjects.backup.nodes import FILE_JOB_DIR, BackupNodes, NodeFailedError, nodes_with
from orchestrator.subjects.backup.restore import follow_job
from orchestrator.subjects.shares.section import HIDDEN_FOLDERS
from orchestrator.subjects.versions.files import guard_settings
from orchestrator.subjects.versions.paths import PathInMount, format_time, parse_time
from orchestrator.subjects.versions.places import HIDDEN_FILE
from orchestrator.subjects.versions.reports import read_reports
from orchestrator.subjects.versions.settings import GuardSettings
from orchestrator.subjects.versions.take import take_version
from orchestrator.text.sanitize import sanitize_text
from states.model.facts import ClusterFacts
from states.model.job import JobKind
from states.rules.jobs import time_of_unfinished_restore
from states.subjects.backup.place import place_option
from states.subjects.backup.record import JobOnNode
from states.subjects.backup.restore import refuse_files_without_room
from states.subjects.backup.table import FILE_RESTORE, FileRestoreState
from states.subjects.versions.hidden import parse_hidings
from states.subjects.versions.take import refuse_restore_without_room

WORK = "the restore"
SEARCH_SECONDS = 86400.0
STOP_SECONDS = 60
SHOWN_SIMILAR, MOST_FOUND = 5, 100
Changes = dict[str, Any]
"""`counts`, `listed` and `written_bytes`, as the node has sent them."""


class NotInBackupError(ConfigError):
    """One place has no backup with the path."""


def shown_path(path: str) -> str:
    """A client's path as text for a terminal."""
    return sanitize_text(path or ".") if path.isprintable() else ascii(path)


def seconds_of(time: str) -> float:
    """The time of a backup, in seconds since the epoch."""
    return datetime.fromisoformat(time).timestamp()


def backups_up_to(backups: Sequence[dict[str, Any]], text: str) -> list[dict[str, Any]]:
    """Return the backups up to the end of a local day, minute or second, or up to a time as `backups list` prints it.
    Raises ConfigError."""
    if text.endswith("Z"):
        last = parse_time(text.removesuffix("Z"))[1].isoformat()
        return [one for one in backups if one["time"] <= f"{last}Z"]
    last = parse_time(text)[1].isoformat(" ")
    return [one for one in backups if format_time(seconds_of(one["time"])) <= last]


@define
class NameSearch:
    """The search for paths whose last name has `text` as a part. `waiting`: the backups that `node` has still to search,
    the newest first. `found`: each path with the newest backup that has it."""

    node: str
    text: str
    waiting: list[dict[str, Any]]
    found: list[dict[str, Any]] = Factory(list)
    has_more: bool = False
    _newer: dict[str, str] = Factory(dict)  # by mount, the snapshot that was searched last

    @classmethod
    async def begin(cls, nodes: BackupNodes, node: str, text: str, since: float) -> NameSearch:
        """List the backups from `since` on. Raises NodeFailedError."""
        listed = reversed((await nodes.list_backups(node)).values())
        return cls(node, text, [one for one in listed if seconds_of(one["time"]) >= since])

    async def go_on(self, nodes: BackupNodes, count: int, show: Callable[[list[dict[str, Any]]], None]) -> None:
        """Search so many further backups. `show` gets the new paths of each one that has any. Raises NodeFailedError."""
        while (backups := self.waiting[:count]) and not self.has_more:
            room, known = MOST_FOUND - len(self.found), [(one["mount"], one["path"]) for one in self.found]
            question = {"text": self.text, "backups": backups, "newer": self._newer, "known": known, "most": room + 1}
            answer = await nodes.call(
                self.node, "the search", "find_names", about_files=True, limit=SEARCH_SECONDS, **question
            )
            self.waiting, count = self.waiting[answer["searched"] :], count - answer["searched"]
            self._newer, self.has_more = answer["newer"], len(answer["found"]) > room
            if new := answer["found"][:room]:
                self.found += new
                show(new)


def _serving_node(config: Config, facts: ClusterFacts, mount: str, only: str) -> str:
    """`only`: the node that has the repository; "" if both reach it."""
    found = nodes_with(config, facts, f"mount {mount}")
    if found and only in ("", *found):
        return only or found[0]
    if found:
        then = f"orchestrate move {mount} --to {only}" if mount in config.service else "orchestrate status"
        raise failure("The backup cannot be reached", f"it is on {only}, but {found[0]} has the files", then)
    silent = [f"{node.name} cannot be asked" for node in facts.nodes if not node.reachable]
    seen = ", and ".join((f"no node that answers has mounted {config.mounts[mount]}", *silent))
    raise failure("The files cannot be reached", seen, "orchestrate status")


@frozen
class FileRestorePlan:
    """What a restore would change. `job`: what the node needs to carry it out. `versions`: None if no version can keep
    what is overwritten."""

    source: PathInMount
    target: PathInMount
    job: dict[str, Any]
    changes: Changes
    free_bytes: int
    versions: GuardSettings | None
    facts: ClusterFacts
    place: str

    @property
    def time(self) -> str:
        """Of the backup, in UTC."""
        return str(self.job["backup"]["time"])

    @property
    def overwrites(self) -> bool:
        """Whether a file or the rights of a folder may be overwritten."""
        return any(kind in self.changes["counts"] for kind in ("changed", "unsure"))

    @property
    def count(self) -> int:
        """How many files and folders are fetched."""
        return sum(self.changes["counts"].get(kind, 0) for kind in ("new", "changed", "unsure"))

    @property
    def arguments(self) -> tuple[str, ...]:
        """The words with which the command finishes this restore."""
        source, target = (place.typed for place in (self.source, self.target))
        more = (*("--to", target) * self.job["is_copy"], *("--old-rights",) * self.job["with_old_rights"])
        return source, "--at", self.time, *more, *place_option(self.place)

    async def require_room(self, remote: NodeScriptRunner) -> None:
        """Raise RefusedError if the file system or a pool of the versions lacks the room."""
        needed, config = self.changes["written_bytes"], remote.config
        refused = refuse_files_without_room(needed, self.free_bytes)
        if refused is None and self.versions is not None:
            answers = await read_reports(config, remote.transport, config.storage_nodes)
            reports = [answer.report for answer in answers.values() if answer.report is not None]
            now = self.job["planned_at"] // 10**9  # it reads no version, so each one can give way
            refused = refuse_restore_without_room(reports, needed, now, destroys=self.overwrites)
            refused = refused and evolve(refused, remedy="restore a smaller part, or first delete old versions")
        if refused is not None:
            raise RefusedError(refused)

    async def carry_out(self, site: JobSite, show: Callable[[int, int], None]) -> Changes:
        """Restore the files, and return what was changed. `show` gets the bytes that are fetched, and all of them. Raises
        RefusedError, LeaseHeldError and StepFailedError."""
        config, mount, done = site.remote.config, self.source.mount, Changes()
        facts, nodes = await look_at_all_nodes(site.remote), BackupNodes.of(site.remote.transport, config, self.place)
        node = _serving_node(config, facts, mount, nodes.section.node)

        async def keep_present() -> None:
            if self.versions is not None and (taken := await take_version(site, self.versions, facts)):
                site.watch.show_message(f"The files as they are now stay in the version of {format_time(taken.at)}.")

        def show_everywhere(job: JobOnNode) -> None:
            if job.total:
                show(job.done, job.total)
                running.show_percent(100 * job.done / job.total)

        async def fetch_and_place() -> None:
            running.leaves_work = True
            where = {"mount": config.mounts[mount], "hidden": HIDDEN_FOLDERS, "overwrites": self.overwrites}
            where["withdrawn"] = await self._withdrawn_paths(site, node)
            state = await nodes.start_job(node, "file-restore", about_files=True, **self.job, **where)
            await running.works_as(state["pid"])
            done.update(_as_typed(self.target, await _await_result(nodes, node, show_everywhere)))
            running.has_left_files_out = "failed" in done["counts"]

        works = {"keep_overwritten": RowWork(node, keep_present), "fetch_and_place": RowWork(node, fetch_and_place)}
        state = FileRestoreState.WOULD_OVERWRITE if self.overwrites and self.versions else FileRestoreState.READY
        job = site.new_job(JobKind.BACKUP_RESTORE, node, arguments=self.arguments)
        resource = config.above_drbd[mount].resource
        async with running_job(site, job, facts, resource) as running:
            await running.follow(FILE_RESTORE, state, None, works)
        return done

    async def _withdrawn_paths(self, site: JobSite, node: str) -> list[tuple[str, ...]]:
        """Only the guard of the versions hears of withdrawn rights. A backup may be older than all versions."""
        if self.versions is None:
            return []
        shell = NodeShell(site.remote.transport, node, 'show() { [ ! -e "$1" ] || cat "$1"; }')
        rows = parse_hidings(
            json.loads(await shell.call("list the withdrawn rights", "show", str(HIDDEN_FILE)) or "[]")
        )
        own = (one for one in rows if one.is_hidden and one.until and one.mount == self.source.mount)
        return [one.names for one in own if one.at >= seconds_of(self.time)]


async def _await_result(nodes: BackupNodes, node: str, show: Callable[[JobOnNode], None]) -> Changes:
    try:
        failed = await follow_job(nodes, node, show, about_files=True)
    except (anyio.get_cancelled_exc_class(), KeyboardInterrupt):
        with (
            anyio.move_on_after(STOP_SECONDS, shield=True),
            suppress(NodeFailedError),
        ):  # `status` shows a job that stays
            await nodes.call(node, "the stop", "stop_job", job_folder=FILE_JOB_DIR)
        raise
    if failed is not None and failed.failure is not None:
        raise NodeFailedError(WORK, failed.failure)
    result: Changes | None = await nodes.call(node, WORK, "restore_result", about_files=True)
    if result is None:
        raise StepFailedError(f"The restore on {node} was interrupted.\n  next: type the same again")
    return result


def _as_typed(target: PathInMount, changes: Changes) -> Changes:
    return changes | {"listed": [(kind, target.as_typed(path), why) for kind, path, why in changes["listed"]]}


async def first_plan(plan_from: Callable[[str], Awaitable[FileRestorePlan]], places: Sequence[str]) -> FileRestorePlan:
    """Return the plan of the first place that has the path. If none has, raise the error of the first one, with the
    places that could not be asked."""
    errors: dict[str, ConfigError | StepFailedError] = {}
    for place in places:
        try:
            return await plan_from(place)
        except (NotInBackupError, StepFailedError) as error:
            errors[place] = error
    first = errors[places[0]]
    unasked = [place for place in places[1:] if isinstance(errors[place], StepFailedError)]
    if unasked and isinstance(first, NotInBackupError):
        raise NotInBackupError(f"{first}\n  These places could not be asked: {', '.join(unasked)}")
    raise first


async def plan_file_restore(
    remote: NodeScriptRunner,
    source: PathInMount,
    to: PathInMount | None,
    time: str | None,
    place: str,
    *,
    with_old_rights: bool = False,
) -> FileRestorePlan:
    """Compare a path with the last backup up to `time`, or else with that of its unfinished restore, or with the last
    one that has the path. Raises ConfigError and StepFailedError."""
    config, mount = remote.config, source.mount
    nodes = BackupNodes.of(remote.transport, config, place)
    facts = await look_at_all_nodes(remote)
    node = _serving_node(config, facts, mount, nodes.section.node)
    time = time or time_of_unfinished_restore(facts, JobKind.BACKUP_RESTORE, source.typed, (to or source).typed) or None
    backups = [one for one in (await nodes.list_backups(node)).values() if mount in one["ids"]]
    if not (backups := backups if time is None else backups_up_to(backups, time)[-1:]):
        when = f" of {time} or before" if time else ""
        raise NotInBackupError(f"there is no backup{when}.\n  To list them: orchestrate backups list")
    question = {"typed": source.names, "to": to and to.names, "must_be_gone": time is None and to is None}
    where = {"mount_name": mount, "mount": config.mounts[mount], "hidden": HIDDEN_FOLDERS}
    question["with_old_rights"] = with_old_rights
    found = await nodes.call(
        node, WORK, "plan_restore", about_files=True, limit=SEARCH_SECONDS, backups=backups, **question, **where
    )
    if found["outcome"] != "planned":
        refusal = NotInBackupError if found["outcome"] == "missing" else ConfigError
        raise refusal(_why_not_planned(found, source, to or source, backups[0]["time"] if time else None))
    versions = guard_settings(config)
    has_versions = versions is not None and any(one.name == mount for one in versions.mounts)
    changes = _as_typed(to or source, found["changes"])
    return FileRestorePlan(
        source,
        to or source,
        found["job"],
        changes,
        found["free_bytes"],
        versions if has_versions else None,
        facts,
        place,
    )


def _why_not_planned(found: dict[str, Any], source: PathInMount, target: PathInMount, time: str | None) -> str:
    typed = shown_path(source.typed)
    if found["outcome"] == "blocked":
        return f"{shown_path(target.as_typed(found['path']))}: {found['why']}"
    if found["outcome"] == "exists":
        return (
            f"{typed} still exists, so name the backup that you want with --at TIME.\n"
            "  To list the backups: orchestrate backups list"
        )
    lacks = f"the backup of {format_time(seconds_of(time))} lacks" if time else "no backup has"
    paths = [path for path in found["similar"] if path.count("/") >= source.share_depth][:SHOWN_SIMILAR]
    similar = [f"  {shlex.quote(shown_path(source.as_typed(path)))}" for path in paths]
    search = f"To search all folders: orchestrate backups find {shlex.quote(shown_path(source.names[-1]))}"
    return "\n  ".join((f"{lacks} {typed}.", *["These names are similar:"] * bool(similar), *similar, search))
