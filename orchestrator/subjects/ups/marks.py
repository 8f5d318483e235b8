"""The nodes' marks of a stop for the UPS. The script is `marks.sh`."""

from __future__ import annotations

from collections.abc import Iterable

from attrs import frozen

from orchestrator.node_call import NodeShell, ask_each, output_of
from orchestrator.remote_command import CommandEffect, builtin_command
from orchestrator.text.read_shell_scripts import read_scripts
from orchestrator.transport import Transport
from states.subjects.ups.facts import PowerStop

SCRIPT = read_scripts("subjects/ups/marks.sh")
LIMIT_SECONDS = 20.0


@frozen
class PowerMarks:
    """All calls but `read` raise StepFailedError."""

    transport: Transport

    async def read(self, nodes: Iterable[str]) -> tuple[PowerStop, ...]:
        """Return the marks of those nodes that have one, and answer."""

        async def ask(node: str) -> str:
            command = builtin_command(node, f"{SCRIPT}\nshow_power_stop", (), CommandEffect.READ, LIMIT_SECONDS)
            return (output_of(await self.transport.run(command)) or "").strip()

        ages = await ask_each(nodes, ask)
        return tuple(PowerStop(node, float(age) if age.isdecimal() else None) for node, age in ages.items() if age)

    async def hold(self, nodes: Iterable[str]) -> None:
        """Keep every supervisor from starting anything on these nodes."""
        await self._call(nodes, "note the stop for the UPS", "hold_node")

    async def release(self, nodes: Iterable[str]) -> None:
        """Leave these nodes to the supervisor again."""
        await self._call(nodes, "end the stop for the UPS", "release_node")

    async def flush(self, nodes: Iterable[str]) -> None:
        """Write the caches of the system disks, because the nodes stay on until the power ends."""
        await self._call(nodes, "flush its disks", "sync")

    async def _call(self, nodes: Iterable[str], what: str, function: str) -> None:
        await ask_each(
            nodes, lambda node: NodeShell(self.transport, node, SCRIPT).call(what, function, limit=LIMIT_SECONDS)
        )
