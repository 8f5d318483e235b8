"""A step leads where its row says. The golden plans are replayed, and the facts that are expected after each step are
classified again."""

from __future__ import annotations

from collections import defaultdict
from functools import cache
from itertools import groupby

import pytest
from attrs import frozen

from fixtures.situations import situations
from states.machines.all_tables import JOBS, LISTS, MACHINE_OF_ROW, MACHINES
from states.machines.backing_disk import BackingDisk
from states.machines.degraded import classify_lone_side
from states.machines.resource import classify_pair, classify_single_side, worst_pair
from states.model.copy_age import ledger_preferring_last_primary
from states.model.fencing_arbiter import Failover
from states.model.goal import RunState, Step
from states.model.state_enums import Layer, Recovery, Resource, Role
from states.model.state_table import OnNodes
from states.planning.expected_effects import facts_after_event, facts_after_steps
from states.planning.plan import ledger_after_steps
from states.rules.backing_disk_repair import is_disk_use_unrecorded
from states.rules.doubted_disk import classify_doubt
from states.subjects.drift.facts import cluster_service_records, kernel_setting_differences, removed_parts_still_running
from states.subjects.drift.steps import Drift, growth_state, settings_state
from states.subjects.growth.plan import steps_to_keep_existing_data
from states.subjects.growth.steps import Size, shortfalls, sides_of_each_volume
from states.subjects.installation.steps import Setup, setup_state
from states.subjects.quorum.table import TieBreakerLink, classify_tie_breaker_link
from states.subjects.splitbrain.table import current_recovery_stage, recovery_case_for
from states.subjects.upgrade.steps import Upgrade, identifier_state, metadata_state, node_state
from states.subjects.witness.installation import Enrolment, enrolment_state
from states.subjects.witness.plan import classify_rounds
from states.subjects.witness.table import Rounds
from tests.support.golden_plans import ARROWS, planned

ALSO_REACHES = {
    # what comes next is done already, or is not needed
    "resource:attach:Down": {"Secondary"},
    "resource:step_down:Diverged": {"Attached"},
    "witness:leave_round:Used": {"Won"},
    "recovery:demote:VictimEvacuated": {"Predicted"},
    "room:resize:SmallDevice": {"SmallFileSystem"},
    "installation:copy_program:NoProgram": {"Admitted"},
    "installation:exchange_keys:Copied": {"AsWished"},
    "witness-installation:start_guard:NoGuard": {"AsWished"},
    # the same, or another cluster manager has to be paused first
    "recovery:agree:Assessed": {"Managed", "VictimEvacuated", "VictimDemoted"},
    # the comparison has two results
    "backing-disk:compare_samples:Sampled": {"Differs"},
    # a third copy is still away
    "resource:promote:Secondary": {"Degraded"},
}
"""States beside its target that a row's step reaches in some situation."""
MISSES_ITS_TARGET = {
    # These lead back to their source in the table, so that they are taken first. The pair does not stay there.
    "resource:hand_over_one_disk:Down": {"Unknown"},
    "resource:promote_on_one_disk:Down": {"Unknown"},
    "resource:demote_degraded:Degraded": {"Down"},
    "resource:demote_diverged:Diverged": {"StandAlone"},
    # in these situations the victim serves nothing
    "recovery:pause:Managed": {"VictimDemoted"},
}
IN_NO_PLAN = {
    *(
        f"resource:take_down_{name}"
        for name in ("stand_alone:StandAlone", "split_brain:SplitBrain", "diverged:Diverged")
    ),
    *(f"resource:take_down_{name.lower()}:{name}" for name in ("Unrelated", "Unconfigured", "Inconsistent")),
    *(name for name in ARROWS if name.startswith("addresses:")),  # tests/ctdb/test_move.py
    *(name for name in ARROWS if name.partition(":")[0] in JOBS),  # tests/jobs
    "layer:resize:Failed",  # a rule always refuses it
    # only a command takes these
    "resource:verify:Primary",
    "room:wipe:OldData",
    "recovery:fenced:Consented",
    "recovery:taken_back:Consented",
    "recovery:taken_back:Assessed",
}
OF_MACHINES = [name for name, row in ARROWS.items() if MACHINE_OF_ROW[row] not in LISTS]


@frozen
class After:
    """What a plan expects after a step, and after those of the same row that are sent with it."""

    run: RunState
    step: Step

    @property
    def wanted(self):
        return self.run.goal.resources.find(self.step.resource)

    @property
    def node(self):
        return self.run.facts.node(self.step.node)

    @property
    def side(self):
        side = self.node.side(self.step.resource)
        return side if self.step.volume is None else side.of_volume(self.step.volume)

    @property
    def sides(self):
        return self.run.facts.resource_sides(self.wanted.name, self.wanted.nodes)

    @property
    def pair(self):
        return worst_pair(self.run.facts, self.wanted, self.run.ledger)


def resource(after):
    row = after.step.row
    if MACHINE_OF_ROW[row] == "alone":
        return classify_lone_side(after.side, row.way)
    of_one_side = row.on in (OnNodes.EACH, OnNodes.LACKING)
    return classify_single_side(after.side) if of_one_side else classify_pair(after.pair)


def layer(after):
    return after.node.layer_for_resource(after.step.layer, after.step.resource).state


def recovery(after):
    case = recovery_case_for(after.run, after.wanted)
    return Recovery.RESTORED if case is None else current_recovery_stage(case)


def rounds(after):
    nodes = (
        after.run.facts.node(one.node) for one in sorted(after.sides, key=lambda one: one.role is not Role.PRIMARY)
    )
    return classify_rounds(after.run.goal, *nodes)


def size(after):
    if steps := steps_to_keep_existing_data(after.pair):
        return steps[0].row.source
    volumes = sides_of_each_volume(after.run.facts, after.wanted)
    found = (one.state for sides in volumes for one in shortfalls(sides, after.wanted))
    return min(found, key=list(Size).index, default=Size.AS_WISHED)


def setup(after):
    return setup_state(after.run.goal, after.run.facts, after.node.name, after.node.installation)


def enrolment(after):
    in_use = after.step.row.source is not Enrolment.UNWANTED
    return enrolment_state(after.run.goal, after.run.facts, after.node, in_use=in_use)


def upgrade(after):
    peer = next(one for one in after.sides if one.node != after.step.node)
    found = (state for one in after.side.each for state in (metadata_state(one), identifier_state(one, peer)))
    return node_state(after.node, after.step.resource) or min(found, key=list(Upgrade).index)


def tie_breaker(after):
    return classify_tie_breaker_link(after.side, after.wanted)


def drift(after):
    goal = after.run.goal
    if any(removed_parts_still_running(goal, record) for record in cluster_service_records(goal, after.node)):
        return Drift.LEFTOVERS
    if after.wanted is None:
        return Drift.AS_WISHED
    if after.side.attached and not after.side.trying:
        return Drift.DISCONNECTED
    return min(settings_state(kernel_setting_differences(after.side)), growth_state(after.sides), key=list(Drift).index)


def backing_disk(after):
    volume = after.side.volume
    if doubts := {classify_doubt(after.pair, side) for side in after.pair.sides} - {BackingDisk.FREE}:
        return doubts.pop()
    if is_disk_use_unrecorded(after.side):
        return BackingDisk.UNRECORDED
    return BackingDisk.HELD if volume.holders else BackingDisk.TOUCHED if volume.touched else BackingDisk.FREE


def failover(after):
    if after.step.victim:
        return Failover.FENCED if after.step.victim in after.run.facts.nodes_known_off else Failover.LOST
    if after.node.leaving:
        return Failover.SHUTTING_DOWN if after.side.role is Role.PRIMARY else Failover.LEAVING
    return Failover.REPLACED if after.side.role is Role.PRIMARY else Failover.LEAVING


CLASSIFIERS = {
    Resource: resource,
    Layer: layer,
    Recovery: recovery,
    Rounds: rounds,
    Size: size,
    Setup: setup,
    Enrolment: enrolment,
    Upgrade: upgrade,
    TieBreakerLink: tie_breaker,
    Drift: drift,
    BackingDisk: backing_disk,
    Failover: failover,
}


def replay(case):
    """Each step of the plan, with what is expected after it."""
    goal, facts = case.goal, case.facts
    ledger = ledger_preferring_last_primary(goal, facts, case.ledger)
    wanted = {one.name: one for one in goal.resources}
    for _, group in groupby(planned(case).items, lambda item: item.step.row if item.step else item.key):
        items = list(group)
        steps = tuple(item.step for item in items if item.step)
        if not steps:
            facts = facts_after_event(facts, items[0].waiting, wanted.get(items[0].waiting.resource))
            continue
        facts, ledger = facts_after_steps(facts, steps, wanted, goal.stack), ledger_after_steps(ledger, steps)
        yield from (After(RunState(goal, facts, ledger), step) for step in steps)


@cache
def states_reached():
    """For each row, the states that its step is expected to reach, each with one situation in which it does."""
    reached = defaultdict(dict)
    for case in situations():
        for after in replay(case):
            row = after.step.row
            if MACHINE_OF_ROW[row] not in LISTS:
                reached[row].setdefault(CLASSIFIERS[type(row.source)](after).value, case.name)
    return reached


@pytest.mark.parametrize("arrow", [name for name in OF_MACHINES if name not in IN_NO_PLAN])
def test_a_step_is_expected_to_reach_the_target_of_its_row(arrow):
    row = ARROWS[arrow]
    reached, others = states_reached()[row], MISSES_ITS_TARGET.get(arrow) or ALSO_REACHES.get(arrow, set())
    assert row.target.value not in others
    assert set(reached) - others == (set() if arrow in MISSES_ITS_TARGET else {row.target.value}), reached
    assert others <= set(reached), "delete it from the list"


def test_only_the_listed_rows_are_in_no_plan():
    assert {name for name in OF_MACHINES if not states_reached()[ARROWS[name]]} == IN_NO_PLAN


@pytest.mark.parametrize("name", MACHINES)
def test_a_step_without_a_condition_leaves_its_state(name):
    """Otherwise it would be taken for ever. A verify changes nothing, and is taken once, on request."""
    loops = [row.event for row in MACHINES[name] if row.step and row.source is row.target and row.when is None]
    assert loops == (["verify"] if name == "resource" else [])
