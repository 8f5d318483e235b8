"""The order of a recovery: assess, take the consent, check the room, carry it out, and report."""

from __future__ import annotations

import getpass
import socket
from collections.abc import Callable
from functools import partial

import anyio
from attrs import evolve, frozen

from orchestrator.errors import RefusedError, StepFailedError
from orchestrator.run.job import JobSite
from orchestrator.run.journal import Journal
from orchestrator.subjects.splitbrain.archive import free_bytes
from orchestrator.subjects.splitbrain.archive_room import (
    ArchiveRoom,
    refuse_if_archives_do_not_fit,
    refuse_if_mount_hides_archives,
)
from orchestrator.subjects.splitbrain.assess import assess_chosen_pair
from orchestrator.subjects.splitbrain.carry_out import (
    Recovered,
    RecoveryReportWriter,
    SaveOptions,
    carry_out_recovery,
    why_files_unreadable,
)
from orchestrator.subjects.splitbrain.compare_files import approximate_file_report, with_user_names
from orchestrator.subjects.splitbrain.discard_consent import OperatorChoice, decide_consents
from orchestrator.subjects.splitbrain.file_changes import FileReport
from orchestrator.subjects.splitbrain.save_request import VictimAndSurvivor
from orchestrator.subjects.up_down.invocation import Invocation
from states.machines.requests import COMPARE_FILES
from states.model.consent import Consent
from states.model.facts import ClusterFacts
from states.model.goal import Goal, GoalReached
from states.subjects.splitbrain.assessment import SplitBrainAssessment

Look = Callable[[], tuple[Goal, ClusterFacts]]


@frozen
class RecoveryRequest:
    """What the owner has typed. `shown`: the token of a plan. `every`: all resources were named at once."""

    resources: tuple[str, ...]
    victim: str | None
    shown: str | None
    saving: SaveOptions
    every: bool


def recover(typed: Invocation, request: RecoveryRequest, look: Look) -> tuple[Recovered, tuple[Consent, ...]]:
    """Repair the split brains, and write the reports. Returns no consent if there was nothing to repair. Raises
    RefusedError, and what a run raises."""
    config, journal, saving = typed.config, typed.journal, request.saving

    def assess(whole: Goal, facts: ClusterFacts) -> tuple[Goal, tuple[SplitBrainAssessment, ...]]:
        fenceable = config.nodes_with_fence_agent
        token = request.shown and request.shown.partition("-")[0]
        return assess_chosen_pair(whole, facts, request.resources, fenceable, request.victim, token)

    whole, facts = look()
    goal, found = assess(whole, facts)
    repaired = RecoveryReportWriter(journal, saving.folder, typed.screen).write_missing_reports(goal, facts, found)
    found = tuple(one for one in found if one.resource not in repaired)
    last_shown = _last_shown_consent_tokens(journal, found)
    choice = OperatorChoice(f"{getpass.getuser()} at this machine", request.victim, request.shown, last_shown)
    try:
        consents = decide_consents(goal, facts, found, choice, one=not request.every)
    except RefusedError:  # the nodes are not looked at in the same moment: the sides may have connected in between
        whole, facts = look()
        goal, found = assess(whole, facts)
        consents = decide_consents(goal, facts, found, choice, one=not request.every)
    if not consents:
        nothing = "Nothing to repair: no resource has a split brain."
        typed.screen.show_message(f"{' and '.join(repaired)}: repaired already." if repaired else nothing)
        return Recovered(GoalReached(), facts, 0), ()
    _refuse_without_room(typed, whole, facts, found, consents, saving)
    return carry_out_recovery(typed, goal, evolve(whole, consents=consents), found, saving), consents


def _refuse_without_room(
    typed: Invocation,
    goal: Goal,
    facts: ClusterFacts,
    found: tuple[SplitBrainAssessment, ...],
    consents: tuple[Consent, ...],
    saving: SaveOptions,
) -> None:
    """Raises RefusedError if the archives of recoveries that have not begun may not fit, or if a mount would hide
    them."""
    config = typed.config
    victims = {one.resource: one.victim for one in consents}
    if not saving.waived and (host := socket.gethostname()) in config.node:
        refuse_if_mount_hides_archives(saving.folder, config.mounts, facts.node(host), victims.values())
    new = [one for one in found if one.resource in victims and one.agreed is None]

    def rooms(files: dict[str, FileReport]) -> list[ArchiveRoom]:
        return [saving.room(goal, facts, one, victims[one.resource], files) for one in new]

    if saving.waived or sum(room.most_bytes for room in rooms({})) <= free_bytes(saving.folder):
        return
    changed = tuple(one for one in new if one.harmless != victims[one.resource])

    async def compare() -> dict[str, FileReport]:
        async with typed.job_site() as site:
            return await list_differing_files(site, goal, facts, changed)

    with typed.screen:
        typed.screen.show_stage("Comparing the files on both nodes, to see whether the archive fits ...")
        files = anyio.run(compare)
    refuse_if_archives_do_not_fit(rooms(files), saving.folder)


def _last_shown_consent_tokens(journal: Journal, found: tuple[SplitBrainAssessment, ...]) -> dict[str, str]:
    """The token that --plan showed last on this machine, for each resource and its two nodes."""
    thirds = {one.resource: one.third for one in found}
    return {
        record["resource"]: str(record.get("shown", record["token"]))
        for record in journal.past
        if record["kind"] == "assessed" and record.get("third", "") == thirds.get(record["resource"], "")
    }


async def list_differing_files(
    site: JobSite, goal: Goal, facts: ClusterFacts, found: tuple[SplitBrainAssessment, ...]
) -> dict[str, FileReport]:
    """List which files differ, by the token of each of these splits. Both nodes keep writing, so the
    list is approximate. It has both sides' changes, so either node can stand in for the victim. If a node's stack
    hangs, no file is read, because reading would hang, too."""
    reports = {}
    for one in found:
        victim, survivor = one.sides[1].node, one.sides[0].node
        if why := why_files_unreadable(goal, facts, one):
            reports[one.token] = FileReport(victim, survivor, unmapped=(why,))
            continue
        request = VictimAndSurvivor(one.resource, victim, survivor)
        compare = partial(approximate_file_report, site.remote, request, is_counted=one.ancestor)
        try:
            report = await site.carry_out(COMPARE_FILES, victim, facts, compare)
            reports[one.token] = await with_user_names(site.remote, report)
        except StepFailedError as why:  # the rest of the evidence is worth showing all the same
            unseen = f"no file could be read: {why}"
            reports[one.token] = FileReport(victim, survivor, approximate=True, unmapped=(unseen,))
    return reports
