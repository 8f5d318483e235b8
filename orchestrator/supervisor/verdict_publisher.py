"""Keeps the verdict of a supervisor on a node in its file, for as long as nothing is wrong."""

from __future__ import annotations

import hashlib
import os
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from pathlib import Path

import anyio
from attrs import define, field

from orchestrator.config import Config
from orchestrator.node.verdict import SIGNS_OF_CHANGE, PublishedVerdict, StatusTexts, own_utc_offset, subject_of_verdict
from orchestrator.probes.probe import Answer
from orchestrator.probes.probe_alarms import ProbeAlarms
from orchestrator.text.node_records import RECORD_PATHS
from states.health.last_tests import last_drill, last_successes
from states.health.serving_summary import ServingState
from states.model.facts import ClusterFacts
from states.model.problem import Severity
from states.model.verify_record import VerifyResult, last_verifies
from states.rules.jobs import seen_jobs
from states.watch.cluster_snapshot import ClusterSnapshot

CALM_SECONDS, PROBES_SECONDS = 0.5, 5.0
"""The first one passes before a verdict is made, so that no take-over waits for that. Probes announce no answer, so
their last answers are compared after the second one."""

DescribeStatus = Callable[[Config, ClusterFacts, Mapping[str, VerifyResult], tuple[str, ...]], StatusTexts | None]
"""Gets the last verifies and the probes' activities. None if `status` would name anything that is wrong."""


def is_all_well(snapshot: ClusterSnapshot) -> bool:
    """Whether each node was seen lately, the pair serves, and nobody is at work on it."""
    nodes = snapshot.facts.nodes
    return (
        not (snapshot.alarms or snapshot.repairing or snapshot.silent or snapshot.maintenance or snapshot.progress)
        and snapshot.failing_since is None
        and all(node.reachable and node.fresh and node.name in snapshot.followed for node in nodes)
        and not any(holder for _, holder in snapshot.leases)
        and not seen_jobs(snapshot.facts)
        and snapshot.health.serving.answer is ServingState.YES
    )


def essence_of(snapshot: ClusterSnapshot) -> str:
    """Return a digest of all that the two supervisors must agree on."""
    facts = snapshot.facts
    nodes = [
        (node.name, node.boot_id, node.lease_epoch, [(one.name, one.state.value, one.held) for one in node.layers])
        for node in facts.nodes
    ]
    records = last_successes(facts), last_verifies(facts), last_drill(facts)
    return hashlib.sha256(repr((snapshot.health.serving.summary, nodes, records)).encode()).hexdigest()[:16]


def _age_of_looks(snapshot: ClusterSnapshot) -> float:
    """Return the seconds since the older look began."""
    return max(anyio.current_time() - node.seen_at + node.ended - node.uptime for node in snapshot.facts.nodes)


@define(eq=False)
class VerdictPublisher:
    """A listener. `describe`: None for a standby, whose verdict has no texts. `probes`: those whose problems `status`
    shows."""

    config: Config
    request_look: Callable[[], None]
    describe: DescribeStatus | None = None
    probes: Sequence[ProbeAlarms] = ()
    path: Path = Path(RECORD_PATHS["VERDICT_FILE"])
    signs_of_change: Sequence[str] = SIGNS_OF_CHANGE
    _snapshot: ClusterSnapshot | None = None
    _judged: tuple[ClusterFacts, list[Answer | None]] | None = None
    _last_change: float = 0.0
    _news: anyio.Event = field(factory=anyio.Event)

    def on_snapshot(self, snapshot: ClusterSnapshot) -> None:
        """See SnapshotListener."""
        self._snapshot = snapshot
        if self._judged is not None and (snapshot.facts != self._judged[0] or not is_all_well(snapshot)):
            self._withdraw()
        self._news.set()

    async def run(self) -> None:
        """See SnapshotListener."""
        try:
            while True:
                with anyio.move_on_after(PROBES_SECONDS):
                    await self._news.wait()
                await anyio.sleep(CALM_SECONDS)
                self._news = anyio.Event()
                if self._snapshot is not None and is_all_well(self._snapshot):
                    self._look_after_change(self._snapshot)
                    self._judge(self._snapshot)
        finally:
            self._withdraw()

    def _withdraw(self) -> None:
        self._judged = None
        self.path.unlink(missing_ok=True)

    def _look_after_change(self, snapshot: ClusterSnapshot) -> None:
        """A short command can fall between two sweeps of the followers, and no probe announces anything."""
        changed = max((one.stat().st_mtime for one in map(Path, self.signs_of_change) if one.exists()), default=0.0)
        before, self._last_change = self._last_change, changed
        if changed == before:
            return
        if changed > time.time() - _age_of_looks(snapshot):
            self.request_look()
        for probe in self.probes if before else ():
            probe.ask_again()

    def _judge(self, snapshot: ClusterSnapshot) -> None:
        answers = [one.last_answer for one in self.probes if one.applies]
        if self._judged == (snapshot.facts, answers) and self.describe is not None:
            return
        if self.describe is not None:
            self._withdraw()
        self._judged = snapshot.facts, answers
        known = [one for one in answers if one is not None and not one.unheard]
        if len(known) < len(answers) or any(
            one.severity is not Severity.NOTICE for each in known for one in each.problems
        ):
            return
        texts = None
        if self.describe is not None:
            found = sorted((*last_verifies(snapshot.facts).values(), *snapshot.verified), key=lambda one: one.at)
            activities = tuple(one for each in known for one in each.activities)
            texts = self.describe(self.config, snapshot.facts, {one.resource: one for one in found}, activities)
        if texts is not None or self.describe is None:
            self._write(snapshot, texts)

    def _write(self, snapshot: ClusterSnapshot, texts: StatusTexts | None) -> None:
        age = _age_of_looks(snapshot)
        # a standby looks only after an event, and so knows the present for as long as it follows both nodes
        looked = time.clock_gettime(time.CLOCK_BOOTTIME) - (age if texts is not None else 0.0)
        verdict = PublishedVerdict(
            subject_of_verdict(self.config), essence_of(snapshot), looked, texts, own_utc_offset()
        )
        fresh = self.path.with_suffix(".new")
        with suppress(OSError):  # if /run is full, `status` looks for itself, and says so
            fresh.write_text(f"{os.getpid()} {verdict.to_json()}\n")
            os.utime(fresh, (time.time() - age,) * 2)
            fresh.rename(self.path)
