"""What the commands see of a pair's versions, and their single steps."""

from __future__ import annotations

from functools import partial
from typing import Any

from attrs import evolve, frozen

from orchestrator.errors import RefusedError, failure
from orchestrator.node.look_at_all import look_at_all_nodes
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.node_call import ask_each
from orchestrator.run.job import JobSite
from orchestrator.run.job_records import require_no_job
from orchestrator.subjects.versions.node_commands import run_on_node
from orchestrator.subjects.versions.paths import PathInMount, format_time
from orchestrator.subjects.versions.reports import read_reports
from orchestrator.subjects.versions.validate import versioned_resource
from states.machines.requests import DELETE_VERSIONS, RESUME_WRITES
from states.model.facts import ClusterFacts
from states.rules.backup import primary_nodes
from states.rules.jobs import PairChange
from states.subjects.ransomware.incident import MassChange, kept_versions
from states.subjects.versions.problems import GuardReport
from states.subjects.versions.room import PoolLevel
from states.subjects.versions.take import refuse_to_lose_kept


@frozen
class VersionedPair:
    """The connection to the nodes, and what was seen on them. `reports` has only the nodes whose guards run."""

    remote: NodeScriptRunner
    facts: ClusterFacts
    reports: dict[str, GuardReport]

    @property
    def reachable(self) -> list[str]:
        return [node for node in self.remote.config.storage_nodes if self.facts.node(node).reachable]

    @property
    def versions(self) -> list[int]:
        return sorted({at for one in self.reports.values() for at in one.versions})

    @property
    def not_asked(self) -> list[str]:
        """The nodes whose versions are not known."""
        return [node for node in self.remote.config.storage_nodes if node not in self.reports]

    @property
    def is_stopped(self) -> bool:
        """Whether clients can only read."""
        return any(one.stopped_by for one in self.reports.values())

    @property
    def kept(self) -> frozenset[int]:
        """The last versions before ransomware, on any node."""
        return frozenset(at for one in self.reports.values() for at in kept_versions(one.incidents, one.versions))

    @property
    def marked(self) -> dict[int, MassChange]:
        """The last versions before mass changes, on any node."""
        return {at: change for one in self.reports.values() for at, change in one.marked.items()}

    def has_room_for(self, written_bytes: int) -> bool:
        """Whether a version can be taken, and so much can be written after it, without any giving way."""
        pools = (one.pool.use for one in self.reports.values() if one.pool is not None)
        return not self.is_stopped and all(use.bytes_above(PoolLevel.SHORT) > written_bytes for use in pools)

    def serving_node(self, at: int | None = None) -> str:
        """Return a serving node that has the version `at`. Without `at`, return the serving node with the most
        versions. Raises StepFailedError if there is no such node."""
        config = self.remote.config
        primaries = primary_nodes(self.facts, config.wanted_resource_state(versioned_resource(config)))
        serving = [self.reports[node] for node in primaries if node in self.reports]
        if not serving:
            raise failure(
                "The files cannot be reached", "no node serves them, and runs its pool guard", "orchestrate status"
            )
        best = max(serving, key=lambda one: (at in one.versions, len(one.versions)))
        if at is not None and at not in best.versions:
            then = "move the service to the other node with `orchestrate move`, and type the same again"
            raise failure(f"{best.node} lacks the version of {format_time(at)}", "only the other node has it", then)
        return best.node

    async def history_of(self, place: PathInMount) -> tuple[PathInMount, Any]:
        """Read the history of a path: a row for each version of either node, and a last row for the present. A path that
        exists only with another letter case is corrected, and returned."""
        serving = self.serving_node()
        read = partial(run_on_node, self.remote.transport, what="read its versions", word="history", mount=place.mount)
        *rows, now = await read(serving, names=place.names)
        if spelling := now.get("spelling"):
            place = evolve(place, names=tuple(spelling))
            *rows, now = await read(serving, names=place.names)
        for node, report in self.reports.items():
            if lacking := set(report.versions) - set(self.reports[serving].versions):
                rows += [row for row in await read(node, names=place.names, only_versions=True) if row["at"] in lacking]
        return place, [*sorted(rows, key=lambda row: row["at"]), now]

    async def on_each(self, what: str, word: str, **request: Any) -> dict[str, Any]:
        """Run a command of `on_node.py` on each node that answers, and return the results by node."""
        return await ask_each(
            self.reachable, lambda node: run_on_node(self.remote.transport, node, what, word, **request)
        )


async def look_at_versions(remote: NodeScriptRunner) -> VersionedPair:
    """Look at the nodes, and read the reports of their guards. Raises StepFailedError if no node answers."""
    facts = await look_at_all_nodes(remote)
    if not any(facts.node(name).reachable for name in remote.config.storage_nodes):
        raise failure("Nothing is known about the versions", "no node can be reached", "orchestrate status")
    answers = await read_reports(remote.config, remote.transport, (node.name for node in facts.nodes if node.reachable))
    reports = {node: answer.report for node, answer in answers.items() if answer.report is not None}
    return VersionedPair(remote, facts, reports)


async def delete_versions(site: JobSite, chosen: list[int] | None) -> dict[str, list[int]]:
    """Delete these versions, or all, and return those that each node had. Raises LeaseHeldError and StepFailedError."""
    pair = await look_at_versions(site.remote)
    require_no_job(pair.facts, site.holder, PairChange.DELETE_VERSIONS)
    if pair.kept.intersection(pair.kept if chosen is None else chosen):
        raise RefusedError(refuse_to_lose_kept("delete that version"))
    delete = partial(pair.on_each, "delete versions", "delete", versions=chosen)
    return await site.carry_out(DELETE_VERSIONS, pair.reachable[0], pair.facts, delete)


async def resume_writes(site: JobSite, *, makes_room: bool) -> dict[str, list[int]]:
    """Let clients write again, and return the versions that each node has deleted for that. Raises as
    `delete_versions`."""
    pair = await look_at_versions(site.remote)
    if makes_room:
        require_no_job(pair.facts, site.holder, PairChange.DELETE_VERSIONS)
        if pair.kept:
            raise RefusedError(refuse_to_lose_kept("make room"))

    async def resume() -> dict[str, list[int]]:
        deleted = await pair.on_each("make room", "make_room") if makes_room else {node: [] for node in pair.reachable}
        await pair.on_each("let clients write", "let_writes_go_on")
        return deleted

    return await site.carry_out(RESUME_WRITES, pair.reachable[0], pair.facts, resume)
