"""What `check` says of disks and folders as they were found: mixed sector sizes, and files that a mount hides."""

from __future__ import annotations

import shlex
from collections.abc import Iterator

from orchestrator.config import Config
from orchestrator.layers.state_reader_helpers import parse_mount_point_files
from orchestrator.node import look
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.node_call import ask_each, printed_by, run_program
from orchestrator.text.output_sections import OutputSections
from orchestrator.text.read_shell_scripts import read_scripts
from states.model.facts import ClusterFacts, NodeFacts
from states.model.mount_point import MountPointFiles
from states.model.per_volume_facts import facts_per_volume
from states.model.problem import Problem, ProblemKind, Severity
from states.model.remedy import Advice, orchestrate_command
from states.model.state_enums import Layer
from states.rules.found_disk_rules import mixed_sectors

MIXED_SECTORS = ProblemKind("mixed-sectors", Severity.CRITICAL)
HIDDEN_FILES = ProblemKind("hidden-files", Severity.NOTICE)


SCRIPT = read_scripts("layers/look.sh", "subjects/service/look_mount.sh", "layers/hidden_files.sh")
SECONDS_PER_MOUNT = 30.0


async def as_found_findings(remote: NodeScriptRunner, facts: ClusterFacts) -> list[Problem]:
    """Both kinds, of the nodes that answer."""
    config = remote.config
    found = list(_mixed_sector_findings(config, facts))
    mounts = config.mounts
    calls = (shlex.join(("look_hidden_files", mount)) for mount in mounts.values())
    argv = ("sh", "-c", "\n".join((look.SCRIPT, SCRIPT, "which_generation", *calls, "say end 0")))
    outcomes = await ask_each(
        (name for name in config.storage_nodes if mounts and facts.node(name).reachable),
        lambda node: run_program(remote.transport, node, argv, limit=SECONDS_PER_MOUNT * len(mounts)),
    )
    for node, outcome in outcomes.items():
        sections = OutputSections.parse(printed_by(outcome))
        for name, mount in mounts.items():
            if (files := parse_mount_point_files(sections, mount)) is not None:
                found.append(_hidden_files_finding(config, facts.node(node), name, files))
    return found


def _mixed_sector_findings(config: Config, facts: ClusterFacts) -> Iterator[Problem]:
    what = "its disks have different sectors, so a small write can make DRBD drop one copy"
    for name in config.resource:
        wanted = config.wanted_resource_state(name)
        for view in facts_per_volume(facts, name):
            if mixed := mixed_sectors(wanted, (view.node(node).side(name) for node in config.storage_nodes)):
                yield Problem(MIXED_SECTORS, name, what, *mixed)


def _hidden_files_finding(config: Config, node: NodeFacts, name: str, files: MountPointFiles) -> Problem:
    advice = files.advice(node.name, protected=True)
    if node.layer(f"mount {name}").state is not Layer.DOWN and not files.login:
        away = ("move", name) if name in config.service else ("down", "--node", node.name)
        advice = Advice("to uncover them, so that the next `check` says how to go on", orchestrate_command(*away))
    what = f"the mount on {files.mount} hides files of this node's own disk, which are not on the pair"
    return Problem(HIDDEN_FILES, node.name, what, str(files), advice)
