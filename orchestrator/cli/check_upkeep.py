"""The part of `orchestrate check` that is about routine work: kernels, the fence handler, verifies, resyncs and backups."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from orchestrator.abilities.recovery.backup import find_abandoned_snapshots
from orchestrator.abilities.verify.records import read_verify_records
from orchestrator.cli.common import wall_clock
from orchestrator.config import Config
from orchestrator.file_server.users.node_calls import AccountNodes
from orchestrator.file_server.users.spread import find_account_problems
from orchestrator.node.fence_handler_limits import fetch_fence_handler_limits
from orchestrator.node.next_kernel import fetch_next_kernels
from orchestrator.node.resync_readings import measure_resync_limits
from orchestrator.node.script_runner import NodeScriptRunner
from states.abilities.rehearsal.problems import rehearsal_problems
from states.abilities.verify.record import VerifyRecord
from states.abilities.verify.rules import blocks_differ_alarm
from states.abilities.verify.schedule import VerifySchedule, verify_overdue_alarm
from states.health.fence_handler_limits import fence_handler_findings
from states.health.next_kernel import next_kernel_finding
from states.machines.resource import classify_pair, worst_pair
from states.model.facts import ClusterFacts
from states.model.goal import RunLedger
from states.model.problem import Problem, ProblemKind, Severity
from states.model.remedy import Advice, advise_decision, orchestrate_command
from states.model.state_enums import Resource

SNAPSHOT_LEFT = ProblemKind("snapshot-left", Severity.WARNING)
NO_FLUSHES = ProblemKind("no-flushes", Severity.NOTICE)


async def upkeep_findings(remote: NodeScriptRunner, facts: ClusterFacts) -> list[Problem]:
    """Ask the nodes that answer. While a resync runs, this takes some seconds."""
    nodes = [node.name for node in facts.nodes if node.reachable]
    found = list(filter(None, map(next_kernel_finding, await fetch_next_kernels(remote, nodes))))
    records = await read_verify_records(remote, (name for name in nodes if name in remote.config.storage_nodes))
    found += _verify_findings(remote.config, facts, records or {})
    found += await find_account_problems(AccountNodes(remote.config, remote.transport), facts)
    found += rehearsal_problems(facts)
    found += flush_findings(remote.config)
    for node in (name for name in nodes if name in remote.config.storage_nodes):
        found += fence_handler_findings(await fetch_fence_handler_limits(remote, node))
        for name in await find_abandoned_snapshots(remote, node):
            what = f"a backup of {name} has left its snapshot, which slows down writes"
            advice = Advice("to remove it", orchestrate_command("backup", name, "--remove"))
            found.append(Problem(SNAPSHOT_LEFT, node, what, "no backup is running there", advice))
    return found + [limit.problem for limit in await measure_resync_limits(remote, facts)]


def flush_findings(config: Config) -> Iterator[Problem]:
    """Only the owner knows whether the caches are protected, so this is a note."""
    for name, section in config.resource.items():
        if off := [f"{key} = false" for key in ("disk_flushes", "md_flushes") if not getattr(section, key)]:
            what = "DRBD does not flush the disks' caches, so a power cut can lose confirmed writes"
            advice = "unless a battery or capacitors protect every cache, remove that from cluster.toml"
            yield Problem(NO_FLUSHES, name, what, " and ".join(off), advise_decision(advice))


def _verify_findings(config: Config, facts: ClusterFacts, records: Mapping[str, VerifyRecord]) -> Iterator[Problem]:
    for name, record in records.items():
        pair = worst_pair(facts, config.wanted_resource_state(name), RunLedger())
        # DRBD's own marks are a finding already, but it can forget them
        if record.last is not None and record.last.blocks and classify_pair(pair) is not Resource.SUSPECT:
            yield blocks_differ_alarm(record.last)
        late = verify_overdue_alarm(pair, VerifySchedule(config.supervise.verify_days_of(name)), record, wall_clock())
        if late is not None:
            yield late
