"""`check`: what it finds, how bad it is, and what it says to do. Pure facts in, findings out; the drawing is run for
real."""

from __future__ import annotations

import io
from collections.abc import Callable
from pathlib import Path

import pytest
from attrs import evolve

from fixtures.layer_facts import example_layer_fact
from orchestrator.config import Config
from orchestrator.node.boot_facts_parser import parse_boot_facts
from orchestrator.node.script_runner import parse_node_reply
from orchestrator.render import print_findings
from orchestrator.run.fencing import evidence_victim_runs
from orchestrator.transport import CommandExited
from states.health.boot_facts import BackingDiskSeenByLvm, BootFacts
from states.health.cluster_findings import collect_findings, exit_code_for_findings
from states.model.facts import ClusterFacts
from states.model.problem import Problem, ProblemKind, Severity
from states.model.remedy import APPLY_CONFIG, UP
from states.model.state_enums import ConnectionState, DiskState, Layer
from tests.support.stack_cluster import (
    CTDB,
    FENCED,
    ONE,
    OTHER,
    PLAIN,
    away,
    facts_of,
    goal_of,
    loaded,
    off,
    with_layer,
    with_side,
)

MANUAL = PLAIN + "".join(f'\n[node.{name}.fence]\nmethod = "manual"\n' for name in (ONE, OTHER))
Change = Callable[[ClusterFacts], ClusterFacts]


@pytest.fixture
def config(tmp_path: Path) -> Config:
    return loaded(tmp_path, CTDB)


def found(config: Config, seen: ClusterFacts) -> tuple[Problem, ...]:
    return collect_findings(goal_of(config), seen)


def boots(seen: ClusterFacts) -> ClusterFacts:
    return seen.with_node(
        seen.node(ONE).with_layer(example_layer_fact("boot", Layer.DOWN, "multi-user.target.wants/corosync.service"))
    )


def held(*holders: str) -> Change:
    return lambda seen: with_side(seen, ONE, holders=holders, disk=DiskState.DISKLESS, configured=False)


def test_a_healthy_cluster_has_no_findings(config: Config) -> None:
    assert found(config, facts_of(config)) == ()
    assert exit_code_for_findings(()) == 0


@pytest.mark.parametrize(
    ("change", "code", "weight", "evidence", "do"),
    [
        (away, "node-unreachable", "problem", "no route", "make-reachable"),
        (boots, "starts-at-boot", "danger", "corosync.service", "up"),
        (held("dm-0"), "disk-in-use", "danger", "dm-0", "up"),
        (held("dm-0", "mount:/mnt"), "disk-in-use", "danger", "mount:/mnt", "up"),
        (held("md0"), "disk-in-use", "danger", "md0", "up"),
        (lambda seen: with_side(seen, ONE, touched=True), "disk-was-used", "danger", "touched", "verify"),
        (
            lambda seen: with_side(seen, ONE, touched=True, mounted_behind=True),
            "disk-was-used",
            "danger",
            "it was mounted",
            "verify",
        ),
        (
            lambda seen: with_layer(seen, "mount opt", Layer.HUNG, "stopped", (ONE,)),
            "layer-hung",
            "danger",
            "stopped",
            "decide",
        ),
        (
            lambda seen: with_layer(seen, "packages", Layer.FAILED, "no ctdb", (ONE,)),
            "layer-failed",
            "problem",
            "no ctdb",
            "repair-node",
        ),
        (lambda seen: with_side(seen, ONE, out_of_sync=4), "suspect", "danger", "4 KiB", "decide"),
        (
            lambda seen: seen.with_node(evolve(seen.node(ONE), unreadable_recoveries=("r0",))),
            "recovery-unread",
            "problem",
            "recovery/r0",
            "decide",
        ),
        (
            lambda seen: seen.with_node(evolve(seen.node(ONE), version="8.4.7")),
            "mixed-versions",
            "note",
            "8.4.7",
            "repair-node",
        ),
    ],
)
def test_one_cause_is_one_finding(config, change, code, weight, evidence, do):
    (one,) = found(config, change(facts_of(config)))
    assert (one.code, one.severity.weight) == (code, weight)
    assert evidence in one.evidence
    assert (one.advice.first.kind.value if one.advice.first else one.advice.command[1]) == do


@pytest.mark.parametrize(
    ("text", "code", "weight"),
    [
        (PLAIN, "no-fencing", Severity.CRITICAL),
        (
            PLAIN.replace('name = "NASCluster"', 'name = "NASCluster"\naccept_no_fencing = true'),
            "accepted-no-fencing",
            Severity.CRITICAL,
        ),
        (MANUAL, "fencing-by-hand", Severity.NOTICE),
        (FENCED, "unclustered-samba", Severity.CRITICAL),
    ],
)
def test_it_tells_half_truths_of_the_configuration(tmp_path: Path, text: str, code: str, weight: Severity) -> None:
    config = loaded(tmp_path, text)
    hits = [one for one in found(config, facts_of(config)) if one.code == code]
    assert [one.severity for one in hits] == [weight]


def test_without_a_stack_nobody_takes_volumes_away(tmp_path: Path, config: Config) -> None:
    seen = held("dm-0")(facts_of(config))
    bare = loaded(tmp_path, CTDB[: CTDB.index("[filesystem.opt]")])
    (hit,) = (one for one in found(bare, seen) if one.code == "disk-in-use" and one.where == ONE)
    assert "takes the volumes away" not in hit.remedy
    (hit,) = (
        one for one in found(bare, with_side(seen, ONE, touched=True)) if one.code == "disk-in-use" and one.where == ONE
    )
    assert "vgchange -an" in hit.remedy


def test_one_plain_smbd_is_no_danger(tmp_path: Path) -> None:
    config = loaded(tmp_path, FENCED + f'\n[samba]\nserve_on = ["{ONE}"]\n')
    assert [one for one in found(config, facts_of(config)) if one.code == "unclustered-samba"] == []


def test_what_up_would_refuse_is_said_and_the_worst_comes_first(config: Config) -> None:
    seen = with_layer(facts_of(config), "files", Layer.FAILED, "corosync.conf: -token: 1", (ONE,))
    hits = found(config, boots(seen))
    assert [one.code for one in hits] == ["starts-at-boot", "layer-failed"]
    assert "rule config-drift" in hits[1].evidence
    assert exit_code_for_findings(hits) == 3


SEEN_BY_LVM = BootFacts(
    ONE, read=True, init="systemd", backing=(BackingDiskSeenByLvm("r0", "/dev/ubdb", "vg0", "dlm"),)
)


@pytest.mark.parametrize(
    ("files", "out_of_sync", "says"),
    [
        (Layer.DOWN, 0, (UP, False)),
        (Layer.FAILED, 0, (APPLY_CONFIG, False)),
        (Layer.DOWN, 4, (UP, True)),
    ],
)
def test_no_remedy_is_a_command_that_would_refuse(config: Config, files: Layer, out_of_sync: int, says) -> None:
    seen = with_side(
        with_layer(facts_of(config), "files", files, "lvmlocal.conf", (ONE,)), ONE, out_of_sync=out_of_sync
    )
    (one,) = (one for one in collect_findings(goal_of(config), seen, (SEEN_BY_LVM,)) if one.code == "lvm-sees-disk")
    assert (one.advice.command, one.advice.first is not None) == says


def test_a_devices_file_is_turned_off_beside_the_filter(config: Config) -> None:
    boot = evolve(SEEN_BY_LVM, backing=(evolve(SEEN_BY_LVM.backing[0], devices_file=True),))
    (one,) = (
        one for one in collect_findings(goal_of(config), facts_of(config), (boot,)) if one.code == "lvm-sees-disk"
    )
    assert (
        'devices { global_filter = [ "r|^/dev/ubdb$|" ] use_devicesfile = 0 } in /etc/lvm/lvmlocal.conf' in one.remedy
    )


def test_a_share_that_several_nodes_serve_without_fileid_is_named(config: Config) -> None:
    text = (
        "==init\nsystemd\n==units\nId=default.target\nNames=default.target\n==shares\nold|acl_xattr\nnew|fileid "
        "acl_xattr\n==end 1.00\n"
    )
    boot = parse_boot_facts(ONE, text)
    (one,) = (
        one
        for one in collect_findings(goal_of(config), facts_of(config), (boot,))
        if one.code == "share-without-fileid"
    )
    assert "share old" in one.what
    assert "`vfs objects = fileid acl_xattr` below [old] in smb.conf" in one.remedy


def test_exit_codes_follow_from_the_worst(config: Config) -> None:
    assert exit_code_for_findings(found(config, away(facts_of(config)))) == 6
    note = Problem(ProblemKind("any", Severity.NOTICE), "here", "this", "that", "nothing")
    assert exit_code_for_findings((note,)) == 0
    assert exit_code_for_findings((note, evolve(note, severity=Severity.WARNING))) == 3


def test_a_finding_is_three_lines_and_brackets_are_shown() -> None:
    out = io.StringIO()
    print_findings(
        (
            Problem(
                ProblemKind("any", Severity.CRITICAL), "samba", "two", '[samba] clustering = "plain"', "mend [samba]"
            ),
        ),
        out,
    )
    assert out.getvalue().splitlines() == [
        "danger: samba: two",
        '    seen: [samba] clustering = "plain"',
        "    do:   mend [samba]",
    ]


def test_who_answers_or_is_connected_is_not_off(config: Config) -> None:
    seen = facts_of(config)
    assert evidence_victim_runs(seen, OTHER) == "it answers"
    gone = away(seen)
    assert "connected" in evidence_victim_runs(gone, OTHER)  # the management network is cut, and its DRBD still talks
    silent = with_side(gone, ONE, connection=ConnectionState.CONNECTING)
    assert evidence_victim_runs(silent, OTHER) == ""
    hanging = parse_node_reply(OTHER, CommandExited(124, b"", b""), (), 0.0).facts
    assert evidence_victim_runs(silent.with_node(hanging), OTHER) == "it answers"
    dead = evolve(silent.node(OTHER), why="unreachable: changsha1: connection refused")
    assert evidence_victim_runs(silent.with_node(dead), OTHER) == ""
    assert off(silent).nodes_known_off == frozenset({OTHER})


@pytest.mark.parametrize(
    ("link", "chkconfig", "command"),
    [
        ("/etc/rc3.d/S70drbd", True, "chkconfig drbd off"),
        ("/etc/rc3.d/S70drbd", False, "update-rc.d drbd disable"),
        ("multi-user.target.wants/drbd.service", True, "systemctl disable drbd.service"),
    ],
)
def test_a_boot_that_up_leaves_alone_is_changed_with_the_tool_of_the_node(config, link, chkconfig, command):
    goal = evolve(goal_of(config), stack=None, resources=[evolve(goal_of(config).resources[0], layers=())])
    seen = with_layer(facts_of(config), "boot", Layer.DOWN, link, (ONE,))
    hits = collect_findings(goal, seen, (BootFacts(ONE, read=True, chkconfig=chkconfig),))
    assert [(one.advice.machine, " ".join(one.advice.command)) for one in hits if one.code == "starts-at-boot"] == [
        (ONE, command)
    ]
