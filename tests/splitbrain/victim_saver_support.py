"""The set-up that `test_victim_saver.py` shares with other tests."""

from __future__ import annotations

from pathlib import Path

import anyio
from attrs import define, field

from orchestrator.config import ClusterSection, Config, NodeSection, ResourceSection
from orchestrator.config.sections import VolumeSection
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.run.progress_listener import SilentProgressListener
from orchestrator.subjects.splitbrain.victim_saver import VictimSaver
from states.model.consent import Consent
from states.model.facts import ClusterFacts, NodeFacts
from states.model.generation_identifiers import Identifiers
from states.model.goal import Step
from states.model.resource_on_node import ResourceOnNode, join_volumes
from states.model.state_enums import Node
from states.subjects.splitbrain.steps import SAVE
from tests.support.two_nodes import GI, SURVIVOR, VICTIM, Here, Machines


@define
class Hears(SilentProgressListener):
    """Keeps what it is told."""

    heard: list[str] = field(factory=list)

    def show_message(self, text: str) -> None:
        self.heard.append(text)


def place_of(
    here: Here,
    into: Path,
    watch: Hears,
    *,
    nodes: type[Machines] = Machines,
    image: bool = True,
    volumes: int = 1,
    changed_parts: bool = False,
) -> Path:
    """Where the archive is that allows the discard. Volume 1 has the disk `disk-1`."""
    ids = {node: Identifiers.parse_without_flags(GI[node]) for node in (SURVIVOR, VICTIM)}
    sides = {
        node: join_volumes(
            tuple(ResourceOnNode(node).changed(identifiers=seen, number=number) for number in range(volumes))
        )
        for node, seen in ids.items()
    }
    shown = tuple((name, seen) for side in sides.values() for name, seen in side.shown if seen is not None)
    agreed = Consent("r0", VICTIM, shown, "anna")
    facts = ClusterFacts(tuple(NodeFacts(node, Node.REACHABLE, sides=(("r0", side),)) for node, side in sides.items()))
    disks = {node: str(here.folder / node / "disk") for node in sides}
    more = {"1": VolumeSection(2, disks={node: f"{disk}-1" for node, disk in disks.items()})} if volumes > 1 else {}
    config = Config(
        ClusterSection("here"),
        {name: NodeSection(f"127.0.0.{n}") for n, name in enumerate(disks, 1)},
        {"r0": ResourceSection(disks=disks, minor=1, port=7789, volume=more)},
    )

    async def run() -> str:
        remote = NodeScriptRunner(config, nodes(here.folder), anyio.current_time)
        return await VictimSaver(config, remote, into, (agreed,), watch, image=image, changed_parts=changed_parts)(
            Step(SAVE, VICTIM, "r0"), facts
        )

    place = Path(anyio.run(run).partition(":")[2])
    assert [path.name for path in into.iterdir()] == [place.name], "nothing is left beside it"
    return place
