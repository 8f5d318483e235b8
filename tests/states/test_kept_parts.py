"""The gate for the steps of the parts that `up` keeps in place."""

import pytest
from attrs import evolve

from states.machines.kept_part import Difference, PartState, step_for_part
from states.model.change import Change, consent_to
from states.model.goal import RunState
from states.model.state_enums import Layer
from states.planning.step_safety_gate import refuse_if_rule_violated
from tests.support.stack_cluster import CTDB, ONE, facts_of, goal_of, loaded, with_layer

LOSS = Change("The quota of sales shrinks.", needs_consent=True)


@pytest.mark.parametrize(
    ("mount", "agreed", "rule"),
    [
        (Layer.UP, [LOSS], None),
        (Layer.UP, [], "consent-to-loss"),
        (Layer.UP, [evolve(LOSS, words="The quota of files shrinks.")], "consent-to-loss"),
        (Layer.HUNG, [LOSS], "mount-answers"),
        (Layer.DOWN, [LOSS], "mount-answers"),
    ],
)
def test_a_step_needs_its_mount_and_the_consent_to_its_own_words(tmp_path, mount, agreed, rule):
    config = loaded(tmp_path, CTDB)
    name, goal = next(iter(config.mounts)), evolve(goal_of(config), agreed=consent_to(agreed))
    step = step_for_part("quotas", Difference(ONE, PartState.DIFFERENT, (LOSS,), name), "r0")
    refused = refuse_if_rule_violated(
        RunState(goal, with_layer(facts_of(config), f"mount {name}", mount)), goal.resources[0], step
    )
    assert (refused and refused.rule) == rule
