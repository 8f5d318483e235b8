"""Writes to a mounted file system for some seconds, and reads the counters of both nodes before and afterwards."""

from __future__ import annotations

import secrets

from attrs import evolve, frozen

from orchestrator.config import Config
from orchestrator.errors import failure
from orchestrator.node_call import NodeShell
from orchestrator.subjects.speed import parse
from orchestrator.text.read_shell_scripts import read_scripts
from orchestrator.transport import Transport
from states.model.facts import ClusterFacts
from states.model.size_format import format_size
from states.model.state_enums import Layer
from states.subjects.speed.limits import ROUND_TRIPS_PER_WRITE, Load

SCRIPT = read_scripts("subjects/speed/measure.sh")
LOAD_SECONDS = 4
SMALL_BYTES, LARGE_BYTES, MOST_BYTES = 4 << 10, 8 << 20, 1 << 30
PART_OF_FREE_ROOM = 32


@frozen
class Measurement:
    """Of one file system, on `node`."""

    node: str
    mount: parse.MountDescription
    small: Load
    large: Load


@frozen
class SpeedTest:
    """Measures the mount of the service or file system `name`."""

    config: Config
    transport: Transport
    facts: ClusterFacts
    name: str

    async def run(self) -> Measurement:
        """Raises StepFailedError."""
        node, path = self._writing_node(), self.config.mounts[self.name]
        mount = parse.parse_mount(await self._call(node, "describe_mount", path, self._peer_address(node)))
        most_bytes = min(MOST_BYTES, mount.free_bytes // PART_OF_FREE_ROOM)
        if most_bytes < LARGE_BYTES:
            seen = f"{path} has only {format_size(mount.free_bytes / 1024)} free"
            needed = format_size(LARGE_BYTES * PART_OF_FREE_ROOM / 1024)
            raise failure("Nothing was measured", seen, f"type the same again when it has {needed}")
        small = await self._load(node, SMALL_BYTES, most_bytes)
        # TCP delays its answer to a small packet, so the socket would seem busy all the time
        on_link = mount.round_trip_ms and small.writes * ROUND_TRIPS_PER_WRITE * mount.round_trip_ms / 1000
        large = await self._load(node, LARGE_BYTES, most_bytes)
        return Measurement(node, mount, evolve(small, link_seconds=on_link), evolve(large, packets=small.packets))

    @property
    def _resource(self) -> str:
        return (self.config.service.get(self.name) or self.config.filesystem[self.name]).resource

    def _writing_node(self) -> str:
        for node in self.facts.nodes:
            if node.layer(f"mount {self.name}").state is Layer.UP and not node.side(self._resource).suspended:
                return node.name
        seen = f"no node that answers can write to {self.config.mounts[self.name]}"
        raise failure("Nothing was measured", seen, "orchestrate status")

    def _peer_address(self, node: str) -> str:
        peer = next(name for name in self.config.storage_nodes if name != node)
        return self.config.resource_placement(self._resource, peer).address

    async def _call(self, node: str, *words: object) -> str:
        return await NodeShell(self.transport, node, SCRIPT).call("measure its speed", *map(str, words))

    async def _counters(self, node: str) -> str:
        place = self.config.resource_placement(self._resource, node)
        disks = (volume.disk for volume in place.volumes)
        return await self._call(node, "counters", self._peer_address(node), place.port, *disks)

    async def _load(self, node: str, block_bytes: int, most_bytes: int) -> Load:
        nodes = [name for name in self.config.storage_nodes if self.facts.node(name).reachable]
        file = self.config.mounts[self.name], f".orchestrate-speed-{secrets.token_hex(8)}"
        before = {name: await self._counters(name) for name in nodes}
        said = await self._call(node, "write_flushed", *file, block_bytes, most_bytes // block_bytes, LOAD_SECONDS)
        after = {name: await self._counters(name) for name in nodes}
        if (written := parse.parse_dd(said)) is None:
            raise failure(f"{node} has written nothing", " ".join(said.split()), "orchestrate status")
        return Load(
            written.blocks,
            written.total_bytes,
            written.seconds,
            tuple(work for name in nodes for work in parse.disk_work(name, before[name], after[name])),
            {name: parse.processors_busy(before[name], after[name]) for name in nodes},
            parse.sending_seconds(before[node], after[node]),
            parse.count_packets((before[name], after[name]) for name in nodes),
        )
