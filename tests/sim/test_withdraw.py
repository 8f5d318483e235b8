"""A victim that was named by mistake: taken back on simulated nodes, and the other one recovered instead."""

from __future__ import annotations

import random
from pathlib import Path

import anyio
import pytest
from attrs import evolve

from fixtures.sim.clock import on_virtual_clock
from fixtures.sim.oracles import Oracles
from fixtures.sim.runs import Operator, Said
from fixtures.sim.transport import SimTransport
from fixtures.sim.truth import Truth
from fixtures.sim.world import Tempo, World
from fixtures.situations import HERE, load
from fixtures.situations.simulated import furnish, make
from orchestrator.errors import RefusedError
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.run.journal import Journal
from orchestrator.run.progress_listener import SilentProgressListener
from orchestrator.subjects.splitbrain.discard_consent import withdraw_victim


def taken_back(name: str, folder: Path, *, run_first: bool) -> tuple[list[tuple[str, ...]], list[Said], Oracles]:
    """Run a situation or not, have its record withdrawn, and run it again: whom that named, how the runs ended, who saw
    what was lost."""
    situation = load(HERE / name)
    made = make(situation)
    named: list[tuple[str, ...]] = []
    ended: list[Said] = []
    seen: list[Oracles] = []

    async def live() -> None:
        async with anyio.create_task_group() as group:
            world = World(
                made.config,
                made.generation,
                random.Random(7),
                group,
                dict(made.pairs),
                Tempo(cell=(0.01, 0.02), fork=0.001),
            )
            await furnish(world, situation)
            oracles = Oracles(world, accepts_discard=False)
            seen.append(oracles)
            for resource, pair in made.pairs.items():
                oracles.knows(resource, Truth.marked(pair))
            world.start()
            operator = Operator(world, "one", folder, archives=oracles.archives)
            if run_first:
                ended.append(await operator.run(consents=situation.goal.consents))
            remote = NodeScriptRunner(world.config, SimTransport(world, "somebody"), world.now)
            with Journal(folder / "withdrawn.jsonl", world.now) as journal:
                goal = evolve(situation.goal, consents=())
                try:
                    for _ in range(2):
                        named.append(
                            await withdraw_victim(
                                remote, journal, goal, goal.resources[0], "one:9:0", "run", SilentProgressListener()
                            )
                        )
                    ended.append(await operator.run(consents=situation.goal.consents))
                finally:
                    group.cancel_scope.cancel()

    on_virtual_clock(1, live)
    return named, ended, seen[0]


def test_the_other_one_loses_and_nothing_unsaved_is_gone(tmp_path: Path) -> None:
    named, ended, oracles = taken_back("recover-other-victim-on-record", tmp_path, run_first=True)
    assert named == [("linux-nas01",), ()], "nobody is on record the second time"
    assert [one.code for one in ended] == [3, 0]
    assert [key for key in ended[1].sent if key.startswith("discard")] == ["discard-changes:r0:linux-nas02"]
    assert not oracles.harms


def test_what_was_discarded_is_not_taken_back(tmp_path: Path) -> None:
    with pytest.raises(ExceptionGroup) as told:
        taken_back("recover-armed-by-another-run", tmp_path, run_first=False)
    (why,) = told.value.exceptions
    assert isinstance(why, RefusedError)
    assert why.refused.rule == "one-victim"
