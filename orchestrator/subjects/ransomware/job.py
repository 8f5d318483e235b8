"""What the commands do about ransomware: read the incidents, restore their files, and end them."""

from __future__ import annotations

from collections.abc import Callable, Sequence

import anyio
from attrs import evolve

from orchestrator.errors import RefusedError, StepFailedError, failure
from orchestrator.node_call import NodeShell, ask_each
from orchestrator.run.job import JobSite, RowWork, running_job
from orchestrator.subjects.ransomware import records
from orchestrator.subjects.ransomware.records import delivery_script, parse_incidents
from orchestrator.subjects.versions.copy_back import FAILED
from orchestrator.subjects.versions.node_commands import run_on_node
from orchestrator.subjects.versions.pair import VersionedPair, look_at_versions
from orchestrator.subjects.versions.paths import format_time
from orchestrator.subjects.versions.restore import Changes, weight_of
from orchestrator.subjects.versions.settings import GuardSettings
from orchestrator.subjects.versions.take import take_version
from orchestrator.subjects.versions.validate import versioned_resource
from states.machines.requests import DECIDE_ON_DAMAGE
from states.model.job import JobKind
from states.subjects.ransomware.incident import RansomwareIncident, kept_versions, merge_incidents
from states.subjects.versions.table import RESTORE, RestoreState

SCRIPT = f"""show_incidents() {{
	local file
	for file in {records.INCIDENTS_DIR}/*; do [ ! -e "$file" ] || {{ cat "$file" && echo; }}; done
}}
deliver() {{ # returns when the guard has applied what comes on stdin
	local tries=0
	sh || return
	while set -- {records.INBOX_DIR}/*.json && [ -e "$1" ]; do
		[ $tries -lt 200 ] || {{ echo 'its guard does not take the decision' >&2; return 1; }}
		tries=$((tries + 1))
		sleep 0.3
	done
}}"""
REPORT_SECONDS = 30.0


async def read_standing(pair: VersionedPair) -> list[RansomwareIncident]:
    """Return the incidents that have not ended, with all that each node knows. Raises StepFailedError."""
    shells = {node: NodeShell(pair.remote.transport, node, SCRIPT) for node in pair.reachable}
    said = await ask_each(shells, lambda node: shells[node].call("read its records", "show_incidents"))
    stored = (one for text in said.values() for one in parse_incidents(text.splitlines()))
    reported = (one for report in pair.reports.values() for one in report.incidents)  # a full disk has no record
    merged = merge_incidents((*stored, *reported))
    return [one for one in merged if not one.ended_at]


def restoring_node(pair: VersionedPair, incidents: Sequence[RansomwareIncident]) -> str:
    """Return a node that serves, and has the last good version. Raises StepFailedError."""
    if not pair.versions:
        raise failure("Nothing can be restored", "there is no version", "orchestrate backups restore PATH")
    return pair.serving_node(min(kept_versions(incidents, pair.versions), default=None))


async def undo_on_node(
    pair: VersionedPair,
    incidents: Sequence[RansomwareIncident],
    progress: Callable[[Changes], None],
    *,
    writes: bool,
    compares: bool = True,
) -> Changes:
    """Return the changes, and make them if `writes`. `compares`: see `Undo.plan`. Raises StepFailedError."""
    changes: Changes = await run_on_node(
        pair.remote.transport,
        restoring_node(pair, incidents),
        "restore the files" if writes else "compare the files",
        "ransomware.undo",
        progress,
        incidents=[one.to_json() for one in incidents],
        writes=writes,
        compares=compares,
    )
    return changes


async def restore_damaged(
    site: JobSite, settings: GuardSettings, names: Sequence[str], plan: Changes, show: Callable[[int, int], None]
) -> Changes:
    """Restore the files of these incidents, and return the changes. The incidents stay undecided if a file
    fails. Raises RefusedError, LeaseHeldError and StepFailedError."""
    pair = await look_at_versions(site.remote)
    incidents, done = [one for one in await read_standing(pair) if one.is_undecided and one.name in names], Changes()
    node = restoring_node(pair, incidents)

    async def keep_present() -> None:
        if taken := await take_version(site, settings, pair.facts):
            site.watch.show_message(f"The files as they are now stay in the version of {format_time(taken.at)}.")

    def on_progress(so_far: Changes) -> None:
        show(weight_of(so_far), weight_of(plan))
        running.show_percent(100 * weight_of(so_far) / max(weight_of(plan), 1))

    async def copy_back() -> None:
        running.leaves_work = True
        done.update(await undo_on_node(pair, incidents, on_progress, writes=True))

    state = RestoreState.WOULD_OVERWRITE if pair.has_room_for(plan["written_bytes"]) else RestoreState.READY
    job = site.new_job(JobKind.UNDO_DAMAGE, node)
    async with running_job(site, job, pair.facts, versioned_resource(site.remote.config)) as running:
        works = {"keep_present": RowWork(node, keep_present), "copy_back": RowWork(node, copy_back)}
        await running.follow(RESTORE, state, None, works)
    if FAILED not in done["counts"]:
        now = site.clock()
        await _decide(
            site, pair, [evolve(one, restored_at=now, ended_at=0 if one.client else now) for one in incidents]
        )
        await _take_version_of_restored(site, settings)
    return done


async def _take_version_of_restored(site: JobSite, settings: GuardSettings) -> None:
    """New damage is judged against the newest version, and that one would have the old damage."""
    deadline = anyio.current_time() + REPORT_SECONDS
    pair = await look_at_versions(site.remote)
    while not pair.has_room_for(0) and anyio.current_time() < deadline:
        await anyio.sleep(2)  # until the guards have made room, and have reported that
        pair = await look_at_versions(site.remote)
    try:
        await take_version(site, settings, pair.facts)
    except (RefusedError, StepFailedError) as error:
        site.watch.show_message(f"warning: The restored files have no version of their own yet. {error}")


async def end_incidents(site: JobSite, names: Sequence[str], *, is_false_alarm: bool) -> list[str]:
    """End these incidents, and return the nodes that know it. Raises StepFailedError."""
    pair = await look_at_versions(site.remote)
    chosen = (one for one in await read_standing(pair) if one.name in names)
    await _decide(site, pair, [evolve(one, ended_at=site.clock(), is_false_alarm=is_false_alarm) for one in chosen])
    return pair.reachable


async def _decide(site: JobSite, pair: VersionedPair, decided: Sequence[RansomwareIncident]) -> None:
    """Give the decision to each node that answers. Its guard passes it on to one that is off. Writes that were stopped
    only for the last good version go on."""

    async def deliver(node: str) -> None:
        shell = NodeShell(site.remote.transport, node, SCRIPT)
        await shell.call("take the decision", "deliver", stdin=delivery_script(decided).encode())

    async def tell_nodes() -> None:
        await ask_each(pair.reachable, deliver)
        rules = site.remote.config.versions
        may_be_stopped = pair.kept or pair.is_stopped
        if (
            rules
            and may_be_stopped
            and not rules.stops_for_protected
            and (await look_at_versions(site.remote)).is_stopped
        ):
            await pair.on_each("let clients write", "let_writes_go_on")

    await site.carry_out(DECIDE_ON_DAMAGE, pair.reachable[0], pair.facts, tell_nodes)
