"""The job that checks the file systems of a resource on a snapshot, while clients go on working."""

from __future__ import annotations

from contextlib import AsyncExitStack
from enum import Enum

from attrs import Factory, define, field, frozen

from orchestrator.errors import failure
from orchestrator.node.look_at_all import look_at_all_nodes
from orchestrator.node_call import NodeShell
from orchestrator.run.job import JobSite, RowWork, RunningJob, running_job
from orchestrator.run.job_records import JOB_SCRIPT
from orchestrator.subjects.snapshots.view import ConsistentView, choose_node, consistent_view
from orchestrator.subjects.symptoms.damage import begin_check, forget_damage, record_damage
from orchestrator.text.read_shell_scripts import read_scripts
from orchestrator.text.sanitize import sanitize_text
from orchestrator.transport import Transport
from states.model.job import JobKind
from states.subjects.fsck.table import CHECK, Check
from states.subjects.symptoms.facts import FileSystemErrors

SCRIPT = f"{JOB_SCRIPT}\n{read_scripts('subjects/fsck/fsck.sh')}"
FSCK_SECONDS = 14 * 86400.0


class FsckVerdict(Enum):
    """What the checker has found."""

    CLEAN = "clean"
    CORRECTED = "corrected"
    DAMAGED = "damaged"


@frozen
class Checked:
    """The result for one file system. `said`: the last lines of the checker."""

    mount: str
    node: str
    verdict: FsckVerdict
    said: str


async def run_checker(transport: Transport, node: str, mount: str, *call: str) -> Checked:
    """Raises StepFailedError if the checker could not do its work."""
    printed = await NodeShell(transport, node, SCRIPT).call(f"check {mount}", *call, limit=FSCK_SECONDS)
    *lines, verdict = printed.splitlines()
    return Checked(mount, node, FsckVerdict(verdict), "\n".join(sanitize_text(line) for line in lines if line.strip()))


async def check_while_served(site: JobSite, resource: str) -> list[Checked]:
    """Check, and end or raise the alarm. Raises RefusedError, LeaseHeldError and StepFailedError."""
    facts, transport = await look_at_all_nodes(site.remote), site.remote.transport
    node = choose_node(site.remote, facts, resource)
    nodes = [name for name in site.remote.config.storage_nodes if facts.node(name).reachable]
    job = site.new_job(JobKind.FSCK, node, resource=resource, arguments=(resource,))
    async with running_job(site, job, facts, resource) as running, AsyncExitStack() as snapshot:
        await begin_check(transport, nodes, resource)
        check = _SnapshotCheck(running, snapshot)
        works = {
            "take_snapshot": RowWork(node, check.take_snapshot),
            "check_snapshot": RowWork(node, check.check_snapshot),
            "remove_snapshot": RowWork(node, snapshot.aclose),
        }
        await running.follow(CHECK, Check.NEEDS_SNAPSHOT, None, works)
    if damaged := next((one for one in check.results if one.verdict is FsckVerdict.DAMAGED), None):
        found = FileSystemErrors(resource, damaged.mount, "a check of a snapshot has found damage", needs_repair=True)
        await record_damage(transport, nodes, found)
    else:
        await forget_damage(transport, nodes, resource)
    return check.results


@define
class _SnapshotCheck:
    running: RunningJob
    snapshot: AsyncExitStack
    view: ConsistentView = field(init=False)
    results: list[Checked] = Factory(list)

    async def take_snapshot(self) -> None:
        self.running.site.watch.show_message(f"Taking a snapshot of {self.running.resource}.")
        self.view = await self.snapshot.enter_async_context(consistent_view(self.running, self.running.resource))
        if not self.view.folders:
            raise failure("There is nothing to check", "no node has mounted the file system", "orchestrate up")

    async def check_snapshot(self) -> None:
        view, site = self.view, self.running.site
        for mount, folder in view.folders.items():
            site.watch.show_message(f"Checking the snapshot of {mount} on {view.node}. Clients go on working.")
            call = "check_snapshot", folder, view.folder, self.running.resource
            self.results.append(await run_checker(site.remote.transport, view.node, mount, *call))
        if await view.used_percent() is None:
            raise failure("The check has no result", "the snapshot has run full", "type the same at a quieter time")
