"""Questions to a node share two shells, and none waits long for one that hangs."""

import anyio

from fixtures.sim.clock import on_virtual_clock
from orchestrator.node.taking_turns import PATIENCE_SECONDS, SHELLS, TakingTurns
from orchestrator.remote_command import Command


def starts_of(seconds):
    """When each of these questions reaches the node."""
    starts = []

    class Node:
        async def run(self, command):
            starts.append(anyio.current_time())
            await anyio.sleep(command.limit)

    async def ask_all():
        transport = TakingTurns(Node())
        async with anyio.create_task_group() as group:
            for limit in seconds:
                group.start_soon(transport.run, Command("a", ("true",), limit=limit))

    on_virtual_clock(0, ask_all)
    return [round(one - starts[0], 3) for one in starts]


def test_short_questions_take_turns():
    assert starts_of([0.5] * 10) == [0.5 * (number // SHELLS) for number in range(10)]


def test_questions_that_hang_hold_the_others_up_only_briefly():
    assert PATIENCE_SECONDS <= max(starts_of([30] * 20)) <= 2 * PATIENCE_SECONDS
