"""What the owner of a file server reads in place of the steps."""

from states.model.goal import Step
from states.model.profiles import PROFILES
from states.model.step_kinds import Action
from states.planning.plan_summary import stage_of
from states.subjects.fencing.steps import FENCE_PEER
from states.subjects.growth.steps import WIPE


def test_every_layer_has_a_stage_unless_it_changes_a_size():
    layers = {one for profile in PROFILES.values() for one in profile}
    without = {one.name for one in layers if stage_of(Step(Action.START_LAYER, "nas01", "", one.name)) is None}
    assert without == {"disks", "extended", "grown"}


def test_a_step_that_can_cost_data_or_a_node_is_told_in_full():
    assert [stage_of(Step(kind, "nas01", "r0")) for kind in (WIPE, FENCE_PEER, Action.DISTRUST)] == [None] * 3
