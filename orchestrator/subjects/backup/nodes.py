"""Calls the package `on_node`, and reads what the nodes know of backups."""

from __future__ import annotations

import json
import time
from collections.abc import Iterable, Mapping
from typing import Any

from attrs import evolve, frozen

from orchestrator.config import Config
from orchestrator.errors import ConfigError, RefusedError, StepFailedError
from orchestrator.node_call import ask_each, output_of, run_program, task_if_gone
from orchestrator.node_program import node_program_argv
from orchestrator.remote_command import CommandEffect, builtin_command
from orchestrator.subjects.backup.section import BackupSection
from orchestrator.text.node_records import RECORD_PATHS
from orchestrator.text.output_sections import OutputSections
from orchestrator.text.read_shell_scripts import read_scripts
from orchestrator.text.sanitize import sanitize_text
from orchestrator.transport import CommandExited, Transport
from states.model.facts import ClusterFacts
from states.model.goal import RefusalKind, Refused
from states.model.remedy import STATUS, Advice
from states.model.state_enums import Layer
from states.subjects.backup.causes import CACHE, NOT_FOUND, SIGNS, BackupCause
from states.subjects.backup.problems import BACKUP_FAILED, explain_failure
from states.subjects.backup.record import (
    BackupRecord,
    Failure,
    JobOnNode,
    Stage,
    current_job,
    newest_record,
    parse_job,
    parse_record,
)
from states.subjects.backup.restore import StoredBackup
from states.subjects.backup.schedule import BackupSchedule, lost_attempt, without_stale_failure

FILE_JOB_DIR = f"{RECORD_PATHS['BACKUP_JOB_DIR']}.files"
"""A restore of single files has a folder of its own, so that it need not wait for a backup."""
STATE_SCRIPT = read_scripts("subjects/backup/state.sh")
SHOW_FILE_JOB = f"{STATE_SCRIPT}\nshow_backup_job {FILE_JOB_DIR}"
ON_NODE = "orchestrator.subjects.backup.on_node"
CALL_SECONDS = 900.0
"""A node without a cache has to fetch the index of the repository."""


class NodeFailedError(StepFailedError):
    """A call to a node has failed. `failure` says why. `task`: replaces the advice that follows from the failure."""

    def __init__(self, work: str, failure: Failure, task: str = "", place: str = "") -> None:
        found = explain_failure(BACKUP_FAILED, work, failure, (), place)
        seen = sanitize_text(found.evidence)
        super().__init__(f"{found.what}.\n  seen: {seen}\n  next: {task or found.remedy}. Then type the same again")
        self.failure = failure


@frozen
class KnownBackups:
    """What the nodes know about backups. `copies`: the record of each node that has answered. `job`: one that runs, or
    else a restore that has failed. `is_paused`: the owner has not decided about ransomware. `with_job`: the nodes
    that have had a job since their boot. `may_unplug`: the repository is on one node's disk, which is not mounted."""

    record: BackupRecord
    copies: Mapping[str, BackupRecord]
    job: JobOnNode | None
    is_paused: bool = False
    with_job: frozenset[str] = frozenset()
    may_unplug: bool = False

    @property
    def lost(self) -> Failure | None:
        """What has become of the last attempt, if it has no result. All nodes must have been asked."""
        return None if self.job else lost_attempt(self.record, self.copies, self.with_job)

    @property
    def current_record(self) -> BackupRecord:
        """The record without a failure that a later attempt has outdated."""
        return without_stale_failure(self.record, self.lost)


@frozen
class BackupNodes:
    """The nodes of a pair, and the repository of one place."""

    transport: Transport
    section: BackupSection
    place: str = ""

    @classmethod
    def of(cls, transport: Transport, config: Config, place: str) -> BackupNodes:
        """Those of a place that cluster.toml has."""
        return cls(transport, config.backup_places[place], place)

    @property
    def _record_suffix(self) -> str:
        return f".{self.place}" if self.place else ""

    def reader(self, known: KnownBackups) -> str:
        """The node that is to read the repository."""
        return self.section.node or list(known.copies)[-1]

    async def call(
        self,
        node: str,
        work: str,
        call: str,
        /,
        *,
        about_files: bool = False,
        limit: float = CALL_SECONDS,
        **more: object,
    ) -> Any:
        """Run a function of `on_node/calls.py` on a node, and return its result. `work` begins the message of the
        NodeFailedError. `about_files`: the function is one of `on_node/file_calls.py`."""
        access = {"RESTIC_REPOSITORY": self.section.repository, "RESTIC_PASSWORD": self.section.password}
        request = {
            "call": call,
            "node": node,
            "environment": {**self.section.environment, **access},
            "secrets": self.section.secrets,
            "signs": {"full": SIGNS[BackupCause.FULL], "missing": SIGNS[BackupCause.MISSING]},
            "cache": CACHE,
            "job_folder": FILE_JOB_DIR if about_files else RECORD_PATHS["BACKUP_JOB_DIR"],
            "record_file": RECORD_PATHS["BACKUPS_FILE"] + self._record_suffix,
            "place": self.place,
            "last_folder": RECORD_PATHS["LAST_DIR"],
            **more,
        }
        argv = node_program_argv(f"{ON_NODE}.file_calls" if about_files else f"{ON_NODE}.calls")
        outcome = await run_program(
            self.transport, node, argv, effect=CommandEffect.IDEMPOTENT, limit=limit, stdin=json.dumps(request)
        )
        if not isinstance(outcome, CommandExited) or outcome.code:
            code = NOT_FOUND if isinstance(outcome, CommandExited) and outcome.code == NOT_FOUND else 0
            failure = Failure(time.time(), node, Stage.START, code, str(outcome)[-300:])
            raise NodeFailedError(work, failure, task_if_gone(node, outcome), self.place)
        answer = json.loads(outcome.stdout)
        if "failure" in answer:
            raise NodeFailedError(work, Failure.from_json(answer["failure"]), place=self.place)
        return answer["result"]

    async def start_job(self, node: str, kind: str, **more: Any) -> dict[str, Any]:
        """Start a backup or a restore on a node, and return the job's first state. Raises NodeFailedError."""
        state: dict[str, Any] = await self.call(
            node,
            "the backup" if kind == "backup" else "the restore",
            "start_job",
            kind=kind,
            **more,
        )
        return state

    async def read_all(self, config: Config) -> KnownBackups:
        """Read what the storage nodes know. Raises RefusedError if none answers."""
        known = await self.read(config.storage_nodes)
        if not known.copies:
            seen, advice = "no node answers as root", Advice("to see why", STATUS)
            raise RefusedError(Refused("layer-needs-lower", "read the backups", seen, advice, RefusalKind.UNREACHABLE))
        return known

    async def read(self, nodes: Iterable[str], *, about_files: bool = False) -> KnownBackups:
        """Read the backup record and the job of each node. Starts no process on a node. `about_files`: read only the job
        that restores single files."""
        is_disk = bool(self.section.node) and self.section.repository.startswith("/")
        mounts = "show_mount_points; " * is_disk
        script = SHOW_FILE_JOB if about_files else f"{STATE_SCRIPT}\n{mounts}show_backups {self._record_suffix}"

        async def ask(node: str) -> str | None:
            return output_of(await self.transport.run(builtin_command(node, script, (), CommandEffect.READ, 20)))

        answers = await ask_each(nodes, ask)
        said = {node: OutputSections.parse(text).found for node, text in answers.items() if text is not None}
        copies = {node: parse_record(one.get("record", "")) for node, one in said.items()}
        found = (
            parse_job(node, one.get("running") or one.get("ended", ""), runs="running" in one)
            for node, one in said.items()
        )
        jobs = list(filter(None, found))
        results = (job.record for job in jobs if job.record is not None and job.place == self.place)
        record = newest_record((*copies.values(), *results), self.section.shown_repository)
        is_paused = any("paused" in one for one in said.values())
        points = said.get(self.section.node, {}).get("mounts", "").splitlines()
        may_unplug = bool(points) and not any(f"{self.section.repository}/".startswith(f"{one}/") for one in points)
        with_job = frozenset(job.node for job in jobs)
        return KnownBackups(record, copies, current_job(jobs, record), is_paused, with_job, may_unplug)

    async def keep(self, known: KnownBackups, **changes: Any) -> KnownBackups:
        """Change the record, and give it to each node that lacks it. Raises NodeFailedError if no node has it then."""
        record = evolve(known.record, serial=known.record.serial + 1, **changes) if changes else known.record
        copies, errors = dict(known.copies), list[NodeFailedError]()

        async def write(node: str) -> None:
            try:
                await self.call(node, "the record of the backup", "keep_record", record=record.to_json())
                copies[node] = record
            except NodeFailedError as error:
                errors.append(error)

        await ask_each([node for node, one in known.copies.items() if one != record], write)
        if errors and record not in copies.values():
            raise errors[0]
        return evolve(known, record=record, copies=copies)

    async def list_backups(self, node: str) -> dict[StoredBackup, dict[str, Any]]:
        """Return the complete backups, oldest first, each with what a node needs to restore it. Raises
        NodeFailedError."""
        listed = await self.call(node, "the list of backups", "list_backups")
        return {StoredBackup(one["time"], one["cluster"], one["files"], one["bytes"]): one for one in listed}


def require_backup_section(config: Config, place: str = "") -> Config:
    """Return the configuration. Raises ConfigError if it has no [backup], or not that place."""
    if place not in config.backup_places:
        has = f" It has: {', '.join(config.backup_to)}." * bool(config.backup_to)
        raise ConfigError(
            f"{config.path} has no [backup_to.{place}].{has}\n  For the place of [backup], leave --place out"
        )
    if not config.backup.repository:
        raise ConfigError(f"{config.path} has no [backup]\n  To read how to write one: orchestrate explain backup")
    return config


def schedule_of(section: BackupSection) -> BackupSchedule:
    """Return the backup schedule that cluster.toml sets."""
    return BackupSchedule(section.minutes, section.trial_days, section.trial_percent, bool(section.keep_days))


def first_mount(config: Config) -> str:
    """The name of the file system that has the pair's users."""
    names = (name for name, mount in config.mounts.items() if mount == config.samba_mount)
    return next(names, next(iter(config.mounts)))


def resources_with_mounts(config: Config) -> list[str]:
    """Return the resources that a backup has."""
    sections = (config.above_drbd[name] for name in config.mounts)
    return list(dict.fromkeys(section.resource for section in sections))


def has_ctdb_identity(config: Config) -> bool:
    """Whether the passwords and the SID are in ctdb's databases."""
    return bool(config.server_name) and not config.samba_service


def nodes_with(config: Config, facts: ClusterFacts, *layers: str) -> list[str]:
    """Return the storage nodes on which all these layers are Up."""
    return [
        node for node in config.storage_nodes if all(facts.node(node).layer(one).state is Layer.UP for one in layers)
    ]
