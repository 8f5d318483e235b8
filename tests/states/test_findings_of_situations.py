"""What holds for the findings of `check` in every golden situation."""

from __future__ import annotations

import re

import pytest
from attrs import evolve

from fixtures.situations import situations
from orchestrator.cli import cli
from states.health.cluster_findings import collect_findings
from states.model.remedy import PROGRAM, UP
from states.model.state_enums import Direction
from states.planning.plan import build_plan

CHECKED = [one for one in situations() if one.goal.direction is Direction.UP]


@pytest.mark.parametrize("situation", CHECKED, ids=lambda one: one.name)
def test_each_finding_comes_once_with_advice_that_can_be_followed(situation):
    goal, facts = evolve(situation.goal, unasked=False, consents=()), situation.facts
    found = collect_findings(goal, facts)
    assert len({(one.key, one.evidence) for one in found}) == len(found)
    for one in found:
        command = one.advice.command
        assert one.advice.is_actionable, one
        assert not re.search(r"\b(NODE|NAME|RESOURCE|FILE)\b", " ".join(command)), one
        if command[:1] == (PROGRAM,):
            cli.get_command(None, command[1]).make_context(command[1], list(command[2:]))
        elif command:
            assert facts.node(one.advice.machine).reachable, one
        if command == UP and one.advice.first is None:
            plan = build_plan(goal, facts)
            assert plan.items or plan.refused.advice == one.advice, one
