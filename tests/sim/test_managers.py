"""Beside Pacemaker and drbd-reactor: their resources are looked at, and nobody else changes them."""

from __future__ import annotations

import random
from functools import partial
from pathlib import Path

import anyio
import pytest
from attrs import evolve

from fixtures.search.crash import End, Ran, play
from fixtures.sim.clock import on_virtual_clock, sleep
from fixtures.sim.layers.stage import Scene, stack_config
from fixtures.sim.layers.stage import play as play_scene
from fixtures.sim.managers import SimManager
from fixtures.sim.runs import KILLED, Operator
from fixtures.sim.supervising import Watchman
from fixtures.sim.transport import SimTransport
from fixtures.sim.world import Tempo, World
from fixtures.situations import HERE, NAMES, load
from fixtures.situations.simulated import furnish, make
from orchestrator.config import Config
from orchestrator.node.look_at_all import look_at_all_nodes
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.run.journal import Journal
from orchestrator.run.progress_listener import SilentProgressListener
from orchestrator.subjects.splitbrain.discard_consent import withdraw_victim
from states.model.facts import OtherManagerFact
from states.model.state_enums import Recovery, Role
from states.rules.invariants import RULES
from states.rules.other_cluster_managers import find_resource_manager
from states.subjects.splitbrain import table as split_brain_recovery


def one_serves() -> Config:
    """DRBD alone, with one Primary."""
    config = stack_config(fencing=False)
    resource = evolve(config.resource["r0"], primaries=1)
    return evolve(config, filesystem={}, share={}, resource={"r0": resource})


def roles(scene: Scene) -> list[Role]:
    return [scene.world.drbd.volumes[0].half(index).role for index in (0, 1)]


@pytest.mark.parametrize(
    ("unit", "program", "called"), [("pacemaker", "Pacemaker", "drbd_r0"), ("drbd-reactor", "drbd-reactor", "share")]
)
def test_a_pair_of_another_manager_is_left_alone(tmp_path: Path, unit: str, program: str, called: str) -> None:
    """Standby: it has demoted both sides. Neither `up` nor a supervisor promotes one, and `down` takes nothing from
    it."""

    async def act(scene: Scene) -> None:
        await scene.brought_up()
        manager = SimManager(scene.world, unit, serves=None)
        manager.install()
        watchman = Watchman(scene, tmp_path)
        async with anyio.create_task_group() as group:
            group.start_soon(manager.run)
            group.start_soon(watchman.run)
            await sleep(60)
            assert roles(scene) == [Role.SECONDARY] * 2
            for said in (await scene.up(), await scene.down()):
                assert said.code == 3
                assert said.refused is not None
                assert said.refused.rule == "other-manager"
                assert (program in said.refused.evidence, called in said.refused.remedy) == (True, True)
                assert not said.sent
            manager.serves = 1
            await sleep(60)
            assert roles(scene) == [Role.SECONDARY, Role.PRIMARY]
            assert not watchman.sent()
            assert "not-served r0" not in watchman.told.alarms
            seen = await look_at_all_nodes(
                NodeScriptRunner(scene.world.config, SimTransport(scene.world, "somebody"), scene.world.now)
            )
            assert {node.managers for node in seen.nodes} == {(OtherManagerFact(program, "r0", called),)}
            group.cancel_scope.cancel()

    scene = play_scene(1, act, one_serves())
    assert not scene.unknown()


@pytest.mark.parametrize("unit", ["pacemaker", "drbd-reactor"])
def test_a_manager_of_other_resources_is_no_obstacle(unit: str) -> None:
    async def act(scene: Scene) -> None:
        SimManager(scene.world, unit).install(has="other")
        await scene.brought_up()
        seen = await look_at_all_nodes(
            NodeScriptRunner(scene.world.config, SimTransport(scene.world, "somebody"), scene.world.now)
        )
        assert find_resource_manager(seen, "r0") is None

    assert not play_scene(1, act, one_serves()).unknown()


# -- a split brain of a resource that Pacemaker manages ----------------------------------------------------------------


def recovered(name: str, folder: Path, at: int | None = None) -> Ran:
    situation = load(HERE / name)
    folder.mkdir(exist_ok=True)
    return play(situation, make(situation), at, folder)


SERVED = ("Primary UpToDate Connected", "Secondary UpToDate Connected")
PAUSE, RESUME = ([f"{do}:r0:{node}" for node in NAMES] for do in ("pause-manager", "resume-manager"))


@pytest.mark.parametrize(
    ("name", "paused"),
    [
        ("pacemaker-recovers", [*PAUSE, *RESUME]),
        ("pacemaker-recover-gives-back", RESUME),
        ("pacemaker-paused-recover", []),
    ],
)
def test_pacemaker_is_paused_while_drbd_is_changed(name: str, paused: list[str], tmp_path: Path) -> None:
    """It finds no failure, and has the resource back at the end. If an operator had paused it, it stays so."""
    ran = recovered(name, tmp_path)
    assert (ran.end, ran.harms) == (End(0, "", SERVED, alike=True), ())
    assert [key for key in ran.sent if "manager" in key] == paused
    changes = [key for key in ran.sent if key.startswith(("demote", "take-down", "attach", "discard", "connect"))]
    if name == "pacemaker-recovers":
        order = [ran.sent.index(key) for key in (PAUSE[-1], changes[0], changes[-1], RESUME[0])]
        assert order == sorted(order)


def test_a_victim_that_pacemaker_has_made_primary(tmp_path: Path) -> None:
    ran = recovered("pacemaker-recover-victim-is-primary", tmp_path)
    assert (ran.end.code, ran.end.rule, ran.harms) == (3, "other-manager", ())
    assert not any("manager" in key for key in ran.sent), "it is still in charge"


@pytest.mark.timeout(600)
@pytest.mark.parametrize("first", range(4))
def test_killed_at_a_sixth_of_all_points_pacemaker_has_it_back(first: int, tmp_path: Path) -> None:
    """`make crash` kills it at every one. Every second time another machine goes on, which has an empty journal."""
    whole = recovered("pacemaker-recovers", tmp_path)
    points = range(1 + first * 6, len(whole.points) + 1, 24)
    assert len(points) >= 6
    for point in points:
        ran = recovered("pacemaker-recovers", tmp_path / str(point), point)
        assert (ran.end, ran.harms) == (whole.end, ()), f"point {point}: {whole.points[point - 1].value}"


def test_if_it_is_not_paused_pacemaker_finds_failures(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The mutant of other-manager: the machine forgets to pause it, and the rule does not object."""
    monkeypatch.setattr(
        split_brain_recovery,
        "STAGES",
        tuple(one for one in split_brain_recovery.STAGES if one[0] is not Recovery.MANAGED),
    )
    ran = recovered("pacemaker-recovers", tmp_path)
    assert (ran.end.code, ran.end.rule, ran.harms) == (3, "other-manager", ()), "the rule alone stops it"
    monkeypatch.setitem(RULES, "other-manager", evolve(RULES["other-manager"], check=lambda _: None))
    assert f"{NAMES[1]}: not running" in recovered("pacemaker-recovers", tmp_path / "again").harms


def test_a_recovery_that_is_withdrawn_gives_the_resource_back(tmp_path: Path) -> None:
    """The run was killed when the victim was down. Pacemaker finds that, which is no failure, and starts it."""
    situation = load(HERE / "pacemaker-recovers")
    made = make(situation)

    async def live() -> None:
        async with anyio.create_task_group() as group:
            tempo = Tempo(cell=(0.01, 0.02), fork=0.001)
            world = World(made.config, made.generation, random.Random(7), group, dict(made.pairs), tempo)
            manager = await furnish(world, situation)
            assert manager is not None
            world.start()
            group.start_soon(manager.run)
            operator, victim = Operator(world, "one", tmp_path), partial(world.drbd.volumes[0].half, 1)

            async def kill() -> None:
                while victim().configured:
                    await sleep(0.001)
                operator.kill()

            group.start_soon(kill)
            assert (await operator.run(consents=situation.goal.consents)).code == KILLED
            assert (victim().configured, manager.paused) == (False, True)
            remote = NodeScriptRunner(world.config, SimTransport(world, "somebody"), world.now)
            with Journal(tmp_path / "withdrawn.jsonl", world.now) as journal:
                goal = evolve(situation.goal, consents=())
                named = await withdraw_victim(
                    remote, journal, goal, goal.resources[0], "one:9:0", "run", SilentProgressListener()
                )
                assert named == (NAMES[1],)
            await sleep(1)
            assert (victim().configured, manager.harms(0)) == (True, ())
            assert not [words for machine in world.machines for words in machine.unknown]
            group.cancel_scope.cancel()

    on_virtual_clock(1, live)
