"""Gives a node the record of its written files, if it has those files and lacks the record."""

from __future__ import annotations

from orchestrator.layers.node_file import files_as_shell_arguments, record_of_files
from orchestrator.layers.profiles import MODERN_PROFILE, profile_of
from orchestrator.probes.kept_part import KeptPart, PartWork
from orchestrator.probes.probe import Answer, Question
from orchestrator.subjects.settings.layers import file_servers
from orchestrator.subjects.setup.parse import written_files
from orchestrator.text.read_shell_scripts import read_scripts
from states.machines.kept_part import Difference, PartState
from states.model.facts import NodeFacts
from states.model.profiles import SETTINGS_LAYER

SCRIPT = read_scripts("node/lease.sh", "subjects/setup/act.sh")


def _unrecorded_layers(node: NodeFacts) -> list[str]:
    return [name for name in ("files", SETTINGS_LAYER.name) if node.layer(name).unrecorded]


async def _look(question: Question) -> Answer:
    nodes = filter(_unrecorded_layers, question.facts.nodes)
    return Answer(differences=(Difference(node.name, PartState.MISSING, ()) for node in nodes))


async def _apply(work: PartWork) -> None:
    config, records = work.config, []
    for layer in _unrecorded_layers(work.facts.node(work.node)):
        profile = profile_of(config) if layer == "files" else file_servers(MODERN_PROFILE)
        records.append(record_of_files(layer, written_files(config, profile.files(config, work.node))))
    await work.call(SCRIPT, ("write_files", *files_as_shell_arguments(records)))


RECORD_OF_FILES = KeptPart("record of the written files", _look, _apply)
