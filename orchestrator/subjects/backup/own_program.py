"""The job that runs the owner's own backup program in a snapshot."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from contextlib import AbstractAsyncContextManager, AsyncExitStack
from functools import partial

from attrs import define, field, frozen

from orchestrator.errors import failure
from orchestrator.node.look_at_all import look_at_all_nodes
from orchestrator.node_call import complaint_of, stream_program
from orchestrator.remote_command import CommandEffect
from orchestrator.run.job import JobSite, RowWork, RunningJob, running_job
from orchestrator.subjects.snapshots.view import ConsistentView, choose_node, consistent_view, remove_backup
from orchestrator.text.sanitize import decode_and_sanitize
from orchestrator.transport import CommandExited
from states.model.facts import ClusterFacts
from states.model.job import JobKind
from states.subjects.backup.table import BACKUP, BackupKind, BackupState

PROGRAM_SECONDS = 30 * 86400.0
RUN_IN_FOLDER = 'cd "$1" || exit; export ORCHESTRATE_BACKUP="$1"; shift; exec "$@"'
OWN_PROGRAM = BackupKind(has_own_program=True)


@frozen
class BackupRequest:
    """A request to run a command in a snapshot of a resource. `node`: where the snapshot is taken; "" for the node that
    suits best. `size`, `freeze_seconds`: see `consistent_view`."""

    resource: str
    command: tuple[str, ...]
    node: str = ""
    size: int | None = None
    freeze_seconds: int = 10


@frozen
class BackupOutcome:
    """The result of a command that has run in a snapshot. `code`, `complaint`: the command's exit code, and the end of
    its stderr. `frozen_seconds`: None if nothing was mounted. `used_percent`: of the fullest snapshot; None if one has
    overflowed."""

    node: str
    code: int
    complaint: str
    frozen_seconds: float | None
    used_percent: float | None


def _job(site: JobSite, facts: ClusterFacts, resource: str, node: str) -> AbstractAsyncContextManager[RunningJob]:
    """The record lacks the program, whose words may have a password. So another machine can only clean up."""
    job = site.new_job(JobKind.OWN_BACKUP, node, resource=resource, arguments=(resource, "--remove"))
    return running_job(site, job, facts, resource)


async def run_own_backup(
    site: JobSite, request: BackupRequest, write: Callable[[bytes], Awaitable[None]]
) -> BackupOutcome:
    """Take a snapshot, run the request's command in it, and remove the snapshot. `write` gets the command's stdout.
    Raises RefusedError, LeaseHeldError, StepFailedError, and what `write` does."""
    facts = await look_at_all_nodes(site.remote)
    node = choose_node(site.remote, facts, request.resource, request.node)
    async with _job(site, facts, request.resource, node) as running, AsyncExitStack() as snapshot:
        backup = _OwnBackup(running, request, write, snapshot)
        works = {
            "take_snapshot": RowWork(node, backup.take_snapshot),
            "run_program": RowWork(node, backup.run_program),
            "remove_snapshot": RowWork(node, snapshot.aclose),
        }
        await running.follow(BACKUP, BackupState.NEEDS_SNAPSHOT, OWN_PROGRAM, works)
    return backup.outcome


async def remove_left_snapshot(site: JobSite, resource: str) -> None:
    """Remove what a backup has left on any node. Raises LeaseHeldError and StepFailedError."""
    facts, node = await look_at_all_nodes(site.remote), site.remote.config.storage_nodes[0]
    remove = partial(remove_backup, site.remote, resource, site.holder, site.watch)
    async with _job(site, facts, resource, node) as running:
        await running.follow(
            BACKUP, BackupState.SNAPSHOT_UNUSED, OWN_PROGRAM, {"remove_snapshot": RowWork(node, remove)}
        )


@define
class _OwnBackup:
    running: RunningJob
    request: BackupRequest
    write: Callable[[bytes], Awaitable[None]]
    snapshot: AsyncExitStack
    view: ConsistentView = field(init=False)
    outcome: BackupOutcome = field(init=False)

    async def take_snapshot(self) -> None:
        request = self.request
        taking = consistent_view(
            self.running, request.resource, size=request.size, freeze_seconds=request.freeze_seconds
        )
        view = self.view = await self.snapshot.enter_async_context(taking)
        waited = "" if view.frozen_seconds is None else f" Clients waited for at most {view.frozen_seconds:.1f} s."
        self.running.site.watch.show_message(f"The snapshot is in {view.folder} on {view.node}.{waited}")

    async def run_program(self) -> None:
        view, transport = self.view, self.running.site.remote.transport
        argv = ("sh", "-c", RUN_IN_FOLDER, "orchestrate backup", view.folder, *self.request.command)
        async with stream_program(transport, view.node, argv, CommandEffect.IDEMPOTENT, PROGRAM_SECONDS) as output:
            async for piece in output:
                await self.write(piece)
        if not isinstance(ended := output.outcome, CommandExited):
            what = f"The command on {view.node} did not come to its end"
            raise failure(what, complaint_of(ended), "type the same again")
        complaint, used = decode_and_sanitize(ended.stderr), await view.used_percent()
        self.outcome = BackupOutcome(view.node, ended.code, complaint, view.frozen_seconds, used)
