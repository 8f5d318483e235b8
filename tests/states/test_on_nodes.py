"""What is decided for a pair that looks after itself: tickets, a node that shuts down, the installation, the lead, and
the forecasts."""

from __future__ import annotations

import pytest
from attrs import evolve

from fixtures.rules import row_named
from fixtures.situations import NAMES
from states.health.self_repair import WAIT_FOR_REPAIR, self_repair_seen
from states.health.what_if import Forecaster
from states.machines import resource
from states.model.arbiter import BY_HAND
from states.model.goal import RunLedger, Step
from states.model.installation import Installation, Installed
from states.model.problem import Problem
from states.model.remedy import UP, Advice
from states.model.running_config import KernelSettings, RecordsOnNode
from states.model.state_enums import ConnectionState, DiskState, Layer, MetadataState, Node, Role
from states.model.supervisor_status import SupervisorIdentity
from states.planning.next_step_advice import next_step
from states.planning.plan import build_plan
from states.planning.repair.plan import FLAPPING, RepairPolicies
from states.rules.invariants import find_step_violation
from states.watch.leadership import is_lead_free, leader_to_replace, supervisor_status_of_nodes
from states.watch.look_ahead import outdates_look, standby_after_loss
from states.watch.supervisor_decision import REPAIR_FAILED
from tests.states.on_nodes_support import (
    CASES,
    GOAL,
    ONE,
    OTHER,
    PLAIN,
    SERVING,
    bare,
    changed,
    installed,
    lost,
    repaired,
    with_tickets,
)


def led_by(facts, host, digest="same"):
    for name in NAMES:
        facts = changed(facts, name, watcher=SupervisorIdentity(f"process-on-{host}", f"root@{host}", digest))
    return facts


# -- tickets -----------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("newer", [False, True], ids=["from before the last resync", "grown out of this copy"])
def test_only_newer_data_in_a_journal_speaks_against_a_ticket(newer):
    """The journal of a supervisor ends when its node goes off, and it may not have led since."""
    own = SERVING.node(OTHER).side("r0").identifiers
    known = evolve(own, current=0xABCD0, bitmap=own.current if newer else 0, history=(0x1110, 0x2220))
    facts, step = lost(with_tickets(SERVING), ONE), Step.from_row(row_named("fence_peer"), OTHER, "r0")
    found = find_step_violation(facts, step, GOAL.resources[0], GOAL, RunLedger(newest=(("r0", ONE, known),)))
    assert (found and found.evidence) == (
        f"{ONE} was last seen with data that {OTHER} does not have" if newer else None
    )


def test_a_whole_pair_gets_its_tickets_once():
    assert repaired(SERVING)[0] == [f"give-ticket:r0:{ONE}", f"give-ticket:r0:{OTHER}"]
    assert repaired(with_tickets(SERVING)) == ([], "")


@pytest.mark.parametrize(
    "change",
    [{"side": {"peer_disk": DiskState.INCONSISTENT}}, {"off": (OTHER,)}],
    ids=["the source has missed the end of a resync", "the peer has it on record as off"],
)
def test_no_ticket_unless_both_nodes_agree(change):
    assert f"give-ticket:r0:{OTHER}" not in repaired(changed(SERVING, ONE, **change))[0]


def test_only_a_node_with_a_ticket_takes_over():
    assert repaired(lost(with_tickets(SERVING), ONE))[0][:2] == [f"fence-peer:r0:{OTHER}", f"promote-alone:r0:{OTHER}"]
    steps, alarms = repaired(lost(SERVING, ONE))
    assert steps == []
    assert "has not been confirmed as equal" in alarms


def test_a_resync_ends_a_ticket():
    facts = lost(with_tickets(SERVING), ONE)
    later = evolve(facts.node(OTHER).side("r0").identifiers, history=(0x10, 0x20))
    assert repaired(changed(facts, OTHER, {"identifiers": later}))[0] == []


def refusal(facts, node, event="promote"):
    """The rule that refuses to promote this node."""
    step = Step.from_row(next(row for row in resource.TABLE if row.event == event), node, "r0")
    found = find_step_violation(facts, step, GOAL.resources[0], GOAL)
    return found and found.rule


def both_secondary():
    return changed(changed(stopped(SERVING), ONE, {"role": Role.SECONDARY}), OTHER, {"peer_role": Role.SECONDARY})


def test_no_node_is_promoted_while_its_peer_has_it_on_record_as_off():
    assert refusal(both_secondary(), ONE) is None
    assert refusal(changed(both_secondary(), OTHER, off=(ONE,)), ONE) == "promote-after-return"


def test_the_only_disk_that_is_left_needs_a_ticket():
    facts = changed(both_secondary(), ONE, {"disk": DiskState.DISKLESS, "identifiers": None})
    facts = changed(facts, OTHER, {"peer_disk": DiskState.DISKLESS})
    assert refusal(facts, OTHER, "promote_on_one_disk") == "one-disk-needs-ticket"
    assert refusal(with_tickets(facts), OTHER, "promote_on_one_disk") is None


def test_nodes_do_not_take_over_if_drbd_does_not_freeze():
    steps, alarms = repaired(CASES["service-lost"].facts, evolve(PLAIN, on_nodes=True))
    assert steps == []
    assert "take-over-needs-ticket" in alarms
    assert repaired(CASES["service-lost"].facts, PLAIN)[0]


def test_after_a_boot_the_node_that_served_last_asks_the_power_switch_now_and_then():
    facts = lost(SERVING, OTHER)
    ids = evolve(facts.node(ONE).side("r0").identifiers, bitmap=0x50)
    down = {"role": Role.SECONDARY, "identifiers": ids, "alone_since": 0x50}
    facts = stopped(changed(facts, ONE, down, uptime=30.0))
    assert repaired(facts)[0][:2] == [f"ask-power-switch:r0:{ONE}", f"promote-alone:r0:{ONE}"]
    assert f"ask-power-switch:r0:{ONE}" not in repaired(changed(facts, ONE, power_asked=25.0))[0]
    assert repaired(changed(facts, ONE, {"alone_since": None}))[0] == []


# -- a look that is made while the Primary is silent -------------------------------------------------------------------

LOOKED = with_tickets(SERVING)
JUST_LOST = changed(lost(LOOKED, ONE), OTHER, {"identifiers": None}, fresh=False)


def test_the_look_before_the_loss_is_enough_for_a_take_over():
    node = standby_after_loss(GOAL, LOOKED.node(OTHER), JUST_LOST.node(OTHER))
    assert repaired(JUST_LOST.with_node(node))[0][:2] == [f"fence-peer:r0:{OTHER}", f"promote-alone:r0:{OTHER}"]


@pytest.mark.parametrize(
    ("goal", "before", "after"),
    [
        pytest.param(PLAIN, {}, {}, id="DRBD lets the Primary write alone"),
        pytest.param(GOAL, {}, {"disk": DiskState.OUTDATED}, id="it has given way"),
        pytest.param(GOAL, {}, {"disk": DiskState.CONSISTENT}, id="DRBD 9 has not asked the other nodes yet"),
        pytest.param(GOAL, {}, {"connection": ConnectionState.CONNECTED}, id="it is connected again"),
        pytest.param(GOAL, {"disk": DiskState.INCONSISTENT}, {}, id="a resync has ended since"),
        pytest.param(GOAL, {"connection": ConnectionState.CONNECTING}, {}, id="they were apart already"),
    ],
)
def test_the_look_before_the_loss_is_not_used_if(goal, before, after):
    looked, now = changed(LOOKED, OTHER, before), changed(JUST_LOST, OTHER, after)
    assert standby_after_loss(goal, looked.node(OTHER), now.node(OTHER)) is None


WITH_VOTER = evolve(PLAIN, resources=(evolve(PLAIN.resources[0], tie_breaker=OTHER, on_no_quorum="io-error"),))


@pytest.mark.parametrize(("role", "used"), [(Role.SECONDARY, True), (Role.PRIMARY, False)])
def test_the_look_at_a_tie_breaker_is_used_unless_it_has_become_primary(role, used):
    looked = changed(LOOKED, OTHER, {"disk": DiskState.DISKLESS})
    now = changed(JUST_LOST, OTHER, {"disk": DiskState.DISKLESS, "role": role}).node(OTHER)
    assert standby_after_loss(WITH_VOTER, looked.node(OTHER), now) == (now if used else None)


@pytest.mark.parametrize(
    ("goal", "disk", "outdated"),
    [
        (GOAL, DiskState.CONSISTENT, False),
        (GOAL, DiskState.OUTDATED, True),
        (GOAL, DiskState.DISKLESS, True),
        (WITH_VOTER, DiskState.DISKLESS, False),
    ],
)
def test_the_look_is_kept_through_the_disk_states_that_a_loss_explains(goal, disk, outdated):
    assert outdates_look(goal, OTHER, JUST_LOST.node(OTHER).side("r0").changed(disk=disk)) is outdated


# -- a node that shuts down --------------------------------------------------------------------------------------------


def stopped(facts):
    node = facts.node(ONE)
    for layer in (one for one in GOAL.stack.layers if one.spec.stop):
        node = node.with_layer(evolve(node.layer(layer.name), state=Layer.DOWN))
    return facts.with_node(node)


def test_the_other_node_is_promoted_when_the_leaving_one_has_let_go():
    leaving = stopped(changed(with_tickets(SERVING), ONE, leaving=True))
    assert repaired(leaving)[0][:2] == [f"demote:r0:{ONE}", f"promote:r0:{OTHER}"]
    demoted = changed(changed(leaving, ONE, {"role": Role.SECONDARY}), OTHER, {"peer_role": Role.SECONDARY})
    steps = repaired(demoted)[0]
    assert steps[0] == f"promote:r0:{OTHER}"
    assert len(steps) > 2
    assert all(step.endswith(OTHER) for step in steps)


def test_a_supervisor_moves_the_service_of_a_node_that_shuts_down():
    leaving = changed(with_tickets(SERVING), ONE, leaving=True)
    steps = repaired(leaving)[0]
    assert [key.partition(":")[0] for key in steps if key.endswith(ONE)] == [*["stop-layer"] * 3, "demote"]
    assert steps[4] == f"promote:r0:{OTHER}"


@pytest.mark.parametrize(
    ("side", "node"), [({"disk": DiskState.INCONSISTENT}, {}), ({}, {"leaving": True}), ({}, {"maintenance": "fans"})]
)
def test_a_supervisor_stops_nothing_for_a_node_that_cannot_take_over(side, node):
    leaving = changed(changed(with_tickets(SERVING), ONE, leaving=True), OTHER, side, **node)
    assert not [key for key in repaired(leaving)[0] if key.startswith(("stop-layer", "demote"))]


def test_up_starts_nothing_while_a_node_shuts_down():
    plan = build_plan(GOAL, stopped(changed(SERVING, ONE, leaving=True)))
    assert (plan.items, plan.refused.rule) == ((), "node-is-leaving")


# -- the installation --------------------------------------------------------------------------------------------------


def test_up_installs_in_order_and_removes_again():
    plan = build_plan(GOAL, bare(SERVING))
    kinds = ["install-hand-over", "copy-program", "exchange-keys", "start-supervisor"]
    assert [item.key for item in plan.items] == [f"{kind}:r0:{name}" for kind in kinds for name in NAMES]
    assert not build_plan(GOAL, plan.after).items
    removal = build_plan(evolve(PLAIN, cluster="nas"), plan.after)
    assert [item.key.partition(":")[0] for item in removal.items[::2]] == ["remove-supervisor", "remove-hand-over"]


def test_neither_a_supervisor_nor_another_cluster_changes_an_installation():
    assert repaired(with_tickets(bare(SERVING)))[0] == []
    assert not build_plan(evolve(PLAIN, cluster="other"), installed(SERVING)).items
    assert build_plan(evolve(GOAL, cluster="other"), installed(SERVING)).refused.rule == "other-cluster-toml"


def test_a_new_node_gets_all_and_its_peer_only_the_new_key():
    facts = installed(SERVING)
    new = Installation(login=evolve(facts.node(OTHER).installation.login, host_key="new", public_key=""))
    keys = [item.key for item in build_plan(GOAL, changed(facts, OTHER, installation=new)).items]
    assert [key for key in keys if key.endswith(ONE)] == [f"exchange-keys:r0:{ONE}"]
    assert keys[-1] == f"start-supervisor:r0:{OTHER}"


def test_what_a_node_lacks_is_named_with_its_command():
    facts = changed(
        bare(SERVING), OTHER, installation=Installation(lacks=("python3",)), to_install="apt install python3"
    )
    refused = build_plan(GOAL, facts).refused
    assert (refused.evidence, "apt install python3" in refused.remedy) == (
        f"{OTHER} lacks python3 (Python has to be 3.11 or newer)",
        True,
    )


def test_a_supervisor_that_is_missing_is_an_alarm():
    facts = with_tickets(installed(SERVING))
    gone = evolve(facts.node(ONE).installation, supervisor_runs=False, settings=Installed.SAME)
    assert "no-supervisor" in repaired(changed(facts, ONE, installation=gone, uptime=500.0))[1]
    assert repaired(changed(facts, ONE, installation=gone, uptime=20.0))[1] == ""


# -- the lead ----------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("leader", "replaced_by"), [(ONE, {OTHER, "admin"}), (OTHER, {"admin"}), ("admin", set()), ("admin2", set())]
)
def test_the_lead_goes_where_it_survives(leader, replaced_by):
    facts = led_by(SERVING, leader)
    assert {host for host in (*NAMES, "admin") if leader_to_replace(facts, host, "same")} == replaced_by
    assert (is_lead_free(facts), is_lead_free(SERVING)) == (False, True)


@pytest.mark.parametrize("leader", [OTHER, "admin"])
def test_a_node_that_shuts_down_leads_only_if_the_leader_has_no_login_there(leader):
    facts = changed(led_by(SERVING, leader), ONE, leaving=True)
    assert leader_to_replace(facts, ONE, "same") is None
    assert leader_to_replace(changed(facts, ONE, watcher=None), ONE, "same") is not None
    assert leader_to_replace(changed(facts, ONE, watcher=None, watcher_logged_in=True), ONE, "same") is None
    assert leader_to_replace(changed(led_by(SERVING, ONE), ONE, state=Node.UNREACHABLE), leader, "same") is None


def test_no_lead_is_taken_with_another_file_or_from_a_run():
    facts = led_by(SERVING, ONE)
    assert leader_to_replace(facts, OTHER, "another") is None
    assert leader_to_replace(changed(facts, ONE, lease_holder="a command"), OTHER, "same") is None


# -- forecasts ---------------------------------------------------------------------------------------------------------


def forecasts(facts, goal=GOAL):
    return {one.fault: one for one in Forecaster(goal, facts, RepairPolicies(), "same", 3.0).all_faults()}


def test_a_pair_at_rest_survives_each_fault():
    found = forecasts(led_by(with_tickets(installed(SERVING)), OTHER))
    assert {fault: one.serving for fault, one in found.items()} == {
        f"{ONE} dies": (OTHER,),
        f"{OTHER} dies": (ONE,),
        "the replication network fails": (ONE,),
        f"{ONE} loses the network of its clients": (OTHER,),
        f"the disk of {ONE} fails": (ONE,),
        f"the disk of {OTHER} fails": (ONE,),
        "the supervisor ends": (ONE,),
    }
    assert found[f"{ONE} dies"].sentence == f"If {ONE} dies now, {OTHER} serves after about 8 s."


@pytest.mark.parametrize(
    ("facts", "goal", "why"),
    [
        (led_by(installed(SERVING), OTHER), GOAL, "has not been confirmed as equal"),
        (SERVING, PLAIN, "no supervisor"),
        (led_by(SERVING, "admin", "another"), PLAIN, "no supervisor with this cluster.toml"),
        (led_by(SERVING, "admin"), evolve(PLAIN, stack=evolve(PLAIN.stack, arbiter=BY_HAND)), "has no power"),
    ],
)
def test_a_forecast_says_why_a_person_is_needed(facts, goal, why):
    found = forecasts(facts, goal)[f"{ONE} dies"]
    assert found.needs_person
    assert why in found.sentence


def test_with_gfs2_the_other_node_goes_on():
    case = CASES["stack-there"]
    found = forecasts(case.facts, case.goal)
    assert (found[f"{ONE} dies"].serving, found["the replication network fails"].serving) == ((OTHER,), (ONE,))


@pytest.mark.parametrize("name", NAMES)
def test_a_forecast_names_a_lost_disk(name):
    facts = changed(led_by(installed(SERVING), OTHER), name, side={"disk": DiskState.DISKLESS})
    assert forecasts(facts)[f"{ONE} dies"].note == f"{name} has lost its disk"


def test_a_repair_is_due_only_if_something_lacks_and_a_supervisor_runs():
    led = led_by(installed(SERVING), OTHER)
    pairs = (led, with_tickets(led), SERVING)
    assert [Forecaster(GOAL, one, RepairPolicies(), "same", 3.0).is_repair_due() for one in pairs] == [
        True,
        False,
        False,
    ]


def test_no_repair_is_promised_beside_one_that_was_given_up():
    led = led_by(installed(SERVING), OTHER)
    given_up = evolve(led.node(ONE).watcher, alarms=(Problem(FLAPPING, "r0", "r0 keeps failing", ""),))
    assert not Forecaster(GOAL, changed(led, ONE, watcher=given_up), RepairPolicies(), "same", 3.0).is_repair_due()


def test_between_two_repairs_the_advice_is_to_wait_unless_the_supervisor_will_not_help():
    led, up = led_by(installed(SERVING), OTHER), Advice("to start it", UP)
    troubled = led
    for name in NAMES:
        failed = evolve(led.node(name).watcher, alarms=(Problem(REPAIR_FAILED, "r0", "a repair has failed", ""),))
        troubled = changed(troubled, name, watcher=failed)

    def advised(facts, policy="repair", digest="same"):
        return self_repair_seen(Forecaster(GOAL, facts, RepairPolicies(policy), digest, 3.0)).next_step(up)

    assert advised(led).first == WAIT_FOR_REPAIR
    assert advised(led, policy="observe") == advised(led, digest="edited") == up
    assert advised(troubled) == advised(with_tickets(led)) == advised(SERVING) == up


@pytest.mark.parametrize(("pid", "same_file"), [("71", None), ("70", False)], ids=["restarted", "edited by hand"])
def test_the_lock_of_a_supervisor_that_up_has_restarted_is_no_other_file(pid, same_file):
    facts = installed(SERVING)
    for node in facts.nodes:
        lock = SupervisorIdentity("machine:70:0", f"root@{OTHER}", "old")
        facts = changed(facts, node.name, watcher=lock, installation=evolve(node.installation, supervisor_pid=pid))
    status = supervisor_status_of_nodes(facts, "new")
    assert (status.watched, status.same_file) == (True, same_file)


def test_a_stopped_node_with_an_unreadable_disk_gets_a_task():
    stopped = {"configured": False, "disk": DiskState.DISKLESS, "connection": ConnectionState.MISSING}
    facts = changed(SERVING, OTHER, side=stopped | {"metadata": MetadataState.UNKNOWN, "identifiers": None})
    facts = changed(facts, ONE, side={"connection": ConnectionState.CONNECTING, "peer_disk": DiskState.OUTDATED})
    advice = next_step(PLAIN, facts)
    assert (advice.command, "replacing-a-disk" in advice.first.words) == (("orchestrate", "up"), True)


def test_a_note_that_up_would_take_does_not_hide_a_split_brain():
    case = CASES["split-brain-before-attach"]
    facts = changed(
        build_plan(case.goal, case.facts).after,
        ONE,
        records=RecordsOnNode(unguarded=(("r0", OTHER, "fencing dont-care"),)),
    )
    facts = changed(facts, OTHER, side={"in_force": KernelSettings()})
    assert [item.step.kind.only_records for item in build_plan(case.goal, facts).items] == [True]
    assert "recover-splitbrain" in next_step(case.goal, facts).command
