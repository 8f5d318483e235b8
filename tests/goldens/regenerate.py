"""`python -m tests.goldens.regenerate`: write every situation's plan, the facts after it, its diagnosis, its outputs,
and what the page shows of it.

Read the diff before you commit.
"""

from __future__ import annotations

from fixtures.situations import HERE, situations
from fixtures.situations.outputs import outputs_text
from fixtures.situations.write import diagnoses_text, facts_text, plan_text
from states.planning.plan import build_plan
from tests.web import document_support


def main() -> None:
    """Write plan.txt and after.toml of every case."""
    document_support.write()
    (HERE / "diagnoses.txt").write_text(diagnoses_text(situations()))
    (HERE / "outputs.txt").write_text(outputs_text(situations()))
    for situation in situations():
        planned = build_plan(situation.goal, situation.facts, situation.ledger)
        (HERE / situation.name / "plan.txt").write_text(plan_text(situation, planned))
        (HERE / situation.name / "after.toml").write_text(facts_text(planned.after, situation.goal.stack))


if __name__ == "__main__":
    main()
