"""Gives the nodes the unit that announces the pair, and says whether it works."""

from __future__ import annotations

import shlex

from orchestrator.config import Config
from orchestrator.layers.layer_driver_types import Call
from orchestrator.node_call import ask_each, call_node, output_of
from orchestrator.remote_command import CommandEffect
from orchestrator.subjects.discovery import files
from orchestrator.text.read_shell_scripts import read_scripts
from orchestrator.transport import Transport
from states.model.distributions import DISCOVERY_UNITS
from states.model.facts import ClusterFacts
from states.model.problem import Problem, ProblemKind, Severity
from states.model.remedy import UP, Advice, advise_repair

NOT_ANNOUNCED = ProblemKind("not-announced", Severity.NOTICE)
"""A note, because clients that know the address or a name in DNS are served."""
LIMIT_SECONDS = 90.0
_VALUES = {
    "unit": files.UNIT,
    "unit_path": files.UNIT_PATH,
    "folder": files.FOLDER,
    "run_folder": files.RUN_FOLDER,
    "replaced": " ".join(DISCOVERY_UNITS),
}
SCRIPT = "".join(f"{name}={shlex.quote(value)}\n" for name, value in _VALUES.items())
SCRIPT += read_scripts("node/own_unit.sh", "subjects/discovery/calls.sh")


async def install_announcers(config: Config, transport: Transport, facts: ClusterFacts) -> list[Problem]:
    """Install the announcer on each reachable storage node, or remove it if `announce` is off. Returns the problems.
    Changes nothing on a node that is as cluster.toml says already."""
    mounts = [mount for mount in config.mounts.values() if mount]
    if not mounts:
        return []
    call: Call = ("remove_announcer",) if config.share else ("remove_announcer_of", *mounts)
    if config.samba.announce:
        words = (word for pair in files.announcer_files(config).items() for word in pair)
        call = ("install_announcer", files.announcer_unit(config), *words)
    return await _call_each(config, transport, facts, call, CommandEffect.IDEMPOTENT)


async def announcer_findings(config: Config, transport: Transport, facts: ClusterFacts) -> list[Problem]:
    """Return a finding for each node whose announcer does not work, for `check`."""
    if not config.samba.announce:
        return []
    return await _call_each(
        config, transport, facts, ("look_announcer", files.announcer_unit(config)), CommandEffect.READ
    )


async def _call_each(
    config: Config, transport: Transport, facts: ClusterFacts, call: Call, effect: CommandEffect
) -> list[Problem]:
    async def ask(node: str) -> list[str]:
        outcome = await call_node(transport, node, SCRIPT, call, effect=effect, limit=LIMIT_SECONDS)
        said = output_of(outcome)
        return [str(outcome)] if said is None else list(dict.fromkeys(said.splitlines()))

    answers = await ask_each((name for name in config.storage_nodes if facts.node(name).reachable), ask)
    return [_problem(config, node, lines) for node, lines in answers.items() if lines]


def _problem(config: Config, node: str, lines: list[str]) -> Problem:
    what = f"Explorer or Finder may not list the pair while {node} serves"
    advice = advise_repair(node, f"on {node}, see `journalctl -u {files.UNIT}`, and install what is missing", UP)
    if not config.samba.announce:
        what, advice = f"{node} may still announce the pair", Advice("to try again", UP)
    return Problem(NOT_ANNOUNCED, node, what, "; ".join(lines), advice)
