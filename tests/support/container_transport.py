"""Commands for nodes, run in the lab's containers of the same names."""

from __future__ import annotations

from attrs import evolve

from fixtures.local_transport import LocalTransport


class ContainerTransport(LocalTransport):
    """`exchanged`: each command with its outcome."""

    def __init__(self, containers):
        self.containers = {one.name: one for one in containers}
        self.exchanged = []

    async def run(self, command):
        outcome = await super().run(evolve(command, argv=tuple(self.containers[command.host].argv(*command.argv))))
        self.exchanged.append((command, outcome))
        return outcome
