"""What runs against what is wished, on recordings of real kernels."""

from __future__ import annotations

from pathlib import Path

import pytest

from fixtures.situations import situations
from orchestrator.drbd.definitions.compare_with_config import DefinitionTexts, compare_definition
from orchestrator.drbd.definitions.compare_with_kernel import compare_running_settings
from orchestrator.drbd.files import render_resource_file
from orchestrator.drbd.room import device_growth_from_log
from orchestrator.layers.layer_driver_types import StepContext
from orchestrator.node.records import format_service_record, parse_node_records
from orchestrator.node.steps import step_argv
from orchestrator.text.output_sections import OutputSections
from states import handshake
from states.diagnosis.quorum import quorum_warnings
from states.health.cluster_findings import collect_findings, find_differences
from states.health.risky_settings import why_takeover_is_disabled
from states.health.serving_summary import ServingState, summarize_serving
from states.machines.resource import classify_pair, worst_pair
from states.machines.resource_pair import parse_handshake_settings
from states.model.facts import DrbdGeneration
from states.model.fast_evolve import evolve
from states.model.generation_identifiers import Identifiers, MetadataFlag
from states.model.goal import Refused, RunLedger
from states.model.problem import Severity
from states.model.running_config import RecordsOnNode, ServicePart, ServiceRecord
from states.model.state_enums import Direction, DiskState, Resource, Role
from states.model.step_kinds import Action
from states.planning.plan import build_plan
from states.subjects.drift.steps import NOTE_GUARDS
from tests.states.tie_breaker_support import ONE, OTHER, RECORDED, THIRD, config, says, seen, steps

__all__ = ["config"]
CASES = {one.name: one for one in situations()}
NINE = (RECORDED / "02-healthy" / f"{ONE}.show.txt").read_text()
EIGHT = OutputSections.parse(
    (Path(__file__).parents[2] / "fixtures/captures/drbd-8.4.11/look-healthy.nas01.txt").read_text()
).get("show r0")
ENDS = ((ONE, "10.98.0.11:7789"), (OTHER, "10.98.0.12:7789"))
VOTER = (THIRD, "10.98.0.13:7789")


def changed(facts, node, **changes):
    return facts.with_node(facts.node(node).with_side("r0", facts.node(node).side("r0").changed(**changes)))


def shown(facts, node, text):
    return changed(facts, node, in_force=compare_running_settings(text, node, (("quorum", "majority"),), ()))


@pytest.mark.parametrize(
    ("text", "name", "place"),
    [
        (NINE, "resync-rate", ("peer-device-options", "r0", "1", "0")),
        (NINE, "on-no-quorum", ("resource-options", "r0")),
        (EIGHT, "resync-rate", ("disk-options", "1")),
        (EIGHT, "ping-timeout", ("net-options", "ipv4:10.98.0.11:7789", "ipv4:10.98.0.12:7789")),
    ],
)
def test_a_difference_names_the_object_that_has_the_option(text, name, place):
    found = compare_running_settings(text, ONE, ((name, "77"),), (*ENDS, VOTER) if text is NINE else ENDS)
    assert [(one.name, one.place) for one in found.differences] == [(name, place)]


def test_a_tie_breaker_that_the_definition_lacks_goes_after_the_quorum():
    found = compare_running_settings(NINE, ONE, (("quorum", "off"),), ENDS)
    assert [one.place for one in found.differences] == [("resource-options", "r0"), ("del-peer", "r0", "2")]


def test_another_spelling_is_no_difference():
    assert not compare_running_settings(NINE, ONE, (("resync-rate", "100M"),), (*ENDS, VOTER)).differences
    six = NINE.replace("ipv4 10.98.0.11", "ipv6 [fd00::1]").replace("ipv4 10.98.0.12", "ipv6 [fd00::2]")
    assert not compare_running_settings(
        six, ONE, (), ((ONE, "[FD00:0::1]:7789"), (OTHER, "[fd00::02]:7789"), VOTER)
    ).differences


def test_only_the_connection_whose_address_has_changed_differs():
    (found,) = compare_running_settings(NINE, ONE, (), (*ENDS, (THIRD, "10.97.0.13:7789"))).differences
    assert (found.peer, found.place) == (THIRD, ("r0", "2", "ipv4:10.98.0.11:7789", "ipv4:10.98.0.13:7789"))


def test_of_a_file_made_by_hand_only_the_guards_and_the_named_keys_are_wished(config):
    ours = render_resource_file(config, "r0", DrbdGeneration.V9)
    theirs = ours.partition("\n")[2]
    read = compare_definition(ONE, "r0", DefinitionTexts(theirs, "", theirs, {}), ours, frozenset({"resync.rate"}))
    assert {name for name, _ in read.wished} - {"ping-int"} == {"quorum", "on-no-quorum", "resync-rate"}


def test_a_quorum_that_is_off_withdraws_the_promise_and_is_noted_on_the_other_node(config):
    goal, facts = config.build_goal(Direction.UP), seen(config, "02-healthy")
    assert not why_takeover_is_disabled(goal, facts)
    facts = shown(facts, ONE, NINE.replace("majority", "off"))
    facts = facts.with_node(evolve(facts.node(OTHER), records=RecordsOnNode()))
    assert (
        why_takeover_is_disabled(goal, facts)
        == f"Nothing is taken over while r0 on {ONE} runs with quorum off in place of majority."
    )
    assert [one.severity for one in find_differences(goal, facts)] == [Severity.CRITICAL]
    assert steps(says(config, facts)) == [(NOTE_GUARDS, OTHER)]


def test_the_note_holds_back_a_take_over_by_quorum(config):
    facts = changed(seen(config, "03-primary-nas01-off-nas02-promoted"), OTHER, role=Role.SECONDARY)
    assert steps(says(config, facts)) == [(Action.PROMOTE_ALONE, OTHER)]
    said = says(
        config,
        facts.with_node(
            evolve(
                facts.node(OTHER), records=RecordsOnNode(unguarded=(("r0", ONE, "quorum off in place of majority"),))
            )
        ),
    )
    assert (said.rule, said.advice.command) == ("guards-in-force", ("orchestrate", "fence-ack", ONE))


def test_a_vote_that_drbd_does_not_count_is_no_ground_for_a_promise(config):
    facts = shown(seen(config, "02-healthy"), ONE, NINE.replace("bitmap ", "peer-tiebreaker no; bitmap "))
    assert f"does not count the vote of {THIRD}" in why_takeover_is_disabled(config.build_goal(Direction.UP), facts)
    assert "tiebreaker no" in "".join(quorum_warnings(facts, config.wanted_resource_state("r0")))


def test_a_primary_on_the_tie_breaker_is_seen_and_nobody_is_promoted(config):
    goal = config.build_goal(Direction.UP)
    facts = changed(changed(seen(config, "02-healthy"), ONE, role=Role.SECONDARY), OTHER, peer_role=Role.SECONDARY)
    facts = changed(facts, THIRD, role=Role.PRIMARY)
    said = says(config, facts)
    assert isinstance(said, Refused)
    assert (said.rule, said.advice.machine, said.advice.command) == (
        "tie-breaker-is-primary",
        THIRD,
        ("drbdadm", "secondary", "r0"),
    )
    assert (summarize_serving(goal, facts).answer, summarize_serving(goal, facts).nodes) == (ServingState.YES, (THIRD,))
    for version, notes in (("9.2.18", 1), ("9.2.19", 0), ("9.3.2", 1), ("9.3.3", 0), ("9.1.23", 1), ("9.4.0", 0)):
        assert [
            one.code for one in collect_findings(goal, facts.with_node(evolve(facts.node(THIRD), version=version)))
        ].count("diskless-primary") == notes


def test_a_tie_breaker_with_drbd_8_has_a_definition_to_refuse(config):
    read = compare_definition(
        THIRD,
        "r0",
        DefinitionTexts("", "", "", {}),
        render_resource_file(config, "r0", DrbdGeneration.V84),
        frozenset(),
    )
    assert read.defined.detail == "no definition"


@pytest.mark.parametrize("generation", [DrbdGeneration.V84, DrbdGeneration.V9])
@pytest.mark.parametrize(("marked", "bitmap", "harmless"), [(0, 0, True), (4096, 0, True), (4, 0x70, False)])
def test_a_secondary_that_was_put_back_to_a_snapshot_loses_nothing(generation, marked, bitmap, harmless):
    good = frozenset({MetadataFlag.CONSISTENT, MetadataFlag.WAS_UP_TO_DATE})
    newer = handshake.HandshakeSide(
        Identifiers(0xA1, 0xB0, (0xC0, 0xD0), good | {MetadataFlag.PRIMARY}), Role.PRIMARY, DiskState.UP_TO_DATE, 8
    )
    older = handshake.HandshakeSide(
        Identifiers(0xD0, bitmap, (0xE0, 0xF0), good), Role.SECONDARY, DiskState.UP_TO_DATE, marked
    )
    found = handshake.predict(newer, older, parse_handshake_settings((), generation))
    assert (found.verdict, found.source, handshake.loses_no_writes(found)) == (
        handshake.HandshakeVerdict.FULL_SYNC,
        0,
        harmless,
    )


def test_a_record_is_read_as_it_was_written_and_a_damaged_one_is_left_out():
    record = ServiceRecord(
        "r0",
        "nas",
        "files",
        1,
        (ServicePart("mount", "/srv/a"), ServicePart("units", "web.service")),
        (ServicePart("address", "10.0.0.5/24"),),
    )
    assert parse_node_records(
        f"started r0\n{format_service_record(record)}\nstarted r1\nminor x\nstarted "
    ) == RecordsOnNode((record,))


GROWN = """\
[ 4178.140000] drbd r0/0 drbd1: drbd_bm_resize called with capacity == 204720
[ 4178.140000] drbd r0/0 drbd1: attached to UUIDs 3EABEE9EDC576024:0000000000000000:A8D934B98CEFB2A7:0000000000000004
[ 4206.750000] drbd r0/0 drbd1: drbd_bm_resize called with capacity == 450472
[ 4206.910000] drbd r0/0 drbd1: No resync, but 30719 bits in bitmap!
"""
"""DRBD 8.4.11, after both disks were enlarged from 100 to 220 MiB while it was down. /proc/drbd had oos:122876."""


def marked(log, kib):
    facts = CASES["one-primary-from-secondary"].facts
    for node in facts.nodes:
        facts = changed(facts, node.name, out_of_sync=kib, growth=device_growth_from_log(log, 1))
    return facts


def test_the_copy_of_the_new_part_of_enlarged_disks_begins_before_a_side_is_promoted():
    found = build_plan(CASES["one-primary-from-secondary"].goal, marked(GROWN, 122876))
    assert found.refused is None
    assert [item.key.split(":")[0] for item in found.items][:5] == [
        "copy-new-part",
        "connect",
        "peer_found_behind",
        "promote",
        "synced_serving",
    ]


@pytest.mark.parametrize(
    ("log", "kib", "suspect"),
    [
        ("".join(GROWN.splitlines(keepends=True)[:3]), 122876, False),
        (GROWN, 122876 + 8, True),
        (GROWN, 4, True),
        ("", 122876, True),
        (f"{GROWN}[ 4300.000000] drbd r0/0 drbd1: Online verify done\n", 122876, True),
    ],
    ids=["drbdadm-resize", "more", "less", "no-log", "verified-since"],
)
def test_only_marks_that_are_exactly_the_new_part_are_no_ground_for_suspicion(log, kib, suspect):
    pair = worst_pair(marked(log, kib), CASES["one-primary-from-secondary"].goal.resources[0], RunLedger())
    assert (classify_pair(pair) is Resource.SUSPECT) is suspect


def test_the_fencing_of_a_common_section_stays_beside_a_file_of_ours(config):
    ours = render_resource_file(config, "r0", DrbdGeneration.V9)
    told = DefinitionTexts(f"common {{ net {{ fencing resource-only; }} }}\n{ours}", "", ours, {})
    assert dict(compare_definition(ONE, "r0", told, ours, frozenset()).wished)["fencing"] == "resource-only"


def test_the_service_of_a_resource_that_was_taken_out_is_stopped_and_its_drbd_is_named(config):
    parts = (
        ServicePart("mount", "/srv/a"),
        ServicePart("units", "db.service"),
        ServicePart("units", "web.service"),
        ServicePart("address", "10.0.0.5/24"),
    )
    goal, facts = config.build_goal(Direction.UP), seen(config, "02-healthy")
    facts = facts.with_node(
        evolve(
            facts.node(ONE),
            records=RecordsOnNode((ServiceRecord("r9", "nas", "old", 9, parts, (), parts, device=True),)),
        )
    )
    found = build_plan(goal, facts)
    (item,) = found.items
    assert step_argv(item.step, StepContext(config, facts, ""))[-1].splitlines() == [
        "remove_address 10.0.0.5 /srv/a db.service web.service",
        "stop_units /srv/a db.service web.service",
        "unmount_service /srv/a",
        "unseal /srv/a",
    ]
    assert "DRBD on linux-nas01 still runs r9" in found.warnings[-1]
    assert found.warnings[-1].endswith("drbdadm down r9")
