"""The goldens leave nothing out: every state, row, rule, kind of step and verdict is in some of them, or it is said why
not."""

from __future__ import annotations

from collections.abc import Iterator
from enum import Enum

from fixtures.rules import layer_step_violation, step_violation
from fixtures.situations import NAMES, Situation, situations
from states.diagnosis.stuck_refusals import WAY_OUT
from states.handshake import HandshakeVerdict
from states.machines.all_tables import JOBS, MACHINES, STEP_KINDS
from states.machines.resource import PLANNED, classify_pair, worst_pair
from states.machines.resource_pair import Pair
from states.model.facts import DrbdGeneration
from states.model.goal import FreshFactsNeeded, Waiting
from states.model.state_enums import Direction, DiskContents, DiskState, Layer, Resource
from states.model.step_kinds import Action
from states.planning.decide import decide
from states.planning.stack_layers import REMEDY_BY_LAYER_STATE as LAYER_WAY_OUT
from states.rules import jobs
from states.rules.invariants import RULES
from states.rules.stack_layers import LAYER_RULES
from states.subjects.growth.steps import WIPE
from states.subjects.splitbrain.steps import POWER_CYCLE
from tests.support.golden_plans import planned

ALL = situations()

ROWS_NEVER_TAKEN = {
    # Taken as take_down_attached: a side goes down by what it is alone. These rows only say where the pair's way down
    # leads.
    "take_down_stand_alone",
    "take_down_split_brain",
    "take_down_diverged",
    "take_down_unrelated",
    "take_down_unconfigured",
    "take_down_inconsistent",
}
RULES_NEVER_REFUSED = {"primary-first"}  # of a recovery with three copies: see tests/splitbrain/test_three_copies.py
RULES_NEVER_REFUSED |= {"guards-in-force", "tie-breaker-is-primary"}  # of a third node: tests/drbd/test_adjust_steps.py
# Those about sizes are in tests/sim/test_routine_work.py and tests/states/test_stack_layer_rules.py.
RULES_NEVER_REFUSED |= {"all-have-the-disk", "first-copy-keeps-data", "new-disk-fits"}
RULES_NEVER_REFUSED |= {"same-sector-size", "no-mount-over-files"}  # tests/sim/test_as_found.py
RULES_NEVER_REFUSED |= {"same-version"}  # tests/states/test_mixed_versions.py
STEPS_NEVER_PLANNED = {Action.VERIFY, POWER_CYCLE, WIPE}  # each is a command's own: no goal leads there
STEPS_NEVER_PLANNED |= {row.step for row in MACHINES["preparation"]}  # tests/preparation
STEPS_NEVER_PLANNED |= {row.step for row in MACHINES["addresses"]}  # tests/ctdb/test_move.py, with its rule
RULES_NEVER_REFUSED |= {"addresses-to-a-server"}
STEPS_NEVER_PLANNED |= {row.step for name in (*JOBS, "request") for row in MACHINES[name] if row.step}  # tests/jobs
RULES_NEVER_REFUSED |= {rule.name for rule in jobs.RULES}
STEPS_NEVER_PLANNED |= {row.step for row in MACHINES["kept-part"]}  # tests/states/test_kept_parts.py, with their rules
RULES_NEVER_REFUSED |= {"consent-to-loss", "mount-answers"}
VERDICTS_NEVER_MET = {HandshakeVerdict.REVERTED}  # only --discard-my-data reverts, and nothing of ours says it
FROM_EVERYWHERE = {(way, state) for way in Direction for state in Resource}


def events(situation: Situation) -> Iterator[str]:
    """Events of the rows a plan takes, and of the one that is waited for at once."""
    yield from (item.step.event if item.step else item.key.split(":")[0] for item in planned(situation).items)
    answer = decide(situation.goal, situation.facts, situation.ledger)
    if isinstance(answer, Waiting):
        yield answer.event


def refusals(situation: Situation) -> Iterator[str]:
    """Rules that end the plan, or that refuse a step the case asks about."""
    refused = planned(situation).refused
    if refused is not None:
        yield refused.rule
    for step in situation.asks:
        found = (
            step_violation(
                situation.facts, step, situation.wanted(step.resource), situation.goal, ledger=situation.ledger
            )
            if step.resource
            else layer_step_violation(situation.facts, step, situation.goal)
        )
        if found is not None:
            yield found.rule


def pairs(situation: Situation) -> tuple[Pair, ...]:
    return tuple(worst_pair(situation.facts, wanted, situation.ledger) for wanted in situation.goal.resources)


def uncovered(wanted: set[str], covered: set[str], what: str) -> set[str]:
    """What no golden shows; printed, so that `pytest -s` and a failure both name it."""
    left = wanted - covered
    print(
        f"{what}: {len(wanted & covered)} of {len(wanted)} in {len(ALL)} goldens; not covered: "
        f"{sorted(left) or 'nothing'}"
    )
    return left


def test_no_two_have_the_same_reason() -> None:
    assert len({each.why for each in ALL}) == len(ALL)


def test_every_planned_row_is_taken() -> None:
    taken = {event for each in ALL for event in events(each)}
    assert uncovered({row.event for row in PLANNED}, taken, "rows") == ROWS_NEVER_TAKEN


def test_every_row_of_the_smaller_tables_is_in_a_plan() -> None:
    items = [item for each in ALL for item in planned(each).items]
    taken = {item.step.row for item in items if item.step}
    awaited = {item.waiting.event for item in items if item.waiting}
    rows = [
        row
        for name in MACHINES.keys() - {"resource", "recovery", "layer", "node", "versions-guard", *JOBS}
        for row in MACHINES[name]
    ]
    left = (row for row in rows if row not in taken and row.event not in awaited)
    assert [row.event for row in left if row.step not in STEPS_NEVER_PLANNED] == []


def test_every_state_is_a_start_in_both_directions() -> None:
    seen = {(each.goal.direction, classify_pair(found)) for each in ALL for found in pairs(each)}
    words = {f"{way.value} from {state.value}" for way, state in FROM_EVERYWHERE}
    assert uncovered(words, {f"{way.value} from {state.value}" for way, state in seen}, "starts") == set()


def known() -> set[str]:
    """Every rule that may be named in a refusal: predicates over a step, ways out, and what decide itself says."""
    ways = {rule for rule, _ in (*WAY_OUT.values(), *LAYER_WAY_OUT.values())}
    return {
        *RULES,
        *(rule.name for rule in LAYER_RULES),
        *ways,
        "right-node",
        "right-device",
        "needs-root",
        "other-cluster-toml",
        "fresh-facts",
        "step-failed",
    }


def test_every_rule_refuses_something() -> None:
    named = known()
    assert uncovered(named, {rule for each in ALL for rule in refusals(each)}, "rules") == RULES_NEVER_REFUSED


def test_no_rule_is_named_that_is_not_known() -> None:
    strange = {each.name: set(refusals(each)) - known() for each in ALL if set(refusals(each)) - known()}
    assert strange == {}


def test_every_kind_of_step_is_planned() -> None:
    steps = {item.step.kind.value for each in ALL for item in planned(each).items if item.step}
    assert uncovered(set(STEP_KINDS), steps, "steps") == {each.value for each in STEPS_NEVER_PLANNED}


def test_every_verdict_of_the_handshake_is_met() -> None:
    met = {found.predicted_handshake.verdict for each in ALL for found in pairs(each)}
    assert uncovered(_words(HandshakeVerdict), {each.value for each in met}, "verdicts") == {
        each.value for each in VERDICTS_NEVER_MET
    }


def test_disks_contents_and_generations_are_there() -> None:
    sides = [side for each in ALL for found in pairs(each) for side in found.sides]
    rare = {DiskState.ATTACHING.value, DiskState.DETACHING.value}  # over before a second look
    assert uncovered(_words(DiskState), {side.disk.value for side in sides}, "disks") == rare
    assert uncovered(_words(DiskContents), {side.volume.contents.value for side in sides}, "contents") == set()
    seen = {each.facts.node(name).generation.value for each in ALL for name in NAMES}
    assert uncovered(_words(DrbdGeneration), seen, "generations") == set()


def test_layers_are_seen_down_failed_hung_and_unseen() -> None:
    seen = {fact.state.value for each in ALL for name in NAMES for fact in each.facts.node(name).layers}
    rare = {Layer.STOPPING.value}  # no probe says so
    assert uncovered(_words(Layer), seen, "layers") == rare


def test_every_number_of_primaries_is_wanted() -> None:
    assert {wanted.primaries for each in ALL for wanted in each.goal.resources} == {0, 1, 2}


def test_a_look_is_asked_for_where_facts_are_stale() -> None:
    assert any(isinstance(decide(each.goal, each.facts, each.ledger), FreshFactsNeeded) for each in ALL)


def _words(kinds: type[Enum]) -> set[str]:
    return {each.value for each in kinds}
