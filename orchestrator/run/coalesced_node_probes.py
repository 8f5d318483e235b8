"""One look at a node for all who need one that begins now or later: the steps of many resources end at nearly the same
time."""

from __future__ import annotations

import anyio
from attrs import define, field

from orchestrator.node.script_runner import NodeReply, NodeScriptRunner


@define
class _PendingLook:
    """A look that has not begun. `connected`: see NodeScriptRunner.look_after_steps."""

    connected: bool = False
    seen: anyio.Event = field(factory=anyio.Event)
    answer: NodeReply | None = None


@define
class SharedLooks:
    """Looks at nodes under the lease of one run, one at a time for each node."""

    remote: NodeScriptRunner
    holder: str
    _next: dict[str, _PendingLook] = field(factory=dict)
    _turns: dict[str, anyio.Lock] = field(factory=dict)

    async def await_fresh_look(self, node: str, *, connected: bool) -> NodeReply:
        """What a look shows that began after this was asked."""
        look = self._next.get(node)
        if look is not None:
            look.connected |= connected
            await look.seen.wait()
            if look.answer is not None:
                return look.answer
            return await self.await_fresh_look(node, connected=connected)  # who looked was ended before the answer
        look = self._next[node] = _PendingLook(connected)
        try:
            async with self._turns.setdefault(node, anyio.Lock()):
                del self._next[node]  # who asks from now on needs a later one
                answer = look.answer = await self.remote.look_after_steps(node, self.holder, connected=look.connected)
            return answer
        finally:
            if self._next.get(node) is look:
                del self._next[node]
            look.seen.set()
