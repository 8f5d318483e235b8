"""Starts the recording of the clients' connections for an address that a node has without it."""

from __future__ import annotations

from orchestrator.config import Config
from orchestrator.layers.layer_driver_types import Call
from orchestrator.probes.kept_part import KeptPart, PartWork
from orchestrator.probes.probe import Answer, Question
from orchestrator.subjects.connections.steps import TICKLE_SCRIPT, tickle_arguments
from orchestrator.text.read_shell_scripts import read_scripts
from states.machines.kept_part import Difference, PartState
from states.model.facts import NodeFacts


def _unrecorded(config: Config, node: NodeFacts) -> list[Call]:
    sections = (one for name, one in config.service.items() if node.layer(f"address {name}").unrecorded)
    return list(filter(None, map(tickle_arguments, sections)))


async def _look(question: Question) -> Answer:
    words = "{} records the clients' connections, to wake them after a take-over.".format
    nodes = (node.name for node in question.facts.nodes if _unrecorded(question.config, node))
    return Answer(differences=(Difference.of(node, PartState.STOPPED, words(node)) for node in nodes))


async def _apply(work: PartWork) -> None:
    for words in _unrecorded(work.config, work.facts.node(work.node)):
        await work.call(read_scripts(TICKLE_SCRIPT), ("keep_tickles", *words))


CONNECTIONS = KeptPart("record of connections", _look, _apply)
