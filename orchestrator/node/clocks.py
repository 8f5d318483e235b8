"""Reads the nodes' clocks, and notes on the nodes whether they are doubted. The script is `clock.sh`."""

from __future__ import annotations

import re

import anyio
from attrs import astuple, evolve, frozen

from orchestrator.node.lease import own_boot_id
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.node_call import NodeShell, ask_each, printed_by, script_output
from orchestrator.remote_command import CommandEffect, builtin_command
from orchestrator.text.output_sections import OutputSections
from orchestrator.text.read_shell_scripts import read_scripts
from states.health.clocks import (
    TOLERATED_SECONDS,
    ClockFault,
    ClockRecord,
    NodeClock,
    find_clock_fault,
    next_clock_record,
)
from states.model.facts import ClusterFacts

SCRIPT = read_scripts("node/clock.sh")
OUTSIDER = "the machine that asks them"


@frozen
class SeenClocks:
    """`silent`: the nodes that have not answered, or too slowly for a comparison."""

    clocks: tuple[NodeClock, ...]
    fault: ClockFault | None
    silent: frozenset[str]


@frozen
class ClockReader:
    """`epoch`: our clock less `anyio.current_time()`."""

    remote: NodeScriptRunner
    facts: ClusterFacts
    epoch: float

    @classmethod
    def at(cls, now: float, remote: NodeScriptRunner, facts: ClusterFacts) -> ClockReader:
        """`now`: our clock at this moment, in seconds since the epoch."""
        return cls(remote, facts, now - anyio.current_time())

    async def read(self, *, with_sync: bool = False) -> SeenClocks:
        """Judge the clocks. No process is started on a node, unless they seem wrong, or `with_sync`."""
        answers = await ask_each((node.name for node in self.facts.nodes if node.reachable), self._ask)
        silent = frozenset(node.name for node in self.facts.nodes if not answers.get(node.name, (False, None))[0])
        clocks = [clock for _, clock in answers.values() if clock is not None]
        if with_sync or self._judge(clocks):
            said = await ask_each((one.node for one in clocks), self._ask_sync)
            clocks = [evolve(one, is_synchronised=said[one.node]) for one in clocks]
        return SeenClocks(tuple(clocks), self._judge(clocks), silent)

    async def are_dates_spoilt(self) -> bool:
        """Whether the clocks are so wrong that it cannot be told what is due."""
        fault = (await self.read()).fault
        return fault is not None and fault.spoils_dates

    async def note_verdict(self, seen: SeenClocks) -> None:
        """Bring each node's record and its mark for the guard up to date. Raises StepFailedError."""
        is_doubted = seen.fault is not None and seen.fault.suspects != (OUTSIDER,)
        records = {one.node: next_clock_record(one, seen.fault) for one in seen.clocks}

        async def keep(node: str) -> None:
            words = " ".join(map(str, astuple(records[node]))), "yes" if is_doubted else "no"
            await NodeShell(self.remote.transport, node, SCRIPT).call(
                "note its clock", "keep_clock_record", *words, limit=30
            )

        stale = (one.node for one in seen.clocks if (one.record, one.is_marked) != (records[one.node], is_doubted))
        await ask_each(stale, keep)

    def _judge(self, clocks: list[NodeClock]) -> ClockFault | None:
        is_inside = any(self.facts.node(one.node).boot_id == own_boot_id() for one in clocks)
        return find_clock_fault(clocks, "" if is_inside else OUTSIDER, are_all=len(clocks) == len(self.facts.nodes))

    async def _ask(self, node: str) -> tuple[bool, NodeClock | None]:
        """Return whether the node has answered in time, and its clock if the answer has it."""
        sent = anyio.current_time()
        outcome = await self.remote.transport.run(
            builtin_command(node, f"{SCRIPT}\nshow_clock", (), CommandEffect.READ, 20)
        )
        said, came = OutputSections.parse(printed_by(outcome)), anyio.current_time()
        if not said.whole or came - sent > TOLERATED_SECONDS / 2:
            return False, None
        if not re.fullmatch(r"[0-9]+", booted := said.get("booted") or ""):
            return True, None
        noted = re.fullmatch(r"([0-9]+) ([0-9]+) ([0-9]+)", said.get("record") or "")
        record = ClockRecord(*map(int, noted.groups())) if noted else None
        ahead = int(booted) + said.ended - (self.epoch + (sent + came) / 2)
        return True, NodeClock(node, int(booted), said.ended, ahead, record, said.get("marked") is not None)

    async def _ask_sync(self, node: str) -> bool | None:
        said = await script_output(self.remote.transport, node, SCRIPT, ("show_time_sync",), limit=10)
        return {"yes": True, "no": False}.get(said.strip())
