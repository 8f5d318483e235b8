"""Stops the backup or the restore that is running."""

from __future__ import annotations

from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.subjects.backup.nodes import (
    FILE_JOB_DIR,
    BackupNodes,
    KnownBackups,
)
from states.subjects.backup.record import JobOnNode


async def stop_running_job(
    remote: NodeScriptRunner, nodes: BackupNodes, known: KnownBackups, now: float
) -> tuple[JobOnNode | None, str]:
    """Return the job that was stopped, if any, and what follows. Raises NodeFailedError."""
    if known.job is None or not known.job.runs:
        job = (await nodes.read(known.copies, about_files=True)).job
        if job is None or not job.runs:
            return None, ""
        await nodes.call(job.node, "the stop", "stop_job", job_folder=FILE_JOB_DIR)
        return job, "To see how to finish it: orchestrate status"
    if not known.job.restores:  # first, because a supervisor repeats a backup that is only interrupted
        place = known.job.place if known.job.place in remote.config.backup_to else ""
        stopped = BackupNodes.of(remote.transport, remote.config, place)
        await stopped.keep(await stopped.read(known.copies), skipped=now)
    await nodes.call(known.job.node, "the stop", "stop_job")
    return known.job, "To go on: orchestrate up" if known.job.restores else "The next one begins at its usual time."
