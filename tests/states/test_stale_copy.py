"""With DRBD alone a person promotes by hand: what that person is told about a copy that may be old."""

from __future__ import annotations

import io

import pytest
from attrs import evolve

from fixtures.situations import WANTED
from orchestrator.drbd.connection_log import parse_connection_log
from orchestrator.errors import RefusedError
from orchestrator.run.progress_listener import RunOutcome
from orchestrator.subjects.up_down.introduction import Introduction
from states.health.cluster_findings import collect_findings
from states.model.copy_age import last_primary_nodes
from states.model.generation_identifiers import MetadataFlag
from states.model.goal import GoalReached, RunLedger
from states.model.remedy import ManualTaskKind
from states.model.state_enums import DiskState, Role
from states.model.step_kinds import Action
from states.planning.plan import build_plan
from states.rules.stale_copy import first_manual_promote_advice
from tests.cli.cli_support import UNREACHABLE, typed
from tests.states.invariants_support import ALONE, BOOTED, DEGRADED, DOWN, NEWER, ONE, OTHER, changed, goal

PROMOTE = ("drbdadm", "primary", "r0")


def test_a_copy_that_was_not_connected_since_its_start_may_be_old():
    safe = first_manual_promote_advice(goal(), BOOTED, OTHER)
    advice = safe.otherwise
    assert (safe.command[1:], safe.first.kind, safe.cost) == (("up",), ManualTaskKind.SWITCH_ON, "")
    assert (advice.command, advice.machine, advice.first.kind) == (PROMOTE, ONE, ManualTaskKind.DECIDE)
    assert f"If {OTHER} wrote later" in advice.cost
    assert "split brain" in advice.cost
    assert "discard" not in advice.cost


@pytest.mark.parametrize("seen", [BOOTED, ALONE])
def test_a_policy_that_would_discard_the_newer_data_is_named(seen):
    advice = first_manual_promote_advice(
        goal(), changed(seen, {"running": (("after-sb-1pri", "discard-secondary"),)}), OTHER
    ).otherwise
    assert "after-sb-1pri discard-secondary" in advice.cost
    assert f"`drbdadm disconnect r0` on {ONE}" in advice.cost


@pytest.mark.parametrize("disk", [DiskState.INCONSISTENT, DiskState.OUTDATED])
def test_a_disk_that_drbd_would_refuse_is_not_to_be_promoted(disk):
    advice = first_manual_promote_advice(goal(), changed(ALONE, {"disk": disk}), OTHER)
    assert (advice.first.kind, advice.first.node) == (ManualTaskKind.SWITCH_ON, OTHER)
    assert "drbdadm" not in str(advice)


def test_nor_is_a_copy_that_the_journal_knows_to_be_older():
    assert (
        first_manual_promote_advice(goal(), ALONE, OTHER, RunLedger(newest=(("r0", OTHER, NEWER),))).first.kind
        is ManualTaskKind.SWITCH_ON
    )


def test_a_primary_is_not_told_to_become_one():
    assert first_manual_promote_advice(goal(), changed(ALONE, {"role": Role.PRIMARY}), OTHER) is None


def test_a_parting_counts_only_until_the_disk_is_attached_again():
    parted = (
        "[   10.0] drbd r0: peer( Primary -> Unknown ) conn( Connected -> NetworkFailure ) pdsk( UpToDate -> DUnknown "
        ")\n"
    )
    assert parse_connection_log(parted).saw_parting
    assert not parse_connection_log(parted + "[   20.0] block drbd0: disk( Diskless -> Attaching )\n").saw_parting


def test_a_crashed_primary_that_was_replaced_was_not_the_last_one():
    side = ALONE.node(ONE).side("r0")
    crashed = side.changed(identifiers=evolve(side.identifiers, flags=side.identifiers.flags | {MetadataFlag.PRIMARY}))
    assert last_primary_nodes((crashed, evolve(side, node=OTHER))) == (ONE,)
    assert last_primary_nodes((crashed, side.changed(node=OTHER, identifiers=NEWER))) == ()


def test_check_does_not_lead_past_the_record_of_a_mounted_disk():
    found = [
        one
        for one in collect_findings(goal(), changed(DOWN, {"holders": ("mount:/srv",)}))
        if "mount:/srv" in one.evidence
    ]
    assert [one.code for one in found] == ["disk-in-use"]
    assert (found[0].advice.first, found[0].advice.command) == (None, ("orchestrate", "up"))


def test_check_names_a_policy_that_discards():
    seen = changed(DOWN, {"filed": (("after-sb-1pri", "discard-secondary"),)})
    assert any(
        one.code == "auto-discard" and "discard-secondary" in one.evidence for one in collect_findings(goal(), seen)
    )


@pytest.mark.parametrize("prefers_first", [False, True])
def test_the_plan_promotes_a_crashed_primary_because_it_is_the_source_of_the_resync(prefers_first):
    known = DOWN.node(OTHER).side("r0").identifiers
    seen = changed(DOWN, None, {"identifiers": evolve(known, flags=known.flags | {MetadataFlag.PRIMARY})})
    asked = evolve(goal(), resources=(evolve(WANTED, primaries=1, prefers_first=prefers_first),))
    assert [
        item.step.node for item in build_plan(asked, seen).items if item.step and item.step.kind is Action.PROMOTE
    ] == [OTHER]


class Terminal(io.StringIO):
    def isatty(self):
        return True


@pytest.mark.parametrize(
    ("stdin", "flags", "risked", "ends_well"),
    [
        (Terminal("y\n"), (), [False, True], True),
        (Terminal("n\n"), (), [False], False),
        (Terminal("y\n"), ("--json",), [False], False),
        (io.StringIO("y\n"), (), [False], False),
        (io.StringIO(), ("--risk-old-data",), [True], True),
    ],
)
def test_only_a_person_takes_the_risk(tmp_path, monkeypatch, capsys, stdin, flags, risked, ends_well):
    goals = []

    async def go(invocation, asked, **_):
        goals.append(asked.risks_old_data)
        if not asked.risks_old_data:
            raise RefusedError(build_plan(DEGRADED, BOOTED).refused)
        return RunOutcome(GoalReached(), BOOTED, 1)

    monkeypatch.setattr("sys.stdin", stdin)
    monkeypatch.setattr("orchestrator.subjects.up_down.up.reach_goal", go)
    monkeypatch.setattr("orchestrator.subjects.up_down.command._choose_introduction", lambda *_: Introduction({}))
    monkeypatch.setattr("orchestrator.subjects.up_down.command.print_run_outcome", lambda *_, **__: None)
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    (tmp_path / "cluster.toml").write_text(UNREACHABLE)
    assert (typed(tmp_path / "cluster.toml", "up", "--degraded", *flags) == 0) == ends_well
    assert goals == risked
    assert flags or "lacks those writes" in " ".join(capsys.readouterr().err.split())
