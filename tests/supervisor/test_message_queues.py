"""What waits to be taken in is bounded, and nodes take turns; and when a node is looked at.

Every `sleep` here is on the virtual clock.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from functools import partial
from itertools import pairwise

import anyio
import pytest

from fixtures.sim.clock import on_virtual_clock
from orchestrator.node.follow.follower_messages import Heartbeat, LeaseChanged, StreamBroken, wrap_unparsed_drbd_line
from orchestrator.node.follow.message_queues import BATCH_LINES, MAX_QUEUED_LINES, NodeMessageQueues
from orchestrator.supervisor.observe.fair_share import HALF_LIFE_SECONDS, FairShareScheduler
from orchestrator.supervisor.observe.look_schedule import (
    BACKOFF_SECONDS,
    MAX_LOOKS_IN_A_ROW,
    MAX_WAIT_SECONDS,
    QUIET_SECONDS,
    SPACING_SECONDS,
    LookSchedule,
)


def lease(node: str, epoch: int) -> LeaseChanged:
    return LeaseChanged(node, "somebody", epoch)


def test_more_than_there_is_room_for_becomes_a_gap_and_nothing_else() -> None:
    intake = NodeMessageQueues()
    for number in range(MAX_QUEUED_LINES):
        assert intake.put_line(lease("one", number))
    assert intake.put_line(lease("other", 7))
    assert not intake.put_line(lease("one", MAX_QUEUED_LINES))
    assert intake.queued_count == 2
    gap, other = intake.take_batch()
    assert isinstance(gap, StreamBroken)
    assert (gap.node, gap.overflow) == ("one", True)
    assert other == lease("other", 7)
    assert intake.put_line(lease("one", 0))


def test_a_node_that_says_much_does_not_keep_another_waiting() -> None:
    intake = NodeMessageQueues()
    for number in range(5 * BATCH_LINES):
        intake.put_line(lease("one", number))
    intake.put_line(lease("other", 1))
    assert [said for said in intake.take_batch() if isinstance(said, LeaseChanged)] == [
        *(lease("one", n) for n in range(BATCH_LINES)),
        lease("other", 1),
    ]
    assert intake.queued_count == 4 * BATCH_LINES


def virtually(act: Callable[[], Awaitable[None]]) -> None:
    """On the virtual clock."""
    ended = []

    async def live() -> None:
        await act()
        ended.append(True)

    on_virtual_clock(1, live)
    assert ended


def test_who_waits_is_woken() -> None:
    async def act() -> None:
        intake = NodeMessageQueues()

        async def later() -> None:
            await anyio.sleep(3)
            intake.put_line(lease("one", 1))

        async with anyio.create_task_group() as group:
            group.start_soon(later)
            await intake.wait_for_message()
            assert anyio.current_time() == began + 3
        await intake.wait_for_message()  # something is still there

    began = 0.0
    virtually(act)


def test_signs_of_life_alone_are_not_urgent_and_lines_of_drbd_wait_unread() -> None:
    intake = NodeMessageQueues()
    intake.put_line(Heartbeat("one", 1.0, (0.0, 0.0, 0.0), None))
    assert (intake.queued_count, intake.urgent_count) == (1, 0)
    for line in ("exists -", "change resource name:r0 role:Primary", "what is this"):
        said = wrap_unparsed_drbd_line("one", line)
        assert said is not None
        intake.put_line(said)
    assert intake.urgent_count == 4
    assert [type(message).__name__ for message in intake.take_batch()] == ["Heartbeat", *["UnparsedDrbdLine"] * 3]
    assert wrap_unparsed_drbd_line("one", "==beat 1 0 0 0 -") is None  # whoever follows has to know


def test_a_node_is_looked_at_once_at_a_time_and_not_too_often() -> None:
    async def act() -> None:
        looks = LookSchedule(every=300)
        looks.request_look("one")
        looks.request_look("one", 5)
        assert looks.take_due_nodes() == ("one",)
        looks.request_look("one")
        assert looks.take_due_nodes() == ()  # it is under way
        looks.record_look_finished("one", settled=True)
        assert looks.next_due_time == anyio.current_time()  # wanted meanwhile: not forgotten
        assert looks.take_due_nodes() == ("one",)
        looks.record_look_finished("one", settled=True)
        looks.request_look("one")
        assert looks.take_due_nodes() == ()
        assert looks.next_due_time == anyio.current_time() + SPACING_SECONDS
        await anyio.sleep(SPACING_SECONDS)
        assert looks.take_due_nodes() == ("one",)
        looks.record_look_finished("one", settled=True)
        assert looks.next_due_time == anyio.current_time() + 300

    virtually(act)


@pytest.mark.parametrize(("took", "rest"), [(0.2, 0), (1, 5), (60, 15)])
def test_only_a_slow_node_gets_a_rest_while_a_run_works_there(took, rest):
    async def act():
        looks = LookSchedule(every=300)
        looks.rest_after_slow_look("one", took)
        looks.request_look("one")
        assert looks.next_due_time == anyio.current_time() + rest
        looks.end_rests()
        assert looks.take_due_nodes() == ("one",)

    virtually(act)


def test_what_announces_nothing_is_looked_at_again_ever_less_often() -> None:
    async def act() -> None:
        looks = LookSchedule(every=300)
        pauses = []
        looks.request_look("one")
        for _ in range(8):
            await anyio.sleep(max(0.0, looks.next_due_time - anyio.current_time()))
            assert looks.take_due_nodes() == ("one",)
            looks.record_look_finished("one", settled=False)
            pauses.append(looks.next_due_time - anyio.current_time())
        assert [round(pause) for pause in pauses] == [*BACKOFF_SECONDS, BACKOFF_SECONDS[-1], BACKOFF_SECONDS[-1]]
        looks.reset_backoff("one")
        await anyio.sleep(BACKOFF_SECONDS[-1])
        assert looks.take_due_nodes() == ("one",)
        looks.record_look_finished("one", settled=False)
        assert round(looks.next_due_time - anyio.current_time()) == BACKOFF_SECONDS[0]
        looks.cancel_looks("one")
        assert looks.next_due_time > 1e9

    virtually(act)


def test_a_node_that_does_not_stop_changing_is_looked_at_less_often() -> None:
    async def changing(looks: LookSchedule, seconds: float) -> int:
        """A change every 0.1 s, and looks that take as long: how many there were."""
        count = 0
        for _ in range(round(seconds / 0.1)):
            looks.schedule_after_change("one", 0.2)
            for node in looks.take_due_nodes():
                count += 1
                looks.record_look_finished(node, settled=False)
            await anyio.sleep(0.1)  # until the next change
        return count

    async def act() -> None:
        looks = LookSchedule(every=300)
        assert await changing(looks, 2) == MAX_LOOKS_IN_A_ROW
        assert await changing(looks, 20) == 20 / MAX_WAIT_SECONDS
        began = anyio.current_time()
        assert looks.next_due_time <= began + QUIET_SECONDS  # one comes as soon as it has stopped
        await anyio.sleep(QUIET_SECONDS)
        assert looks.take_due_nodes() == ("one",)
        looks.record_look_finished("one", settled=True)
        await anyio.sleep(10)  # a row of changes has ended
        looks.schedule_after_change("one", 0.2)
        assert looks.next_due_time == anyio.current_time() + 0.2  # and the next change is one like any other

    virtually(act)


def test_a_node_that_has_just_become_still_is_looked_at_a_second_later() -> None:
    async def act() -> None:
        looks, began = LookSchedule(every=300), list[float]()
        start = anyio.current_time()

        async def look() -> None:
            for _ in range(12):
                while not looks.take_due_nodes():  # noqa: ASYNC110 - it may have been put off meanwhile
                    await anyio.sleep_until(looks.next_due_time)
                began.append(anyio.current_time() - start)
                await anyio.sleep(0.4)  # the changes do not wait for it
                looks.record_look_finished("one", settled=False)

        looks.schedule_after_change("one", 0.2)
        async with anyio.create_task_group() as group:
            group.start_soon(look)
            for _ in range(80):
                await anyio.sleep(0.1)  # until the next change
                looks.schedule_after_change("one", 0.2)
            last = anyio.current_time() - start
        pauses = [after - before - 0.4 for before, after in pairwise(began)]
        assert min(pauses[MAX_LOOKS_IN_A_ROW:]) >= SPACING_SECONDS - 1e-9
        assert len([at for at in began if at < last]) <= MAX_LOOKS_IN_A_ROW + 2
        assert min(at for at in began if at > last) <= last + QUIET_SECONDS + 1e-9

    virtually(act)


def test_in_a_storm_clusters_take_turns_and_who_has_had_least_goes_first() -> None:
    async def act() -> None:
        turns, order = FairShareScheduler(), list[str]()
        waiting = {"calm": 1, "loud": 50, "less": 40}

        async def take(name: str) -> None:
            async with turns.turn_context(name, lambda: waiting[name]):
                order.append(name)

        async def all_at_once() -> list[str]:
            order.clear()
            async with anyio.create_task_group() as group, turns.turn_context("somebody", lambda: 1):
                for name in sorted(waiting, reverse=True):
                    group.start_soon(take, name)
                await anyio.wait_all_tasks_blocked()
                assert not order
            return order

        assert await all_at_once() == ["calm", "less", "loud"]
        waiting["calm"] = 200
        await all_at_once()
        waiting["calm"] = 1
        assert await all_at_once() == ["less", "loud", "calm"]  # what it has had lately counts, too
        await anyio.sleep(20 * HALF_LIFE_SECONDS)
        assert await all_at_once() == ["calm", "less", "loud"]  # and is forgotten
        await anyio.sleep(20 * HALF_LIFE_SECONDS)
        waiting["calm"] = 0
        assert await all_at_once() == ["less", "loud", "calm"]  # no news at all is in no hurry

    virtually(act)


def test_in_a_storm_nobody_waits_for_ever() -> None:
    async def act() -> None:
        turns, had, longest = FairShareScheduler(), dict.fromkeys(range(20), 0), list[float]()

        def waiting(number: int, since: float) -> int:
            return int(40 * (anyio.current_time() - since)) if number else 0

        async def flood(number: int) -> None:
            """News comes faster than all of them together can take it in; the more somebody waits, the more he has."""
            last = anyio.current_time()
            while True:
                async with turns.turn_context(str(number), partial(waiting, number, last)):
                    await anyio.sleep(0.03)  # what taking it in costs
                longest.append(anyio.current_time() - last)
                last += longest[-1]
                had[number] += 1

        with anyio.move_on_after(120):
            async with anyio.create_task_group() as group:
                for number in had:
                    group.start_soon(flood, number)
        assert min(had.values()) > 20
        assert max(longest) < 10  # seconds after which a node that says nothing is taken for dead

    virtually(act)


def test_a_turn_is_passed_on_whatever_becomes_of_it() -> None:
    async def act() -> None:
        turns, came, over = FairShareScheduler(), list[str](), anyio.Event()

        async def take(name: str) -> None:
            async with turns.turn_context(name, lambda: len(name)):
                came.append(name)

        async def fail(*others: asyncio.Task[None]) -> None:
            try:
                async with turns.turn_context("bad", lambda: 1):
                    await over.wait()
                    raise ValueError("a bug")
            finally:
                others[0].cancel()  # its turn has just come, and it does not know yet

        late = asyncio.create_task(take("late"))
        bad = asyncio.create_task(fail(late))
        async with turns.turn_context("first", lambda: 1):
            await anyio.wait_all_tasks_blocked()
            gone, patient = (asyncio.create_task(take(name)) for name in ("gone", "patient"))
            await anyio.wait_all_tasks_blocked()
            gone.cancel()  # while it waits
        over.set()
        await asyncio.wait([bad, gone, late, patient])
        assert str(bad.exception()) == "a bug"
        assert gone.cancelled()
        assert late.cancelled()
        assert came == ["patient"]

    asyncio.run(act())
