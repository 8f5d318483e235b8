"""The job that takes a version: one freeze, and a snapshot on each node that has every write. The script on the nodes is `take.sh`.

It holds no lease, so no take-over waits for it. A snapshot becomes a version only if its node has stayed in sync.
"""

from __future__ import annotations

import secrets
import shlex
from collections.abc import Awaitable, Callable, Iterable, Mapping

import anyio
from attrs import Factory, define, frozen

from orchestrator.errors import LeaseHeldError, RefusedError, StepFailedError, failure
from orchestrator.node.look_at_all import look_again
from orchestrator.node_call import NodeShell, ask_each
from orchestrator.run.job import JobSite, RowWork, RunningJob, running_job
from orchestrator.run.job_records import require_no_job
from orchestrator.subjects.snapshots.freeze import FREEZE_SECONDS, WHEN_LESS_BUSY, while_frozen
from orchestrator.subjects.snapshots.freeze import SCRIPT as FREEZE_SCRIPT
from orchestrator.subjects.versions import places
from orchestrator.subjects.versions.reports import read_reports
from orchestrator.subjects.versions.settings import GuardSettings
from orchestrator.subjects.versions.validate import versioned_resource
from orchestrator.text.read_shell_scripts import read_scripts
from orchestrator.transport import Transport
from states.model.facts import ClusterFacts
from states.model.goal import Refused
from states.model.job import JobKind
from states.rules.backup import primary_nodes, stayed_in_sync
from states.subjects.versions.schedule import is_due
from states.subjects.versions.table import VERSION, VersionState
from states.subjects.versions.take import choose_trim, nodes_for_version

SCRIPT = f"{FREEZE_SCRIPT}\n{read_scripts('subjects/disk/thin_pool.sh', 'subjects/versions/take.sh')}"
TRIM_SECONDS = 6 * 3600.0
OTHER_VERSION_SECONDS, RETRY_SECONDS = 300.0, 3.0
FILES = (
    "CHANGED_FILE",
    "TAKING_FILE",
    "LVM_SETTINGS_FILE",
    "LVM_LOCK_FILE",
    "CHANGING_LOCK_FILE",
    "LAST_FILE",
    "TRIMMED_FILE",
)


@frozen
class TakenVersion:
    """A version that was taken. `left_out`: why each other node has not got it."""

    at: int
    nodes: tuple[str, ...]
    left_out: Mapping[str, str]
    frozen_seconds: float


def node_shell(transport: Transport, node: str) -> NodeShell:
    """Return a shell on the node that has the functions of `take.sh`."""
    known = {name.lower(): getattr(places, name) for name in FILES}
    known["notes"] = places.NOTES_DIR / f"freeze.{secrets.token_hex(8)}"
    lines = (f"{name}={shlex.quote(str(path))}" for name, path in known.items())
    return NodeShell(transport, node, "\n".join((*lines, SCRIPT)))


async def _failures_on(nodes: Iterable[str], call: Callable[[str], Awaitable[object]]) -> dict[str, StepFailedError]:
    async def attempt(node: str) -> StepFailedError | None:
        try:
            await call(node)
        except StepFailedError as error:
            return error
        return None

    return {node: error for node, error in (await ask_each(nodes, attempt)).items() if error is not None}


async def take_version(
    site: JobSite, settings: GuardSettings, facts: ClusterFacts, *, if_due: bool = False
) -> TakenVersion | None:
    """Take a version on each node that can get it, after one that is just being taken. Return None if `if_due` is set
    and no version is due. Raises RefusedError, LeaseHeldError, and StepFailedError if no node has got the version."""
    deadline = anyio.current_time() + OTHER_VERSION_SECONDS
    while True:
        try:
            return await _take_if_alone(site, settings, facts, if_due=if_due)
        except LeaseHeldError:
            if anyio.current_time() > deadline:
                raise
        await anyio.sleep(RETRY_SECONDS)
        facts = await look_again(site.remote, facts)


async def _take_if_alone(
    site: JobSite, settings: GuardSettings, facts: ClusterFacts, *, if_due: bool
) -> TakenVersion | None:
    remote, resource = site.remote, versioned_resource(site.remote.config)
    require_no_job(facts, site.holder, JobKind.VERSION)
    wanted = remote.config.wanted_resource_state(resource)
    answers = await read_reports(remote.config, remote.transport, (one.name for one in facts.nodes if one.reachable))
    reports = {node: answer.report for node, answer in answers.items() if answer.report is not None}
    why_not = nodes_for_version(facts, wanted, reports)
    if isinstance(why_not, Refused):
        raise RefusedError(why_not)
    shells = {node: node_shell(remote.transport, node) for node in wanted.nodes}
    for primary in (shells[node] for node in primary_nodes(facts, wanted)):
        try:
            clock, used = await _begin(primary, settings)
            lasts = [report.last for report in reports.values()]  # the highest one may come from a wrong clock
            if if_due and not all(is_due(last, clock, settings.rules.every_hours) for last in lasts):
                return None
            if not used:
                continue
            trims = choose_trim(reports.values(), why_not, await _freed_bytes(primary, settings, used))
            if isinstance(trims, Refused):
                raise RefusedError(trims)
            job = site.new_job(JobKind.VERSION, primary.node)
            async with running_job(site, job, facts, resource, in_history=not if_due) as running:
                take = _Take(running, settings, shells, primary, list(used), why_not, lasts, clock)
                return await take.run(VersionState.UNTRIMMED if trims else VersionState.DUE)
        finally:
            with anyio.CancelScope(shield=True):  # the node also thaws by itself
                await _failures_on([primary.node], lambda node: shells[node].call("thaw", "end", limit=30))
    raise failure("No version was taken", "no node has the file system mounted", "orchestrate status")


def _without_advice(error: StepFailedError) -> str:
    return " ".join(str(error).partition("\n  next:")[0].split())


async def _begin(primary: NodeShell, settings: GuardSettings) -> tuple[int, dict[str, int]]:
    """The node's time, and the used bytes of each file system that it has mounted."""
    clock, *lines = (
        await primary.call("list its mounts", "begin", *(one.path for one in settings.mounts))
    ).splitlines()
    return int(clock), {where: int(used) for used, where in (line.split(maxsplit=1) for line in lines)}


async def _freed_bytes(primary: NodeShell, settings: GuardSettings, used: Mapping[str, int], *trimmed: str) -> int:
    device = places.mapper_name(settings.volumes[primary.node])
    return int(await primary.call("read its volume", "freed_bytes", device, str(sum(used.values())), *trimmed))


@define
class _Take:
    """The work of each row. `why_not`: for each node, "" if it is to get the version. `lasts`: the time of each node's
    last version. `clock`: that of the Primary. `unfinished`: the nodes that may have a snapshot which is no version."""

    running: RunningJob
    settings: GuardSettings
    shells: Mapping[str, NodeShell]
    primary: NodeShell
    mounts: list[str]
    why_not: Mapping[str, str]
    lasts: list[int | None]
    clock: int
    failed: dict[str, StepFailedError] = Factory(dict)
    unfinished: list[str] = Factory(list)
    frozen_seconds: float = 0.0

    @property
    def at(self) -> int:
        return self.clock + (self.clock in self.lasts)

    @property
    def nodes(self) -> list[str]:
        """Those that can still get the version. Raises StepFailedError if there is none."""
        if nodes := [node for node, why in self.why_not.items() if not why and node not in self.failed]:
            return nodes
        raise next(iter(self.failed.values()))

    async def run(self, state: VersionState) -> TakenVersion:
        works = {
            "trim": RowWork(self.primary.node, self._trim),
            "take_snapshots": RowWork(self.nodes[0], self._take_snapshots),
            "finish_version": RowWork(self.nodes[0], self._finish_where_in_sync),
        }
        try:
            await self.running.follow(VERSION, state, None, works)
        finally:
            with anyio.CancelScope(shield=True):  # a guard also finds such a snapshot by itself
                await _failures_on(
                    self.unfinished, lambda node: self.shells[node].call("tidy", "give_up_snapshot", limit=30)
                )
        left_out = {node: why for node, why in self.why_not.items() if why}
        left_out |= {node: _without_advice(error) for node, error in self.failed.items()}
        return TakenVersion(self.at, tuple(self.nodes), left_out, self.frozen_seconds)

    def _name(self, node: str) -> str:
        return places.snapshot_name(self.settings.volumes[node], self.at)

    async def _trim(self) -> None:
        """Only the first version needs the trim, because one that always fails would prevent every version."""
        watch = self.running.site.watch
        if all(last is None for last in self.lasts):
            watch.show_message("Giving the free room of the file system back to the pools.")
        has_trimmed = False
        try:
            await self.primary.call("trim its file system", "trim", *self.mounts, limit=TRIM_SECONDS)
            has_trimmed = True
        except StepFailedError as error:
            if all(last is None for last in self.lasts):
                raise
            watch.show_message(f"warning: {_without_advice(error)}")
        self.clock, used = await _begin(self.primary, self.settings)
        self.mounts = list(used)
        if has_trimmed:
            await _freed_bytes(self.primary, self.settings, used, "trimmed")

    async def _take_snapshots(self) -> None:
        """All during one freeze."""

        async def wait_for_lvm(node: str) -> None:
            await self.shells[node].call("take a snapshot", "wait_for_lvm", self.settings.volumes[node])

        async def snapshot(node: str) -> None:
            words = self.settings.volumes[node], self._name(node) + places.UNFINISHED
            await self.shells[node].call("take a snapshot", "snapshot", *words)

        async def snapshot_all() -> None:
            self.failed |= await _failures_on(self.unfinished, snapshot)

        self.failed |= await _failures_on(self.nodes, wait_for_lvm)
        self.unfinished = self.nodes
        self.frozen_seconds = await while_frozen(
            self.primary, self.mounts, FREEZE_SECONDS, snapshot_all, WHEN_LESS_BUSY
        )

    async def _finish_where_in_sync(self) -> None:
        remote, before = self.running.site.remote, self.running.facts
        wanted = remote.config.wanted_resource_state(self.running.resource)
        first = next(mount.name for mount in self.settings.mounts if mount.path in self.mounts)

        async def finish(node: str) -> None:
            if not stayed_in_sync(before, self.running.facts, wanted, node):
                seen = "the connection or a role has changed"
                raise failure("The snapshot may lack writes", seen, "type the same again")
            words = self._name(node) + places.UNFINISHED, self._name(node), str(self.at)
            folder = str(places.version_folder(first, self.at))
            await self.shells[node].call("finish the version", "finish", *words, folder)
            self.unfinished.remove(node)

        self.running.facts = await look_again(remote, before)
        self.failed |= await _failures_on(self.nodes, finish)
