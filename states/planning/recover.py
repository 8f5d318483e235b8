"""What a recovery from split brain does next: the rows of its table, turned into steps and judged. None: the resource's own
machine goes on from here."""

from __future__ import annotations

from collections.abc import Iterator

from attrs import evolve

from states.consent import Record
from states.facts import Side
from states.goal import OF_A_VOLUME, Decision, Do, Kind, Ledger, Look, Reached, Refused, Run, Step, Steps, Waiting, Wanted
from states.machines import recovery
from states.machines.recovery import Case, case_of, stage
from states.rules.asked import REPAIR
from states.rules.invariants import judge
from states.table import On, Row, towards
from states.vocabulary import By, Recovery

R = Recovery
REMEDY: dict[Recovery, tuple[str, str]] = {
    # stage       rule                            what to type next
    R.CONFIRMED: ("no-discard-without-consent", "orchestrate recover-splitbrain {} --plan; then name the victim with --victim"),
    R.REFUSED:   ("look-before-connect",        "this is no split brain; to see what it is and what to type: orchestrate status"),
    R.SUSPECTED: ("fresh-facts",                "to see which node could not be read: orchestrate status"),
}


def decide_recovery(run: Run, wanted: Wanted, moves: tuple[Step, ...]) -> Decision | None:
    """The next step of this resource's recovery, after its layers' `moves`; None where there is none, or where the rest is the
    ordinary way up."""
    ledger = run.ledger
    case = case_of(run, wanted)
    if case is None:
        return None
    now = stage(case)
    parted_again = now is R.REFUSED and any(case.records)  # the two had met: the ordinary way up looks before it connects
    if now is R.RESTORED and case.managers:
        return Reached()  # the rest is its manager's
    if now in (R.RESYNCING, R.RESTORED, R.VICTIM_FENCED) or (now is R.REFUSED and case.pair.unseen) or parted_again:
        return None
    if any(side.suspended for side in case.pair.sides):
        return None  # said, and refused, in the resource's own words
    if ledger.in_flight and any(f":{wanted.name}:" in key for key in ledger.in_flight):
        return Waiting("answers", "steps are being carried out", None, wanted.name)
    stale = tuple(side.node for side in case.sides
                  if any(one.identifiers is None for one in side.each) and not run.facts.node(side.node).fresh)
    if stale:
        return Look(stale, "the generation identifiers have to be read")
    row = towards(recovery.TABLE, now, R.RESTORED, run.goal.direction, case)
    if row is None:
        return _refused(case, now)
    if moves:  # a node that was switched off has not even its module
        return Steps(moves)
    if row.by is By.AWAITED:
        return _wait(case, row)
    return _send(case, row, ledger)


def _refused(case: Case, now: Recovery) -> Decision:
    rule, remedy = REMEDY[now]
    name = case.pair.wanted.name
    words = (f"{side.node} {side.role.value}/{side.disk.value}" for side in case.sides)
    sides = "; ".join(words)
    if now is R.CONFIRMED:
        seen = f"the data has changed since {case.consent.victim} was chosen as the victim, so that choice is no longer valid: {sides}"
    elif now is R.REFUSED:
        ends = [f"{one.prediction.verdict.value}: {one.prediction.why}" for one in case.volumes]
        seen = f"{sides}; connecting would end in {'; '.join(dict.fromkeys(ends))}"
    else:
        seen = sides
    return Refused(rule, f"recover {name}", seen, remedy.format(name))


def _wait(case: Case, row: Row) -> Decision:
    wanted = case.pair.wanted
    if row.event == "evacuated":
        return Waiting("stack_stops", case.standing, None, wanted.name, (case.consent.victim,))
    return Waiting(row.event, row.because, wanted.connect_deadline, wanted.name, wanted.nodes)


def _send(case: Case, row: Row, ledger: Ledger) -> Decision:
    """Judge the row's steps and hand them out."""
    steps = []
    for step in _steps(case, row):
        failed = dict(ledger.failed).get(step.key)
        what = step.words
        if failed is not None:
            return Refused("step-failed", what, failed, REPAIR, Kind.FAILED)
        violation = judge(case.facts, step, case.pair.wanted, case.goal, row.rules, ledger)
        if violation is not None:
            return Refused(violation.rule, what, violation.evidence, violation.advice)
        steps.append(step)
    return Steps(tuple(steps))


def _steps(case: Case, row: Row) -> list[Step]:
    if row.step is None:
        raise ValueError(f"{row.event}: a row of ours without a step")
    sides = {On.VICTIM: (case.victim,), On.SURVIVOR: (case.survivor,)}.get(row.on, case.sides)
    common = Step(row.step, "", case.pair.wanted.name, because=row.because, event=row.event, says=_says(case, row.step))
    steps = [step for side in sides if _lacks(case, row.step, side.node) for step in _on(side, common)]
    return [evolve(step, peer=case.pair.wanted.peer_of(step.node)) if step.do in (Do.CONNECT, Do.DISCARD) else step for step in steps]


def _on(side: Side, step: Step) -> Iterator[Step]:
    """The step on one side: on each of several volumes that is without its disk, or on the resource."""
    if not side.volumes or step.do not in OF_A_VOLUME:
        expect = " ".join(str(one.identifiers) for one in side.each if one.identifiers)
        yield evolve(step, node=side.node, expect=expect, replaces=side.configured is True)
        return
    for one in side.volumes:
        if not one.attached:
            yield evolve(step, node=side.node, expect=str(one.identifiers or ""), replaces=one.configured is True,
                         volume=one.volume)


def _lacks(case: Case, do: Do, node: str) -> bool:
    """The node has not written down yet what it is to write down."""
    record = case.facts.node(node).record(case.pair.wanted.name)
    if do is Do.RECORD_CONSENT:
        return record is None or not record.consent.agrees(case.consent) or record.consent.by != case.consent.by
    if do is Do.RECORD_ARCHIVE:
        return record is None or record.saved != case.archive
    if do is Do.PAUSE_MANAGER:
        return any(name == node and not (fact.paused and fact.ours) for name, fact in case.managers)
    if do is Do.RESUME_MANAGER:
        return any(name == node and fact.ours for name, fact in case.managers)
    return do is not Do.FORGET or record is not None


def _says(case: Case, do: Do) -> str:
    """What is written down, or the name of the consent."""
    record = Record(case.consent)
    if do in (Do.PAUSE_MANAGER, Do.RESUME_MANAGER):
        return next(fact.called for _, fact in case.managers)
    if do is Do.RECORD_CONSENT:
        known = next((one for one in case.records if one is not None and one.consent.agrees(case.consent)), record)
        return evolve(known, consent=case.consent).text()
    return record.filed(case.archive).text() if do is Do.RECORD_ARCHIVE else case.consent.token
