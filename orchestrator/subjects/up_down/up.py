"""`up`: carries out the plan of `plan_up.py`, and looks again wherever an earlier stage has changed something."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Sequence
from contextlib import AbstractContextManager, nullcontext
from functools import partial
from typing import NamedTuple, Protocol

import anyio
from attrs import Factory, define, frozen

from orchestrator.advice_output import add_current_config_flag
from orchestrator.errors import RefusedError
from orchestrator.node.look_at_all import look_at_all_nodes
from orchestrator.node.script_runner import NodeReply, NodeScriptRunner
from orchestrator.probes.kept_part import KeptPart
from orchestrator.probes.probe import Question
from orchestrator.run.progress_listener import RunOutcome
from orchestrator.run.rolling_job import JobRequest, NodeWork
from orchestrator.subjects.backup.nodes import nodes_with
from orchestrator.subjects.backup.restore import restore_backup
from orchestrator.subjects.disk.job import work_on_disks
from orchestrator.subjects.preparation.run import prepare_servers
from orchestrator.subjects.rehearsal.request import nodes_to_rehearse, rehearse_now
from orchestrator.subjects.shares.kept_folders import KeptFolders
from orchestrator.subjects.shares.trial import find_refusing_shares
from orchestrator.subjects.symptoms.addresses import find_taken_addresses
from orchestrator.subjects.up_down.invocation import Invocation
from orchestrator.subjects.up_down.kept_parts import LAST_PARTS, PARTS, KeptParts, SeenParts, keep_parts, look_at_parts
from orchestrator.subjects.up_down.plan_up import UpPlan, find_obstacle, plan_up
from orchestrator.subjects.up_down.reach import reach_goal, show_what_would_be_undone
from orchestrator.subjects.up_down.restart import roll
from orchestrator.subjects.versions.convert import conversion_work, volumes_to_convert
from states.diagnosis.take_over_doubts import rehearsal_problems
from states.health.resync_summary import running_resyncs
from states.health.unserved import SHARE_REFUSES, facts_with_probed_outages
from states.model.change import CONSENT_RULE, YES_FLAG, Change, consent_to, lacking_consent
from states.model.facts import ClusterFacts
from states.model.fast_evolve import evolve
from states.model.goal import Goal, GoalReached, Refused
from states.model.job import JobKind
from states.model.problem import Problem
from states.model.remedy import UP, Advice
from states.model.state_enums import Direction
from states.rules.stale_copy import RULE as UNSURE
from states.subjects.backup.record import JobOnNode
from states.subjects.backup.restore import goal_without_servers
from states.subjects.upgrade.plan import next_node_to_upgrade
from states.subjects.versions.layout import BackingVolume, describe_conversion
from states.subjects.versions.problems import CONVERT

REHEARSING = "Testing that a take-over would work. That can take a few minutes, and clients notice nothing."


class Owner(Protocol):
    """The person who has typed `up`."""

    def accepts_old_data(self, refused: Refused) -> bool:
        """Whether to serve from a copy that may be out of date. False if nobody can be asked."""

    def agrees_to(self, changes: Sequence[Change]) -> bool:
        """Whether these changes may be made, of which some take something away. False if nobody can be asked."""

    def agrees_to_conversion(self, volumes: list[BackingVolume]) -> bool:
        """Whether these volumes may be put into thin pools. False if nobody can be asked."""

    async def wait_for(self, look: Callable[[], Awaitable[UpPlan]]) -> UpPlan:
        """Make the plan, and show meanwhile that the nodes are being looked at."""

    def watch_restore(self) -> AbstractContextManager[Callable[[JobOnNode], None]]:
        """Return what shows the progress of a backup's restore."""


@frozen
class UpRequest:
    """`waits`: for the end of a resync. `converts`, `agrees`: the owner has agreed already, to thin pools and to all
    changes. `kept_folders`: lines that cluster.toml still has to get."""

    goal: Goal
    waits: bool = True
    converts: bool = False
    agrees: bool = False
    kept_folders: KeptFolders | None = None


class UpOutcome(NamedTuple):
    """`changes`: all that `up` has changed for the owner."""

    run: RunOutcome
    changes: tuple[Change, ...]


class ConsentNeededError(RefusedError):
    """Nothing was changed yet. `changes`: all of the plan."""

    def __init__(self, changes: Sequence[Change], lacking: Sequence[Change]) -> None:
        seen = " ".join(one.words for one in lacking).removesuffix(".")
        super().__init__(Refused(CONSENT_RULE, "apply cluster.toml", seen, Advice("to agree", (*UP, YES_FLAG))))
        self.changes = changes


def bring_up(typed: Invocation, request: UpRequest, owner: Owner) -> UpOutcome:
    """Raises what the engine and the jobs raise."""
    started = _start_with_answers(typed, request, owner)
    goal, planned, outcome = evolve(started.goal, risks_old_data=False), started.planned, started.outcome
    if not goal.degraded and not running_resyncs(goal, outcome.facts):
        outcome = _upgrade_running_nodes(typed, goal, outcome)
    if planned.may_convert and typed.config.versions is not None:
        outcome = _convert_volumes(typed, outcome, owner, agreed=request.converts)
    if planned.may_change_disks and typed.config.prepare.disks and not running_resyncs(goal, outcome.facts):
        outcome = anyio.run(work_on_disks, typed, outcome)
    last = anyio.run(_keep_parts, typed, goal, outcome.facts, LAST_PARTS, planned.parts if not outcome.sent else {})
    warnings = tuple(dict.fromkeys((*planned.preparation.warnings, *outcome.reached.warnings, *last.warnings)))
    changes = tuple(dict.fromkeys((*started.changes, *last.changes)))
    return UpOutcome(RunOutcome(GoalReached(warnings), outcome.facts, outcome.sent + last.sent), changes)


class _Started(NamedTuple):
    goal: Goal
    planned: UpPlan
    outcome: RunOutcome
    changes: tuple[Change, ...]


def _start_with_answers(typed: Invocation, request: UpRequest, owner: Owner) -> _Started:
    """An answer takes time, so the plan is made again after each one."""
    while True:
        goal = request.goal
        try:
            return anyio.run(_start, typed, request, owner)
        except ConsentNeededError as error:
            if not owner.agrees_to(error.changes):
                raise
            goal = evolve(goal, agreed=consent_to(error.changes))
        except RefusedError as error:
            if error.refused.rule != UNSURE or goal.risks_old_data or not owner.accepts_old_data(error.refused):
                raise
            goal = evolve(goal, risks_old_data=True)
        request = evolve(request, goal=goal)


async def _start(apart: Invocation, request: UpRequest, owner: Owner) -> _Started:
    """Plan, and make the pair serve, over one connection to each node."""
    config, goal, kept = apart.config, request.goal, request.kept_folders
    async with apart.connect() as remote:
        typed = apart.over(remote)
        look = partial(find_obstacle, remote, goal) if goal.degraded else partial(plan_up, remote, goal, typed.clock())
        planned = await owner.wait_for(look)
        if planned.obstacle is not None:
            if planned.in_force is not None and not goal.replaces_config:
                show_what_would_be_undone(config, planned.in_force, typed.screen)
            raise RefusedError(planned.obstacle)
        added = tuple(kept.changes if kept else ())
        goal = _with_consent(goal, (*planned.changes, *added), agrees=request.agrees)
        if kept is not None:
            kept.write(config)
        prepared = (
            await _prepare(typed, remote) if planned.preparation.items else RunOutcome(GoalReached(), planned.facts, 0)
        )
        if config.backup.restore:
            await _rebuild(typed, goal, owner)
        is_known = planned.has_no_steps and not config.backup.restore
        ending = _Ending(typed, goal, planned.parts if is_known else {})
        if is_known and not planned.whole.items:  # now, because the supervisors get busy after each lease
            ending.tried = await _try_as_client(remote, planned.facts)
        ahead = (lambda node: NodeReply(planned.facts.node(node))) if is_known else None
        outcome = await reach_goal(typed, goal, waits=request.waits, ending=ending, ahead=ahead)
    outcome = outcome._replace(reached=GoalReached(prepared.reached.warnings + outcome.reached.warnings))
    return _Started(goal, planned, outcome.after(prepared), (*planned.edits, *added, *ending.changes))


def _with_consent(goal: Goal, changes: Sequence[Change], *, agrees: bool) -> Goal:
    """Raises ConsentNeededError."""
    if agrees or goal.apply_config:
        return evolve(goal, agreed=consent_to(changes))
    if lacking := lacking_consent(changes, goal.agreed):
        raise ConsentNeededError(changes, lacking)
    return goal


async def _prepare(typed: Invocation, remote: NodeScriptRunner) -> RunOutcome:
    with typed.screen:
        sent, warnings = await prepare_servers(remote, typed.journal, typed.holder, typed.new_run_id(), typed.screen)
    for warning in warnings:
        typed.screen.show_message(f"warning: {warning}")
    return RunOutcome(GoalReached(warnings), ClusterFacts(), sent)


async def _keep_parts(
    typed: Invocation, goal: Goal, facts: ClusterFacts, parts: Sequence[KeptPart], known: SeenParts
) -> KeptParts:
    """`known`: what the plan has seen, if nothing was changed since."""
    async with typed.job_site() as site:
        question = Question(site.remote.in_turns(), facts, typed.clock())
        seen = {one: known[one] for one in parts} if known else await look_at_parts(question, parts)
        with typed.screen if not typed.screen.is_open else nullcontext():
            return await keep_parts(site, goal, question, seen, typed.screen.show_count)


async def _try_as_client(remote: NodeScriptRunner, facts: ClusterFacts) -> list[Problem]:
    shares = await find_refusing_shares(remote.config, remote.transport, facts)
    return [*(one for one in shares if one.kind is SHARE_REFUSES), *await find_taken_addresses(remote, facts)]


@define
class _Ending:
    """Keeps the parts in place, and then tries whether clients get in, and whether a take-over would work. `known`,
    `tried`: what was seen before the run, which counts only if the run sends nothing."""

    typed: Invocation
    goal: Goal
    known: SeenParts
    tried: list[Problem] | None = None
    changes: list[Change] = Factory(list)

    async def finish(self, facts: ClusterFacts, *, has_sent: bool, is_copying: bool) -> RunOutcome:
        """See `Ending`."""
        typed = self.typed
        kept = await _keep_parts(typed, self.goal, facts, PARTS, {} if has_sent else self.known)
        self.changes += kept.changes
        found, self.known, self.tried = None if has_sent else self.tried, {}, None
        async with typed.connect() as remote:
            found = await _try_as_client(remote, facts) if found is None else found
            warnings = [*(one.warning for one in found), *kept.warnings]
            if not is_copying and (nodes := nodes_to_rehearse(facts)):
                typed.screen.show_stage(REHEARSING)
                await rehearse_now(remote, nodes)
                facts = await look_at_all_nodes(remote)
        warnings += () if is_copying else (f"{one.what}: {one.evidence}" for one in rehearsal_problems(facts))
        return RunOutcome(GoalReached(tuple(warnings)), facts_with_probed_outages(facts, found), kept.sent)


async def _rebuild(typed: Invocation, goal: Goal, owner: Owner) -> None:
    """Mount the file systems, and restore the backup unless that was done."""
    config, facts = typed.config, await typed.look()
    if not all(nodes_with(config, facts, f"mount {name}") for name in config.mounts):
        facts = (await reach_goal(typed, goal_without_servers(goal), waits=False)).facts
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
