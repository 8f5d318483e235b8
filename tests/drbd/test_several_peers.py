"""A pair of DRBD 9 that has a third peer, or odd identifiers: what its events and metadata are read as. The texts are
written by hand."""

from __future__ import annotations

import pytest
from attrs import evolve

from fixtures.looks import parse_node_facts
from fixtures.situations import WANTED
from orchestrator.drbd.events2 import apply_drbd_event, parse_events2_line
from orchestrator.drbd.look import ExpectedResource
from states.diagnosis import Cause, Diagnosis, diagnose
from states.machines.resource import worst_pair
from states.model.facts import ClusterFacts, NodeFacts
from states.model.goal import RunLedger
from states.model.state_enums import ConnectionState, Role

NAMES = ("fs1", "fs2")
PEER = "exists connection name:r0 peer-node-id:{} conn-name:{} connection:{} role:{}"
PEER_DEVICE = (
    "exists peer-device name:r0 peer-node-id:{} conn-name:{} volume:0 replication:{} peer-disk:{} out-of-sync:{}"
)
SPLIT = (
    "AAAAAAAAAAAAAAA1:1111111111111110:0000000000000000:0000000000000000:1:1:1:1:0:0:0:0:0:0:0:1",
    "BBBBBBBBBBBBBBB0:1111111111111110:0000000000000000:0000000000000000:1:1:0:0:0:0:0:0:0:0:0:1",
)


def look(name: str, events: str, gi: str, peer: str = "") -> NodeFacts:
    text = (
        "\n"
        "==node\n"
        "uptime 5000.00\n"
        f"boot_id boot-{name}\n"
        f"hostname {name}\n"
        "\n"
        "==proc-drbd\n"
        "version: 9.2.14 (api:2/proto:118-123)\n"
        "\n"
        "==resource r0\n"
        "\n"
        "==events r0\n"
        f"{events}\n"
        "\n"
        "==disk r0\n"
        f"gi {gi}\n"
        "disk /dev/vdb\n"
        "sectors 20971520\n"
        "\n"
        "==end 5000.50\n"
    )
    return parse_node_facts(
        name, text, (ExpectedResource("r0", 1, "/dev/vdb", None, "192.0.2.1", 7788, node=peer),), 10.0
    )


def with_third(name: str, role: str, third_disk: str, link: str = "StandAlone") -> str:
    """The third peer is listed first, and last: where it stands says nothing."""
    other = next(each for each in NAMES if each != name)
    return "\n".join(
        (
            f"exists resource name:r0 role:{role} suspended:no",
            PEER.format(2, "fs3", "Connected", "Secondary"),
            PEER.format(NAMES.index(other), other, link, "Unknown"),
            "exists device name:r0 volume:0 minor:1 disk:UpToDate client:no quorum:yes size:10485404",
            PEER_DEVICE.format(NAMES.index(other), other, "Off", "DUnknown", 4096),
            PEER_DEVICE.format(2, "fs3", "Established", third_disk, 0),
            "exists -",
        )
    )


def found(*nodes: NodeFacts) -> Diagnosis:
    facts = ClusterFacts(nodes)
    return diagnose(worst_pair(facts, evolve(WANTED, nodes=NAMES), RunLedger()), facts)


@pytest.mark.parametrize("third_disk", ["Diskless", "UpToDate"])
@pytest.mark.parametrize("named", [True, False])
def test_only_the_link_between_the_two_counts(third_disk: str, named: bool) -> None:
    nodes = [
        look(name, with_third(name, role, third_disk), gi, peer if named else "")
        for name, role, gi, peer in zip(NAMES, ("Primary", "Secondary"), SPLIT, NAMES[::-1], strict=True)
    ]
    said = found(*nodes)
    assert said.kind is Cause.SPLIT_BRAIN, said
    for side in ClusterFacts(tuple(nodes)).resource_sides("r0", NAMES):
        assert (side.connection, side.out_of_sync) == (ConnectionState.STAND_ALONE, 4096)


def test_what_happens_to_a_third_peer_is_not_about_the_pair() -> None:
    """Only the identifiers have to be read again: a Primary that loses a peer takes a new one, which is in what it says
    to each."""
    side = look("fs1", with_third("fs1", "Primary", "UpToDate", "Connected"), SPLIT[0], "fs2").side("r0")
    lost = parse_events2_line(
        "change connection name:r0 peer-node-id:2 conn-name:fs3 connection:Connecting role:Unknown"
    )
    ours = parse_events2_line(
        "change connection name:r0 peer-node-id:1 conn-name:fs2 connection:Connecting role:Unknown"
    )
    assert lost is not None
    assert ours is not None
    after = apply_drbd_event(lost, side)
    assert after.identifiers is None
    assert after.changed(connections=side.connections, peer_devices=side.volume.peer_devices) == side
    assert (after.connections[0], after.replication, after.peer_disk) == (
        side.connections[0],
        side.replication,
        side.peer_disk,
    )
    assert apply_drbd_event(ours, side).connection is ConnectionState.CONNECTING


def test_identifiers_are_those_towards_the_peer() -> None:
    """`get-gi` prints a line for each peer, in the order of their numbers."""
    third = SPLIT[0].replace("1111111111111110", "3333333333333330")
    seen = look("fs1", with_third("fs1", "Primary", "UpToDate"), f"{SPLIT[0]}\n{third}", "fs3").side("r0")
    assert seen.identifiers is not None
    assert seen.identifiers.bitmap == 0x3333333333333330


def alone(role: str, disk: str, peer: str) -> str:
    number = NAMES.index(peer)
    return "\n".join(
        (
            f"exists resource name:r0 role:{role} suspended:no",
            PEER.format(number, peer, "Connecting", "Unknown"),
            f"exists device name:r0 volume:0 minor:1 disk:{disk} size:10485404",
            PEER_DEVICE.format(number, peer, "Off", "DUnknown", 16384),
        )
    )


@pytest.mark.parametrize(
    ("outdated", "own"),
    [
        (
            "AAAAAAAAAAAAAAA0:2222222222222220:3333333333333330:0000000000000000",
            False,
        ),  # it was the source of a resync, and missed its end
        (
            "CCCCCCCCCCCCCCC0:AAAAAAAAAAAAAAA0:2222222222222220:0000000000000000",
            True,
        ),  # it went on from what the Primary has
        ("CCCCCCCCCCCCCCC0:DDDDDDDDDDDDDDD0:AAAAAAAAAAAAAAA0:0000000000000000", True),  # ... long ago
    ],
)
@pytest.mark.parametrize("role", ["Primary", "Secondary"])
def test_an_outdated_side_is_newer_only_if_it_has_all_that_an_idle_peer_has(
    outdated: str, own: bool, role: str
) -> None:
    mark = "1" if role == "Primary" else "0"
    good = look(
        "fs1",
        alone(role, "UpToDate", "fs2"),
        f"AAAAAAAAAAAAAAA{mark}:0000000000000000:2222222222222220:0000000000000000:1:1:{mark}:{mark}:0:0:0:0:0:0:0:1",
    )
    old = look("fs2", alone("Secondary", "Outdated", "fs1"), f"{outdated}:1:0:0:0:0:0:0:0:0:0:0:1")
    said = found(good, old)
    if own and role == "Secondary":
        assert said.kind is not Cause.WRONG_WAY, said
        return
    assert said.kind is Cause.WRONG_WAY, said
    assert said.summary.startswith("fs1 is UpToDate and has the good data; fs2 is Outdated")
    assert "on fs2: sh -c 'drbdadm disconnect r0; drbdadm connect --discard-my-data r0" in said.advice_text
    assert "on fs1" not in said.advice_text
    assert ("keep them first" in said.advice_text) is own


def test_a_running_primary_has_not_crashed() -> None:
    """DRBD 9 keeps the flag in the metadata of every Primary that runs."""
    side = look("fs1", alone("Primary", "UpToDate", "fs2"), SPLIT[0])
    assert side.side("r0").role is Role.PRIMARY
    said = found(side, look("fs2", alone("Secondary", "UpToDate", "fs1"), SPLIT[1]))
    assert not [line for line in said.evidence if "crash" in line]
