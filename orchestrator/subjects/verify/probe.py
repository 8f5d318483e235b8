"""Reports what the last verifies have found."""

from __future__ import annotations

from orchestrator.probes.probe import AlarmRule, Answer, Probe, Question
from orchestrator.subjects.verify.scheduler import verify_schedule_of
from states.machines.resource import worst_pair
from states.model.goal import RunLedger
from states.model.problem import Problem
from states.model.verify_record import VerifyRecord
from states.subjects.verify.rules import BLOCKS_DIFFER, blocks_differ_alarm
from states.subjects.verify.schedule import VERIFY_OVERDUE, verify_overdue_alarm


async def _ask_verifies(question: Question) -> Answer:
    """Report verifies that have found differing blocks, or are overdue. Starts nothing on a node."""
    config, facts, known = question.config, question.facts, question.read_verifies()
    if known.records is None:  # the journal may be out of date
        return Answer(silent=frozenset(config.resource))
    found: list[Problem | None] = [
        blocks_differ_alarm(one) for one in known.last_results(config.resource) if one.blocks
    ]
    for name in filter(config.supervise.verify_days_of, config.resource):
        wanted = config.wanted_resource_state(name)
        if not any(facts.node(node).maintenance for node in wanted.nodes):
            pair, record = worst_pair(facts, wanted, RunLedger()), known.records.get(name, VerifyRecord())
            schedule = verify_schedule_of(config, pair)
            found.append(verify_overdue_alarm(pair, schedule, record, question.now, known.failures.get(name, "")))
    return Answer(filter(None, found))


PROBES = (
    Probe("verifies", _ask_verifies, AlarmRule((BLOCKS_DIFFER, VERIFY_OVERDUE), lambda *_: True, every_seconds=5)),
)
