"""Steps that end at nearly the same time share a look; one that is ended takes nobody's answer with it."""

from __future__ import annotations

import anyio
import pytest

from orchestrator.run.step_executor import SharedLooks


class Slow:
    """A node that answers when told to, and counts how often it was asked."""

    def __init__(self):
        self.asked, self.answers = 0, anyio.Event()

    async def look_after_steps(self, node, holder, *, connected):
        self.asked += 1
        await self.answers.wait()
        return f"{node} {connected}"


@pytest.mark.parametrize("asked_before", [0, 1])
def test_whoever_waits_for_a_look_that_was_ended_gets_another(asked_before):
    async def act():
        remote, told = Slow(), []
        looks = SharedLooks(remote, "me")

        async def ask():
            told.append(await looks.await_fresh_look("one", connected=True))

        async with anyio.create_task_group() as group:
            first = anyio.CancelScope()

            async def ended():
                with first:
                    await looks.await_fresh_look("one", connected=False)

            for _ in range(asked_before):
                group.start_soon(ask)  # has the turn, so the next look waits for it
            await anyio.wait_all_tasks_blocked()
            group.start_soon(ended)
            await anyio.wait_all_tasks_blocked()
            group.start_soon(ask)
            await anyio.wait_all_tasks_blocked()
            first.cancel()
            await anyio.wait_all_tasks_blocked()
            remote.answers.set()
        assert told == ["one True"] * (1 + asked_before)

    anyio.run(act)
