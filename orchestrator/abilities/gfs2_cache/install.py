"""Gives the nodes the unit that limits their cached files. It is no layer, so no step of a take-over waits for it."""

from __future__ import annotations

import hashlib

from orchestrator.config import Config
from orchestrator.node_call import ask_each, call_node, output_of
from orchestrator.remote_command import CommandEffect
from orchestrator.text.config_syntax_helpers import GENERATED_FILE_NOTICE
from orchestrator.text.read_shell_scripts import read_scripts
from orchestrator.transport import Transport
from states.model.facts import ClusterFacts
from states.model.problem import Problem, ProblemKind, Severity
from states.model.remedy import UP, advise_repair

CACHE_LIMIT_NOT_APPLIED = ProblemKind("cache-limit-not-applied", Severity.NOTICE)
UNIT, PROGRAM_PATH = "orchestrate-gfs2-cache.service", "/etc/orchestrate/limit-gfs2-cache"
LIMIT_SECONDS = 90.0
FIRST_SLOW_LINUX = (6, 10)
SCRIPT = f"unit={UNIT} unit_path=/etc/systemd/system/{UNIT} PROGRAM_PATH={PROGRAM_PATH}\n"
SCRIPT += read_scripts("abilities/gfs2_cache/calls.sh")
UNIT_TEXT = f"""\
# {GENERATED_FILE_NOTICE}
# Program: {{checksum}}
[Unit]
Description=orchestrate: limits the cached files of GFS2, to keep take-overs short
ConditionKernelVersion=>={FIRST_SLOW_LINUX[0]}.{FIRST_SLOW_LINUX[1]}
ConditionVirtualization=!container

[Service]
ExecStart=/bin/bash {PROGRAM_PATH} {{files}}
RuntimeDirectory=orchestrate-gfs2-cache
Restart=always
RestartSec=60

[Install]
WantedBy=multi-user.target
"""


def most_cached_files(config: Config) -> int:
    """Return how many files of GFS2 a node may cache, or 0 for no limit. The kernel counts the files of all file
    systems together."""
    limits = [one.cached_files for one in config.filesystem.values()]
    return sum(limits) if all(limits) else 0


async def install_cache_limit(config: Config, transport: Transport, facts: ClusterFacts) -> list[Problem]:
    """Install or remove the unit on each reachable storage node, and return a problem for each node on which that
    fails. A node that is already as cluster.toml says is not changed."""
    if not config.filesystem:
        return []
    program, files = read_scripts("abilities/gfs2_cache/on_node.sh"), most_cached_files(config)
    unit = UNIT_TEXT.format(checksum=hashlib.sha256(program.encode()).hexdigest()[:16], files=files)
    call = ("install_cache_limit", unit, program) if files else ("remove_cache_limit",)

    async def install(node: str) -> Problem | None:
        outcome = await call_node(transport, node, SCRIPT, call, effect=CommandEffect.IDEMPOTENT, limit=LIMIT_SECONDS)
        if output_of(outcome) is not None:
            return None
        advice = advise_repair(node, f"on {node}, see `systemctl status {UNIT}`", UP)
        return Problem(CACHE_LIMIT_NOT_APPLIED, node, f"`cached_files` is not in force on {node}", str(outcome), advice)

    answers = await ask_each((name for name in config.storage_nodes if facts.node(name).reachable), install)
    return [one for one in answers.values() if one is not None]
