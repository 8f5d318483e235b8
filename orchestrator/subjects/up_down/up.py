"""`up`: restore a backup, start everything, and then go to DRBD 9, to thin pools, and onto new disks."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import AbstractContextManager
from typing import Protocol

import anyio

from orchestrator.advice_output import add_current_config_flag
from orchestrator.errors import RefusedError
from orchestrator.run.progress_listener import RunOutcome
from orchestrator.run.rolling_job import JobRequest, NodeWork
from orchestrator.subjects.backup.nodes import nodes_with
from orchestrator.subjects.backup.restore import restore_backup
from orchestrator.subjects.disk.job import work_on_disks
from orchestrator.subjects.preparation.probe import remove_sudo_rules
from orchestrator.subjects.quotas.apply import apply_quotas
from orchestrator.subjects.up_down.invocation import Invocation
from orchestrator.subjects.up_down.reach import reach_goal, run_to_goal
from orchestrator.subjects.up_down.restart import roll
from orchestrator.subjects.versions.convert import conversion_work, volumes_to_convert
from states.health.resync_summary import running_resyncs
from states.model.fast_evolve import evolve
from states.model.goal import Goal, GoalReached, Refused
from states.model.job import JobKind
from states.model.remedy import Advice
from states.model.state_enums import Direction
from states.rules.stale_copy import RULE as UNSURE
from states.subjects.backup.record import JobOnNode
from states.subjects.backup.restore import goal_without_servers
from states.subjects.upgrade.plan import next_node_to_upgrade
from states.subjects.versions.layout import BackingVolume, describe_conversion
from states.subjects.versions.problems import CONVERT


class Owner(Protocol):
    """The person who has typed `up`."""

    def accepts_old_data(self, refused: Refused) -> bool:
        """Whether to serve from a copy that may be out of date. False if nobody can be asked."""

    def agrees_to_conversion(self, volumes: list[BackingVolume]) -> bool:
        """Whether these volumes may be put into thin pools. False if nobody can be asked."""

    def watch_restore(self) -> AbstractContextManager[Callable[[JobOnNode], None]]:
        """Return what shows the progress of a backup's restore."""


def bring_up(typed: Invocation, goal: Goal, owner: Owner, *, waits: bool, converts: bool) -> RunOutcome:
    """`waits`: for the end of a resync. `converts`: the owner has agreed to thin pools already. Raises what the engine
    and the jobs raise."""

    def reach(wanted: Goal) -> RunOutcome:
        if typed.config.backup.restore:
            anyio.run(_rebuild, typed, wanted, owner)
        return run_to_goal(typed, wanted, waits=waits, last=True)

    try:
        outcome = reach(goal)
    except RefusedError as error:
        if error.refused.rule != UNSURE or not owner.accepts_old_data(error.refused):
            raise
        outcome = reach(evolve(goal, risks_old_data=True))
    if not goal.degraded and not running_resyncs(goal, outcome.facts):
        outcome = _upgrade_running_nodes(typed, goal, outcome)
    if not goal.degraded and typed.config.versions is not None:
        outcome = _convert_volumes(typed, outcome, owner, agreed=converts)
    if not goal.degraded and typed.config.prepare.disks and not running_resyncs(goal, outcome.facts):
        outcome = anyio.run(work_on_disks, typed, outcome)
    if typed.config.share:
        outcome = anyio.run(apply_quotas, typed, outcome)
    if not goal.degraded and typed.config.prepare.sudo_without_password is False:
        outcome = anyio.run(_end_sudo_without_password, typed, outcome)
    return outcome


async def _end_sudo_without_password(typed: Invocation, outcome: RunOutcome) -> RunOutcome:
    """It comes last, because this command may be root through that rule."""
    async with typed.connect() as remote:
        warnings = await remove_sudo_rules(typed.config, remote.transport, outcome.facts)
    return outcome._replace(reached=GoalReached((*outcome.reached.warnings, *warnings)))


async def _rebuild(typed: Invocation, goal: Goal, owner: Owner) -> None:
    """Mount the file systems, and restore the backup unless that was done."""
    config, facts = typed.config, await typed.look()
    if not all(nodes_with(config, facts, f"mount {name}") for name in config.mounts):
        facts = (await reach_goal(typed, goal_without_servers(goal), waits=False, prepares=True)).facts
    async with typed.job_site() as site:
        with owner.watch_restore() as show:
            has_restored = await restore_backup(site, facts, show)
    result = "is restored, with its files, users and passwords" if has_restored else "is restored already"
    typed.screen.show_message(
        f"The backup of {config.backup.restore} {result}. `up` will not restore it again. "
        "You can delete the line `restore` from cluster.toml with your next change to that file."
    )


def _upgrade_running_nodes(typed: Invocation, goal: Goal, outcome: RunOutcome) -> RunOutcome:
    """Restart each node that has to go to DRBD 9."""
    for _ in typed.config.storage_nodes:  # whether the next one can follow is known only afterwards
        node = next_node_to_upgrade(goal, outcome.facts)
        if isinstance(node, Refused):
            raise RefusedError(node)
        if node:
            typed.screen.show_message(f"Upgrading {node} to DRBD 9.")
            outcome = roll(typed, JobRequest(JobKind.UPGRADE, goal, [NodeWork(node)])).outcome.after(outcome)
    return outcome


def _convert_volumes(typed: Invocation, before: RunOutcome, owner: Owner, *, agreed: bool) -> RunOutcome:
    """Give each node the pool that versions need."""

    async def find() -> list[BackingVolume]:
        async with typed.connect() as remote:
            return await volumes_to_convert(remote, before.facts, typed.screen, agreed=agreed)

    if not (volumes := anyio.run(find)):
        return before
    if not (agreed or owner.agrees_to_conversion(volumes)):
        advice = Advice("to give both nodes thin pools, which cannot be undone", CONVERT)
        typed.screen.show_message(add_current_config_flag(f"warning: no versions are taken yet; {advice}"))
        return before
    for volume in volumes:
        typed.screen.show_message(describe_conversion(volume))
    goal, works = typed.config.build_goal(Direction.UP), list(map(conversion_work, volumes))
    return roll(typed, JobRequest(JobKind.CONVERSION, goal, works)).outcome.after(before)
