"""The result of `speed`, judged and ready to print."""

from __future__ import annotations

from collections.abc import Iterator

from attrs import Factory, asdict, frozen

from orchestrator.config import Config
from orchestrator.subjects.speed.measure import Measurement
from states.health.resync_summary import running_resyncs
from states.model.facts import ClusterFacts
from states.model.state_enums import Direction
from states.subjects.speed.limits import Limit, Load, SpeedLimit, describe_cache, judge, ms_with_cache


@frozen
class SpeedReport:
    """The measurement of one mount, judged and ready to print."""

    path: str
    found: Measurement
    shares_need_sync: bool
    cache_flush_ms: dict[str, float] = Factory(dict)

    def _verdict(self, load: Load) -> SpeedLimit:
        return judge(load, is_mounted_sync="sync" in self.found.mount.options, shares_need_sync=self.shares_need_sync)

    def lines(self) -> Iterator[str]:
        """Yield the figures, each load's limit, and what would help."""
        small, large = self.found.small, self.found.large
        yield f"{self.path}, written on {self.found.node}:"
        yield f"  A small write is on the disks after {1000 * small.seconds / small.writes:.1f} ms."
        yield _limit_line(self._verdict(small))
        yield f"  A large file is written at {large.written_bytes / large.seconds / (1 << 20):.1f} MiB/s."
        yield _limit_line(self._verdict(large))
        for disk in small.disks:
            if disk.flush_ms is not None:
                yield f"  A flush of {disk.name} on {disk.node} takes {disk.flush_ms:.1f} ms."
            elif disk.write_through_ms is not None:
                yield f"  A write to {disk.name} on {disk.node} takes {disk.write_through_ms:.1f} ms, without a cache."
        if (round_trip := self.found.mount.round_trip_ms) is not None:
            yield f"  A round trip to the other node takes {round_trip:.1f} ms."
        if self.cache_flush_ms:
            yield from describe_cache(small, self.cache_flush_ms)
        else:
            yield from filter(None, dict.fromkeys(self._verdict(load).remedy for load in (small, large)))

    def to_json(self) -> dict[str, object]:
        """Return the same for `--json`."""
        loads = {"small": self.found.small, "large": self.found.large}
        judged = {name: asdict(load) | asdict(self._verdict(load)) for name, load in loads.items()}
        if self.cache_flush_ms:
            small_ms = ms_with_cache(self.found.small, max(self.cache_flush_ms.values()))
            judged["cache"] = {"flush_ms": self.cache_flush_ms, "small_write_ms": small_ms}
        return {"mount": self.path, "node": self.found.node, "round_trip_ms": self.found.mount.round_trip_ms, **judged}


def _limit_line(verdict: SpeedLimit) -> str:
    limit = "not known" if verdict.limit is Limit.UNKNOWN else f"the {verdict.limit}"
    return f"    The limit is {limit}: {verdict.seen}."


def why_unusual(config: Config, facts: ClusterFacts) -> Iterator[str]:
    """Yield why the figures differ from those of an ordinary day."""
    for node in map(facts.node, config.storage_nodes):
        if not node.reachable:
            yield f"{node.name} does not answer, so its disks were not measured"
    if any(not side.connected for node in facts.nodes for _, side in node.sides):
        yield "the nodes are not connected, so writes are faster than usual"
    if running_resyncs(config.build_goal(Direction.UP), facts):
        yield "a resync is running, so writes are slower than usual"
