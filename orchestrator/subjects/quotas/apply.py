"""The part of `up` that counts the files for new quotas, and sets the limits."""

from __future__ import annotations

from functools import partial

from orchestrator.cli.progress_bars import progress_bars
from orchestrator.run.progress_listener import RunOutcome
from orchestrator.subjects.quotas.limits import ask_quotas, has_had_quotas, nodes_by_mount
from orchestrator.subjects.up_down.invocation import Invocation
from states.model.goal import GoalReached
from states.subjects.quotas.problems import quota_problems


async def apply_quotas(typed: Invocation, outcome: RunOutcome) -> RunOutcome:
    """Raises StepFailedError."""
    config, warnings = typed.config, list(outcome.reached.warnings)

    async with typed.connect() as remote:
        for mount, node in nodes_by_mount(config, outcome.facts).items():
            if config.has_quotas(mount):
                with progress_bars(in_bytes=False) as bars:
                    show = partial(bars, f"counting the file system {mount} for its quotas")
                    found = await ask_quotas(config, remote.transport, node, mount, "count", show)
                if found.has_begun:
                    typed.screen.show_message(f"The file system {mount} is counted, and its quotas hold.")
                    outcome = outcome._replace(sent=outcome.sent + 1)
                warnings += (f"{one.what}: {one.evidence}; {one.remedy}" for one in quota_problems(found))
            elif await has_had_quotas(config, remote.transport, node, mount):
                await ask_quotas(config, remote.transport, node, mount, "count")
    return outcome._replace(reached=GoalReached(tuple(warnings)))
