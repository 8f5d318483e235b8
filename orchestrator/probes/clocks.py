"""The probe for clocks, and what keeps a wrong clock from misleading the other probes."""

from __future__ import annotations

from attrs import evolve

from orchestrator.node.clocks import ClockReader
from orchestrator.probes.probe import AlarmRule, Answer, Probe, Question
from states.health.clocks import CLOCK_WRONG, DATED_CODES, SUBJECT, clock_problem, time_sync_findings


async def _ask_clocks(question: Question) -> Answer:
    reader = ClockReader.at(question.now, question.remote, question.facts)
    seen = await reader.read(with_sync=question.thorough)
    if question.may_repair:
        await reader.note_verdict(seen)
    found = [clock_problem(seen.fault)] if seen.fault else []
    found += time_sync_findings(seen.clocks if question.thorough else ())
    return Answer(found, frozenset() if seen.clocks else frozenset({SUBJECT}), seen.silent)


CLOCKS = Probe(
    "clocks", _ask_clocks, AlarmRule((CLOCK_WRONG,), lambda *_: True, every_seconds=30, must_last_seconds=10)
)


def wary_of_clocks(probe: Probe) -> Probe:
    """Return a probe that starts no job while the clocks spoil the dates, and neither raises nor clears an alarm about
    a date then. It reads the clocks itself when it matters, because it may be asked just after a jump."""
    rule = probe.alarm
    if rule is None or not DATED_CODES & {kind.code for kind in rule.kinds}:
        return probe

    async def ask(question: Question) -> Answer:
        reader = ClockReader.at(question.now, question.remote, question.facts)
        is_spoilt = rule.gives_way and question.journal is not None and await reader.are_dates_spoilt()
        answer = await probe.ask(evolve(question, journal=None) if is_spoilt else question)
        raised, found = (
            [one for one in each if one.code in DATED_CODES] for each in (question.raised, answer.problems)
        )
        if found == raised or not (is_spoilt or await reader.are_dates_spoilt()):
            return answer
        return evolve(answer, problems=(*(one for one in answer.problems if one not in found), *raised))

    return evolve(probe, ask=ask)
