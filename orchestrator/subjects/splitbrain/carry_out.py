"""Carries out a recovery that a person has agreed to, and writes its reports."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import anyio
from attrs import asdict, evolve, frozen

from orchestrator.errors import OrchestrateError, RefusedError
from orchestrator.render.progress_screen import ProgressScreen
from orchestrator.run.engine import Engine
from orchestrator.run.journal import Journal, last_known_identifiers
from orchestrator.subjects.splitbrain.archive_room import ArchiveRoom
from orchestrator.subjects.splitbrain.assess import assessment_as_json
from orchestrator.subjects.splitbrain.file_changes import FileReport
from orchestrator.subjects.splitbrain.power_cycle import VictimPowerCycler, recovery_with_hung_victim
from orchestrator.subjects.splitbrain.report import (
    FinishedRecovery,
    records_since_consent,
    unreported_recovery,
    write_report,
)
from orchestrator.subjects.splitbrain.victim_saver import VictimSaver
from orchestrator.subjects.up_down.invocation import Invocation
from states.model.consent import Consent
from states.model.facts import ClusterFacts
from states.model.goal import Goal, GoalReached, RunLedger
from states.model.layer_names import plain_name
from states.subjects.splitbrain.assessment import SplitBrainAssessment, assess_split_brain, is_recovery_complete
from states.subjects.splitbrain.rules import hung_layer_names


@frozen
class SaveOptions:
    """What the command line says about the archives. See VictimSaver."""

    folder: Path
    waived: str
    image: bool
    read_all: bool
    changed_parts: bool

    def room(
        self, goal: Goal, facts: ClusterFacts, found: SplitBrainAssessment, victim: str, files: dict[str, FileReport]
    ) -> ArchiveRoom:
        """Return the room that the victim's archive needs. The files of a hung node do not count as unlistable, because
        they can be listed after its power cycle."""
        report = None if why_files_unreadable(goal, facts, found) else files.get(found.token)
        room = ArchiveRoom.of_victim(facts, found, victim)
        return evolve(room, files=report, image=self.image, changed_parts=self.changed_parts)


def why_files_unreadable(goal: Goal, facts: ClusterFacts, found: SplitBrainAssessment) -> str:
    """Why no file of this resource can be read by name now; "" if nothing is known to hang."""
    hung = [
        f"{plain_name(hangs[0])} hangs on {side.node}"
        for side in found.sides
        if (hangs := hung_layer_names(goal, facts.node(side.node)))
    ]
    return f"{' and '.join(hung)}. Which files differ can be seen after a power cycle" if hung else ""


@frozen
class RecoveryReportWriter:
    """Writes the report of each recovery that has ended into `folder`, beside the archives."""

    journal: Journal
    folder: Path
    screen: ProgressScreen

    def write_missing_reports(
        self, goal: Goal, facts: ClusterFacts, found: tuple[SplitBrainAssessment, ...]
    ) -> tuple[str, ...]:
        """Write the reports that an interrupted run did not write. Returns their resources."""
        written = []
        for one in found:
            consent = (
                unreported_recovery(self.journal.past, one.resource, self.folder)
                if is_recovery_complete(goal, facts, one.resource)
                else None
            )
            if consent is not None:
                self.write(consent, goal, facts, found)
                written.append(one.resource)
        return tuple(written)

    def write(self, consent: Consent, goal: Goal, facts: ClusterFacts, found: tuple[SplitBrainAssessment, ...]) -> None:
        """Write one report, and print where it is. `found`: the resources as they were before."""
        before = next(one for one in found if one.resource == consent.resource)
        place = before.agreed.saved if before.agreed is not None else ""
        ended = FinishedRecovery(
            consent,
            before,
            assess_split_brain(goal, facts, consent.resource),
            records_since_consent(self.journal.path, consent),
            place,
        )
        there = write_report(ended, self.folder)
        self.journal.write(
            {"kind": "reported", "resource": consent.resource, "token": consent.identifiers_token, "place": str(there)}
        )
        self.screen.show_message(f"{consent.resource}: a report of what was done, and why, is in {there}")


@frozen
class Recovered:
    """`facts`: what was seen at the end."""

    reached: GoalReached
    facts: ClusterFacts
    steps_sent: int


def carry_out_recovery(
    typed: Invocation, judged: Goal, goal: Goal, found: tuple[SplitBrainAssessment, ...], saving: SaveOptions
) -> Recovered:
    """Reach `goal`, which has the consents. `judged`: the part of it for which `found` was assessed. Raises the error
    that has ended the run, after it has reported each resource that was repaired all the same."""
    _write_consents_to_journal(typed.journal, found, goal.consents)
    outcome, engine = anyio.run(_run_recovery, typed, goal, saving)
    reports = RecoveryReportWriter(typed.journal, saving.folder, typed.screen)
    for consent in goal.consents:
        if isinstance(outcome, GoalReached) or is_recovery_complete(judged, engine.facts, consent.resource):
            reports.write(consent, judged, engine.facts, found)
    if not isinstance(outcome, GoalReached):
        raise outcome
    return Recovered(outcome, engine.facts, len(engine.ledger.sent))


def _write_consents_to_journal(
    journal: Journal, found: tuple[SplitBrainAssessment, ...], consents: tuple[Consent, ...]
) -> None:
    """Write to disk who agreed to what, and on what evidence, before anything is done."""
    for consent in consents:
        seen = next(one for one in found if one.resource == consent.resource)
        record: dict[str, Any] = {
            "kind": "consent",
            "resource": consent.resource,
            "victim": consent.victim,
            "by": consent.by,
        }
        journal.write({**record, "token": consent.identifiers_token, "seen": assessment_as_json(seen)})


async def _run_recovery(
    typed: Invocation, goal: Goal, saving: SaveOptions
) -> tuple[GoalReached | OrchestrateError, Engine]:
    """Return how the last run has ended, and that run. A victim that hangs is power-cycled between two runs."""
    journal, screen, run_id = typed.journal, typed.screen, typed.new_run_id()
    with screen:
        async with typed.connect() as remote:
            saver = VictimSaver(typed.config, remote, consents=goal.consents, watch=screen, **asdict(saving))

            def make_engine(run_id: str) -> Engine:
                ledger = RunLedger(newest=last_known_identifiers(journal.past))
                return Engine(remote, journal, goal, typed.holder, run_id, screen, ledger, saver=saver)

            engine = make_engine(run_id)
            try:
                try:
                    return await engine.run(), engine
                except RefusedError:
                    hung = recovery_with_hung_victim(goal, engine.facts)
                    if hung is None or not typed.config.has_fence_agent(hung.victim):
                        raise
                    cycler = VictimPowerCycler(remote, journal, goal, typed.holder, f"{run_id}p", screen)
                    await cycler.cycle_if_still_hung(hung)
                    engine = make_engine(f"{run_id}r")
                    return await engine.run(), engine
            except OrchestrateError as error:
                return error, engine
