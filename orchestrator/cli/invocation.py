"""Opens what a changing command works with."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterator
from contextlib import ExitStack, contextmanager
from functools import partial
from pathlib import Path
from typing import TypeVar

import anyio

from orchestrator.cli.busy_notice import run_with_busy_notice
from orchestrator.cli.common import connect_to_nodes, journal_path, new_holder_and_run_id, shows_stages, wall_clock
from orchestrator.config.sections import Config
from orchestrator.durable_files import owner_only_umask
from orchestrator.render.progress_screen import ProgressScreen
from orchestrator.run.job import JobSite, end_finished_restores
from orchestrator.run.journal import Journal, close_unfinished_steps
from orchestrator.subjects.up_down.invocation import Invocation
from states.model.facts import ClusterFacts
from states.model.job import JobKind
from states.rules.jobs import seen_job

Result = TypeVar("Result")


@contextmanager
def open_invocation(
    obj: dict[str, Path | None], config: Config, *, quiet: bool, kind: type[ProgressScreen] = ProgressScreen
) -> Iterator[Invocation]:
    """Open the journal and the screen of one run. Steps that an interrupted run left unfinished are reported once."""
    from orchestrator.logs import open_log

    with ExitStack() as stack:
        stack.enter_context(owner_only_umask())
        has_shares = bool(config.share or config.export)
        screen = kind(quiet=quiet, log=open_log(obj["log"]), in_stages=shows_stages(config), has_shares=has_shares)
        journal = stack.enter_context(Journal(journal_path(config), wall_clock))
        if left := close_unfinished_steps(journal):
            steps = ", ".join(intent.key for intent in left)
            screen.show_message(
                f"An earlier run was interrupted during {steps}. This run looks at the nodes and continues from there."
            )
        yield Invocation(
            config, journal, screen, partial(connect_to_nodes, config), new_holder_and_run_id()[0], wall_clock
        )


def carry_out_job(
    obj: dict[str, Path | None],
    config: Config,
    job: Callable[[JobSite], Awaitable[Result]],
    *,
    notice: str = "",
    quiet: bool = False,
) -> Result:
    """Carry out a job or a single step. `notice`: printed while it lasts."""

    async def run(typed: Invocation) -> Result:
        async with typed.job_site() as site:
            return await run_with_busy_notice(notice, partial(job, site), quiet=quiet or not notice)

    with open_invocation(obj, config, quiet=quiet) as typed:
        return anyio.run(run, typed)


def note_complete_restore(
    obj: dict[str, Path | None], config: Config, kind: JobKind, arguments: tuple[str, ...], facts: ClusterFacts
) -> None:
    """Note that a restore with these arguments has nothing left to do, in case that one was interrupted."""
    if seen_job(facts, kind) is not None:
        carry_out_job(obj, config, partial(end_finished_restores, kind=kind, arguments=arguments, facts=facts))
