"""The observer on simulated nodes: what it sees by itself, how soon, and that what cannot be seen is never shown as it
was.

Every `sleep` here is on the virtual clock.
"""

from __future__ import annotations

import anyio
import pytest
from attrs import evolve

from fixtures.sim.layers.stage import QUICK, Scene, play
from fixtures.sim.seeds import NAMES
from fixtures.sim.transport import Fault
from orchestrator.config import replication_address
from orchestrator.errors import LeaseHeldError
from orchestrator.node.follow.follower_messages import parse_follower_line
from orchestrator.node.follow.node_follower import NO_HOLDER
from states.model.per_volume_facts import map_volumes
from states.model.state_enums import Layer, Node, Resource
from tests.sim.observer_support import Watched, watching

ONE, OTHER = NAMES


def test_at_rest_nothing_moves_and_nobody_is_asked() -> None:
    async def act(scene: Scene, watched: Watched) -> None:
        assert watched.state("r0") is Resource.DUAL_PRIMARY
        assert {watched.state(f"samba on {name}") for name in NAMES} == {Layer.UP}
        assert {watched.state(name) for name in NAMES} == {Node.REACHABLE}
        looks = watched.observer.counts["looks"]
        await anyio.sleep(250)
        assert watched.observer.counts["looks"] == looks
        assert not watched.moves
        assert watched.snapshots[-1].followed == frozenset(NAMES)

    watching(act)


def test_a_node_is_asked_again_when_its_address_for_replication_is_back() -> None:
    async def act(scene: Scene, watched: Watched) -> None:
        looks = watched.observer.counts["looks"]
        for address, more in (("192.0.2.99", 0), (replication_address(scene.world.config, ONE), 1)):
            watched.observer._handle_message(parse_follower_line(ONE, f"3: eth1    inet {address}/24 scope global"))
            await anyio.sleep(10)
            assert watched.observer.counts["looks"] == looks + more

    watching(act)


def test_a_daemon_that_dies_is_seen_within_the_sweep() -> None:
    async def act(scene: Scene, watched: Watched) -> None:
        killed = anyio.current_time()
        scene.stack.services.end(0, "smbd")
        await anyio.sleep(5)
        (move,) = watched.moves
        assert (move.machine, move.after, move.event) == (f"samba on {ONE}", Layer.DOWN, "went_down")
        assert move.at - killed < 2

    watching(act)


def test_a_node_that_loses_its_power_and_comes_back() -> None:
    async def act(scene: Scene, watched: Watched) -> None:
        scene.stack.cut(1)
        await anyio.sleep(60)
        assert watched.story(OTHER) == ["Unreachable", "Fencing", "Fenced"]
        # until the other is given up
        assert [state for state in watched.story("r0") if state != "Unknown"] == [
            "Frozen",
            "Degraded",
        ]
        assert watched.state(f"samba on {OTHER}") is Layer.UNKNOWN
        assert watched.state(f"samba on {ONE}") is Layer.UP
        looks = watched.observer.counts["looks"]
        await anyio.sleep(200)
        assert watched.observer.counts["looks"] <= looks + 1, (
            "a node that is away is no reason to ask the other one again and again"
        )
        scene.world.power_on(1)
        await anyio.sleep(30)
        assert watched.story(OTHER)[3:] == ["Reachable"]
        assert watched.state(f"samba on {OTHER}") is Layer.DOWN
        assert not watched.observer.counts["surprises"]

    watching(act)


def test_a_cut_of_replication_is_told_by_both_sides_and_by_the_kernel() -> None:
    async def act(scene: Scene, watched: Watched) -> None:
        scene.wires(False)
        await anyio.sleep(60)
        assert watched.story("r0")[0] == "Frozen"  # resource-and-stonith: IO stops until the peer is known to be off
        assert watched.state("r0") is Resource.DEGRADED
        gone = [name for name in NAMES if watched.state(name) is Node.FENCED]
        assert len(gone) == 1
        assert not watched.observer.counts["surprises"]

    watching(act)


def test_a_cut_of_the_management_network_hides_a_node_and_says_nothing_else_of_it() -> None:
    async def act(scene: Scene, watched: Watched) -> None:
        scene.world.management(1, False)
        await anyio.sleep(60)
        assert watched.story(OTHER) == ["Unreachable"]
        assert watched.state("r0") is Resource.DEGRADED  # one side serves; of the other nothing is known
        assert watched.state(f"mount opt on {OTHER}") is Layer.UNKNOWN
        assert watched.snapshots[-1].followed == {ONE}
        scene.world.management(1, True)
        await anyio.sleep(30)
        assert watched.story(OTHER) == ["Unreachable", "Reachable"]
        assert watched.state("r0") is Resource.DUAL_PRIMARY
        assert watched.state(f"mount opt on {OTHER}") is Layer.UP
        assert watched.snapshots[-1].followed == frozenset(NAMES)

    watching(act)


def test_a_command_is_seen_to_begin_and_to_end() -> None:
    async def act(scene: Scene, watched: Watched) -> None:
        scene.stack.services.end(0, "smbd")
        await anyio.sleep(5)
        began = anyio.current_time()
        await scene.up()
        await anyio.sleep(3)
        acting = [snapshot for snapshot in watched.snapshots if any(who for _, who in snapshot.leases)]
        assert acting[0].at - began < 2
        assert {who for snapshot in acting for _, who in snapshot.leases if who} == {"one:2:0"}
        assert dict(watched.snapshots[-1].leases) == dict.fromkeys(NAMES, "")
        assert watched.state(f"samba on {ONE}") is Layer.UP

    watching(act)


def test_who_acted_on_a_node_that_is_gone_is_not_known() -> None:
    async def act(scene: Scene, watched: Watched) -> None:
        machine = scene.world.machines[1]
        machine.files.write(
            "/var/lib/orchestrate/lease", f"9 somebody:1:1 {machine.boot_id} {int(machine.uptime()) + 600}\n"
        )
        await anyio.sleep(5)
        assert dict(watched.snapshots[-1].leases)[OTHER] == "somebody:1:1"
        scene.stack.cut(1)
        await anyio.sleep(30)
        assert OTHER not in dict(watched.snapshots[-1].leases)

    watching(act)


def test_a_second_supervisor_is_refused_and_one_who_only_looks_is_not() -> None:
    async def act(scene: Scene, watched: Watched) -> None:
        with pytest.raises(LeaseHeldError, match="supervisor"):
            await Watched(scene, "second").run()
        reader = Watched(scene, NO_HOLDER)
        with anyio.move_on_after(10):
            await reader.run()
        assert reader.state("r0") is Resource.DUAL_PRIMARY
        assert watched.snapshots[-1].followed == frozenset(NAMES)

    watching(act)


def test_a_resync_is_followed_to_its_end() -> None:
    async def act(scene: Scene, watched: Watched) -> None:
        scene.stack.cut(1)
        await anyio.sleep(30)
        for cell in range(6):
            scene.stack.volumes.write(0, "/opt", cell)
        scene.world.power_on(1)
        await anyio.sleep(10)
        assert (await scene.up()).code == 0
        await anyio.sleep(10)
        assert watched.state("r0") is Resource.DUAL_PRIMARY
        assert "Syncing" in watched.story("r0")
        shown = [progress.left for snapshot in watched.snapshots for _, progress in snapshot.progress]
        assert len(set(shown)) > 2, "it is seen to get on"
        assert min(shown) < max(shown)
        assert not watched.snapshots[-1].progress

    watching(act, tempo=evolve(QUICK, cell=(3.0, 5.0)))


def test_a_storm_of_events_is_taken_in_whole() -> None:
    """10,000 lines of one node at one moment, many times what may wait: read no faster than they are taken in."""

    async def act(scene: Scene, watched: Watched) -> None:
        volume, listening = scene.world.drbd.volumes[0], scene.world.drbd._followers[0]
        event = f"{scene.world.drbd.stamp(0)} change resource name:{volume.name} role:"
        for number in range(5000):
            for follower in listening:
                follower.put(f"{event}Secondary", f"{event}Primary")
            if number == 4000:
                scene.stack.services.end(1, "smbd")
        killed = anyio.current_time()
        await anyio.sleep(5)
        assert watched.observer.counts["overflows"] == 0
        assert watched.observer.counts["gaps"] == 0
        assert watched.observer.counts["events"] > 10_000
        assert watched.state("r0") is Resource.DUAL_PRIMARY
        other = next(move for move in watched.moves if move.machine == f"samba on {OTHER}")
        assert other.at - killed < 2, "the other node's news do not wait"

    watching(act)


@pytest.mark.parametrize("seed", range(4))
def test_streams_that_break_again_and_again_lose_nothing(seed: int) -> None:
    """Most commands and streams meet a fault. What is shown meanwhile is right or Unknown; and when they are over, it
    is right."""

    async def live(scene: Scene) -> None:
        await scene.brought_up()
        watched = Watched(scene)
        watched.transport.odds = {Fault.LOST_AFTER: 0.5, Fault.REFUSED: 0.2, Fault.NO_SESSION: 0.2}
        async with anyio.create_task_group() as group:
            group.start_soon(watched.run)
            await anyio.sleep(90)
            scene.stack.services.end(0, "smbd")
            await anyio.sleep(90)
            # None: no look has got through yet
            assert watched.state(f"samba on {ONE}") in (
                Layer.DOWN,
                Layer.UNKNOWN,
                None,
            )
            watched.transport.odds = {}
            await anyio.sleep(60)
            assert watched.state(f"samba on {ONE}") is Layer.DOWN
            assert watched.state("r0") is Resource.DUAL_PRIMARY
            assert watched.snapshots[-1].followed == frozenset(NAMES)
            assert watched.observer.counts["gaps"] > 1
            group.cancel_scope.cancel()

    assert not play(seed, live).unknown()


def test_the_newest_look_counts_despite_late_counters_and_an_uptime_that_goes_back() -> None:
    """A virtual machine that is reverted to a snapshot with its memory keeps its boot id."""

    async def act(scene: Scene, watched: Watched) -> None:
        remote = watched.observer.remote
        look = remote.look_at_node

        async def count_late(facts):
            watched.observer.request_look(ONE)
            await anyio.sleep(3)
            return facts.with_side("r0", map_volumes(facts.side("r0"), lambda one: one.changed(out_of_sync=4096)))

        async def look_at_reverted(node: str):
            reply = await look(node)
            return evolve(reply, began=reply.began - 86400)

        remote.fetch_resync_counters = count_late
        await watched.observer._fetch_counters(ONE)
        await anyio.sleep(1)
        assert watched.state("r0") is Resource.DUAL_PRIMARY
        remote.look_at_node = look_at_reverted
        scene.stack.services.end(0, "smbd")
        await anyio.sleep(5)
        assert watched.state(f"samba on {ONE}") is Layer.DOWN

    watching(act)
