"""Gives the nodes the unit that limits their shared locks. It is no layer, so no step of a take-over waits for it."""

from __future__ import annotations

import hashlib
import shlex
from collections.abc import Iterator

from orchestrator.config import Config
from orchestrator.node_call import ask_each, call_node, output_of
from orchestrator.probes.kept_part import KeptPart, PartWork
from orchestrator.probes.probe import Answer, Question
from orchestrator.text.config_syntax_helpers import GENERATED_FILE_NOTICE
from orchestrator.text.node_parts import PLACES
from orchestrator.text.read_shell_scripts import read_scripts
from states.health.next_kernel import HARM, RULE, advise_other_kernel, leaks, linux_series
from states.machines.kept_part import Difference, PartState
from states.model.problem import Problem, ProblemKind, Severity
from states.model.remedy import UP, Advice
from states.model.state_enums import Layer

CACHE_LIMIT_NOT_APPLIED = ProblemKind("cache-limit-not-applied", Severity.NOTICE)
KERNEL_LEAKS = ProblemKind(RULE, Severity.NOTICE)
UNIT, PROGRAM_PATH = f"{PLACES['CACHE_UNIT']}.service", PLACES["CACHE_PROGRAM"]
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


def _unit_text(config: Config, node: str) -> str:
    return UNIT_TEXT.format(checksum=hashlib.sha256(program_text(config, node).encode()).hexdigest()[:16])


async def look_at_cache_limits(question: Question) -> Answer:
    """Also finds the nodes that mount GFS2 with a kernel that never frees what it caches."""
    config, transport = question.config, question.remote.transport

    async def ask(node: str) -> str | None:
        return output_of(await call_node(transport, node, SCRIPT, ("look_cache_limit", _unit_text(config, node))))

    answers = await ask_each(question.storing if config.has_gfs2 else (), ask)
    problems, differences = list[Problem](), list[Difference]()
    for node, said in answers.items():
        release, _, fault = (said or "").strip().partition("\n")
        is_needed = bool(fault and most_cached_files(config)) and linux_series(release) >= FIRST_SLOW_LINUX
        if fault == "older" or is_needed:
            state = PartState.DIFFERENT if fault == "older" else PartState.STOPPED
            words = f"{node} limits the files that GFS2 caches, to keep take-overs short."
            differences.append(Difference.of(node, state, words))
        if said and any(question.facts.node(node).layer(f"mount {one}").state is Layer.UP for one in config.filesystem):
            problems += _problems_of_node(config, node, release, lacks_limit=is_needed)
    return Answer(problems, unheard=frozenset(node for node in answers if not answers[node]), differences=differences)


def _problems_of_node(config: Config, node: str, release: str, *, lacks_limit: bool) -> Iterator[Problem]:
    if lacks_limit:
        yield Problem(
            CACHE_LIMIT_NOT_APPLIED,
            node,
            "a take-over can last many minutes after clients have used many files",
            f"{UNIT} does not run on Linux {release}, or has older settings",
            Advice("to start it", UP),
        )
    if leaks(release) and config.refuses_leaking_kernels:
        yield Problem(
            KERNEL_LEAKS,
            node,
            f"this kernel {HARM}",
            f"{node} runs Linux {release}, and the fault is known in that series",
            advise_other_kernel(f"give {node} another kernel"),
        )


async def _apply(work: PartWork) -> None:
    config, node = work.config, work.node
    await work.call(SCRIPT, ("install_cache_limit", _unit_text(config, node), program_text(config, node)))


CACHE_LIMIT = KeptPart("limit of GFS2's cache", look_at_cache_limits, _apply)
