"""What a node says of an online verify, as values: the lines are those of captured runs."""

from __future__ import annotations

from functools import partial
from pathlib import Path
from typing import Any

import pytest
from attrs import evolve
from click.testing import CliRunner

from fixtures.situations import NAMES, WANTED, pair
from orchestrator.config import ClusterSection, Config, NodeSection, ResourceSection
from orchestrator.subjects.splitbrain.archive import SaveFailedError
from orchestrator.subjects.splitbrain.extents import Extents
from orchestrator.subjects.up_down.invocation import Invocation
from orchestrator.subjects.verify.command import format_verify_result, verify, verify_result_to_json
from orchestrator.subjects.verify.look import VerifyLogResult, kib_left_to_verify, parse_verify_result
from orchestrator.subjects.verify.run import VerifyOutcome
from states.machines.resource import worst_pair
from states.model.facts import ClusterFacts, DrbdGeneration
from states.model.goal import Goal, RunLedger
from states.model.resource_on_node import ResourceOnNode
from states.model.state_enums import Direction, DiskState, Role
from states.subjects.verify.rules import why_repair_cannot_run

GOOD, BAD = NAMES

RUNS_84 = """
 1: cs:VerifyS ro:Primary/Secondary ds:UpToDate/UpToDate C r-----
    ns:0 nr:0 dw:58880 dr:96572 al:1 bm:0 lo:0 pe:3871 ua:0 ap:0 ep:1 wo:f oos:12
	[======>.............] verified: 37.5% (165584/262100)K
	finish: 0:00:01 speed: 96,516 (96,516) want: 409,600 K/sec
 2: cs:Connected ro:Secondary/Primary ds:UpToDate/UpToDate C r-----
    ns:0 nr:0 dw:0 dr:0 al:0 bm:0 lo:0 pe:0 ua:0 ap:0 ep:1 wo:f oos:0
"""
RUNS_9 = """r0 role:Primary
  disk:UpToDate
  linux-nas02 role:Secondary
    replication:VerifyS peer-disk:UpToDate done:75.00
"""
LOG_84 = """[  100.000000] orchestrate: drbd r0: verifying
[  100.660000] block drbd1: Out of sync: start=80, size=8 (sectors)
[  101.480000] block drbd1: Online verify done (total 1 sec; paused 0 sec; 262100 K/sec)
[  101.480000] block drbd1: Online verify found 1 4k block out of sync!
[  846.650000] orchestrate: drbd r0: verifying
[  846.660000] block drbd1: conn( Connected -> VerifyS )
[  846.660000] block drbd1: Starting Online Verify from sector 0
[  846.690000] block drbd1: Out of sync: start=2400, size=16 (sectors)
[  846.830000] block drbd1: Out of sync: start=40000, size=8 (sectors)
[  848.480000] block drbd1: Online verify done (total 1 sec; paused 0 sec; 262100 K/sec)
[  848.480000] block drbd1: Online verify found 3 4k block out of sync!
[  848.480000] block drbd1: conn( VerifyS -> Connected )
"""
LOG_9 = """[  735.380000] orchestrate: drbd r0: verifying
[  735.550000] drbd r0/0 drbd1 linux-nas02: Out of sync: start=81920, size=64 (sectors)
[  736.130000] drbd r0/0 drbd1 linux-nas02: Online verify done (total 1 sec; paused 0 sec; 204756 K/sec)
[  736.130000] drbd r0/0 drbd1 linux-nas02: Online verify found 8 4k blocks out of sync!
"""


@pytest.mark.parametrize(
    ("text", "minor", "left"),
    [
        (RUNS_84, 1, 165584),
        (RUNS_84, 2, None),
        (RUNS_84.replace("(165584/262100)K", "(165584/262100)M"), 1, 165584 * 1024),
        (RUNS_84.replace("verified: 37.5% (165584/262100)K", ""), 1, 4000),  # no counters yet
        (RUNS_9, 1, 1000),
        (RUNS_9.replace("replication:VerifyS ", "").replace(" done:75.00", ""), 1, None),
        ("", 1, None),
    ],
)
def test_how_far_it_is(text: str, minor: int, left: int | None) -> None:
    assert kib_left_to_verify(text, minor, 4000) == left


def test_what_was_found_since_our_last_mark() -> None:
    assert parse_verify_result(LOG_84, "r0") == VerifyLogResult(
        True, 3, ((300, 2), (5000, 1)), "block drbd1: conn( VerifyS -> Connected )"
    )
    assert parse_verify_result(LOG_84, "r0").lists_all_differing_blocks
    nine = parse_verify_result(LOG_9, "r0")
    assert (nine.finished, nine.blocks, nine.runs, nine.lists_all_differing_blocks) == (True, 8, ((10240, 8),), True)


def test_larger_blocks_of_the_bitmap() -> None:
    """DRBD 9.3 counts in the bitmap's blocks, whatever their size."""
    found = parse_verify_result(LOG_9.replace("8 4k blocks", "3 64k blocks").replace("size=64", "size=384"), "r0")
    assert (found.finished, found.blocks, found.lists_all_differing_blocks) == (True, 48, True)


@pytest.mark.parametrize(("skipped", "finished"), [(12, True), (5000, False)])
def test_drbd_9_may_skip_the_few_blocks_that_clients_are_writing(skipped, finished) -> None:
    found = parse_verify_result(LOG_9.replace("done (total", f"done but {skipped} 4k blocks skipped (total"), "r0")
    assert (found.finished, found.skipped, "skipped" in found.said) == (finished, skipped, not finished)


def test_a_log_that_forgot_says_so() -> None:
    late = LOG_84[LOG_84.index("[  846.830000]") :]
    found = parse_verify_result(late, "r0")
    assert (found.finished, found.blocks, found.runs, found.lists_all_differing_blocks) == (
        True,
        3,
        ((5000, 1),),
        False,
    )
    assert "no longer in the kernel log" in format_verify_result(VerifyOutcome("r0", "n1", found, 12, 2.0))


def test_broken_off_is_not_clean() -> None:
    cut = LOG_84[: LOG_84.index("[  848.480000]")] + "[  847.000000] drbd r0: PingAck did not arrive in time.\n"
    found = parse_verify_result(cut, "r0")
    assert (found.finished, found.said) == (False, "drbd r0: PingAck did not arrive in time.")
    assert not parse_verify_result("", "r0").finished


def test_in_words_and_as_json() -> None:
    clean = VerifyOutcome("r0", "n1", VerifyLogResult(True), 0, 3.04)
    assert format_verify_result(clean).startswith("r0: 0 blocks differ")
    many = VerifyOutcome("r0", "n1", VerifyLogResult(True, 30, tuple((n * 2, 1) for n in range(30))), 120, 3.04)
    assert "30 blocks (120 KiB) differ" in format_verify_result(many)
    assert "and 10 more places" in format_verify_result(many)
    assert verify_result_to_json(many)["runs"] == [[n * 2, 1] for n in range(30)]
    assert verify_result_to_json(clean) == {
        "resource": "r0",
        "node": "n1",
        "blocks": 0,
        "runs": [],
        "complete": True,
        "out_of_sync_kib": 0,
        "seconds": 3.0,
    }


def repairable(seen: ClusterFacts, *, complete: bool = True) -> tuple[str, str] | None:
    return why_repair_cannot_run(worst_pair(seen, WANTED, RunLedger()), seen, BAD, complete=complete)


def test_what_was_found_is_mended_from_a_primary() -> None:
    assert repairable(pair()) is None


@pytest.mark.parametrize(
    ("values", "complete", "evidence"),
    [
        ({"role": Role.SECONDARY}, True, f"{GOOD} is Secondary/UpToDate"),
        ({"disk": DiskState.INCONSISTENT}, True, f"{GOOD} is Primary/Inconsistent"),
        ({}, False, "no longer lists the blocks"),
    ],
)
def test_and_not_otherwise(values: dict[str, Any], complete: bool, evidence: str) -> None:
    node = pair().node(GOOD)
    found = repairable(pair().with_node(node.with_side("r0", node.side("r0").changed(**values))), complete=complete)
    assert found is not None
    assert evidence in found[0]


def test_both_nodes_need_the_same_generation_of_drbd() -> None:
    one, other = (evolve(node, generation=DrbdGeneration.V9) for node in pair().nodes)
    assert repairable(ClusterFacts((one, other))) is None
    found = repairable(pair().with_node(other))
    assert found is not None
    assert ("DRBD 9 on both" in found[0], "orchestrate explain" in found[1]) == (True, True)


def test_a_verify_that_drbd_has_resumed_has_not_compared_everything() -> None:
    found = parse_verify_result(LOG_84.replace("from sector 0", "from sector 57344"), "r0")
    assert (found.finished, found.resumed) == (False, True)


def test_each_of_several_volumes_is_told_apart() -> None:
    text = (
        RUNS_9.replace("replication:VerifyS", "volume:0 replication:VerifyS") + "    volume:1 replication:Established\n"
    )
    assert (kib_left_to_verify(text, 1, 4000, 0), kib_left_to_verify(text, 2, 4000, 1)) == (1000, None)
    log = LOG_84 + LOG_84.rpartition("verifying\n")[2].replace("drbd1", "drbd2").replace("found 3", "found 1")
    assert [parse_verify_result(log, "r0", minor).blocks for minor in (1, 2)] == [3, 1]
    assert not parse_verify_result(log, "r0", 3).finished


@pytest.mark.parametrize("by_hand", [False, True], ids=["typed-again", "after-up"])
def test_an_interrupted_repair_saves_the_blocks_before_they_are_overwritten(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, by_hand: bool
) -> None:
    """`verify` needs both sides connected, and to connect them overwrites the blocks."""
    nodes = {name: NodeSection(f"192.0.2.{number}") for number, name in enumerate(NAMES, 1)}
    config = Config(
        ClusterSection("here", journal=str(tmp_path / "journal")),
        nodes,
        {"r0": ResourceSection(disk="/dev/vdb", minor=1, port=7789)},
    )
    done: list[str] = []
    lost = pair().with_node(pair().node(BAD).with_side("r0", ResourceOnNode(BAD).changed(configured=False)))
    seen = [pair()]

    async def looks(_: Invocation) -> ClusterFacts:
        return seen[-1]

    def goes(_: Invocation, goal: Goal) -> None:
        done.append(goal.direction.value)
        seen.append(pair() if goal.direction is Direction.UP else lost)

    async def compares(invocation: Invocation, resource: str) -> VerifyOutcome:
        assert worst_pair(seen[-1], WANTED, RunLedger()).is_connected, "refused: verify-at-rest"
        differ = Direction.UP.value not in done
        invocation.journal.write(
            {"kind": "verified", "resource": resource, "node": BAD, "finished": True, "blocks": int(differ), "runs": []}
        )
        return VerifyOutcome("r0", BAD, VerifyLogResult(True, int(differ), ((7, 1),) * differ), 4, 1.0)

    async def keeps(_: Invocation, __: str, ___: int, ____: str, blocks: Extents, _____: Path) -> None:
        done.append(f"save {blocks.runs}")
        if done.count(done[-1]) == 1:
            raise SaveFailedError("the disk is full")

    async def reads(_: Invocation, __: str, ___: str, volumes: tuple[int, ...]) -> None:
        done.append(f"read {volumes}")

    monkeypatch.setattr("orchestrator.subjects.verify.command.read_config", lambda _: config)
    monkeypatch.setattr(Invocation, "look", looks)
    for name, instead in {
        "run_to_goal": goes,
        "_run_online_verify": compares,
        "_save_bad_side_blocks": keeps,
        "_make_good_side_newer": reads,
    }.items():
        monkeypatch.setattr(f"orchestrator.subjects.verify.repair.{name}", instead)
    typed = partial(CliRunner().invoke, verify, ["r0", "--repair", BAD], obj={"log": None}, standalone_mode=False)
    assert isinstance(typed().exception, SaveFailedError)
    if by_hand:
        goes(config, config.build_goal(Direction.UP))
    assert typed().exception is None
    assert done == ["down", "save ((7, 1),)", *([] if by_hand else ["down", "save ((7, 1),)", "read (0,)"]), "up"]
    assert typed().exception is None
    assert done[-1] == "up", "it compares only"
