"""Waits until no other supervisor watches a cluster."""

from __future__ import annotations

import math

import anyio
from attrs import define, field

from orchestrator.node import records
from orchestrator.remote_command import CommandEffect, builtin_command
from orchestrator.text.output_sections import OutputSections
from orchestrator.text.sanitize import decode_and_sanitize
from orchestrator.transport import CommandExited, Transport
from states.model.supervisor_status import LOCK_EXPIRES_SECONDS

ASK_SECONDS = 1.0
"""Between two questions of a standby to a node."""
ANSWER_SECONDS = 3.0
"""For which a standby believes a node's answer."""
CUT_OFF_SECONDS = 20.0
"""Without an answer of any node, after which a standby raises an alarm."""


@define(eq=False)
class Standby:
    """Waits until no supervisor watches a cluster. It changes nothing on the nodes."""

    transport: Transport
    nodes: tuple[str, ...]
    _watched: dict[str, bool] = field(factory=dict)
    _answered: dict[str, float] = field(factory=dict)
    _began: float = field(factory=anyio.current_time)

    @property
    def is_cut_off(self) -> bool:
        """True if no node has answered for so long that the other supervisor may be gone, too."""
        return anyio.current_time() - max(self._answered.values(), default=self._began) > CUT_OFF_SECONDS

    async def wait_until_lock_free(self) -> dict[str, str]:
        """Return when a node answers, and no node that answers has a supervisor.

        The result has the nodes that have fallen silent meanwhile, and why: the new supervisor need not wait for them
        again.
        """
        async with anyio.create_task_group() as group:
            for node in self.nodes:
                group.start_soon(self._poll_lock_on_node, node, group.cancel_scope)
        silence = {node: anyio.current_time() - at for node, at in self._answered.items()}
        return {
            node: f"it has said nothing for {seconds:.0f} s"
            for node, seconds in silence.items()
            if seconds > LOCK_EXPIRES_SECONDS / 2
        }

    async def _poll_lock_on_node(self, node: str, free: anyio.CancelScope) -> None:
        command = builtin_command(node, f"{records.SCRIPT}\nlook_watcher", (), CommandEffect.READ, ANSWER_SECONDS)
        while True:
            outcome = await self.transport.run(command)
            text = (
                OutputSections.parse(decode_and_sanitize(outcome.stdout)).get("watcher")
                if isinstance(outcome, CommandExited) and outcome.code == 0
                else None
            )
            if text is not None:
                self._watched[node], self._answered[node] = (
                    records.parse_supervisor_lock(text) is not None,
                    anyio.current_time(),
                )
                if self._is_lock_free():
                    free.cancel()
            await anyio.sleep(ASK_SECONDS)

    def _is_lock_free(self) -> bool:
        now = anyio.current_time()
        fresh = [node for node in self.nodes if now - self._answered.get(node, -math.inf) <= ANSWER_SECONDS]
        all_asked = len(fresh) == len(self.nodes) or now - self._began > ANSWER_SECONDS
        return all_asked and not any(self._watched[node] for node in fresh)
