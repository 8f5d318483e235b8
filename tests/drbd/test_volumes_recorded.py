"""Resources with several volumes as real kernels showed them: what is read of each volume, and what would come of a
meeting."""

import re

import pytest

from fixtures.looks import parse_node_facts
from fixtures.situations import WANTED
from orchestrator.config.resource_on_node import VolumePlacement
from orchestrator.drbd.events2 import apply_drbd_event, parse_events2_line
from orchestrator.drbd.look import ExpectedResource, refresh_resync_counters
from orchestrator.render.status_lines import unhealthy_volume_lines
from states.handshake import HandshakeVerdict
from states.machines.resource import classify_pair, worst_pair
from states.model.facts import ClusterFacts, NodeFacts
from states.model.fast_evolve import evolve
from states.model.goal import RunLedger
from states.model.per_volume_facts import facts_per_volume
from states.model.resource_on_node import join_volumes
from states.model.state_enums import DiskState, ReplicationState, Resource, Role
from tests.support.captures import captured

NODES = ("linux-nas01", "linux-nas02")
ONE = evolve(WANTED, primaries=1)


def recorded(name: str, node: str) -> dict[str, str]:
    """What each command said on one node."""
    parts = re.split(r"^### (\S+): (.*)\n", captured(f"volumes/{name}.txt"), flags=re.MULTILINE)
    return {
        command: text for host, command, text in zip(parts[1::3], parts[2::3], parts[3::3], strict=True) if host == node
    }


def expected(name: str, node: str) -> ExpectedResource:
    minors = (1, 2) if name.startswith("84") else (10, 11, 12)
    places = tuple(VolumePlacement(number, minor, f"/dev/vg0/v{number}") for number, minor in enumerate(minors))
    peer = NODES[1 - NODES.index(node)]
    return ExpectedResource("r0", minors[0], places[0].disk, None, "10.98.0.12", 7789, node=peer, places=places)


def look(name: str, node: str) -> NodeFacts:
    """The facts of one node, as if `look.sh` had run these commands."""
    said = recorded(name, node)
    text = f"==node\nuptime 100.00\nboot_id x\nhostname {node}\n==proc-drbd\n{said['cat /proc/drbd']}\n==resource r0\n"
    text += f"==events r0\n{said['drbdsetup events2 --now --statistics']}\n"
    for number, identifiers in enumerate(said["drbdadm get-gi r0"].splitlines()):
        text += f"==disk r0/{number}\ndisk /dev/vg0/v{number}\nsectors 614400\ngi {identifiers}\n"
    return parse_node_facts(node, f"{text}==end 101.00\n", (expected(name, node),), 1.0)


def both(name: str) -> ClusterFacts:
    return ClusterFacts(tuple(look(name, node) for node in NODES))


def states(name: str) -> list[Resource]:
    """The resource's, then that of each volume."""
    facts = both(name)
    return [classify_pair(worst_pair(one, ONE, RunLedger())) for one in (facts, *facts_per_volume(facts, "r0"))]


R = Resource


@pytest.mark.parametrize(
    ("name", "seen"),
    [
        ("9-healthy", [R.PRIMARY, R.PRIMARY, R.PRIMARY, R.PRIMARY]),
        ("9-resync", [R.SYNCING, R.PRIMARY, R.SYNCING, R.PRIMARY]),
        ("9-detached", [R.DOWN, R.DOWN, R.PRIMARY, R.PRIMARY]),
        ("84-syncing", [R.SYNCING, R.SYNCING, R.SYNCING]),
        ("84-detached", [R.DOWN, R.DOWN, R.PRIMARY]),
        (
            "84-split",
            [R.SPLIT_BRAIN, R.SPLIT_BRAIN, R.SPLIT_BRAIN],
        ),  # 8.4 renames the data of all volumes, written or not
    ],
)
def test_the_worst_volume_is_the_state(name: str, seen: list[Resource]) -> None:
    assert states(name) == seen


def test_only_the_volume_that_both_wrote_is_split() -> None:
    assert states("9-split")[:2] == [R.SPLIT_BRAIN, R.SPLIT_BRAIN]
    verdicts = [
        worst_pair(view, ONE, RunLedger()).predicted_handshake.verdict
        for view in facts_per_volume(both("9-split"), "r0")
    ]
    assert verdicts == [HandshakeVerdict.SPLIT_BRAIN, HandshakeVerdict.IN_SYNC, HandshakeVerdict.IN_SYNC]


def test_a_primary_refuses_to_become_a_target_of_one_volume() -> None:
    """As its kernel said there: "I shall become SyncTarget, but I am primary!" """
    views = facts_per_volume(both("9-crossed"), "r0")
    assert [worst_pair(view, ONE, RunLedger()).predicted_handshake.verdict for view in views] == [
        HandshakeVerdict.BITMAP_SYNC,
        HandshakeVerdict.REFUSED,
        HandshakeVerdict.IN_SYNC,
    ]
    assert states("9-crossed")[0] is R.DIVERGED


def test_each_volume_has_its_own_disk_and_counters() -> None:
    side = look("9-detached", "linux-nas02").side("r0")
    assert (side.role, side.disk, side.volume.number) == (Role.SECONDARY, DiskState.DISKLESS, 0)
    assert [one.disk for one in side.each] == [DiskState.DISKLESS, DiskState.UP_TO_DATE, DiskState.UP_TO_DATE]
    assert [one.volume.size for one in side.each] == [131032, 40920, 24536]
    assert len({str(one.identifiers) for one in side.each}) == 3


def test_an_event_is_about_one_volume_or_about_all() -> None:
    side = look("9-healthy", "linux-nas01").side("r0")
    copies = parse_events2_line(
        "change peer-device name:r0 peer-node-id:2 conn-name:linux-nas02 volume:1 replication:SyncSource out-of-sync:96"
    )
    promoted = parse_events2_line("change resource name:r0 role:Secondary")
    assert copies is not None
    assert promoted is not None
    after = apply_drbd_event(promoted, apply_drbd_event(copies, side))
    assert [one.out_of_sync for one in after.each] == [0, 96, 0]
    assert (after.volume.number, after.replication) == (1, ReplicationState.SYNC_SOURCE)
    assert {one.role for one in after.each} == {Role.SECONDARY}
    assert after == join_volumes(after.each)


def test_a_glance_reads_the_counters_of_each() -> None:
    node = look("84-syncing", "linux-nas01")
    later = recorded("84-syncing", "linux-nas01")["cat /proc/drbd"].replace("oos:197840", "oos:1000")
    seen = refresh_resync_counters(
        node, f"==proc-drbd\n{later}\n==end 102.00\n", (expected("84-syncing", "linux-nas01"),), 2.0
    )
    assert [one.out_of_sync for one in seen.side("r0").each] == [196432, 1000]


def test_status_has_a_line_for_each_volume_that_is_not_well() -> None:
    assert list(unhealthy_volume_lines(both("9-healthy"), ONE)) == []
    assert list(unhealthy_volume_lines(both("9-detached"), ONE)) == [
        "volume 0 is Degraded: linux-nas01 UpToDate, linux-nas02 Diskless"
    ]
    (line,) = unhealthy_volume_lines(both("9-resync"), ONE)
    assert line.startswith("volume 1 is Syncing: linux-nas01 UpToDate (")
