"""Follows all outputs of a simulated pair through a fault."""

from __future__ import annotations

import json
from contextlib import asynccontextmanager

import anyio
from attrs import define, evolve, field, frozen

from fixtures.obedient.reader import faults_of
from fixtures.obedient.terminal import Terminal
from fixtures.sim.clock import sleep
from fixtures.sim.layers.service.serving import ServiceStack, service_config, with_fencing
from fixtures.sim.layers.stage import play, stack_config
from fixtures.sim.on_nodes.stack import on_nodes_config, play_on_nodes
from fixtures.sim.supervising import Watchman
from orchestrator.supervisor.listeners.metrics import MetricsListener, SnapshotBoard
from orchestrator.web.cluster_json import cluster_page_sections
from states.model.problem import Severity
from states.model.remedy import STATUS, ManualTaskKind
from tests.support.on_nodes_stories import until_whole

SAMPLE_SECONDS = 0.2


@frozen
class Word:
    """One thing that an output says. `task`: the kind of manual work; "" if there is none."""

    output: str
    about: str
    text: str
    task: str = ""
    asks: bool = False


@define
class Outputs:
    """`words`: each with the time when it was first said. `pages`: returns what each supervisor shows.
    `troubles`: those that a page has named. `competing`: different kinds of task that stood on one page together."""

    scene: object
    terminal: Terminal
    pages: object
    front_cable: object = None
    words: dict = field(factory=dict)
    troubles: set = field(factory=set)
    competing: list = field(factory=list)
    _is_followed: bool = False

    @property
    def requests(self):
        """All that a person was asked to do."""
        return [word for word in self.words if word.asks]

    @property
    def is_well(self):
        return all(cluster_page_sections("", shown)["head"]["need"] == "well" for shown in self.pages())

    def note(self, word):
        self.words.setdefault(word, self.scene.world.now())

    async def read_pages(self):
        last = []
        while self._is_followed:
            pages = self.pages()
            for shown in (one for one in pages if not any(one is old for old in last)):
                self._read_page(shown)
            last = pages
            await sleep(SAMPLE_SECONDS)

    def _read_page(self, shown):
        head = cluster_page_sections("", shown)["head"]
        self.troubles.add(head["trouble"])
        self.note(Word("page", "head", f"{head['trouble']}, {head['need']}"))
        if outlook := head["outlook"]:
            self.note(Word("page", "outlook", outlook["words"], asks=outlook["must_act"] is True))
        remedies = {one.advice.first.kind for one in shown.snapshot.alarms if one.advice.first}
        self.competing += [remedies] if len(remedies) > 1 else []
        for one in shown.snapshot.alarms:
            task = one.advice.first.kind if one.advice.first else None
            only_shows = task is None and one.advice.command[:2] == STATUS
            asks = task is not ManualTaskKind.WAIT and one.severity is not Severity.NOTICE and not only_shows
            self.note(Word("alarm", f"{one.key} {one.severity.value}", one.remedy, task.value if task else "", asks))

    async def type_status(self):
        while self._is_followed:
            said = await self.terminal.type("-c", str(self.terminal.file), "status", "--json")
            status = json.loads(said.out)
            assert not faults_of(status), status["verdict"]["text"]
            alarms = [(one["code"], one["advice"]) for one in status["alarms"] if one["severity"] != "notice"]
            remedies = {advice["task"]["kind"] for _, advice in alarms if advice and advice["task"]}
            self.competing += [remedies] if len(remedies) > 1 else []
            for about, advice in (("next step", status["advice"]), *alarms):
                if advice is not None:
                    task = (advice["task"] or {}).get("kind", "")
                    only_shows = not task and "status" in (advice["argv"] or ())
                    self.note(Word("status", about, advice["text"], task, task != "wait" and not only_shows))
            await sleep(1)

    @asynccontextmanager
    async def followed(self):
        """Forget what was said so far, and read all outputs again and again."""
        self.words, self.troubles, self.competing = {}, set(), []
        self._is_followed = True
        async with anyio.create_task_group() as group:
            group.start_soon(self.read_pages)
            group.start_soon(self.type_status)
            yield
            self._is_followed = False
        print("--", *(f"{at:7.1f} {word}" for word, at in self.words.items()), sep="\n")  # shown after a failure


def _watched_from_outside(config, **more):
    def run(folder, act, seed):
        async def live(scene):
            await scene.brought_up()
            board = SnapshotBoard()
            watchman = Watchman(scene, folder, more=(MetricsListener(board, scene.world.config),))
            async with anyio.create_task_group() as group:
                group.start_soon(watchman.run)
                await sleep(20)
                terminal = Terminal(scene.world, scene.world.config, folder)
                await act(Outputs(scene, terminal, lambda: list(board.shown.values())))
                watchman.kill()

        play(seed, live, config, **more)

    return run


def _on_nodes(*, witness):
    def run(folder, act, seed):
        async def live(pair):
            await pair.scene.brought_up()
            await until_whole(pair)
            terminal = Terminal(pair.world, pair.world.config, folder)
            await act(
                Outputs(
                    pair.scene, terminal, lambda: [one.shown for one in pair.supervisors if one.shown], pair.front_cable
                )
            )

        play_on_nodes(seed, live, on_nodes_config(witness=witness))

    return run


PAIRS = {
    "both serve": _watched_from_outside(stack_config()),
    "one serves": _watched_from_outside(with_fencing(service_config()), make=ServiceStack),
    "DRBD alone": _watched_from_outside(evolve(stack_config(fencing=False), filesystem={}, share={})),
    "on the nodes": _on_nodes(witness=False),
    "with a witness": _on_nodes(witness=True),
}
