"""What the nodes keep about verifies."""

from __future__ import annotations

import json
import math
from collections.abc import Iterable, Mapping

from attrs import Factory, frozen

from states.model.facts import ClusterFacts, DrbdGeneration


@frozen
class VerifyResult:
    """A verify that came to its end. `at`: when, seconds since the epoch; `node`: where it ran; `blocks` of 4 KiB
    differ. `generation`: of the DRBD that compared them, "" where that was not written down."""

    resource: str
    at: float
    node: str
    blocks: int
    generation: str = ""

    @property
    def repair_instructions(self) -> str:
        """What to type where blocks differ."""
        if self.generation in (DrbdGeneration.V84.value, DrbdGeneration.V9.value):
            return f"orchestrate verify {self.resource} --repair NODE, where NODE is the node with the wrong data"
        return "decide which node has the wrong data, and repair its copy: orchestrate explain 'suspect'"


@frozen
class VerifyRecord:
    """What the nodes keep about the verifies of one resource.

    `serial` grows with each change, so that the newer of two records is known without a clock. `since`: when the record
    was first written. `running_on`: the node that started a verify whose result was not read yet, at `started`.
    `last`: the last verify that compared every block; it began at `last_started`.
    """

    serial: int = 0
    since: float = 0.0
    started: float = 0.0
    running_on: str = ""
    last: VerifyResult | None = None
    last_started: float = 0.0


def parse_verify_record(resource: str, text: str) -> VerifyRecord:
    """Parse the verify record of one resource. A damaged record counts as none, so that the next verify is due."""
    try:
        found = json.loads(text)
        last = found["last"] and VerifyResult(
            resource,
            _seconds(found["last"]["at"]),
            str(found["last"]["node"]),
            int(found["last"]["blocks"]),
            str(found["last"]["generation"]),
        )
        times = {key: _seconds(found[key]) for key in ("since", "started", "last_started")}
        return VerifyRecord(int(found["serial"]), running_on=str(found["running_on"]), last=last or None, **times)
    except (ValueError, KeyError, TypeError, OverflowError):
        return VerifyRecord()


def _seconds(value: float) -> float:
    if not math.isfinite(value) or not 0 <= value < 1e11:
        raise ValueError(value)
    return value


def last_verifies(facts: ClusterFacts) -> dict[str, VerifyResult]:
    """The newest result of each resource that any node keeps."""
    kept = (parse_verify_record(*one).last for node in facts.nodes if node.records for one in node.records.verifies)
    return {one.resource: one for one in sorted(filter(None, kept), key=lambda one: one.at)}


@frozen
class KnownVerifies:
    """What is known about the verifies, by resource. `records`: None if no node has answered. `in_journal`: results
    that this machine has recorded. `failures`: why the last start has failed."""

    records: Mapping[str, VerifyRecord] | None
    in_journal: Mapping[str, VerifyResult] = Factory(dict)
    failures: Mapping[str, str] = Factory(dict)

    @classmethod
    def from_facts(cls, facts: ClusterFacts) -> KnownVerifies:
        """Take the newest record of each resource from the nodes' facts."""
        texts = (one for node in facts.nodes if node.records for one in node.records.verifies)
        records = sorted(
            ((name, parse_verify_record(name, text)) for name, text in texts), key=lambda one: one[1].serial
        )
        return cls(dict(records) if any(node.reachable for node in facts.nodes) else None)

    def last_results(self, resources: Iterable[str]) -> tuple[VerifyResult, ...]:
        """What the last verify of each of these resources has found."""
        known = [*self.in_journal.values(), *(one.last for one in (self.records or {}).values() if one.last)]
        newest = {found.resource: found for found in sorted(known, key=lambda found: found.at)}
        return tuple(newest[name] for name in resources if name in newest)
