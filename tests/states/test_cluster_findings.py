"""`check`: what it finds, how bad it is, and what it says to do. Pure facts in, findings out; the drawing is run for
real."""

from __future__ import annotations

import io
from collections.abc import Callable
from pathlib import Path

import pytest
from attrs import evolve

from orchestrator.config import Config
from orchestrator.node.boot_facts_parser import parse_boot_facts
from orchestrator.render import print_findings
from orchestrator.run.fencing import evidence_victim_runs
from states.advice.boot_facts import BackingDiskSeenByLvm, BootFacts
from states.advice.cluster_findings import collect_findings, exit_code_for_findings
from states.advice.finding import Finding, FindingSeverity
from states.model.facts import ClusterFacts, LayerFact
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


def found(config: Config, seen: ClusterFacts) -> tuple[Finding, ...]:
    return collect_findings(goal_of(config), seen)


def boots(seen: ClusterFacts) -> ClusterFacts:
    return seen.with_node(
        seen.node(ONE).with_layer(LayerFact("boot", Layer.DOWN, "multi-user.target.wants/corosync.service"))
    )


def held(*holders: str) -> Change:
    return lambda seen: with_side(seen, ONE, holders=holders, disk=DiskState.DISKLESS, configured=False)


def test_a_healthy_cluster_has_no_findings(config: Config) -> None:
    assert found(config, facts_of(config)) == ()
    assert exit_code_for_findings(()) == 0


@pytest.mark.parametrize(
    ("change", "weight", "what", "evidence", "remedy"),
    [
        (away, FindingSeverity.PROBLEM, "it cannot be reached", "no route", "reachable"),
        (boots, FindingSeverity.DANGER, "start at boot", "corosync.service", "orchestrate up"),
        (held("dm-0"), FindingSeverity.DANGER, "behind DRBD's back", "dm-0", "copies that side again"),
        (held("dm-0", "mount:/mnt"), FindingSeverity.DANGER, "behind DRBD's back", "mount:/mnt", "recorded its use"),
        (held("md0"), FindingSeverity.DANGER, "behind DRBD's back", "md0", "recorded its use"),
        (
            lambda seen: with_side(seen, ONE, touched=True),
            FindingSeverity.DANGER,
            "was in use",
            "touched",
            "LVM under DRBD",
        ),
        (
            lambda seen: with_side(seen, ONE, touched=True, mounted_behind=True),
            FindingSeverity.DANGER,
            "was in use",
            "it was mounted",
            "LVM under DRBD",
        ),
        (
            lambda seen: with_layer(seen, "mount opt", Layer.HUNG, "stopped", (ONE,)),
            FindingSeverity.DANGER,
            "mount opt is Hung",
            "stopped",
            "plan",
        ),
        (
            lambda seen: with_layer(seen, "packages", Layer.FAILED, "no ctdb", (ONE,)),
            FindingSeverity.PROBLEM,
            "packages is Failed",
            "no ctdb",
            "plan",
        ),
        (lambda seen: with_side(seen, ONE, out_of_sync=4), FindingSeverity.DANGER, "it is Suspect", "", "verify"),
        (
            lambda seen: seen.with_node(evolve(seen.node(ONE), unread=("r0",))),
            FindingSeverity.PROBLEM,
            "whether a recovery",
            "recovery/r0",
            "mv ",
        ),
        (
            lambda seen: seen.with_node(evolve(seen.node(ONE), version="8.4.7")),
            FindingSeverity.NOTE,
            "different versions",
            "8.4.7",
            "same",
        ),
    ],
)
def test_it_finds(
    config: Config, change: Change, weight: FindingSeverity, what: str, evidence: str, remedy: str
) -> None:
    hits = [one for one in found(config, change(facts_of(config))) if what in one.what]
    assert hits
    assert hits[0].weight is weight
    assert evidence in hits[0].evidence
    assert remedy in hits[0].remedy


@pytest.mark.parametrize(
    ("text", "what", "weight"),
    [
        (PLAIN, "go on writing", FindingSeverity.DANGER),
        (
            PLAIN.replace('name = "NASCluster"', 'name = "NASCluster"\naccept_no_fencing = true'),
            "go on writing",
            FindingSeverity.DANGER,
        ),
        (MANUAL, "fencing is by hand", FindingSeverity.NOTE),
        (FENCED, "two plain smbd", FindingSeverity.DANGER),
    ],
)
def test_it_tells_half_truths_of_the_configuration(
    tmp_path: Path, text: str, what: str, weight: FindingSeverity
) -> None:
    config = loaded(tmp_path, text)
    hits = [one for one in found(config, facts_of(config)) if what in one.what]
    assert [one.weight for one in hits] == [weight]


def test_without_a_stack_nobody_takes_volumes_away(tmp_path: Path, config: Config) -> None:
    seen = held("dm-0")(facts_of(config))
    bare = loaded(tmp_path, CTDB[: CTDB.index("[filesystem.opt]")])
    (hit,) = (one for one in found(bare, seen) if "behind DRBD's back" in one.what and one.where == ONE)
    assert "takes the volumes away" not in hit.remedy
    (hit,) = (
        one
        for one in found(bare, with_side(seen, ONE, touched=True))
        if one.what.startswith("something uses") and one.where == ONE
    )
    assert "vgchange -an" in hit.remedy


def test_one_plain_smbd_is_no_danger(tmp_path: Path) -> None:
    config = loaded(tmp_path, FENCED + f'\n[samba]\nserve_on = ["{ONE}"]\n')
    assert [one for one in found(config, facts_of(config)) if "smbd" in one.what] == []


def test_what_up_would_refuse_is_said_and_the_worst_comes_first(config: Config) -> None:
    seen = with_layer(facts_of(config), "files", Layer.FAILED, "corosync.conf: -token: 1", (ONE,))
    hits = found(config, boots(seen))
    assert [list(FindingSeverity).index(one.weight) for one in hits] == sorted(
        list(FindingSeverity).index(one.weight) for one in hits
    )
    assert any("rule config-drift" in one.what for one in hits)
    assert exit_code_for_findings(hits) == 3


SEEN_BY_LVM = BootFacts(
    ONE, read=True, init="systemd", backing=(BackingDiskSeenByLvm("r0", "/dev/ubdb", "vg0", "dlm"),)
)


@pytest.mark.parametrize(
    ("files", "out_of_sync", "says"),
    [
        (Layer.DOWN, 0, "`orchestrate up` writes devices {"),
        (Layer.FAILED, 0, "`orchestrate up --apply-config` writes devices {"),
        (Layer.DOWN, 4, "`orchestrate up` (once it refuses nothing) writes devices {"),
    ],
)
def test_no_remedy_is_a_command_that_would_refuse(config: Config, files: Layer, out_of_sync: int, says: str) -> None:
    seen = with_side(
        with_layer(facts_of(config), "files", files, "lvmlocal.conf", (ONE,)), ONE, out_of_sync=out_of_sync
    )
    (one,) = (
        one
        for one in collect_findings(goal_of(config), seen, (SEEN_BY_LVM,))
        if one.what == "LVM sees the disk below r0"
    )
    assert one.remedy.startswith(says), one.remedy


def test_a_devices_file_is_turned_off_beside_the_filter(config: Config) -> None:
    boot = evolve(SEEN_BY_LVM, backing=(evolve(SEEN_BY_LVM.backing[0], devices_file=True),))
    (one,) = (
        one
        for one in collect_findings(goal_of(config), facts_of(config), (boot,))
        if one.what == "LVM sees the disk below r0"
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
    (one,) = (one for one in collect_findings(goal_of(config), facts_of(config), (boot,)) if "fileid" in one.what)
    assert "share old" in one.what
    assert "`vfs objects = fileid acl_xattr` below [old] in smb.conf" in one.remedy


def test_exit_codes_follow_from_the_worst(config: Config) -> None:
    assert exit_code_for_findings(found(config, away(facts_of(config)))) == 6
    note = Finding(FindingSeverity.NOTE, "here", "this", "that", "nothing")
    assert exit_code_for_findings((note,)) == 0
    assert exit_code_for_findings((note, evolve(note, weight=FindingSeverity.PROBLEM))) == 3


def test_a_finding_is_three_lines_and_brackets_are_shown() -> None:
    out = io.StringIO()
    print_findings(
        (Finding(FindingSeverity.DANGER, "samba", "two", '[samba] clustering = "plain"', "mend [samba]"),), out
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
    assert "answers" in evidence_victim_runs(
        silent.with_node(evolve(silent.node(OTHER), why="it answers, but something hangs there")), OTHER
    )
    assert off(silent).nodes_known_off == frozenset({OTHER})


@pytest.mark.parametrize(
    ("detail", "says", "never"),
    [
        (
            "/etc/rc3.d/S70drbd /etc/rc3.d/S24clvmd",
            "chkconfig clvmd off; chkconfig drbd off (Debian: update-rc.d clvmd disable; ",
            "systemctl",
        ),
        ("multi-user.target.wants/corosync.service", "systemctl disable corosync.service", "chkconfig"),
    ],
)
def test_what_starts_at_boot_is_taken_out_with_the_tool_that_is_there(
    config: Config, detail: str, says: str, never: str
) -> None:
    seen = facts_of(config)
    seen = seen.with_node(seen.node(ONE).with_layer(LayerFact("boot", Layer.DOWN, detail)))
    (one,) = (one for one in found(config, seen) if "start at boot" in one.what)
    assert says in one.remedy
    assert never not in one.remedy
