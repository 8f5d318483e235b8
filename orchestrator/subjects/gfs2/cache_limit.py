"""Gives the nodes the unit that limits their shared locks. It is no layer, so no step of a take-over waits for it."""

from __future__ import annotations

import hashlib
import shlex

from orchestrator.config import Config
from orchestrator.node_call import ask_each, call_node, output_of
from orchestrator.remote_command import CommandEffect
from orchestrator.text.config_syntax_helpers import GENERATED_FILE_NOTICE
from orchestrator.text.node_parts import PLACES
from orchestrator.text.read_shell_scripts import read_scripts
from orchestrator.transport import Transport
from states.model.facts import ClusterFacts
from states.model.problem import Problem, ProblemKind, Severity
from states.model.remedy import UP, advise_repair

CACHE_LIMIT_NOT_APPLIED = ProblemKind("cache-limit-not-applied", Severity.NOTICE)
UNIT, PROGRAM_PATH = f"{PLACES['CACHE_UNIT']}.service", PLACES["CACHE_PROGRAM"]
LIMIT_SECONDS = 90.0
FIRST_SLOW_LINUX = (6, 10)
SCRIPT = f"unit={UNIT} unit_path=/etc/systemd/system/{UNIT} PROGRAM_PATH={PROGRAM_PATH}\n"
SCRIPT += read_scripts("subjects/gfs2/cache_limit_calls.sh")
UNIT_TEXT = f"""\
# {GENERATED_FILE_NOTICE}
# Program: {{checksum}}
[Unit]
Description=orchestrate: limits the cached files of GFS2, to keep take-overs short
ConditionKernelVersion=>={FIRST_SLOW_LINUX[0]}.{FIRST_SLOW_LINUX[1]}
ConditionVirtualization=!container

[Service]
ExecStart=/bin/bash {PROGRAM_PATH}
RuntimeDirectory=orchestrate-gfs2-cache
Restart=always
RestartSec=60

[Install]
WantedBy=multi-user.target
"""


def most_cached_files(config: Config) -> int:
    """Return how many files of GFS2 both nodes may cache, or 0 for no limit. The kernel counts the files of all file
    systems together."""
    limits = [one.cached_files for one in config.filesystem.values()]
    return sum(limits) if all(limits) else 0


def program_text(config: Config, node: str) -> str:
    """Return the unit's program for one node, with its settings."""
    other = next((name for name in config.storage_nodes if name != node), "")
    mounts = shlex.quote(" ".join(one.mount for one in config.filesystem.values()))
    settings = f"node={shlex.quote(node)} other_node={shlex.quote(other)} most_files={most_cached_files(config)}"
    return f"{settings} mounts={mounts}\n{read_scripts('subjects/gfs2/cache_limit.sh')}\nwatch_locks\n"


async def install_cache_limit(config: Config, transport: Transport, facts: ClusterFacts) -> list[Problem]:
    """Install the unit on each reachable storage node, and return a problem for each node on which that
    fails. A node that is already as cluster.toml says is not changed."""
    if not config.has_gfs2:
        return []

    async def install(node: str) -> Problem | None:
        program = program_text(config, node)
        unit = UNIT_TEXT.format(checksum=hashlib.sha256(program.encode()).hexdigest()[:16])
        call = ("install_cache_limit", unit, program)
        outcome = await call_node(transport, node, SCRIPT, call, effect=CommandEffect.IDEMPOTENT, limit=LIMIT_SECONDS)
        if output_of(outcome) is not None:
            return None
        advice = advise_repair(node, f"on {node}, see `systemctl status {UNIT}`", UP)
        return Problem(CACHE_LIMIT_NOT_APPLIED, node, f"`cached_files` is not in force on {node}", str(outcome), advice)

    answers = await ask_each((name for name in config.storage_nodes if facts.node(name).reachable), install)
    return [one for one in answers.values() if one is not None]
